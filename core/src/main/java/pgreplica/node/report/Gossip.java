package pgreplica.node.report;

import java.util.List;
import java.util.Optional;
import pgreplica.base.Division;
import pgreplica.base.FrozenMap;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.instance.WalReport;
import pgreplica.node.facts.OwnStatus;
import pgreplica.node.message.Collation;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.PeerMessage.NodeStatus;
import pgreplica.node.state.Turn;

/** Every node sends its status to every other one, so that each can answer for the whole cluster. */
public final class Gossip {
    private Gossip() {}

    public static void broadcastStatus(Turn turn) {
        // Send the status early if a message goes out anyway: the two then wake the other nodes only once.
        long interval = turn.settings.statusMillis();
        boolean due = turn.now
                - turn.reported.statusAtMillis() >= (turn.speaks() ? Division.quotient(interval, 2) : interval);
        if (!due && !turn.factsChanged()) return;
        var status = OwnStatus.status(turn);
        // If no fact has changed, there is no news.
        var news = turn.factsChanged() || turn.peersChanged() ? Optional.of(news(status)) : turn.reported.status();
        if (!due && turn.reported.status().equals(news)) return;
        turn.reported = turn.reported.withStatus(news, turn.now);
        // The verdict goes along, so it wakes nobody. It is repeated in case it was lost.
        var verdict = turn.reported.verdicts().get(turn.self());
        boolean tells = turn.now - turn.reported.verdictSentMillis() >= turn.settings.syncPatienceMillis()
                && verdict != null && !verdict.words().outlook().isEmpty();
        if (tells) turn.reported = turn.reported.withVerdict(turn.self(), verdict, turn.now);
        for (var listed : turn.settings.listed()) {
            var node = listed.node();
            if (node.equals(turn.self()) || !turn.peer(node).connected()) continue;
            turn.send(node, new PeerMessage.Status(status));
            if (tells && (turn.raft.isLeader() || turn.leaderNode().equals(Optional.of(node))))
                turn.send(node, verdict);
        }
    }

    /** When the next status is due at the latest. */
    public static long dueMillis(Turn turn) {
        return turn.reported.statusAtMillis() + turn.settings.statusMillis();
    }

    public static void tellStatus(Turn turn, NodeId node) {
        turn.send(node, new PeerMessage.Status(OwnStatus.status(turn)));
    }

    /** The parts of a status whose change is sent at once: all but the positions, which move all the time. */
    private static NodeStatus news(NodeStatus status) {
        var report = status.report()
                .map(it -> new WalReport(it.voidReason(), 0, it.timeline(), Lsn.ZERO, it.endProven(), false));
        return new NodeStatus(status.term(), List.of(), status.phase(), 0, status.data(), status.timeline(), Lsn.ZERO,
                Lsn.ZERO, false, status.streaming(), false, status.following(), status.incarnation(),
                status.sealedTerm(), report, status.priority(), new Collation("", false), "", "", status.state(),
                status.reason(), Timeline.NONE, status.failoverSlots(), status.zone(), PeerMessage.Departure.NONE,
                false, FrozenMap.empty(), status.health());
    }
}
