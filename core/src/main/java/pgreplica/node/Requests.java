package pgreplica.node;

import java.util.ArrayList;
import java.util.function.Predicate;

/** Answers the requests that wait in {@code turn.requests}, to a client here or to the node that passed them on. */
final class Requests {
    /** The number of the health check's request, which no client's reaches. */
    static final long OF_HEALTH_CHECK = Long.MAX_VALUE;
    /** With a node's name behind it, the answer of a primary that has handed over. Older releases send the same. */
    static final String HANDED = "leadership is handed to ";

    private Requests() {}

    /** Why an operator's request cannot be written into the Raft log now; empty if it can. */
    static String obstacleToLog(Turn turn) {
        if (!turn.raft.committedOwnTerm()) return "this leader has just been elected";
        return turn.raft.mayPropose() ? "" : "leadership is being handed over";
    }

    /** The leader's answer to a request that this node passed on. After a handover its client waits for the primary. */
    static void answered(Turn turn, long requestId, boolean ok, String text) {
        var request = turn.requests.remove(requestId);
        if (request == null) return;
        if (ok && request.verb().handsOver() && text.startsWith(HANDED) && text.indexOf(',') < 0) {
            turn.requests.put(requestId, request.awaiting(text.substring(HANDED.length())));
        } else {
            reply(turn, requestId, ok, text);
        }
    }

    static void answerAll(Turn turn, Predicate<Verb> which, boolean ok, String text) {
        for (var key : new ArrayList<>(turn.requests.keySet())) {
            if (which.test(turn.requests.get(key).verb())) answer(turn, key, ok, text);
        }
    }

    static void answer(Turn turn, Long key, boolean ok, String text) {
        var request = turn.requests.remove(key);
        if (request.origin().isPresent()) {
            turn.send(request.origin().get(), new PeerMessage.RequestReply(request.id(), ok, text));
        } else {
            reply(turn, request.id(), ok, text);
        }
    }

    static void reply(Turn turn, long id, boolean ok, String text) {
        if (id == OF_HEALTH_CHECK) {
            turn.log("the health check was " + (ok ? "granted" : "refused") + " its failover: " + text);
        } else {
            turn.act(new Action.Reply(id, ok, text));
        }
    }
}
