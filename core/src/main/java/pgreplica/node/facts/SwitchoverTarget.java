package pgreplica.node.facts;

import java.util.Optional;
import pgreplica.base.NodeId;
import pgreplica.node.facts.Candidates.Obstacle;
import pgreplica.node.facts.Candidates.Purpose;
import pgreplica.node.message.PeerMessage.NodeStatus;
import pgreplica.node.message.PeerMessage.State;
import pgreplica.node.state.Turn;

/** Answers which standby a planned change goes to, and what people are told about each standby. */
@OnlyReads
public final class SwitchoverTarget {
    /** About a second of replay. */
    private static final long SHOWN_FROM_MEGABYTES = 64;

    private SwitchoverTarget() {}

    /**
     * The best standby to take over from the primary here, among those that could be promoted and were not tried yet.
     */
    public static Optional<NodeId> best(Turn turn) {
        return Candidates.first(turn, Purpose.PLANNED);
    }

    /** Why another node cannot take over from the primary, as far as is known here; empty if it can. */
    public static Optional<String> obstacle(Turn turn, NodeId node) {
        return Candidates.words(turn, Candidates.other(turn, Purpose.PLANNED, node));
    }

    /** For people, with the last trial logins. A handover does not go by those, but makes its own. */
    public static Optional<String> shownObstacle(Turn turn, NodeId node, Optional<NodeStatus> status) {
        return Candidates.words(turn, Candidates.standby(turn, Purpose.PLANNED, node, status))
                .or(() -> Primary.node(turn).flatMap(primary -> Logins.failure(turn, primary, node)));
    }

    /** A text to append when no standby can take over. It names those that only a stalled stream keeps from it. */
    public static String stalled(Turn turn) {
        var text = new StringBuilder();
        for (var standby : Candidates.others(turn, Purpose.PLANNED)) {
            if (standby.obstacle() == Obstacle.STALLED)
                text.append("; ").append(standby.node()).append(": ").append(Candidates.words(turn, standby).get());
        }
        return text.isEmpty() ? "" : text + "; failover(allow_loss => true) does without the WAL that is missing";
    }

    /** Says how much WAL the standby has received and not replayed, if that delays a promotion; otherwise empty. */
    public static String replayLag(NodeStatus status) {
        long megabytes = status.flushed().bytesAfter(status.replayed()) >> 20;
        boolean receives = status.state() == State.STREAMING || status.state() == State.FOLLOWING;
        return !receives || megabytes < SHOWN_FROM_MEGABYTES ? ""
                : "replay lag: it must replay " + megabytes + " MB of WAL before it can be promoted";
    }

    /** Says how much WAL of the primary here the standby has not received, if that is much. */
    public static Optional<String> unsent(Turn turn, NodeId node) {
        return turn.peer(node).status().filter(status -> !Candidates.isNear(turn, status))
                .map(status -> "it must receive "
                        + (turn.observed.flushed().bytesAfter(status.flushed()) >> 20) + " MB of WAL first");
    }

    /** Says which readers of slots could not go on if the node took over from the primary here; empty if all could. */
    public static Optional<String> slotsAtStake(Turn turn, NodeId node) {
        var wal = walAtStake(turn, node);
        return failoverSlotsAtStake(turn, node).map(slots -> slots + wal.map(more -> "; " + more).orElse(""))
                .or(() -> wal);
    }

    /** Why a switchover or a rolling restart must not go to this node: a logical slot would stay behind. */
    public static Optional<String> leavesSlotsBehind(Turn turn, NodeId node) {
        String uncopied = turn.slots.logical().uncopied();
        var cause = uncopied.isEmpty()
                ? failoverSlotsAtStake(turn, node).map(lacks -> lacks + " (" + turn.slots.logical().copied()
                        + "). Let the readers receive a change, and wait for the row \"failover slots\" of check()")
                : Optional.of("nothing copies " + uncopied + ". Have that done (logical-replication.md)");
        return cause.map(why -> "a logical slot would stay behind: " + why + "; or keep the primary: pause(), "
                + "restart each server yourself, resume(); or give the slot up: drop it, or call failover()");
    }

    public static Optional<String> walAtStake(Turn turn, NodeId node) {
        var slots = turn.slots.lackedBy(node);
        if (slots.isEmpty() && turn.archive.lacking().contains(node))
            return Optional.of(node + " lacks WAL that is not archived yet");
        return slots.isEmpty() ? Optional.empty()
                : Optional.of(node + " lacks WAL that is still needed through the slot " + Texts.list(slots));
    }

    public static Optional<String> failoverSlotsAtStake(Turn turn, NodeId node) {
        return turn.peer(node).status().map(status -> Candidates.lackingSlots(turn, status))
                .filter(lacking -> lacking > 0)
                .map(lacking -> node + " lacks " + lacking + " of the primary's " + turn.server.failoverSlots()
                        + " failover slots");
    }
}
