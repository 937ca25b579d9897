package pgreplica.simulator;

/** The clock of one machine, which runs a little faster or slower than true time. */
final class DriftingClock {
    private final World world;
    private long driftMillionths;
    /** A moment, and what the clock showed then. */
    private long setAtMillis;
    private long shownWhenSet;

    DriftingClock(World world, long driftMillionths) {
        this.world = world;
        this.driftMillionths = driftMillionths;
    }

    long now() {
        long elapsed = world.nowMillis - setAtMillis;
        return shownWhenSet + elapsed + elapsed * driftMillionths / 1_000_000;
    }

    /** From now on the clock runs at another rate. */
    void drift(long millionths) {
        set(now());
        driftMillionths = millionths;
    }

    void set(long shownMillis) {
        shownWhenSet = shownMillis;
        setAtMillis = world.nowMillis;
    }

    /** True milliseconds until it shows {@code shownMillis}. */
    long until(long shownMillis) {
        long local = Math.max(0, shownMillis - now());
        return Math.max(0, local - local * driftMillionths / 1_000_000);
    }
}
