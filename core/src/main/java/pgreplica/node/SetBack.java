package pgreplica.node;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.base.VoterId;
import pgreplica.cluster.Appointment;
import pgreplica.instance.InstanceRecord;
import pgreplica.raft.Message;

/**
 * A majority that is set back to snapshots forgets what it has committed, and may give a timeline number again. Neither
 * Raft nor PostgreSQL would notice: terms and positions repeat, too. So nodes that connect compare their appointments
 * (B21).
 */
final class SetBack {
    private static final String VERB = "appointments";
    /** Like {@link #VERB}, and the receiver answers with its own appointments. */
    private static final String QUESTION = "appointments_question";
    /** This many of the latest appointments are compared: a notice has room for a hundred words. */
    private static final int MOST = 48;

    private SetBack() {}

    static boolean isAbout(String verb) {
        return verb.equals(VERB) || verb.equals(QUESTION);
    }

    /** Sent before the first message of Raft on a connection. */
    static void tell(Turn turn, NodeId node) {
        send(turn, node, VERB);
    }

    private static void send(Turn turn, NodeId node, String verb) {
        var marks = committed(turn);
        if (marks.size() < 2) return; // Every history begins with the same one.
        var words = new ArrayList<String>();
        for (var entry : marks.entrySet()) {
            words.add(entry.getKey().toString());
            words.add(entry.getValue());
        }
        turn.send(node, Notice.of(verb, words));
    }

    static void heard(Turn turn, Envelope envelope, String verb, List<String> words) {
        var theirs = read(words);
        var mine = committed(turn);
        if (theirs.isEmpty() || mine.isEmpty()) return;
        var node = envelope.from().node();
        boolean differs = hasOwn(mine, theirs) || hasOwn(theirs, mine);
        var differsIn = differs ? Optional.of(envelope.from()) : Optional.<VoterId>empty();
        boolean news = differs && !turn.peer(node).history().differsIn().equals(differsIn);
        if (verb.equals(QUESTION)) tell(turn, node);
        // The other node may have compared, or sent, an older state. Both must come to the same result.
        else if (news) send(turn, node, QUESTION);
        if (news) {
            turn.log(Action.Level.WARNING, node + " knows other promotions than this node, as after a return to"
                    + " snapshots; the two elect no leader together, so start the other servers, too");
        }
        var ahead = theirs.lastKey().isAfter(mine.lastKey()) && !differs ? theirs.lastKey() : Timeline.NONE;
        turn.putPeer(node, turn.peer(node).with(new Peer.History(ahead, differsIn, hasOwn(theirs, mine))));
    }

    /** A node that knew more than this leader must compare again when the leader has made an appointment. */
    static void compareAgain(Turn turn) {
        var latest = turn.cluster.latest();
        if (!turn.raft.isLeader() || latest.isEmpty() || !latest.get().term().equals(turn.term())) return;
        for (var entry : turn.peers.entrySet()) {
            if (!entry.getValue().history().ahead().isAfter(Timeline.NONE)) continue;
            tell(turn, entry.getKey());
            turn.putPeer(entry.getKey(), entry.getValue().with(Peer.History.SAME));
        }
    }

    /**
     * Whether a message of Raft must be ignored, because its sender has another history. If the sender leads, a
     * majority has that history, and this node gives its own up.
     */
    static boolean turnsAway(Turn turn, Envelope envelope, Message message) {
        var node = envelope.from().node();
        var history = turn.peer(node).history();
        if (!history.differsIn().equals(Optional.of(envelope.from()))) return false;
        if (message instanceof Message.AppendRequest || message instanceof Message.InstallSnapshot) {
            // A rewind goes by the numbers of timelines, so it cannot tell two of one number apart.
            if (history.reusesNumber()) turn.remember(InstanceRecord.EMPTY);
            ForceNewCluster.forgetLog(turn, "the cluster that " + node + " leads was set back to before promotions that"
                    + " this node knows; it joins anew, and what only this node has is given up");
            for (var entry : turn.peers.entrySet())
                turn.putPeer(entry.getKey(), entry.getValue().with(Peer.History.SAME));
        }
        return true;
    }

    /** Whether one has an appointment that the other lacks, among the numbers that the other's cover. */
    private static boolean hasOwn(SortedMap<Timeline, String> one, SortedMap<Timeline, String> other) {
        for (var entry : one.entrySet()) {
            boolean covered = !other.firstKey().isAfter(entry.getKey()) && !entry.getKey().isAfter(other.lastKey());
            if (covered && !entry.getValue().equals(other.get(entry.getKey()))) return true;
        }
        return false;
    }

    /** A node that has just started knows of no commit. But a fork is recorded only for what is committed. */
    private static SortedMap<Timeline, String> committed(Turn turn) {
        var all = ForceNewCluster.everythingKnown(turn).appointments();
        int end = all.size();
        while (end > 0 && all.get(end - 1).fork().isEmpty() && all.get(end - 1).index() > turn.raft.commitIndex())
            end--;
        var marks = new TreeMap<Timeline, String>();
        for (int i = Math.max(0, end - MOST); i < end; i++) marks.put(all.get(i).timeline(), mark(all.get(i)));
        return marks;
    }

    /** The time only tells appointments apart that are otherwise equal; it need not be right. */
    private static String mark(Appointment appointment) {
        return appointment.node() + " " + appointment.term() + " " + appointment.atMillis();
    }

    private static SortedMap<Timeline, String> read(List<String> words) {
        var marks = new TreeMap<Timeline, String>();
        for (int i = 0; i + 1 < words.size(); i += 2) {
            boolean fits = Texts.isNumber(words.get(i)) && words.get(i).length() < 10;
            if (fits) marks.put(new Timeline((int) Long.parseLong(words.get(i))), words.get(i + 1));
        }
        return marks;
    }
}
