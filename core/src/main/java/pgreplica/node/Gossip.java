package pgreplica.node;

import pgreplica.base.Division;
import pgreplica.base.NodeId;
import pgreplica.node.PeerMessage.NodeStatus;

/** Every node sends its status to every other one, so that each can answer for the whole cluster. */
final class Gossip {
    private Gossip() {}

    static void broadcastStatus(Turn turn) {
        // Send the status early if a message goes out anyway: the two then wake the other nodes only once.
        long interval = turn.settings.statusMillis();
        boolean due = turn.now
                - turn.lastSent.statusAtMillis >= (turn.speaks() ? Division.quotient(interval, 2) : interval);
        if (!due && !turn.factsChanged()) return;
        var status = OwnStatus.status(turn);
        // If no fact has changed, the key is still the last one.
        String key = turn.factsChanged() || turn.peersChanged() ? key(status) : turn.lastSent.statusKey;
        if (!due && turn.lastSent.statusKey.equals(key)) return;
        turn.lastSent.statusAtMillis = turn.now;
        turn.lastSent.statusKey = key;
        for (var listed : turn.settings.listed()) {
            var node = listed.node();
            if (!node.equals(turn.self()) && turn.peer(node).connected()) {
                turn.send(node, new PeerMessage.Status(status));
            }
        }
    }

    /** When the next status is due at the latest. */
    static long dueMillis(Turn turn) {
        return turn.lastSent.statusAtMillis + turn.settings.statusMillis();
    }

    static void tellStatus(Turn turn, NodeId node) {
        turn.send(node, new PeerMessage.Status(OwnStatus.status(turn)));
    }

    /** The parts of a status whose change is sent at once: all but the positions, which move all the time. */
    private static String key(NodeStatus status) {
        var report = status.report();
        String reported = report.isEmpty() ? "none"
                : report.get().voidReason() + report.get().timeline()
                        + (report.get().endProven() ? "proven" : "open");
        return status.term() + " " + status.phase().name() + " " + status.data().name() + " " + status.timeline()
                + " " + status.following() + " " + (status.streaming() ? "streaming" : "idle") + " "
                + (status.sealedTerm().isPresent() ? "sealed" : "open") + " " + reported + " " + status.state()
                + " " + status.reason() + " " + status.priority() + " " + status.incarnation();
    }
}
