package pgreplica.node;

import java.util.Optional;
import pgreplica.base.Division;
import pgreplica.base.NodeId;
import pgreplica.node.facts.OnlyReads;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.state.Turn;
import pgreplica.raft.Message;
import pgreplica.raft.Role;

/**
 * How soon the host has to read messages from other nodes. Waking up costs an idle node more than all that it does
 * then, so it reads at once only the messages that call for an answer (decision 14).
 */
@OnlyReads
final class Attention {
    /** A heartbeat may be this late before a follower begins to listen to all nodes. */
    private static final long SLACK_MILLIS = 20;

    private Attention() {}

    static Action.WakeAt wakeAt(Turn turn, long atMillis, boolean routine) {
        return new Action.WakeAt(atMillis, restsUntilMillis(turn), leader(turn), routine && isRoutine(turn));
    }

    /**
     * A primary whose lease has long to run was answered by a majority, and may rest. So may a follower until its
     * leader's next heartbeat is due. A follower that misses the heartbeat listens to all nodes, long before it may
     * vote for another one, and so does a candidate.
     */
    private static long restsUntilMillis(Turn turn) {
        var settings = turn.settings;
        long lease = turn.fence.untilMillis();
        if (lease > 0) return lease - Division.quotient(settings.electionTimeoutMillis(), 2);
        boolean follows = turn.raft.role() instanceof Role.Follower && turn.raft.leader().isPresent();
        if (!follows) return 0;
        return ((Role.Follower) turn.raft.role()).heardAtMillis() + settings.heartbeatMillis() + SLACK_MILLIS;
    }

    private static Optional<NodeId> leader(Turn turn) {
        return turn.raft.isLeader() ? Optional.empty() : turn.leaderNode();
    }

    /** Whether the event is one of those that an idle node gets all the time. */
    static boolean isRoutine(Turn turn, Event event) {
        return switch (event) {
            case Event.MessageReceived(var from, var envelope) -> isRoutine(turn, from, envelope.message());
            case Event.PeerConnected _, Event.PeerLost _, Event.Requested _ -> false;
            default -> true;
        };
    }

    private static boolean isRoutine(Turn turn, NodeId from, PeerMessage message) {
        return switch (message) {
            case PeerMessage.Raft(var said) ->
                said instanceof Message.AppendRequest || said instanceof Message.AppendReply;
            case PeerMessage.Status(var status) -> turn.statusBefore(from)
                    .filter(before -> before.state() == status.state() && before.reason().equals(status.reason()))
                    .isPresent();
            case PeerMessage.Verdict _, PeerMessage.SlotsOfOthers _, PeerMessage.CommitsEnd _ -> true;
            case PeerMessage.LogicalSlots _, PeerMessage.ArchiveIsAt _, PeerMessage.Warmth _ -> true;
            default -> false;
        };
    }

    /** Whether all actions of this step are of the kinds that an idle node takes all the time. */
    private static boolean isRoutine(Turn turn) {
        for (var action : turn.actions()) {
            boolean daily = action instanceof Action.Send || action instanceof Action.SetLease
                    || action instanceof Action.Publish || action instanceof Action.EnsureSlots
                    || action instanceof Action.NoteFloor || action instanceof Action.CopySlots
                    || action instanceof Action.PrimaryIsAt || action instanceof Action.Remember
                    || action instanceof Action.KeepReaders || action instanceof Action.NoteLogicalSlots
                    || action instanceof Action.TendArchive;
            if (!daily) return false;
        }
        return true;
    }
}
