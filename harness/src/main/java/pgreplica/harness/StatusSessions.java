package pgreplica.harness;

import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/**
 * The sessions in which nodes are asked for their status. To open one costs a server more than all that is asked in it,
 * so while somebody waits for a condition, each node keeps the one that it was asked in last.
 */
final class StatusSessions {
    private static final Map<Node, Session> KEPT = new HashMap<>();
    private static int waiting;

    interface Question {
        NodeStatus ask(Session session) throws IOException, SqlFailure;
    }

    private StatusSessions() {}

    interface Wait extends AutoCloseable {
        @Override
        void close();
    }

    /** Keeps sessions open from now on, until the last wait has ended. */
    static synchronized Wait keep() {
        waiting++;
        return () -> endWait().forEach(Session::close);
    }

    private static synchronized List<Session> endWait() {
        waiting--;
        if (waiting > 0) return List.of();
        var sessions = List.copyOf(KEPT.values());
        KEPT.clear();
        return sessions;
    }

    static NodeStatus ask(Node node, Duration limit, Question question) throws IOException, SqlFailure {
        var kept = take(node);
        if (kept.isPresent()) {
            try {
                return ask(node, kept.get(), question);
            } catch (IOException | SqlFailure ended) {
                // The server may have started anew.
            }
        }
        return ask(node, Session.open(node.superuser("postgres"), limit), question);
    }

    private static NodeStatus ask(Node node, Session session, Question question) throws IOException, SqlFailure {
        boolean answered = false;
        try {
            var status = question.ask(session);
            answered = true;
            return status;
        } finally {
            if (!answered || !kept(node, session)) session.close();
        }
    }

    /** Takes the node's kept session, so that nobody else can use it meanwhile. */
    private static synchronized Optional<Session> take(Node node) {
        return Optional.ofNullable(KEPT.remove(node));
    }

    private static synchronized boolean kept(Node node, Session session) {
        return waiting > 0 && KEPT.putIfAbsent(node, session) == null;
    }
}
