package pgreplica.simulator;

import pgreplica.node.message.Action;
import pgreplica.node.message.Event;

/**
 * A server's side of planned handovers: its open transactions, and an operator's stop that the postmaster holds back
 * (fence/drain.c, restart/restart.c). Clients go on committing for as long as the fence is open.
 */
final class PlannedWork {
    /** The postmaster waits so long for a voting loop that does not turn, or that outlives the shutdown. */
    private static final long ALARM_MILLIS = 7000;

    private final Host host;
    private final Dice dice;
    int patienceMillis;
    /** How much longer than usual the next checkpoint takes. */
    long dirtyMillis;
    long loginMillis = 10;
    /** The start of the server whose stop is held back. */
    private int stoppedStart = -1;
    /** The start of the server that shuts down for a handover. */
    private int shutStart = -1;
    private boolean owesCheckpoint;
    private boolean hasNotedEnd;
    private long holds;
    private int logins;

    PlannedWork(Host host) {
        this.host = host;
        dice = new Dice(host.world.seed, "planned work of " + host.id);
    }

    boolean stopWaits() {
        return stoppedStart == host.postgres.startNumber();
    }

    /** Tells the core the patience, and a stop that waits; also a worker that has just started. */
    void tell() {
        if (patienceMillis > 0 || stopWaits()) host.give(new Event.HandoverSeen(patienceMillis, false, stopWaits()));
    }

    /** {@code pg_ctl restart}. */
    void stop() {
        if (!host.postgres.isOpen() || stopWaits() || host.frozen) return;
        host.world.say(host, "IS TOLD TO STOP");
        stoppedStart = host.postgres.startNumber();
        host.world.history.handoverMillis = host.world.nowMillis;
        watchWorker();
        tell();
    }

    private void watchWorker() {
        host.postgres.later(ALARM_MILLIS, () -> {
            if (host.isRunning() && !host.isStuck()) watchWorker();
            else goOnStopping();
        });
    }

    boolean shutsDown() {
        return shutStart == host.postgres.startNumber();
    }

    /** Some sessions and checkpoints take longer to end than the core waits (node/shutdown.c). */
    void shutDown(String receiver, boolean whole) {
        shutStart = host.postgres.startNumber();
        owesCheckpoint = !whole;
        hasNotedEnd = false;
        host.world.history.stopsInOrder(host);
        long millis = dice.between(10, dice.chance(0.9) ? 200 : 5000) + (whole ? writeDirtyPages(false) : 0);
        host.postgres.later(millis, () -> {
            if (whole) host.postgres.writeShutdownCheckpoint();
            else host.postgres.flushBuffers();
            awaitReceiver(receiver);
            host.postgres.later(ALARM_MILLIS, this::endShutdown);
        });
    }

    /**
     * Writes the checkpoint that has waited for the handover, and returns how long that takes. One that the next start
     * takes back (rejoin/late_checkpoint.c) is left out.
     */
    long writeLateCheckpoint() {
        if (!shutsDown() || !owesCheckpoint) return 0;
        if (!hasNotedEnd) host.postgres.writeShutdownCheckpoint();
        return Math.min(writeDirtyPages(false), ALARM_MILLIS);
    }

    /** Returns how long that takes. Meanwhile clients change a third as many pages again. */
    long writeDirtyPages(boolean online) {
        long millis = dirtyMillis;
        dirtyMillis = online ? millis / 3 : 0;
        for (long at = 250; at < millis; at += 1000)
            host.postgres.later(at, () -> host.give(new Event.Progressed()));
        return millis;
    }

    private void awaitReceiver(String receiver) {
        long flushed = host.postgres.flushedBy(receiver);
        boolean has = flushed >= host.postgres.wal().end();
        hasNotedEnd = has;
        if (!has && flushed > 0) host.postgres.later(5, () -> awaitReceiver(receiver));
        else host.give(new Event.TaskDone(Event.Task.SHUTDOWN, has, has ? "" : "it does not stream any more"));
    }

    void endShutdown() {
        host.postgres.restart(Action.Restart.of(false, "it has shut down"));
    }

    void goOnStopping() {
        if (!stopWaits()) return;
        if (host.postgres.isPrimary()) host.world.history.stopsInOrder(host);
        host.postgres.restartByOperator();
    }

    /** Some transactions outlast the patience. */
    void hold(Action.HoldWrites hold) {
        long mine = ++holds;
        int sameLife = host.life;
        if (hold.untilMillis() == 0) return;
        host.postgres.later(dice.between(0, dice.chance(0.7) ? 50 : 2L * patienceMillis), () -> {
            if (holds == mine && host.life == sameLife)
                host.give(new Event.HandoverSeen(patienceMillis, true, stopWaits()));
        });
    }

    void tryLogin(Host target, boolean portOnly) {
        boolean ok = !target.load.isUnreachable && (portOnly || !target.load.refusesLogins)
                && (host.postgres.isPrimary() || !target.load.refusesStandbys);
        int mine = ++logins;
        host.postgres.later(loginMillis, () -> {
            if (logins == mine) host.give(new Event.TaskDone(Event.Task.LOGIN, ok, ok ? "" : "login failed"));
        });
    }
}
