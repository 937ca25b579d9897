package pgreplica.simulator;

/** The settings {@code crash_restart_grace}, {@code max_failover_lag} and {@code last_primary_wait} of one node. */
record Limits(int graceMillis, long lagBytes, int waitMillis) {
    static final Limits SHIPPED = new Limits(5000, -1, 300_000);

    boolean limitsLag() {
        return lagBytes >= 0;
    }
}
