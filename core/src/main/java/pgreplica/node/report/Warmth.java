package pgreplica.node.report;

import pgreplica.base.NodeId;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.state.Turn;

/** Each node tells the others how many of the primary's pages it has in memory. */
public final class Warmth {
    private Warmth() {}

    public static void seen(Turn turn, int percent) {
        heard(turn, turn.self(), percent);
        for (var node : turn.peers.keySet()) {
            if (turn.peer(node).connected()) tell(turn, node);
        }
    }

    public static void tell(Turn turn, NodeId node) {
        var percent = turn.reported.warmth().get(turn.self());
        if (percent != null) turn.send(node, new PeerMessage.Warmth(percent));
    }

    public static void heard(Turn turn, NodeId node, int percent) {
        turn.reported = turn.reported.withWarmth(node, percent < 0 || percent > 100 ? -1 : percent);
        Publisher.publishNow(turn);
    }
}
