package pgreplica.node.membership;

import java.util.Optional;
import pgreplica.base.Division;
import pgreplica.base.NodeId;
import pgreplica.cluster.ClusterCommand;
import pgreplica.node.consensus.Consensus;
import pgreplica.node.consensus.Requests;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.Quorum;
import pgreplica.node.message.Request;
import pgreplica.node.server.Copies;
import pgreplica.node.state.Turn;
import pgreplica.raft.Payload;

/** An operator takes a node out of the cluster, or back: {@code remove_node()}, {@code add_node()} (B14). */
public final class NodeRemoval {
    private NodeRemoval() {}

    /** Begins the request. Returns why it cannot begin now; empty if it has begun. */
    public static Optional<String> begin(Turn turn, Request.Remove request) {
        var node = request.node();
        boolean removes = request.removed();
        if (removes && !isKnown(turn, node)) return Optional.of("there is no node \"" + node + "\"");
        // The checks below see only what is committed. Two removals could each pass them, and together be too much.
        if (isOneUncommitted(turn)) return Optional.of("another remove_node() or add_node() is in progress; try again");
        var obstacle = removes ? obstacle(turn, node) : Optional.<String>empty();
        if (obstacle.isPresent()) return Optional.of(node + " stays in the cluster: " + obstacle.get());
        obstacle = Requests.obstacleToLog(turn);
        if (obstacle.isEmpty() && turn.cluster.removed().contains(node) != removes) {
            Consensus.propose(turn, new ClusterCommand.SetRemoved(node, removes));
        }
        return obstacle;
    }

    /**
     * A removal is done when the node is no member any more. A node that is taken back is admitted later, when it runs.
     */
    public static boolean isDone(Turn turn, Request.Remove request) {
        var node = request.node();
        boolean removed = turn.cluster.removed().contains(node);
        return request.removed() ? removed && !Membership.isMember(turn, node) : !removed;
    }

    private static boolean isOneUncommitted(Turn turn) {
        for (var entry : turn.raft.log().from(turn.raft.commitIndex() + 1, Integer.MAX_VALUE)) {
            if (entry.payload() instanceof Payload.Application(ClusterCommand.SetRemoved _)) return true;
        }
        return false;
    }

    /** A member that no list names any more is known, too: it counts for majorities until it is taken out. */
    private static boolean isKnown(Turn turn, NodeId node) {
        return turn.settings.listedNode(node).isPresent() || Membership.isMember(turn, node)
                || turn.cluster.removed().contains(node);
    }

    private static Optional<String> obstacle(Turn turn, NodeId node) {
        if (!turn.cluster.foundingComplete()) return Optional.of("the cluster is not founded completely yet");
        if (node.equals(turn.self())) return Optional.of("it leads; switchover() to another node first");
        var room = Membership.roomForRemoval(turn);
        if (room.isPresent() && !turn.cluster.removed().contains(node))
            return Optional.of("the list of removed nodes in check() is full; first call " + room.get());
        if (!Quorum.doesWithout(turn, node) && !Copies.commitsGoOnWithout(turn, node, Long.MAX_VALUE))
            return Optional.of("commits wait for it, because too few other standbys confirm them");
        int rest = 0;
        int answering = 0;
        for (var voter : turn.raft.configuration().voters()) {
            if (voter.node().equals(node) || turn.cluster.removed().contains(voter.node())) continue;
            rest++;
            if (Membership.answers(turn, voter.node())) answering++;
        }
        return answering > Division.quotient(rest, 2) ? Copies.whyNeeded(turn, node)
                : Optional.of("only " + answering + " of the " + rest + " others answer, which is no majority of them");
    }
}
