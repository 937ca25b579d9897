package pgreplica.node.handover;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.cluster.ClusterCommand.RecordFork;
import pgreplica.cluster.RequiredWal;
import pgreplica.cluster.SyncSet.Member;
import pgreplica.node.consensus.Consensus;
import pgreplica.node.consensus.OwnWal;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.OldData;
import pgreplica.node.facts.Primary;
import pgreplica.node.facts.Quorum;
import pgreplica.node.leader.RequiredWalChange;
import pgreplica.node.state.Leaving.NotingEnd;
import pgreplica.node.state.Turn;

/**
 * A primary that leaves commits to the Raft log where its commits end, unless all standbys have them. From then on no
 * node with less is promoted, whatever becomes of this one and of its successor (P16).
 */
final class LastPosition {
    private LastPosition() {}

    /** While clients still commit: a stop may be killed before it has come to close the fence. */
    static void noteSoFar(Turn turn) {
        note(turn, turn.observed.flushed());
    }

    /** Proposes the entry for the commits in the written WAL if one is needed. Returns whether to wait for it. */
    static boolean note(Turn turn, Lsn written) {
        var end = OldData.commitsWithin(turn, written);
        if (!canBeNoted(turn) || !isAtRisk(turn, end)) return false;
        return note(turn, turn.observed.timeline(), end);
    }

    /** Proposes the entry for commits that end there. Returns whether to wait for it. */
    static boolean note(Turn turn, Timeline timeline, Lsn end) {
        boolean noted = turn.cluster.required()
                .filter(wal -> wal.stopped() && wal.timeline().equals(timeline) && !end.isAfter(wal.end())).isPresent();
        if (!noted) turn.prepared = turn.prepared.notedOver(Consensus.everythingKnown(turn).required());
        if (!noted) RequiredWalChange.require(turn, new RequiredWal(turn.self(), timeline, end, true));
        return !noted;
    }

    /** After a handover was given up, its entry would keep standbys that merely lag from replacing a failed primary. */
    static void takeBack(Turn turn) {
        if (!turn.prepared.noted() || turn.handover().isPresent() || !Primary.takesWritesHere(turn)) return;
        if (RequiredWalChange.restore(turn, turn.prepared.replaced())) turn.prepared = turn.prepared.takenBack();
    }

    /**
     * Called when the stop cannot be taken back. Standbys that restart later then need not wait for this node (rule
     * 97). Nobody waits for the entry: its loss costs only that wait.
     */
    static void noteForGood(Turn turn) {
        var writes = turn.server.writes();
        if (!turn.fence.closedSeen() || writes.commitsEnd().equals(Lsn.ZERO) || writes.isSlow()) return;
        if (!canBeNoted(turn) || turn.cluster.sync().waits() || turn.cluster.latest().get().fork().isEmpty()) return;
        Consensus.propose(turn,
                RecordFork.endOf(turn.observed.timeline(), OldData.commitsWithin(turn, turn.observed.replayed())));
    }

    /** The entry for the WAL up to {@code end} if a standby lacks some of it, in any {@code sync_mode}. */
    static Optional<RequiredWal> ifLacked(Turn turn, Lsn end) {
        if (!canBeNoted(turn) || lacking(turn, end).isEmpty()) return Optional.empty();
        return Optional.of(new RequiredWal(turn.self(), turn.observed.timeline(), end, true));
    }

    private static boolean isAtRisk(Turn turn, Lsn end) {
        // Every election meets a commit that a quorum has confirmed (P3). What still waits was never acknowledged.
        if (turn.cluster.sync().waits() && !turn.observed.flags().weakerCommits()) return false;
        return !lacking(turn, end).isEmpty();
    }

    /**
     * Returns whether a stop without a handover has to wait: for the entry, and then while a standby still receives the
     * WAL, because the next election ends the streams.
     */
    static boolean advance(Turn turn, NotingEnd noting) {
        if (!canBeNoted(turn)) return false;
        if (!turn.fence.closedSeen()) {
            // The host answers with an observation.
            if (turn.now == noting.sinceMillis() || turn.observedAnew()) OwnWal.flushWal(turn);
            return !Stages.isOverdue(turn, noting);
        }
        var end = noting.written().isAfter(Lsn.ZERO) ? noting.written() : turn.observed.replayed();
        Stages.moveStop(turn, new NotingEnd(noting.sinceMillis(), end));
        if (!isAtRisk(turn, end)) return false;
        if (turn.observedAnew() && end.isAfter(turn.observed.flushed())) OwnWal.flushWal(turn);
        if (note(turn, end)) return !Stages.isOverdue(turn, noting);
        long progress = 0;
        for (var node : lacking(turn, end)) {
            boolean streams = confirmed(turn, node).isAfter(Lsn.ZERO);
            if (streams) progress = Math.max(progress, turn.peer(node).confirmedAtMillis());
        }
        Stages.moveStop(turn, new NotingEnd(progress, end));
        return progress > 0 && !Stages.isOverdue(turn, turn.leaving.stop());
    }

    private static List<NodeId> lacking(Turn turn, Lsn end) {
        var lacking = new ArrayList<NodeId>();
        for (var node : Membership.standbys(turn)) {
            var reported = turn.peer(node).reached().on(turn.observed.timeline());
            if (end.isAfter(reported) && end.isAfter(confirmed(turn, node))) lacking.add(node);
        }
        return lacking;
    }

    /** Zero if the standby does not stream. */
    static Lsn confirmed(Turn turn, NodeId node) {
        return turn.peer(node).status().map(said -> Quorum.confirmed(turn, new Member(node, said.incarnation())))
                .orElse(Lsn.ZERO);
    }

    private static boolean canBeNoted(Turn turn) {
        return Primary.servesHere(turn) && RequiredWalChange.canRequire(turn)
                && !RequiredWalChange.isLossAccepted(turn) && !Membership.standbys(turn).isEmpty();
    }
}
