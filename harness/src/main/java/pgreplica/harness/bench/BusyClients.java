package pgreplica.harness.bench;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** Clients that change scattered pages of the table "big" on whichever node is the primary, until they are closed. */
final class BusyClients implements AutoCloseable {
    /** A tenth of 5,000 updates a second. */
    static final int UPDATES_PER_SECOND = 500;
    private static final int TRANSACTIONS_PER_SECOND = 5;
    private static final Duration LIMIT = Duration.ofMinutes(10);

    private final Cluster cluster;
    private final int pages;
    private final ScheduledExecutorService thread = Executors.newSingleThreadScheduledExecutor();
    private final ScheduledFuture<?> load;
    private Session session;

    /** @param pages how many the clients change; with 0 they do nothing */
    BusyClients(Cluster cluster, int pages) {
        this.cluster = cluster;
        this.pages = pages;
        load = thread.scheduleAtFixedRate(this::changePages, 0, 1000 / TRANSACTIONS_PER_SECOND, TimeUnit.MILLISECONDS);
    }

    /** The table has twice as many pages as the clients change, so that the kernel cannot merge the writes. */
    static String table(int pages) {
        return LargeSite.table(2L * pages);
    }

    static String changeAll(int pages) {
        return change("generate_series(0, " + (pages - 1) + ")");
    }

    /** Writes about so much WAL, and leaves no page for a checkpoint. */
    static String rewrite(long megabytes) {
        return "create table churn (filler text); insert into churn select repeat('x', 1000) from generate_series(1, "
                + megabytes * 1000 + "); drop table churn";
    }

    /** An update of one row in each of these pages, which are an SQL expression for their numbers. */
    private static String change(String numbers) {
        return "set local enable_seqscan = off; update big set n = n + 1 where id = any (array(select 1 + "
                + 2 * LargeSite.ROWS_PER_PAGE + " * " + numbers + "))";
    }

    private void changePages() {
        if (pages == 0) return;
        List<Integer> chosen = ThreadLocalRandom.current().ints(UPDATES_PER_SECOND / TRANSACTIONS_PER_SECOND, 0, pages)
                .boxed().toList();
        try {
            if (session == null) {
                var primary = cluster.primary();
                if (primary.isEmpty()) return;
                session = Session.open(primary.get().superuser("postgres"), LIMIT);
            }
            session.query(change("unnest(array" + chosen + ")"), LIMIT);
        } catch (IOException | SqlFailure _) {
            // The primary has just left. The next turn finds its successor.
            disconnect();
        }
    }

    private void disconnect() {
        if (session != null) session.abandon();
        session = null;
    }

    @Override
    public void close() {
        var failure = load.isDone() ? load.exceptionNow() : null;
        thread.close();
        disconnect();
        if (failure != null) throw new HarnessException("the clients have failed", failure);
    }
}
