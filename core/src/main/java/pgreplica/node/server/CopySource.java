package pgreplica.node.server;

import java.util.Optional;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.instance.DataCondition;
import pgreplica.node.facts.OnlyReads;
import pgreplica.node.facts.OwnData;
import pgreplica.node.message.PeerMessage.NodeStatus;
import pgreplica.node.state.Turn;

/** Which standby gives this node a copy of the data, so that the primary need not read all of it. */
@OnlyReads
public final class CopySource {
    /** The name of the connections that take copies. */
    public static final String CONNECTION = "pg_replica_clone";

    /** A source may lag behind by this many WAL segments. If its replay has stopped, it never reaches newer WAL. */
    private static final int MOST_SEGMENTS = 10;

    private CopySource() {}

    /** Whether the standby here may give copies: as long as it streams, all its data is the cluster's. */
    public static boolean isHere(Turn turn) {
        return turn.observed.isStandby() && turn.observed.streaming() && turn.gate.following().isAfter(Timeline.NONE)
                && OwnData.condition(turn) == DataCondition.OURS && !turn.leadership.hasBegunFetch();
    }

    /** The standby to copy from: the one with the lowest priority. Empty if only the primary can give a copy. */
    public static Optional<NodeId> standby(Turn turn, NodeId primary, Timeline timeline) {
        Optional<NodeId> best = Optional.empty();
        for (var node : turn.peers.keySet()) {
            if (node.equals(primary) || !canGive(turn, node, primary, timeline)) continue;
            boolean preferred = best.isEmpty() || priority(turn, node) < priority(turn, best.get());
            if (preferred) best = Optional.of(node);
        }
        return best;
    }

    private static int priority(Turn turn, NodeId node) {
        return turn.peer(node).status().get().priority();
    }

    private static boolean canGive(Turn turn, NodeId node, NodeId primary, Timeline timeline) {
        var peer = turn.peer(node);
        var written = turn.peer(primary).status().map(NodeStatus::flushed);
        boolean known = written.isPresent() && peer.isFresh(turn.now, turn.settings.electionTimeoutMillis())
                && turn.settings.listedNode(node).isPresent();
        if (!known) return false;
        var status = peer.status().get();
        boolean streams = status.data() == DataCondition.OURS && status.streaming()
                && status.following().equals(timeline)
                && status.timeline().equals(timeline);
        return streams && written.get().bytesAfter(status.replayed()) <= turn.settings.nearBytes() * MOST_SEGMENTS;
    }
}
