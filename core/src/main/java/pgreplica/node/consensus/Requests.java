package pgreplica.node.consensus;

import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Predicate;
import pgreplica.base.FrozenMap;
import pgreplica.base.NodeId;
import pgreplica.node.message.Action;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.state.Turn;
import pgreplica.node.state.Waiting;

/** Answers the requests that wait in {@code turn.requests}, to a client here or to the node that passed them on. */
public final class Requests {
    /** The number of the health check's request, which no client's reaches. */
    public static final long OF_HEALTH_CHECK = Long.MAX_VALUE;

    private Requests() {}

    /** Why an operator's request cannot be written into the Raft log now; empty if it can. */
    public static Optional<String> obstacleToLog(Turn turn) {
        if (!turn.raft.committedOwnTerm()) return Optional.of("this leader has just been elected");
        return turn.raft.mayPropose() ? Optional.empty() : Optional.of("leadership is being handed over");
    }

    public static void keep(Turn turn, long key, Waiting request) {
        turn.requests = FrozenMap.with(turn.requests, key, request);
    }

    /** A number that was not given before. It is negative, so it never collides with that of a client's request. */
    public static long freshKey(Turn turn) {
        turn.nextRequestId = turn.nextRequestId + 1;
        return -turn.nextRequestId;
    }

    /** The leader's answer to a request that this node passed on. */
    public static void answered(Turn turn, long requestId, boolean ok, String text) {
        var request = turn.requests.get(requestId);
        if (request != null && request.origin().isEmpty()) answer(turn, requestId, ok, text);
    }

    /** The leader has handed over on a request that this node passed on. Its client waits for the new primary. */
    public static void granted(Turn turn, long requestId, NodeId heir) {
        var request = turn.requests.get(requestId);
        boolean waits = request != null && request.origin().isEmpty() && request.handsOver();
        if (waits) keep(turn, requestId, request.awaiting(heir));
        else answered(turn, requestId, true, accepted(heir));
    }

    /** Answers a request for a handover that another node passed on. */
    public static void grant(Turn turn, long key, NodeId heir) {
        var request = take(turn, key);
        turn.send(request.origin().get(), new PeerMessage.HandoverGranted(request.id(), heir));
    }

    /** How the answer to a successful request begins if its client cannot wait for the next primary. */
    public static String accepted(NodeId heir) {
        return "switchover accepted: " + heir + " becomes the primary";
    }

    private static Waiting take(Turn turn, long key) {
        var rest = new TreeMap<>(turn.requests);
        var request = rest.remove(key);
        turn.requests = FrozenMap.of(rest);
        return request;
    }

    public static void answerAll(Turn turn, Predicate<Waiting> which, boolean ok, String text) {
        for (var key : turn.requests.keySet()) {
            if (which.test(turn.requests.get(key))) answer(turn, key, ok, text);
        }
    }

    public static void answer(Turn turn, long key, boolean ok, String text) {
        var request = take(turn, key);
        if (request.origin().isPresent()) {
            turn.send(request.origin().get(), new PeerMessage.RequestReply(request.id(), ok, text));
        } else {
            reply(turn, request.id(), ok, text);
        }
    }

    public static void reply(Turn turn, long id, boolean ok, String text) {
        if (id == OF_HEALTH_CHECK) {
            turn.log("the health check was " + (ok ? "granted" : "refused") + " its failover: " + text);
        } else {
            turn.act(new Action.Reply(id, ok, text));
        }
    }
}
