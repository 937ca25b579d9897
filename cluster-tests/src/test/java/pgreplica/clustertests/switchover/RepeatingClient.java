package pgreplica.clustertests.switchover;

import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;

import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/**
 * An application without a pool. It repeats a transaction whose first write is refused with SQLSTATE 25006, and it
 * replaces a connection that it finds closed at that point: a server ends its idle sessions when it restarts. Any other
 * failure, and any failure after the first write, is an error that its users would see.
 */
final class RepeatingClient implements AutoCloseable {
    final AtomicLong committed = new AtomicLong();
    final AtomicLong refused = new AtomicLong();
    final AtomicLong foundClosed = new AtomicLong();
    final List<String> errors = new CopyOnWriteArrayList<>();

    private final Cluster cluster;
    private final Thread thread;
    private volatile boolean stopping;

    RepeatingClient(Cluster cluster) {
        this.cluster = cluster;
        thread = Thread.ofPlatform().daemon().start(this::run);
    }

    private void run() {
        while (!stopping && errors.isEmpty()) {
            try (var session = Await.value("a primary", LIMIT, this::connect, cluster::describe)) {
                while (!stopping && begins(session)) {
                    session.query("select pg_sleep(0.01); update counter set n = n + 1 where id = -1", LIMIT);
                    session.query("commit", LIMIT);
                    committed.incrementAndGet();
                }
            } catch (IOException | SqlFailure | RuntimeException failure) {
                errors.add(failure.toString());
            }
        }
    }

    private boolean begins(Session session) throws SqlFailure {
        try {
            session.query("begin; insert into counted values (-1)", LIMIT);
            return true;
        } catch (SqlFailure failure) {
            switch (failure.sqlState()) {
                case "25006" -> refused.incrementAndGet();
                // A fast shutdown says this before it closes the connection.
                case "57P01" -> foundClosed.incrementAndGet();
                default -> throw failure;
            }
        } catch (IOException closed) {
            foundClosed.incrementAndGet();
        }
        return false;
    }

    /** As libpq does with {@code target_session_attrs=read-write}. */
    private Optional<Session> connect() {
        for (var node : cluster.nodes()) {
            try {
                var session = Session.open(node.application(), LIMIT);
                if (session.acceptsWrites()) return Optional.of(session);
                session.close();
            } catch (IOException | SqlFailure down) {
                // The next node may be the primary.
            }
        }
        return Optional.empty();
    }

    @Override
    public void close() {
        stopping = true;
        Await.condition("the client has ended", LIMIT, () -> !thread.isAlive(), cluster::describe);
    }
}
