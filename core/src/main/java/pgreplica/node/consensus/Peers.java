package pgreplica.node.consensus;

import java.util.Optional;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.cluster.SyncSet.Member;
import pgreplica.instance.DataCondition;
import pgreplica.instance.Observation;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.Names;
import pgreplica.node.facts.Primary;
import pgreplica.node.facts.Quorum;
import pgreplica.node.message.Action;
import pgreplica.node.message.Envelope;
import pgreplica.node.message.PeerMessage.NodeStatus;
import pgreplica.node.state.Peer;
import pgreplica.node.state.Turn;

/** Keeps what this node knows of the others. */
public final class Peers {
    private Peers() {}

    public static void connected(Turn turn, NodeId node) {
        turn.putPeer(node, turn.peer(node).withConnection(turn.now));
    }

    public static void disconnected(Turn turn, NodeId node) {
        turn.putPeer(node, turn.peer(node).withoutConnection());
    }

    /** The node's appointments were compared with those here. */
    public static void compared(Turn turn, NodeId node, Peer.History history) {
        turn.putPeer(node, turn.peer(node).with(history));
    }

    /** The node's status names a release that is too old. */
    public static void refuse(Turn turn, NodeId node, String release) {
        var before = turn.peer(node);
        turn.putPeer(node, before.refused(release, turn.now));
        if (!before.refusedRelease().equals(Optional.of(release)))
            turn.log(Action.Level.WARNING, Membership.whyUnheard(turn, node));
    }

    public static void heard(Turn turn, Envelope envelope, NodeStatus status) {
        var node = envelope.from().node();
        var before = turn.peer(node);
        var after = before.heard(envelope.from(), envelope.clusterId(), status, turn.now);
        if (hasLostWal(turn, node, after.reached(), status)) after = after.withReach(Peer.Reach.NONE.with(status));
        var noted = after.withIdleSince(idleSince(before, status, turn.observed, turn.now));
        var end = Primary.end(turn);
        var reached = Primary.isLatest(turn, node) ? turn.observed.flushed() : status.flushed();
        boolean level = end.isAfter(Lsn.ZERO) && !end.isAfter(reached);
        turn.putPeer(node, level ? noted.withLevelAt(turn.now) : noted);
    }

    /**
     * A server that recovers reports less WAL than it has. One that streams or has new data does not: it was rebuilt or
     * set back. The position of the last primary stays, because it tells what a failover loses.
     */
    private static boolean hasLostWal(Turn turn, NodeId node, Peer.Reach reached, NodeStatus said) {
        if (reached.timeline().equals(said.timeline()) && reached.end().equals(said.flushed())) return false;
        boolean hasNewData = turn.peer(node).status().filter(it -> it.incarnation() != said.incarnation()).isPresent();
        return (hasNewData || said.streaming()) && Primary.last(turn).filter(it -> it.node().equals(node)).isEmpty();
    }

    /** Since when a rewind or clone stands still, or a node that is to follow does not stream; else 0 (B9). */
    private static long idleSince(Peer before, NodeStatus status, Observation own, long now) {
        boolean worked = before.status().isPresent() && before.status().get().data() == DataCondition.WORKING;
        if (status.data() == DataCondition.WORKING)
            return worked && before.status().get().reason().equals(status.reason()) ? before.idleSinceMillis() : now;
        // Each request for a missing segment streams for a moment, until the WAL sender fails to open the file.
        boolean missing = own.oldest().isAfter(status.flushed()) || status.flushed().isAfter(own.flushed());
        boolean inVain = before.idleSinceMillis() != 0 && missing;
        boolean idle = status.following().number() > 0 && (!status.streaming() || inVain);
        boolean moved = worked || before.status().isEmpty()
                || !before.status().get().flushed().equals(status.flushed());
        if (!idle || moved) return idle ? now : 0;
        return before.idleSinceMillis() == 0 ? now : before.idleSinceMillis();
    }

    /** Notes which standbys have confirmed more WAL since the last observation, or had nothing left to confirm then. */
    public static void noteConfirmed(Turn turn, Observation before) {
        if (!turn.observed.isPrimary()) return;
        for (var node : turn.settings.listed()) {
            var peer = turn.peer(node.node());
            if (peer.status().isEmpty()) continue;
            var member = new Member(node.node(), peer.status().get().incarnation());
            var name = Names.replication(member.node(), member.incarnation(), before.timeline());
            boolean moved = Quorum.confirmed(turn, member).isAfter(Quorum.confirmed(before, name));
            boolean stalled = before.flushed().isAfter(Quorum.confirmed(before, name)) && !moved;
            if (!stalled) turn.putPeer(node.node(), peer.withConfirmedAt(turn.now, moved));
        }
    }
}
