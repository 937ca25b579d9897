package pgreplica.simulator;

import pgreplica.node.message.Event;

/** Pauses of one host's storage, and what the trial writes of assistant/probes/disk_probe.c find. */
final class Storage {
    private static final long TRIAL_EVERY_MILLIS = 1500;
    private static final long QUICK_MILLIS = 40;
    private static final long SLOW_MILLIS = 333;
    private static final long HANGS_AFTER_MILLIS = 5000;

    private final Host host;
    private final Dice dice;
    private long pausedUntilMillis;
    private long trialBeginsMillis;
    private boolean withState;
    /** What each write to the state directory takes. */
    long latencyMillis;
    /** One trial write after the other is overdue. */
    boolean isSaturated;
    /** What the writes of the present step have taken. */
    long storedForMillis;
    boolean fsyncOff;

    Storage(Host host) {
        this.host = host;
        dice = new Dice(host.world.seed, "storage of " + host.id);
    }

    /** No WAL is written, received or sent for so long. */
    void pause(long millis, boolean withStateDirectory) {
        host.world.say(host, "STORAGE PAUSES for " + millis + " ms");
        pausedUntilMillis = host.world.nowMillis + millis;
        trialBeginsMillis = host.world.nowMillis + dice.between(0, TRIAL_EVERY_MILLIS);
        withState = withStateDirectory;
    }

    /** As node/loop_step.c does. */
    void tellSlowStore() {
        long millis = storedForMillis;
        storedForMillis = 0;
        if (4 * millis < host.knownTimeoutMillis) return;
        boolean vacant = host.world.hosts.stream().noneMatch(other -> other.postgres.isOpen());
        if (vacant && 2 * millis >= host.knownTimeoutMillis) host.world.history.stalls(host, millis);
        host.give(new Event.StoredSlowly((int) millis));
    }

    boolean isPaused() {
        return host.world.nowMillis < pausedUntilMillis;
    }

    /** A trial write is overdue, or was a moment ago. */
    boolean waits() {
        long now = host.world.nowMillis;
        return isSaturated || pausedUntilMillis > 0 && now > trialBeginsMillis + SLOW_MILLIS
                && now < pausedUntilMillis + TRIAL_EVERY_MILLIS / 3;
    }

    int slowWriteMillis() {
        long millis = Math.max(latencyMillis, host.disk.slowestMillis);
        return millis < SLOW_MILLIS ? 0 : (int) millis;
    }

    /** Whether writes to the state directory fail, pause, or take a time that nobody can foresee. */
    boolean isErratic() {
        return isPaused() || host.disk.full || host.disk.failing > 0 || host.disk.slowestMillis > QUICK_MILLIS;
    }

    boolean isTroubled() {
        return isErratic() || latencyMillis > 0;
    }

    boolean hangs() {
        return isPaused() && host.world.nowMillis > trialBeginsMillis + HANGS_AFTER_MILLIS;
    }

    /** How long a write to the state directory waits. */
    long delayMillis() {
        return withState && isPaused() ? pausedUntilMillis - host.world.nowMillis : latencyMillis;
    }
}
