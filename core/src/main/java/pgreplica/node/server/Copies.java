package pgreplica.node.server;

import java.util.Optional;
import pgreplica.base.NodeId;
import pgreplica.cluster.ClusterCommand;
import pgreplica.instance.DataCondition;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.OnlyReads;
import pgreplica.node.facts.OwnData;
import pgreplica.node.facts.OwnStatus;
import pgreplica.node.facts.Quorum;
import pgreplica.node.state.Turn;
import pgreplica.raft.Payload;

/**
 * Answers whether the cluster can do without one node's data. A copy stops counting when a call that gives it up is
 * accepted, not when it is gone: otherwise two calls could each rely on the copy that the other one takes away.
 */
@OnlyReads
public final class Copies {
    private Copies() {}

    /** Whether commits go on without this node, with standbys that are at most so far behind the primary here. */
    public static boolean commitsGoOnWithout(Turn turn, NodeId node, long mostLagBytes) {
        var sync = turn.cluster.sync();
        int others = 0;
        for (var member : sync.members()) {
            if (member.node().equals(turn.self()) || member.node().equals(node)) continue;
            // The stream of data that is being replaced can last a moment longer.
            boolean stays = keepsData(turn, member.node())
                    && OwnStatus.of(turn, member.node()).incarnation() == member.incarnation();
            boolean near = turn.observed.flushed().bytesAfter(Quorum.confirmed(turn, member)) <= mostLagBytes;
            if (stays && near && Quorum.answers(turn, member)) others++;
        }
        return others >= sync.standbys();
    }

    /** Why this node's copy is needed in every sync mode: fewer than two would be left, since another one is away. */
    public static Optional<String> whyNeeded(Turn turn, NodeId node) {
        if (!hasData(turn, node)) return Optional.empty();
        int left = 0;
        Optional<NodeId> away = Optional.empty();
        for (var member : turn.raft.configuration().members()) {
            var other = member.node();
            boolean witness = other.equals(turn.self()) ? turn.settings.witness() : turn.peer(other).isWitness();
            if (other.equals(node) || witness || turn.cluster.removed().contains(other)) continue;
            if (keepsData(turn, other)) left++;
            else away = Optional.of(other);
        }
        return left >= 2 ? Optional.empty()
                : away.map(other -> "fewer than two copies of the data would be left; "
                        + "wait until " + other + " streams, or take that node out with remove_node()");
    }

    private static boolean hasData(Turn turn, NodeId node) {
        if (node.equals(turn.self())) return OwnData.condition(turn) == DataCondition.OURS;
        return Membership.answers(turn, node) && turn.peer(node).status().get().data() == DataCondition.OURS;
    }

    private static boolean keepsData(Turn turn, NodeId node) {
        for (var request : turn.requests.values()) {
            boolean isAcceptedReinit = request.incarnation() != 0;
            if (isAcceptedReinit && request.target().get().equals(node)) return false;
        }
        for (var entry : turn.raft.log().from(turn.raft.commitIndex() + 1, Integer.MAX_VALUE)) {
            if (entry.payload() instanceof Payload.Application(ClusterCommand.SetRemoved change)
                    && change.node().equals(node)) {
                return false;
            }
        }
        // In an earlier term the node may since have obeyed another leader's reinit().
        return !turn.cluster.removed().contains(node) && hasData(turn, node)
                && OwnStatus.of(turn, node).term().equals(turn.term());
    }
}
