package pgreplica.node;

import static pgreplica.base.Invariant.check;

import java.util.Optional;
import pgreplica.base.Lsn;
import pgreplica.base.Timeline;
import pgreplica.cluster.ClusterCommand;
import pgreplica.cluster.SyncSet;
import pgreplica.cluster.SyncSet.Member;
import pgreplica.instance.Observation;

/**
 * Keeps {@code synchronous_standby_names} and the sync set in the Raft log so close to each other that every election
 * meets every acknowledged commit (A8, A13).
 */
final class SyncSetChange {
    private SyncSetChange() {}

    static void reconcile(Turn turn) {
        if (turn.settings.beforeStart() || !turn.isMember()) return;
        if (Primary.servesHere(turn)) {
            noteStarved(turn);
            // Raft drops a proposal during a handover.
            if (turn.raft.mayPropose()) change(turn);
        }
        ask(turn);
        SyncSetting.moveOn(turn);
        allowReads(turn);
    }

    /**
     * Notes whether a quorum has reached where this primary took over. Runs before the rules, which then record the
     * fork.
     */
    static void noteReached(Turn turn) {
        var syncing = turn.leadership.syncing;
        if (syncing.reached()) return;
        var mark = syncing.mustReach().equals(Lsn.ZERO) ? turn.observed.flushed() : syncing.mustReach();
        var sync = turn.cluster.sync();
        boolean reached = Quorum.confirming(turn, sync, mark) >= sync.standbys();
        turn.leadership.syncing = syncing.withReached(mark, reached);
        // No client can write until then, so flush and look at once, not at the next tick.
        if (!reached && turn.observedAnew()) OwnWal.flushWal(turn);
    }

    /**
     * Notes since when fewer members answer than a commit needs, and since when another node could do better (B9).
     * Another node could also do better if a mistake in this server's files keeps the setting from coming into force.
     */
    private static void noteStarved(Turn turn) {
        var syncing = turn.leadership.syncing;
        var sync = turn.cluster.sync();
        boolean starved = Quorum.answering(turn, sync) < sync.standbys();
        boolean deaf = sync.waits() && !Quorum.obstacle(turn).isEmpty();
        boolean relief = (starved || deaf) && LeaderView.bestOther(turn).isPresent();
        turn.leadership.syncing = syncing.withStarvedSince(since(turn, starved, syncing.starvedSinceMillis()),
                since(turn, relief, syncing.reliefSinceMillis()));
    }

    private static long since(Turn turn, boolean now, long beforeMillis) {
        if (!now) return 0;
        return beforeMillis == 0 ? turn.now : beforeMillis;
    }

    /** One change at a time, and each in the order that keeps every setting in use valid under every entry (A8). */
    private static void change(Turn turn) {
        var committed = turn.cluster.sync();
        var syncing = turn.leadership.syncing;
        if (syncing.target().isPresent()) {
            var target = syncing.target().get();
            if (target.equals(committed)) turn.leadership.syncing = syncing.withTarget(Optional.empty());
            else if (!syncing.proposed()) applyFirst(turn, target);
            return;
        }
        boolean settled = turn.raft.lastPosition().index() == turn.raft.commitIndex()
                && Quorum.isInForce(turn, committed);
        if (!settled) return;
        var next = Quorum.next(turn, committed);
        if (next.isEmpty()) return;
        turn.leadership.syncing = syncing.withTarget(next);
        if (committed.mayRunUnder(next.get())) {
            propose(turn, next.get());
        } else {
            check(next.get().mayRunUnder(committed), "a sync set changes so that old and new quorums meet (A8)");
        }
    }

    /** Changes Postgres's setting first, and the log when the new set has all WAL that the old one has confirmed. */
    private static void applyFirst(Turn turn, SyncSet target) {
        var next = Quorum.next(turn, turn.cluster.sync());
        boolean wanted = next.isPresent() && next.get().waits() && Quorum.answering(turn, target) >= target.standbys();
        if (!wanted) {
            turn.leadership.syncing = turn.leadership.syncing.withTarget(Optional.empty());
            return;
        }
        if (!Quorum.isInForce(turn, target)) return;
        var syncing = turn.leadership.syncing.withDemanded();
        turn.leadership.syncing = syncing;
        // Until the backends know of the quorum they acknowledge without it; only a later observation bounds those
        // commits.
        boolean known = turn.lastSent.leaseQuorum && (turn.observedAnew() || syncing.appliedAt().isAfter(Lsn.ZERO));
        if (!known) return;
        var mark = syncing.appliedAt().equals(Lsn.ZERO) ? turn.observed.flushed() : syncing.appliedAt();
        turn.leadership.syncing = syncing.withAppliedAt(mark);
        if (Quorum.confirming(turn, target, mark) >= target.standbys()) propose(turn, target);
    }

    private static void propose(Turn turn, SyncSet next) {
        turn.leadership.syncing = turn.leadership.syncing.withProposed();
        Consensus.propose(turn, new ClusterCommand.SetSync(next));
    }

    /** Notes which standbys have confirmed more WAL since the last observation, or had nothing left to confirm then. */
    static void noteConfirmed(Turn turn, Observation before) {
        if (!turn.observed.isPrimary()) return;
        for (var node : turn.settings.listed()) {
            var peer = turn.peer(node.node());
            if (peer.status().isEmpty()) continue;
            var member = new Member(node.node(), peer.status().get().incarnation());
            var name = Names.replication(member.node(), member.incarnation(), before.timeline());
            boolean stalled = before.flushed().isAfter(Quorum.confirmed(before, name))
                    && !Quorum.confirmed(turn, member).isAfter(Quorum.confirmed(before, name));
            if (!stalled) turn.putPeer(node.node(), peer.withConfirmedAt(turn.now));
        }
    }

    /** Postgres has the setting before it is promoted, and every standby keeps it (A13). */
    private static void ask(Turn turn) {
        if (!turn.knowsWhatWasDecided()) return;
        var syncing = turn.leadership.syncing;
        // A target that was proposed is committed by now, and is the cluster's sync set.
        boolean applies = syncing.target().isPresent() && !syncing.proposed();
        SyncSetting.want(turn, Quorum.setting(turn, applies ? syncing.target().get() : turn.cluster.sync()));
    }

    /**
     * A server that has just started, or is just being promoted, may show commits that no quorum has. Ordinary users
     * read from it when the cluster has confirmed what it holds (A2b, B19).
     */
    private static void allowReads(Turn turn) {
        boolean known = turn.observed.isPrimary() ? turn.lastSent.reads || Primary.obstacleToWrites(turn).isEmpty()
                : turn.observed.isStandby() && (turn.lastSent.reads || turn.gate.following().isAfter(Timeline.NONE));
        boolean leaving = turn.operation.isPromotion() || turn.operation.restarting();
        boolean allowed = turn.settings.sync().mode() == SyncWish.Mode.OFF || known && !leaving;
        if (turn.lastSent.reads == allowed) return;
        turn.lastSent.reads = allowed;
        turn.act(new Action.AllowReads(allowed));
    }
}
