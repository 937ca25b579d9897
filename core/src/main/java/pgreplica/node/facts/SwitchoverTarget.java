package pgreplica.node.facts;

import java.util.Optional;
import pgreplica.base.NodeId;
import pgreplica.cluster.Appointment;
import pgreplica.instance.DataCondition;
import pgreplica.node.message.Format;
import pgreplica.node.message.PeerMessage.NodeStatus;
import pgreplica.node.message.PeerMessage.State;
import pgreplica.node.state.Turn;

/** Answers which standbys can take over from the primary. */
@OnlyReads
public final class SwitchoverTarget {
    /** About a second of replay. */
    private static final long SHOWN_FROM_MEGABYTES = 64;

    private SwitchoverTarget() {}

    /**
     * The best standby to take over from the primary here, among those that could be promoted and were not tried yet.
     */
    public static Optional<NodeId> best(Turn turn) {
        Optional<NodeId> heir = Optional.empty();
        for (var node : turn.peers.keySet()) {
            if (turn.vacancy.tried().contains(node) || obstacle(turn, node).isPresent()) continue;
            var status = turn.peer(node).status().get();
            boolean preferred = heir.isEmpty() || isPreferred(turn, status, turn.peer(heir.get()).status().get());
            boolean admits = Logins.obstacle(turn, node).isEmpty();
            if (heir.isPresent() && admits != Logins.obstacle(turn, heir.get()).isEmpty()) preferred = admits;
            if (preferred) heir = Optional.of(node);
        }
        return heir;
    }

    /** Why another node cannot take over from the primary, as far as is known here; empty if it can. */
    public static Optional<String> obstacle(Turn turn, NodeId node) {
        return obstacleOf(turn, node, Membership.answers(turn, node) ? turn.peer(node).status() : Optional.empty());
    }

    /** The same for any node, given its present status. */
    public static Optional<String> obstacleOf(Turn turn, NodeId node, Optional<NodeStatus> status) {
        if (turn.settings.listedNode(node).isEmpty()) return Optional.of("it is not in pg_replica.nodes");
        if (FollowedCluster.isFollowed(turn)) return Optional.of("the cluster follows another one");
        return status.isPresent() ? obstacle(turn, node, status.get()) : Optional.of("it is not reachable");
    }

    /** For people, with the last trial logins. A handover does not go by those, but makes its own. */
    public static Optional<String> shownObstacle(Turn turn, NodeId node, Optional<NodeStatus> status) {
        return obstacleOf(turn, node, status)
                .or(() -> Primary.node(turn).flatMap(primary -> Logins.failure(turn, primary, node)));
    }

    private static Optional<String> obstacle(Turn turn, NodeId node, NodeStatus status) {
        if (status.data() == DataCondition.WITNESS) return Optional.of("it is a witness and holds no data");
        if (status.priority() == 0) {
            return Optional.of(
                    status.reason().isEmpty() ? "its pg_replica.priority is 0: it is never primary" : status.reason());
        }
        var primary = turn.cluster.latest().map(Appointment::timeline);
        boolean streams = status.streaming() && primary.equals(Optional.of(status.following()));
        if (!streams) return Optional.of("it does not stream from the primary; it is " + status.state());
        if (Membership.voterOf(turn, node).isEmpty()) return Optional.of("it does not vote yet");
        if (status.report().isEmpty()) return Optional.of("it has not reported what it holds");
        if (!status.report().get().isValid()) return Optional.of(status.report().get().voidReason());
        if (Reports.isOutside(turn, node, status.report().get()))
            return Optional.of("its data is not in the sync set yet");
        boolean sortsAlike = Collations.obstacle(turn, status.collation()).isEmpty();
        return sortsAlike ? Optional.empty()
                : Optional.of("collation mismatch: it sorts text otherwise than the primary; " + Collations.REMEDY);
    }

    /**
     * The target gets all WAL before it takes over, so among standbys that lag by little the priority decides. Failover
     * slots come before it: one that the new primary lacks is dropped everywhere.
     */
    private static boolean isPreferred(Turn turn, NodeStatus status, NodeStatus other) {
        boolean near = isNear(turn, status);
        if (near && isNear(turn, other) && lackingSlots(turn, status) != lackingSlots(turn, other)) {
            return lackingSlots(turn, status) < lackingSlots(turn, other);
        }
        if (near && isNear(turn, other) && status.priority() != other.priority()) {
            return status.priority() > other.priority();
        }
        if (near && isNear(turn, other) && replaysLate(turn, status) != replaysLate(turn, other)) {
            return replaysLate(turn, other);
        }
        return status.flushed().isAfter(other.flushed());
    }

    /** Whether the standby has received much more than it has replayed. Its promotion would wait for the rest. */
    public static boolean replaysLate(Turn turn, NodeStatus status) {
        return status.flushed().bytesAfter(status.replayed()) > turn.settings.nearBytes();
    }

    private static boolean isNear(Turn turn, NodeStatus status) {
        return turn.observed.flushed().bytesAfter(status.flushed()) <= turn.settings.nearBytes();
    }

    /** Says how much WAL the standby has received and not replayed, if that delays a promotion; otherwise empty. */
    public static String replayLag(NodeStatus status) {
        long megabytes = status.flushed().bytesAfter(status.replayed()) >> 20;
        return status.state() != State.STREAMING || megabytes < SHOWN_FROM_MEGABYTES ? ""
                : "replay lag: it must replay " + megabytes + " MB of WAL before it can be promoted";
    }

    /** Says how much WAL of the primary here the standby has not received, if that is much. */
    public static Optional<String> unsent(Turn turn, NodeId node) {
        return turn.peer(node).status().filter(status -> !isNear(turn, status)).map(status -> "it must receive "
                + (turn.observed.flushed().bytesAfter(status.flushed()) >> 20) + " MB of WAL first");
    }

    /** How many failover slots of the primary here the standby has no persistent copy of. */
    private static int lackingSlots(Turn turn, NodeStatus status) {
        // An older release does not say.
        if (Format.of(status.version()) < Format.SECOND) return 0;
        return Math.max(0, turn.server.failoverSlots() - status.failoverSlots());
    }

    /** Says how many failover slots would be lost if the node took over from the primary here; empty if none. */
    public static Optional<String> slotsAtStake(Turn turn, NodeId node) {
        return turn.peer(node).status().map(status -> lackingSlots(turn, status)).filter(lacking -> lacking > 0)
                .map(lacking -> node + " lacks " + lacking + " of the primary's " + turn.server.failoverSlots()
                        + " failover slots");
    }
}
