package pgreplica.harness.bench;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalDouble;
import java.util.concurrent.Executors;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Layout;
import pgreplica.harness.Node;
import pgreplica.harness.NodeStatus;
import pgreplica.harness.Writer;
import pgreplica.harness.run.Cgroups;
import pgreplica.harness.run.LoopDisk;
import pgreplica.harness.run.ProcessTable;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/**
 * A cluster whose clients change pages faster than its volumes write them. So each checkpoint leaves about as many
 * dirty pages as it found, and that of a shutdown cannot be made short.
 */
public final class BusySite implements AutoCloseable {
    /** What happens to the primary. After a crash or a stop it is started again, as a supervisor would do. */
    public enum Case {
        crash, switchover, stop
    }

    /**
     * All times are in milliseconds, and count from the event.
     *
     * @param pause    the longest time between two commits
     * @param between  the time between the former primary's last commit and another node's first
     * @param replaced until another node's first commit; empty if the primary kept its role
     * @param back     until the former primary streams, or is the primary again
     */
    public record Result(double pause, OptionalDouble between, OptionalDouble replaced, double back, boolean cloned,
            int lostRows) {}

    /** The rates are a tenth of those of a cloud volume with 3,000 IOPS under 5,000 updates a second. */
    static final int WRITES_PER_SECOND = 300;
    static final int UPDATES_PER_SECOND = 500;
    private static final int TRANSACTIONS_PER_SECOND = 5;
    private static final Duration LIMIT = Duration.ofMinutes(10);

    private final Cluster cluster;
    /** How many pages the clients change. The table has twice as many, so that the kernel cannot merge the writes. */
    private final int pages;
    /** With quorum and a witness, nobody commits while one of the two data nodes is down. */
    private final boolean needsBothNodes;

    /**
     * @param checkpoint how long the volume needs for all pages that the clients change
     * @param build      that of another release; empty for this one
     */
    public BusySite(Layout layout, String syncMode, Duration checkpoint, String version, Optional<Path> build) {
        pages = Math.toIntExact(checkpoint.toSeconds() * WRITES_PER_SECOND);
        needsBothNodes = layout == Layout.WITNESS && syncMode.equals("quorum");
        var builder = Cluster.of(layout.nodes()).layout(layout).version(version).syncMode(syncMode).untraced()
                .defaultSegments().ownDisksOf(LoopDisk.DEFAULT_MEGABYTES)
                .set("shared_buffers", (64 + pages / 32) + "MB").set("max_wal_size", "2GB")
                .set("checkpoint_timeout", "15min").set("wal_compression", "pglz")
                // Else the checkpointer's flush of WAL, and every commit with it, waits behind its pages in its cgroup.
                .set("checkpoint_flush_after", "0");
        build.ifPresent(builder::build);
        cluster = builder.start();
        try {
            sql(calm(), LargeSite.table(2L * pages));
        } catch (RuntimeException failure) {
            try (cluster) {
                throw failure;
            }
        }
    }

    public Result measure(Case event) {
        sql(calm(), "checkpoint");
        cluster.others(calm()).forEach(standby -> sql(standby, "checkpoint"));
        sql(calm(), change("generate_series(0, " + (pages - 1) + ")"));
        var primary = calm();
        cluster.syncDisks();
        long mark = primary.logMark();
        var options = Writer.Options.following(cluster.nodes()).connections(1).pace(Duration.ofMillis(20));
        try (var limits = new Cgroups();
                var clients = Executors.newSingleThreadScheduledExecutor();
                var writer = cluster.startWriter(options.statementLimit(LIMIT))) {
            var load = clients.scheduleAtFixedRate(this::changePages, 0, 1000 / TRANSACTIONS_PER_SECOND,
                    TimeUnit.MILLISECONDS);
            for (var node : cluster.nodes()) {
                throttle(limits, node, node.processes().stream().map(ProcessTable.Entry::pid).toList());
                // Unlike a device's queue, that of a cgroup has no bound: a commit would wait for the whole checkpoint.
                throttle(limits, node, node.processesTitled("checkpointer"));
            }
            writer.awaitRows(50);
            long began = System.nanoTime();
            strike(event, primary);
            if (event == Case.switchover || !needsBothNodes)
                writer.awaitRowAfter(began, node -> !node.equals(primary.name()), LIMIT);
            if (event != Case.switchover) startAgain(limits, primary);
            Await.condition("the former primary is back", LIMIT, cluster::isWhole, cluster::describe);
            long back = System.nanoTime();
            writer.awaitRowAfter(back, _ -> true, LIMIT);
            if (load.isDone()) throw new HarnessException("the clients have failed", load.exceptionNow());
            writer.stop();
            var replaced = writer.acknowledged().stream().filter(row -> !row.node().equals(primary.name()))
                    .mapToDouble(row -> (row.nanos() - began) / 1e6).min();
            double last = writer.acknowledged().stream().filter(row -> row.node().equals(primary.name()))
                    .mapToDouble(row -> (row.nanos() - began) / 1e6).max().orElseThrow();
            var between = replaced.stream().map(first -> first - last).findAny();
            return new Result(LargeSite.longestPause(writer, began), between, replaced, (back - began) / 1e6,
                    primary.logSince(mark).contains("clones "),
                    writer.acknowledgedButMissingFrom(cluster.awaitPrimary()).size());
        }
    }

    private void strike(Case event, Node primary) {
        switch (event) {
            case crash -> primary.kill();
            case stop -> primary.signalPostmaster("INT");
            case switchover -> {
                var next = cluster.others(primary).getFirst();
                try {
                    sql(next, "select pg_replica.switchover('" + next + "')");
                } catch (HarnessException failure) {
                    // The call of 1.5.0 ends with an error after 15 s, although the switchover goes on.
                    System.out.println(failure.getMessage());
                }
            }
        }
    }

    private void startAgain(Cgroups limits, Node node) {
        Await.condition(node + " has ended", LIMIT, () -> node.life() == NodeStatus.Life.DOWN, node::describe);
        throttle(limits, node, node.start().processes().stream().map(ProcessTable.Entry::pid).toList());
    }

    private void throttle(Cgroups limits, Node node, List<Long> pids) {
        limits.limitVolume(pids, cluster.diskOf(node).orElseThrow().deviceNumber(), 125 << 20, WRITES_PER_SECOND);
    }

    /** An update of one row in each of these pages, which are an SQL expression for numbers below {@link #pages}. */
    private static String change(String numbers) {
        return "set local enable_seqscan = off; update big set n = n + 1 where id = any (array(select 1 + "
                + 2 * LargeSite.ROWS_PER_PAGE + " * " + numbers + "))";
    }

    private void changePages() {
        var chosen = ThreadLocalRandom.current().ints(UPDATES_PER_SECOND / TRANSACTIONS_PER_SECOND, 0, pages).boxed();
        cluster.primary().ifPresent(primary -> {
            try (var session = Session.open(primary.superuser("postgres"), LIMIT)) {
                session.query(change("unnest(array" + chosen.toList() + ")"), LIMIT);
            } catch (IOException | SqlFailure _) {
                // The primary has just left. The next turn finds its successor.
            }
        });
    }

    private Node calm() {
        return LargeSite.calm(cluster);
    }

    private static void sql(Node node, String statement) {
        node.sql("postgres", statement, LIMIT);
    }

    @Override
    public void close() {
        cluster.close();
    }
}
