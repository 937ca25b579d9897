package pgreplica.simulator;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;
import java.util.TreeSet;
import pgreplica.base.NodeId;
import pgreplica.node.message.SyncWish;

/** The promises that must hold at every moment, as clients and servers see them. Each message names the promise. */
final class Promises {
    /** A promise that does not hold. */
    static final class Broken extends RuntimeException {
        private static final long serialVersionUID = 1L;

        Broken(String what) {
            super(what);
        }

        Broken(String what, Throwable cause) {
            super(what, cause);
        }
    }

    /** A commit whose client was told. */
    private record Commit(Wal.Branch branch, long lsn) {}

    private record Shown(NodeId by, Wal.Branch branch, long lsn) {}

    private static final long TURNING_ON_MILLIS = 2000;

    private final World world;
    private final TreeMap<Integer, NodeId> timelines = new TreeMap<>();
    private final List<Commit> acknowledged = new ArrayList<>();
    private final List<Commit> promised = new ArrayList<>();
    private final List<Commit> unpromised = new ArrayList<>();
    /** By branch, where the commits end that were written in a synchronous mode, whether acknowledged or not. */
    private final TreeMap<Long, TreeSet<Long>> written = new TreeMap<>();
    /** By branch, the last of those that a standby has shown. */
    private final TreeMap<Long, Shown> shown = new TreeMap<>();
    /** The WAL of the last primary when it began to serve. */
    private Optional<Wal> served = Optional.empty();
    private long logLines;
    private long openedMillis;
    /** An operator gave up what only lost nodes may hold, until the next primary serves. */
    private boolean lossAllowed;
    long lossAllowedMillis;
    long promotions;
    long acknowledgements;
    long durable;

    Promises(World world) {
        this.world = world;
    }

    /** P2: true time, so clocks and their drift are part of it. */
    void oneOpenFence() {
        Host open = null;
        for (var host : world.hosts) {
            if (!host.postgres.isOpen()) continue;
            if (open != null) throw new Broken("P2: " + open.id + " and " + host.id + " are open at the same time");
            open = host;
        }
    }

    void acknowledged(Host host, Wal.Branch branch, long lsn, boolean durable) {
        unpromised.add(noteAcknowledged(host, branch, lsn));
        if (durable) this.durable++;
        boolean quorum = durable && world.history.standbysNeeded > 0 && !world.history.reconfigures;
        if (quorum || isBoundByItsMode(host)) promiseCommitsOf(host);
        if (durable) world.invariants.holdToItsLog(host);
    }

    private Commit noteAcknowledged(Host host, Wal.Branch branch, long lsn) {
        acknowledgements++;
        world.downtime.acknowledged(host, branch, lsn);
        var commit = new Commit(branch, lsn);
        acknowledged.add(commit);
        world.history.commits.add(new History.Commit(host, branch, lsn, world.nowMillis));
        oneOpenFence();
        return commit;
    }

    /**
     * A synchronous mode binds a primary from its first commit, whether or not a standby has caught up. One that served
     * already needs a moment to tell a majority.
     */
    private boolean isBoundByItsMode(Host host) {
        long since = host.synchronousSinceMillis;
        return host.knownMode != SyncWish.Mode.OFF && (since < openedMillis
                || !world.isRecent(Math.max(since, world.history.handoverMillis), TURNING_ON_MILLIS)
                        && !world.history.hadSlowDisks());
    }

    /** A quorum that is introduced later confirms the flushed WAL, and promises nothing for this commit (A8). */
    void acknowledgedUnflushed(Host host, Wal.Branch branch, long lsn) {
        noteAcknowledged(host, branch, lsn);
        if (world.history.standbysNeeded > 0) world.history.commits.removeLast();
    }

    /** A commit is on its primary's disk, and can reach standbys. */
    void written(Host host, Wal.Branch branch, long lsn) {
        if (isBoundByItsMode(host) && !isToldToBeAsynchronous(host))
            written.computeIfAbsent(branch.id(), _ -> new TreeSet<>()).add(lsn);
    }

    /** An ordinary user reads on this standby, and sees its commits up to {@code end}. */
    void readOnStandby(Host host, long end) {
        for (var piece : host.postgres.wal().pieces().reversed()) {
            var commits = written.get(piece.branch().id());
            var last = commits == null ? null : commits.floor(Math.min(end, piece.end()));
            if (last == null) continue;
            var commit = new Shown(host.id, piece.branch(), last);
            shown.merge(piece.branch().id(), commit, (before, now) -> before.lsn() >= now.lsn() ? before : now);
            stays(commit);
            return;
        }
    }

    /** P19: every later primary that serves has what a standby has shown. */
    private void stays(Shown commit) {
        if (served.isEmpty() || served.get().branch() == commit.branch()) return;
        if (served.get().contains(commit.branch(), commit.lsn())) return;
        throw new Broken("P19: " + commit.by() + " showed the commit at " + Long.toHexString(commit.lsn())
                + " of timeline " + commit.branch().timeline() + ", and a primary serves with " + served.get());
    }

    private void forgetWhatStandbysShow() {
        written.clear();
        shown.clear();
    }

    /** P3: a primary that serves has every commit that a quorum confirmed. */
    void opens(Host host) {
        oneOpenFence();
        world.failovers.opens(host);
        world.history.opens(host);
        openedMillis = world.nowMillis;
        if (lossAllowed) promised.removeIf(commit -> !host.postgres.wal().contains(commit.branch(), commit.lsn()));
        if (lossAllowed) forgetWhatStandbysShow();
        lossAllowed = false;
        served = Optional.of(host.postgres.wal().copy());
        for (var commit : promised) {
            if (!host.postgres.wal().contains(commit.branch(), commit.lsn())) {
                throw new Broken("P3: " + host.id + " with " + host.postgres.wal() + " serves without the commit at "
                        + Long.toHexString(commit.lsn()) + " of timeline " + commit.branch().timeline());
            }
        }
        shown.values().forEach(this::stays);
    }

    /** P4: a primary that leaves for an operator takes nothing with it that it acknowledged. */
    void hasEverything(Host target, Host primary) {
        for (var commit : acknowledged) {
            boolean here = primary.postgres.hasWritten(commit.branch(), commit.lsn());
            if (here && !target.postgres.wal().contains(commit.branch(), commit.lsn())) {
                throw new Broken(
                        "P4: " + primary.id + " is handing over to " + target.id + ", which lacks the commit at "
                                + Long.toHexString(commit.lsn()) + " of timeline " + commit.branch().timeline());
            }
        }
    }

    /** From now on the commits that this primary has acknowledged must survive, unless an operator ends the mode. */
    void promiseCommitsOf(Host primary) {
        if (isToldToBeAsynchronous(primary)) return;
        for (var commit : unpromised) {
            if (primary.postgres.wal().contains(commit.branch(), commit.lsn())) promised.add(commit);
        }
        unpromised.clear();
    }

    /** Once an operator has turned the mode off, what a quorum confirmed is only as safe as all the rest (P4). */
    void followTheMode(Host host) {
        if (isToldToBeAsynchronous(host)) forgetWhatStandbysShow();
        if (promised.isEmpty() || !isToldToBeAsynchronous(host)) return;
        world.history.note(Excuse.RECONFIGURATION);
        unpromised.addAll(promised);
        promised.clear();
    }

    private boolean isToldToBeAsynchronous(Host host) {
        return world.sync.mode() == SyncWish.Mode.OFF
                || host.knownMode == SyncWish.Mode.OFF && host.postgres.observer.lastSawPrimary();
    }

    /** P5. */
    void promoted(Host host, Wal.Branch branch) {
        promotions++;
        if (host.postgres.data().restored) {
            lossAllowed = true;
            lossAllowedMillis = world.nowMillis;
        }
        world.say(host, "IS PRIMARY on timeline " + branch.timeline());
        var before = timelines.putIfAbsent(branch.timeline(), host.id);
        if (before != null) {
            throw new Broken("P5: timeline " + branch.timeline() + " was given to " + before + " and to " + host.id);
        }
    }

    /** P7: a standby receives only what extends its own. */
    void streams(Host host, NodeId upstream, Wal theirs) {
        if (!host.postgres.wal().isPrefixOf(theirs)) {
            throw new Broken("P7: " + host.id + " with " + host.postgres.wal() + " streams from " + upstream
                    + " with " + theirs + ", which does not contain it");
        }
    }

    /** P10. */
    void bounded(Host host, String what, long size, long limit) {
        if (size > limit)
            throw new Broken("P10: the " + what + " of " + host.id + " grew to " + size + ", more than " + limit);
    }

    void logged(Host host, String text) {
        logLines++;
        boolean alone = text.contains(" goes on alone, ");
        if (alone) world.invariants.foundedAnew();
        // The log only says when an operator's request has taken effect. Without a request it excuses nothing.
        boolean givesUp = alone || text.contains("an operator allows that acknowledged commits are lost")
                || text.contains("follow_cluster() on request");
        if (givesUp && world.history.stillCounts(world.history.lossAllowedMillis)) {
            lossAllowed = true;
            lossAllowedMillis = world.nowMillis;
        }
    }

    long logLines() {
        return logLines;
    }

    /** P11: one node is writable and every other one streams from it; else what is missing. */
    String unwell() {
        Host primary = null;
        for (var host : world.hosts) {
            if (host.postgres.isPrimary() && host.postgres.isOpen()) primary = host;
        }
        if (primary == null) return "no node is writable";
        for (var host : world.hosts) {
            if (host == primary || host.witness || !host.present) continue;
            if (!host.postgres.isStreaming()) return host.id + " does not stream";
            if (!host.postgres.wal().isPrefixOf(primary.postgres.wal())) return host.id + " has diverged";
        }
        return world.invariants.unsynchronised(primary);
    }
}
