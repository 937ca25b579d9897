package pgreplica.node.facts;

import java.util.Optional;
import pgreplica.base.NodeId;
import pgreplica.instance.DataCondition;
import pgreplica.node.state.Turn;

/**
 * Answers from the nodes' trial logins whether a standby would have standbys of its own after a promotion. That is a
 * guess: a login may only be slow, and some standbys refuse everybody until they are promoted. So it orders candidates,
 * and never prevents a failover.
 */
@OnlyReads
public final class Logins {
    private Logins() {}

    /** Why the last login of one node to another has failed; empty if it has passed, or none was tried. */
    public static Optional<String> failure(Turn turn, NodeId from, NodeId to) {
        return result(turn, from, to).filter(why -> !why.isEmpty())
                .map(why -> from + " could not follow it, because it " + why);
    }

    /** One of the failures, if they leave the node no standby, or fewer than commits wait for. */
    public static Optional<String> obstacle(Turn turn, NodeId node) {
        Optional<String> failure = Optional.empty();
        int followers = 0;
        for (var member : turn.raft.configuration().members()) {
            var other = member.node();
            if (other.equals(node) || !Membership.answers(turn, other)) continue;
            if (result(turn, other, node).map(String::isEmpty).orElse(cannotTry(turn, other))) followers++;
            else if (failure.isEmpty()) failure = failure(turn, other, node);
        }
        return followers < Math.max(1, turn.cluster.sync().standbys()) ? failure : Optional.empty();
    }

    private static Optional<String> result(Turn turn, NodeId from, NodeId to) {
        return from.equals(turn.self()) ? Optional.ofNullable(turn.prepared.logins().get(to))
                : turn.peer(from).status().map(said -> said.logins().get(to));
    }

    /** An older release makes no trials, and neither does a node that is down for a rewind or clone. */
    private static boolean cannotTry(Turn turn, NodeId node) {
        var peer = turn.peer(node);
        return peer.runsBefore("1.5.0") && !peer.isWitness()
                || peer.status().filter(said -> said.data() == DataCondition.WORKING).isPresent();
    }
}
