package pgreplica.simulator;

import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import pgreplica.base.Lsn;
import pgreplica.instance.Observation;
import pgreplica.instance.SyncReading;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.ServerStart;

/** Tells a node's core what has changed in its server, a few milliseconds late. */
final class Observer {
    private final Host host;
    private final Dice dice;
    private final SyncRep sync;
    private final Supplier<Observation> server;

    private Observation lastSeen = Observation.NOTHING;
    /** The reading that the core's present process was told last. */
    private SyncReading lastRead = SyncReading.NONE;
    private int lastReadIn;
    private boolean due;
    private Observation lastTold = Observation.NOTHING;
    private int lookedIn;
    private long commitsToldMillis;
    /** The end of the frequent looks that the core asked for, by true time. */
    long oftenUntilMillis;
    /** Outlasts a crash inside the postmaster, and no other start. */
    Optional<Action.Remember> memory = Optional.empty();
    long commitsEnd;
    private long commitsEndSeen;
    private Event.WritesSeen lastWrites = Event.WritesSeen.NONE;

    Observer(Host host, Dice dice, SyncRep sync, Supplier<Observation> server) {
        this.host = host;
        this.dice = dice;
        this.sync = sync;
        this.server = server;
    }

    /** Something changed that the host sees within a few milliseconds. */
    void look() {
        look(true);
    }

    /** The core has asked for the change: if it does not say that it waits for it, the next regular look sees it. */
    void lookForAwaited() {
        look(false);
    }

    private void look(boolean anyway) {
        if (due) return;
        due = true;
        host.world.in(dice.between(1, 5), () -> {
            due = false;
            if (anyway || host.world.nowMillis < oftenUntilMillis) lookNow();
        });
    }

    /** Tells the next observation even if nothing has changed. */
    void lookAnew() {
        lastSeen = Observation.NOTHING;
        look();
    }

    void lookNow() {
        if (!host.isRunning()) {
            lastSeen = Observation.NOTHING;
            return;
        }
        if (host.isStuck()) return;
        if (host.world.tellsWrites) lookAtWrites();
        if (!host.isRunning() || host.isStuck()) return;
        if (lastReadIn != host.life) lastRead = SyncReading.NONE;
        lastReadIn = host.life;
        var read = Optional.of(sync.readers.look()).filter(news -> !news.equals(lastRead));
        var seen = server.get();
        if (read.isEmpty() && seen.equals(lastSeen)) return;
        lastSeen = seen;
        lastTold = seen;
        lookedIn = host.life;
        lastRead = read.orElse(lastRead);
        host.give(new Event.Observed(seen, read));
    }

    /** As pgr_loop_say_crashed(), which reads no shared memory: the last observation again, with another phase. */
    void sayCrashed() {
        if (!host.isRunning() || host.isStuck() || !hasLooked() || !lastSawPrimary()) return;
        var last = lastTold;
        lastTold = new Observation(Observation.Phase.CRASH_RECOVERY, last.systemIdentifier(), last.timeline(),
                last.replayed(), last.flushed(), last.endOfWalProven(), last.streaming(), last.upstream(),
                last.parentTimeline(), last.fork(), last.checkpointOnTimeline(), last.pristine(), last.flags(),
                last.identity(), last.slots(), last.receivers(), last.oldest(), last.failure());
        lastSeen = lastTold;
        host.give(new Event.Observed(lastTold, Optional.empty()));
    }

    /** As node/loop_writes.c. */
    void lookAtWrites() {
        long end = !host.postgres.isPrimary() ? 0
                : commitsEnd == commitsEndSeen || commitsEnd == host.postgres.wal().branch().start() ? commitsEnd
                        : Long.MAX_VALUE;
        commitsEndSeen = commitsEnd;
        var writes = new Event.WritesSeen(new Lsn(end), host.storage.waits(), host.storage.slowWriteMillis(),
                host.storage.waits() && host.storage.slowWriteMillis() >= 1000,
                host.planned.dirtyMillis > 0 ? 512 : 0);
        if (writes.equals(lastWrites)) return;
        lastWrites = writes;
        host.give(writes);
    }

    /** A host repeats this event whenever its server has read the configuration files. */
    void tellStart() {
        var start = new ServerStart(host.history.startedMillis + 1, List.of(), "");
        if (host.world.tellsStarts) host.give(new Event.ServerWaits(start, false));
    }

    void tryStart() {
        host.postgres.later(10, () -> {
            tellStart();
            host.give(new Event.TaskDone(Event.Task.START_TRIAL, true, ""));
        });
    }

    /** A new process of the core has started. */
    void recall() {
        host.postgres.reads.vouch(Action.Vouch.NONE);
        tellStart();
        if (!host.world.tellsWrites) return;
        lastWrites = Event.WritesSeen.NONE;
        memory.ifPresent(kept -> host.give(new Event.Recalled(kept.followed(), kept.timeline(), kept.commitsEnd())));
    }

    /** Whether the core's present process has been told of its server yet. */
    boolean hasLooked() {
        return lookedIn == host.life;
    }

    boolean lastSawPrimary() {
        return lastTold.isPrimary();
    }

    /** A client has committed. */
    void committed(long end) {
        commitsEnd = end;
        long now = host.world.nowMillis;
        if (now % 6000 >= host.world.busySeconds * 1000 || now < commitsToldMillis + 250) return;
        commitsToldMillis = now;
        host.world.in(0, () -> host.give(new Event.CommitsSeen()));
    }

    /** The present observation, for an event that carries one. */
    Observation seenNow() {
        lastSeen = server.get();
        lastTold = lastSeen;
        lookedIn = host.life;
        return lastSeen;
    }
}
