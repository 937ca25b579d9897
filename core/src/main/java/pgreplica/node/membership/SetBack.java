package pgreplica.node.membership;

import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.base.VoterId;
import pgreplica.cluster.Appointment;
import pgreplica.node.consensus.Consensus;
import pgreplica.node.consensus.Peers;
import pgreplica.node.message.Action;
import pgreplica.node.message.Envelope;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.PeerMessage.Mark;
import pgreplica.node.server.OwnServer;
import pgreplica.node.state.Peer;
import pgreplica.node.state.Turn;
import pgreplica.raft.Message;

/**
 * A majority that is set back to snapshots forgets what it has committed, and may give a timeline number again. Neither
 * Raft nor PostgreSQL would notice: terms and positions repeat, too. So nodes that connect compare their appointments
 * (B21).
 */
public final class SetBack {
    /** This many of the latest appointments are compared: a message has no room for many more. */
    public static final int MOST = 48;

    private SetBack() {}

    /** Sent before the first message of Raft on a connection. */
    public static void tell(Turn turn, NodeId node) {
        send(turn, node, false);
    }

    private static void send(Turn turn, NodeId node, boolean wantsAnswer) {
        var marks = committed(turn);
        if (marks.size() < 2) return; // Every history begins with the same one.
        turn.send(node, new PeerMessage.Appointments(marks, wantsAnswer));
    }

    public static void heard(Turn turn, Envelope envelope, PeerMessage.Appointments said) {
        var theirs = said.marks();
        var mine = committed(turn);
        if (theirs.isEmpty() || mine.isEmpty()) return;
        var node = envelope.from().node();
        boolean differs = hasOwn(mine, theirs) || hasOwn(theirs, mine);
        var differsIn = differs ? Optional.of(envelope.from()) : Optional.<VoterId>empty();
        boolean news = differs && !turn.peer(node).history().differsIn().equals(differsIn);
        if (said.wantsAnswer()) tell(turn, node);
        // The other node may have compared, or sent, an older state. Both must come to the same result.
        else if (news) send(turn, node, true);
        if (news) {
            turn.log(Action.Level.WARNING, node + " knows other promotions than this node, as after a return to"
                    + " snapshots; the two elect no leader together, so start the other servers, too");
        }
        var ahead = theirs.lastKey().isAfter(mine.lastKey()) && !differs ? theirs.lastKey() : Timeline.NONE;
        Peers.compared(turn, node, new Peer.History(ahead, differsIn, hasOwn(theirs, mine)));
    }

    /** A node that knew more than this leader must compare again when the leader has made an appointment. */
    public static void compareAgain(Turn turn) {
        var latest = turn.cluster.latest();
        if (!turn.raft.isLeader() || latest.isEmpty() || !latest.get().term().equals(turn.term())) return;
        for (var entry : turn.peers.entrySet()) {
            if (!entry.getValue().history().ahead().isAfter(Timeline.NONE)) continue;
            tell(turn, entry.getKey());
            Peers.compared(turn, entry.getKey(), Peer.History.SAME);
        }
    }

    /**
     * Whether a message of Raft must be ignored, because its sender has another history. If the sender leads, a
     * majority has that history, and this node gives its own up.
     */
    public static boolean turnsAway(Turn turn, Envelope envelope, Message message) {
        var node = envelope.from().node();
        var history = turn.peer(node).history();
        if (!history.differsIn().equals(Optional.of(envelope.from()))) return false;
        if (message instanceof Message.AppendRequest || message instanceof Message.InstallSnapshot) {
            // A rewind goes by the numbers of timelines, so it cannot tell two of one number apart.
            if (history.reusesNumber()) OwnServer.disownData(turn);
            ForceNewCluster.forgetLog(turn, "the cluster that " + node + " leads was restored to a time before"
                    + " promotions that this node knows; it joins as a new member, and data that only it has is lost");
            for (var peer : turn.peers.keySet()) Peers.compared(turn, peer, Peer.History.SAME);
        }
        return true;
    }

    /** Whether one has an appointment that the other lacks, among the numbers that the other's cover. */
    private static boolean hasOwn(SortedMap<Timeline, Mark> one, SortedMap<Timeline, Mark> other) {
        for (var entry : one.entrySet()) {
            boolean covered = !other.firstKey().isAfter(entry.getKey()) && !entry.getKey().isAfter(other.lastKey());
            if (covered && !entry.getValue().equals(other.get(entry.getKey()))) return true;
        }
        return false;
    }

    /** A node that has just started knows of no commit. But a fork is recorded only for what is committed. */
    private static SortedMap<Timeline, Mark> committed(Turn turn) {
        var all = Consensus.everythingKnown(turn).appointments();
        int end = all.size();
        while (end > 0 && all.get(end - 1).fork().isEmpty() && all.get(end - 1).index() > turn.raft.commitIndex())
            end--;
        var marks = new TreeMap<Timeline, Mark>();
        for (int i = Math.max(0, end - MOST); i < end; i++) marks.put(all.get(i).timeline(), mark(all.get(i)));
        return marks;
    }

    private static Mark mark(Appointment appointment) {
        return new Mark(appointment.node(), appointment.term(), appointment.atMillis());
    }
}
