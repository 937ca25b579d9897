package pgreplica.node.handover;

import java.util.ArrayList;
import java.util.List;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.cluster.RequiredWal;
import pgreplica.cluster.SyncSet.Member;
import pgreplica.node.consensus.OwnWal;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.Primary;
import pgreplica.node.facts.Quorum;
import pgreplica.node.leader.RequiredWalChange;
import pgreplica.node.state.Leaving.NotingEnd;
import pgreplica.node.state.Turn;

/**
 * A primary that stops without a handover first commits to the Raft log where its WAL ends, unless all standbys have it
 * (P16). It also stays while a standby still receives that WAL, because the next election ends the streams.
 */
final class LastPosition {
    private LastPosition() {}

    /** Returns whether the stop has to wait. */
    static boolean advance(Turn turn, NotingEnd noting) {
        if (!canBeNoted(turn)) return false;
        if (!turn.fence.closedSeen()) {
            // The host answers with an observation.
            if (turn.now == noting.sinceMillis() || turn.observedAnew()) OwnWal.flushWal(turn);
            return !Stages.isOverdue(turn, noting);
        }
        // Every election meets a commit that a quorum has confirmed (P3). What still waits was never acknowledged.
        if (turn.cluster.sync().waits() && !turn.observed.flags().weakerCommits()) return false;
        var timeline = turn.observed.timeline();
        var noted = turn.cluster.required().filter(wal -> wal.stopped() && wal.timeline().equals(timeline));
        var end = noted.map(RequiredWal::end).orElse(turn.observed.replayed());
        var lacking = lacking(turn, end);
        if (lacking.isEmpty()) return false;
        if (turn.observedAnew() && end.isAfter(turn.observed.flushed())) OwnWal.flushWal(turn);
        if (noted.isEmpty()) {
            RequiredWalChange.require(turn, new RequiredWal(turn.self(), timeline, end, true));
            return !Stages.isOverdue(turn, noting);
        }
        long progress = 0;
        for (var node : lacking) {
            boolean streams = confirmed(turn, node).isAfter(Lsn.ZERO);
            if (streams) progress = Math.max(progress, turn.peer(node).confirmedAtMillis());
        }
        Stages.moveStop(turn, new NotingEnd(progress));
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
    private static Lsn confirmed(Turn turn, NodeId node) {
        return turn.peer(node).status().map(said -> Quorum.confirmed(turn, new Member(node, said.incarnation())))
                .orElse(Lsn.ZERO);
    }

    private static boolean canBeNoted(Turn turn) {
        return Primary.servesHere(turn) && RequiredWalChange.canRequire(turn) && !Membership.standbys(turn).isEmpty();
    }
}
