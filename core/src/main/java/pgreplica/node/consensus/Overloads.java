package pgreplica.node.consensus;

import pgreplica.base.NodeId;
import pgreplica.base.SharedNumbers;
import pgreplica.node.message.Action;
import pgreplica.node.message.Format;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.state.Overload;
import pgreplica.node.state.Turn;
import pgreplica.raft.Input;

/**
 * Load follows the primary, so a failover does not cure an overload. A primary that is overloaded tells all nodes, and
 * for a while they wait longer for a silent one. A primary whose processes have ended is replaced at once all the same.
 */
public final class Overloads {
    public static final long REMEMBERED_MILLIS = SharedNumbers.Millis.OVERLOAD_REMEMBERED;
    /** The next stall may be longer than those so far, by this factor. */
    private static final long MARGIN = 4;
    private static final long LEAST_TIMEOUTS = 5;
    private static final long MOST_TIMEOUTS = 30;

    private Overloads() {}

    public static void here(Turn turn, int stalledMillis) {
        long least = LEAST_TIMEOUTS * turn.settings.electionTimeoutMillis();
        remember(turn, stalledMillis == 0 ? 0 : Math.max(least, MARGIN * stalledMillis), REMEMBERED_MILLIS);
        turn.overload = new Overload(turn.overload.untilMillis(), turn.overload.elsewhere(), turn.now);
        for (var node : turn.peers.keySet()) tell(turn, node);
    }

    /** Also for each new connection: a node that has restarted has forgotten it. */
    public static void tell(Turn turn, NodeId node) {
        long left = turn.overload.untilMillis() - turn.now;
        if (left <= 0 || !turn.peer(node).connected() || turn.peer(node).format() < Format.SECOND) return;
        turn.send(node, new PeerMessage.Overloaded(turn.raft.settings().silenceMillis(), left));
    }

    public static void heard(Turn turn, long silenceMillis, long forMillis) {
        remember(turn, silenceMillis, Math.min(forMillis, REMEMBERED_MILLIS));
        turn.overload = new Overload(turn.overload.untilMillis(), true, turn.overload.hereAtMillis());
    }

    private static void remember(Turn turn, long silenceMillis, long forMillis) {
        var known = turn.overload;
        long until = Math.max(known.untilMillis(), turn.now + forMillis);
        turn.overload = new Overload(until, known.elsewhere(), known.hereAtMillis());
        long silence = Math.min(silenceMillis, MOST_TIMEOUTS * turn.settings.electionTimeoutMillis());
        if (silence <= turn.raft.settings().silenceMillis()) return;
        Consensus.feed(turn, new Input.BearSilence(silence));
        turn.log(Action.Level.WARNING, "a primary has stalled for lack of CPU time; a silent primary is now replaced "
                + "only after " + silence + " ms");
    }

    public static void forgetIfDue(Turn turn) {
        if (turn.overload.untilMillis() == 0 || turn.now < turn.overload.untilMillis()) return;
        turn.overload = Overload.NONE;
        Consensus.feed(turn, new Input.BearSilence(0));
        turn.log("no primary has been overloaded lately; pg_replica.election_timeout applies as it is set");
    }
}
