package pgreplica.harness;

import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/**
 * The sessions in which nodes are polled. To open one costs a server more than all that is asked in it, so while
 * somebody waits for a condition, each node keeps the one that it was asked in last.
 */
final class KeptSessions {
    private static final Map<Node, Session> KEPT = new HashMap<>();
    /** Each thread once for each wait that it is in. */
    private static final List<Thread> WAITING = new ArrayList<>();

    interface Question<T> {
        T ask(Session session) throws IOException, SqlFailure;
    }

    private KeptSessions() {}

    interface Wait extends AutoCloseable {
        @Override
        void close();
    }

    /** Keeps sessions open from now on, until the last wait has ended. */
    static synchronized Wait keep() {
        WAITING.add(Thread.currentThread());
        return () -> endWait().forEach(Session::close);
    }

    private static synchronized List<Session> endWait() {
        WAITING.remove(Thread.currentThread());
        if (!WAITING.isEmpty()) return List.of();
        var sessions = List.copyOf(KEPT.values());
        KEPT.clear();
        return sessions;
    }

    static synchronized boolean isPolling() {
        return WAITING.contains(Thread.currentThread());
    }

    static <T> T ask(Node node, Duration limit, Question<T> question) throws IOException, SqlFailure {
        var kept = take(node);
        if (kept.isPresent()) {
            try {
                return ask(node, kept.get(), question);
            } catch (IOException | SqlFailure ended) {
                // The server may have started anew.
            }
        }
        if (isStarting(node)) throw new IOException("the database system is starting up");
        return ask(node, Session.open(node.superuser("postgres"), limit), question);
    }

    /** A server forks a process even to refuse a session. It tells pg_ctl in this file that it would refuse. */
    private static boolean isStarting(Node node) {
        try {
            return Files.readString(node.files().data().resolve("postmaster.pid")).contains("\nstarting\n");
        } catch (IOException absent) {
            return false;
        }
    }

    private static <T> T ask(Node node, Session session, Question<T> question) throws IOException, SqlFailure {
        boolean answered = false;
        try {
            var answer = question.ask(session);
            answered = true;
            return answer;
        } finally {
            if (!answered || !kept(node, session)) session.close();
        }
    }

    /** Takes the node's kept session, so that nobody else can use it meanwhile. */
    private static synchronized Optional<Session> take(Node node) {
        return Optional.ofNullable(KEPT.remove(node));
    }

    private static synchronized boolean kept(Node node, Session session) {
        return !WAITING.isEmpty() && KEPT.putIfAbsent(node, session) == null;
    }
}
