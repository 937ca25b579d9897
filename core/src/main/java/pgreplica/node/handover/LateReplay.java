package pgreplica.node.handover;

import java.util.ArrayList;
import java.util.List;
import pgreplica.base.NodeId;
import pgreplica.node.facts.Candidates;
import pgreplica.node.leader.RequiredWalChange;
import pgreplica.node.state.Turn;

/** Which standbys a planned handover finds behind in replay, and whether it can wait for them. */
final class LateReplay {
    private LateReplay() {}

    /**
     * Whether the primary may as well stay: it is healthy, is not being stopped, and nobody insists on the handover.
     */
    static boolean canWait(Turn turn) {
        return !turn.observed.flags().ails() && !turn.leaving.stopWaits() && !RequiredWalChange.isLossAccepted(turn);
    }

    /** Whether the handover will go on even if the standbys that are to confirm the target's commits still replay. */
    static boolean mayLeaveQuorumBehind(Turn turn) {
        var target = turn.handover().get().target();
        var late = awaited(turn, target);
        late.remove(target);
        return !canWait(turn) && !late.isEmpty();
    }

    /**
     * The standbys whose replay lag clients would wait for: the target, and the members of the sync set if too few of
     * them could confirm its commits. A standby confirms nothing before it has replayed up to the fork.
     */
    static List<NodeId> awaited(Turn turn, NodeId target) {
        var late = new ArrayList<NodeId>();
        if (Stages.goesToOtherSite(turn)) return late;
        int missing = turn.cluster.sync().standbys();
        for (var member : turn.cluster.sync().members()) {
            var node = member.node();
            if (node.equals(target) || !streams(turn, node)) continue;
            if (replaysLate(turn, node)) late.add(node);
            else missing--;
        }
        if (missing <= 0) late.clear();
        if ((canWait(turn) || streams(turn, target)) && replaysLate(turn, target)) late.add(target);
        return late;
    }

    private static boolean streams(Turn turn, NodeId node) {
        var peer = turn.peer(node);
        return peer.isFresh(turn.now, turn.settings.electionTimeoutMillis()) && peer.status().get().streaming();
    }

    private static boolean replaysLate(Turn turn, NodeId node) {
        return turn.peer(node).status().filter(status -> Candidates.replaysLate(turn, status)).isPresent();
    }
}
