package pgreplica.jdbc;

import java.sql.SQLException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.logging.Level;

/** Asks one node for its role. Each node has its own thread and session, so that a silent one delays no other. */
final class Probe {
    private static final long INTERVAL_MILLIS = 200;
    /** For a node that refuses the login, and for one that may be back at any moment. */
    private static final long MAX_BACKOFF_MILLIS = 10_000;
    private static final long SHORT_BACKOFF_MILLIS = 1000;
    /** The session on a standby is kept for so long, so that a series of slow statements costs one login. */
    private static final long KEEP_MILLIS = 30_000;
    /** Meanwhile the role is asked so often, because a session on the primary would take a place of the application. */
    private static final long ROLE_MILLIS = 300;
    /** So each answer of a primary costs a login. After so many that led to nothing, it is asked less often. */
    private static final int QUICK_CLAIMS = 8;

    final String node;
    private final Semaphore requests = new Semaphore(0);
    private final Thread thread;
    private volatile Settings settings;
    private volatile boolean closed;
    private volatile Answer answer;
    private volatile long inRecoveryAt;
    private volatile String failureState = "";
    private final AtomicInteger claims = new AtomicInteger();
    private long requestedAt;
    private long backoffMillis;

    Probe(String node) {
        this.node = node;
        thread = Threads.daemon(this::run, node);
    }

    /** Requests a new answer, and returns at once. */
    void ask(Settings login) {
        settings = login;
        requestedAt = Clock.now();
        if (requests.availablePermits() == 0) requests.release();
        if (thread.getState() == Thread.State.NEW) thread.start();
    }

    /** The latest answer, however old, or null. */
    Answer answer() {
        return answer;
    }

    /** When the node was last seen as a standby, or 0. */
    long inRecoveryAt() {
        return inRecoveryAt;
    }

    /** Whether the node runs, but refused the last login for lack of resources or rights. */
    boolean isRefused() {
        return failureState.startsWith("53") || failureState.startsWith("28");
    }

    /** The node's claims to be the primary matter, so they are asked for at the full pace again. */
    void hurry() {
        claims.set(0);
    }

    boolean isUnused() {
        return Clock.now() - requestedAt > KEEP_MILLIS;
    }

    void close() {
        closed = true;
        thread.interrupt();
    }

    /** Only close() ends this thread, since nothing would start it again. */
    private void run() {
        while (!closed) {
            try {
                askInOneSession();
            } catch (InterruptedException | RuntimeException | Error failure) {
                if (closed) return;
                backoffMillis = Math.max(backoffMillis, INTERVAL_MILLIS);
                Threads.report(failure);
            }
        }
    }

    private void askInOneSession() throws InterruptedException {
        if (!pauseUntilRequest(backoffMillis)) return;
        try (var connection = settings.logIn(node); var statement = connection.createStatement()) {
            var server = Answer.identify(statement);
            do {
                answer = new Answer(statement, server);
                if (answer.inRecovery) inRecoveryAt = answer.askedAt;
                failureState = "";
                backoffMillis = 0;
            } while (answer.inRecovery && pauseInSession());
            backoffMillis = claims.incrementAndGet() > QUICK_CLAIMS ? SHORT_BACKOFF_MILLIS : INTERVAL_MILLIS;
        } catch (SQLException failure) {
            noteFailure(failure);
            backoffMillis = Math.min(2 * Math.max(backoffMillis, INTERVAL_MILLIS),
                    failureState.startsWith("28") ? MAX_BACKOFF_MILLIS : SHORT_BACKOFF_MILLIS);
        }
    }

    private boolean pauseInSession() throws InterruptedException {
        if (closed) return false;
        TimeUnit.MILLISECONDS.sleep(INTERVAL_MILLIS);
        return requests.tryAcquire(ROLE_MILLIS, TimeUnit.MILLISECONDS) || !closed;
    }

    /** Returns false after close(), whose interrupt an authentication plugin may have swallowed. */
    private boolean pauseUntilRequest(long atLeastMillis) throws InterruptedException {
        if (closed) return false;
        TimeUnit.MILLISECONDS.sleep(atLeastMillis);
        requests.acquire();
        return true;
    }

    private void noteFailure(SQLException failure) {
        boolean wasRefused = isRefused();
        failureState = String.valueOf(failure.getSQLState());
        FollowPrimary.LOG.log(isRefused() && !wasRefused ? Level.WARNING : Level.FINE,
                () -> "cannot ask " + node + " whether it is the primary: " + failure.getMessage());
    }
}
