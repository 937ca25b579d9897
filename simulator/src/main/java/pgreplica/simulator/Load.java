package pgreplica.simulator;

import pgreplica.node.message.Event;

/** What clients can do to one server beside their commits. */
final class Load {
    private static final long REPLAYED_AFTER_MILLIS = 3000;

    private final Host host;
    private boolean reportRuns;
    /** The postmaster answers no new connection. */
    boolean keepsSessionsOut;
    /** No client commits. */
    boolean isIdle;
    /** All clients have {@code synchronous_commit = off}. */
    boolean awaitsNoFlush;
    /** The server log takes no messages. */
    boolean blocksLog;
    /** Other nodes cannot log in here. */
    boolean refusesLogins;
    /** A firewall lets only the primary reach the PostgreSQL port here. */
    boolean refusesStandbys;
    /** Nobody reaches the PostgreSQL port. */
    boolean isUnreachable;
    /** How much longer than usual the server needs to recover at its start. */
    long recoveryMillis;
    /** Up to where readers of failover slots may go, however few nodes have that WAL. */
    long decodableEnd;

    Load(Host host) {
        this.host = host;
    }

    /** The whole server gets no CPU for so long. Its host tells that before anything else. */
    void starve(int millis) {
        host.freeze(millis);
        if (!host.postgres.isPrimary()) return;
        host.world.history.stalls(host, millis);
        host.give(new Event.Overloaded(millis));
    }

    void writeInBulk() {
        host.world.say(host, "WRITES 100 MB");
        host.postgres.flushBuffers();
        for (int i = 0; i < 100; i++) host.postgres.wal().write(1 << 20);
    }

    /** Replay on this standby waits for a query that has no end. */
    void beginReport() {
        host.world.say(host, "RUNS A REPORT that holds replay up");
        reportRuns = true;
        host.postgres.replayStopsAt = host.postgres.wal().completeEnd();
    }

    void hurryReplay() {
        if (!reportRuns) return;
        host.world.say(host, "CANCELS ITS REPORT");
        reportRuns = false;
        host.postgres.later(REPLAYED_AFTER_MILLIS, () -> {
            host.world.say(host, "HAS REPLAYED everything");
            host.postgres.replayStopsAt = Long.MAX_VALUE;
        });
    }
}
