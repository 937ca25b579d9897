package pgreplica.jdbc;

/** Monotonic milliseconds that are never negative, so that they compare with any constant. */
final class Clock {
    private static final long ORIGIN = System.nanoTime();

    private Clock() {}

    static long now() {
        return (System.nanoTime() - ORIGIN) / 1_000_000;
    }
}
