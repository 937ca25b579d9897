package pgreplica.node.facts;

import java.util.ArrayList;
import java.util.List;
import pgreplica.base.NodeId;
import pgreplica.instance.DataCondition;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.state.Turn;

/**
 * Answers whether a new primary would have standbys to confirm its commits. Without them it serves nobody (A2), whereas
 * a standby still answers reads, and the last primary can come back without a rewind.
 */
@OnlyReads
public final class NextQuorum {
    private NextQuorum() {}

    /** The data nodes that are away, if commits here would have to wait for one of them; otherwise none. */
    public static List<NodeId> missing(Turn turn) {
        var away = away(turn);
        return Membership.standbys(turn).size() - away.size() < needed(turn) ? away : List.of();
    }

    /** Whether one of the missing nodes answers already. An operator who allows a loss does not wait for its WAL. */
    public static boolean awaitsReturningPrimary(Turn turn) {
        for (var node : missing(turn)) {
            if (Membership.answers(turn, node)) return true;
        }
        return false;
    }

    /** Whether a successor of the primary here could not commit while this node is down. */
    public static boolean needsThisNode(Turn turn) {
        return needed(turn) > 0 && Membership.standbys(turn).size() - away(turn).size() <= needed(turn);
    }

    /** As {@link #needsThisNode}, but a standby counts only if it has a stream from here that has not stalled. */
    public static boolean hasTooFewStreams(Turn turn) {
        return needed(turn) > 0 && streams(turn) <= needed(turn);
    }

    /** How many standbys have a stream from the primary here that has not stalled. */
    public static int streams(Turn turn) {
        int streams = 0;
        for (var node : Membership.standbys(turn)) {
            if (Quorum.hasStream(turn, node) && !Quorum.hasLongStalled(turn, node)) streams++;
        }
        return streams;
    }

    /** In the other modes, or after the removal of nodes, a new primary lowers the number that commits wait for. */
    private static int needed(Turn turn) {
        if (!Quorum.isStrict(turn)) return 0;
        return Math.min(turn.cluster.sync().standbys(), Quorum.wanted(turn));
    }

    /** A node that needs a rewind or clone is not away: it gets that only from a primary. */
    private static List<NodeId> away(Turn turn) {
        var away = new ArrayList<NodeId>();
        for (var node : Membership.standbys(turn)) {
            if (!Membership.answers(turn, node) || isReturningPrimary(turn, node)) away.add(node);
        }
        return away;
    }

    /** The last primary likely has the most WAL, so it is waited for until it has reported where that ends. */
    private static boolean isReturningPrimary(Turn turn, NodeId node) {
        if (!Primary.isLatest(turn, node) || turn.mandate().allowsAnyLoss()) return false;
        var status = turn.peer(node).status().get();
        if (status.data() != DataCondition.OURS && status.data() != DataCondition.UNKNOWN) return false;
        var report = Reports.of(turn).get(node);
        boolean runs = status.phase() == Phase.STANDBY || status.phase() == Phase.PRIMARY;
        return report == null || !report.isValid() && !(runs && report.endProven());
    }
}
