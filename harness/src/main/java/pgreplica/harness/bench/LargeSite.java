package pgreplica.harness.bench;

import java.io.IOException;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executors;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.ObjDoubleConsumer;
import java.util.stream.Stream;
import pgreplica.harness.Acknowledgement;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.NodeStatus;
import pgreplica.harness.PlainReplication;
import pgreplica.harness.Writer;
import pgreplica.harness.run.Cgroups;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.ProcessTable;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** Three servers with much data, slow volumes and steady writes. Without the extension a script changes the roles. */
final class LargeSite {
    static final String DESCRIPTION = "volumes write 125 MB/s and 3000 IOPS; a fifth of the pages is dirty, and "
            + "clients change 250 a second";
    private static final Duration LIMIT = Duration.ofMinutes(30);
    private static final Duration WATCHED = Duration.ofSeconds(10);
    static final int ROWS_PER_PAGE = 7;

    private final Cluster cluster;
    private final boolean plain;
    private final long pages;

    LargeSite(Cluster cluster, long megabytes) {
        this.cluster = cluster;
        plain = cluster.blueprint().options().plain();
        pages = megabytes * 128;
        var first = cluster.nodes().getFirst();
        if (plain) cluster.others(first).forEach(standby -> PlainReplication.clone(first, standby));
        sql(calm(), table(pages));
    }

    /** The statements that make the table "big" with so many pages. */
    static String table(long pages) {
        return "create table big (id int primary key, n int, pad text) with (fillfactor = 90, autovacuum_enabled = off)"
                + "; insert into big select generate_series(1, " + pages * ROWS_PER_PAGE + "), 0, repeat('x', 970)";
    }

    /** The longest pause is looked for from the event until the former primary serves again. */
    void measure(LargeBench.Case event, ObjDoubleConsumer<String> figure) {
        sql(calm(), "checkpoint");
        cluster.others(calm()).forEach(standby -> sql(standby, "checkpoint"));
        if (event != LargeBench.Case.busy) sql(calm(), change(0, pages / 5));
        var primary = calm();
        cluster.syncDisks();
        long mark = primary.logMark();
        try (var limits = new Cgroups();
                var clients = Executors.newSingleThreadScheduledExecutor();
                var writer = cluster.startWriter(Writer.Options.following(cluster.nodes()).statementLimit(LIMIT))) {
            var load = clients.scheduleWithFixedDelay(this::changePages, 0, 200, TimeUnit.MILLISECONDS);
            long began = happen(event, primary, limits, writer);
            bringBack(event, primary, limits);
            long back = System.nanoTime();
            writer.awaitRowAfter(back, _ -> true, LIMIT);
            if (event == LargeBench.Case.switchover) watchSuccessor(writer, primary);
            if (load.isDone()) throw new HarnessException("the clients have failed", load.exceptionNow());
            figure.accept("longest pause of writes", longestPause(writer.stop().acknowledged(), began));
            boolean cloned = primary.logSince(mark).contains("clones ");
            if (cloned || event != LargeBench.Case.busy)
                figure.accept(cloned ? "back, BY A CLONE, after" : "back after", (back - began) / 1e6);
        }
    }

    /** Returns when the event began. */
    private long happen(LargeBench.Case event, Node primary, Cgroups limits, Writer writer) {
        boolean busy = event == LargeBench.Case.busy;
        try (var volumes = new BusyVolumes()) {
            throttle(limits, primary, List.of());
            for (var standby : cluster.others(primary))
                throttle(limits, standby, busy ? List.of(volumes.add(standby)) : List.of());
            for (var node : cluster.nodes()) giveCheckpointsTheirOwnQueue(limits, node);
            writer.awaitRows(busy ? 1000 : 100);
            long began = System.nanoTime();
            if (plain) byHand(event, primary);
            else strike(event, primary);
            if (busy) watchSuccessor(writer, primary);
            volumes.requireRunning();
            return began;
        }
    }

    private void strike(LargeBench.Case event, Node primary) {
        switch (event) {
            case crash, busy -> primary.kill();
            case switchover ->
                sql(primary, "select pg_replica.switchover('" + cluster.others(primary).getFirst() + "')");
            case restart -> stop(primary);
        }
        Await.condition("another node takes writes", LIMIT,
                () -> cluster.others(primary).stream().anyMatch(Node::isWritable), cluster::describe);
    }

    private void bringBack(LargeBench.Case event, Node former, Cgroups limits) {
        boolean staysPrimary = plain && event == LargeBench.Case.restart;
        if (plain && !staysPrimary) {
            var next = cluster.awaitPrimary();
            if (isCrash(event)) rewind(former, next);
            PlainReplication.follow(next, former);
        }
        if (plain || event != LargeBench.Case.switchover) throttle(limits, former.start(), List.of());
        if (staysPrimary) former.awaitAccepting(LIMIT);
        else former.awaitStreaming(LIMIT);
    }

    private static boolean isCrash(LargeBench.Case event) {
        return event == LargeBench.Case.crash || event == LargeBench.Case.busy;
    }

    /** Waits for the next primary's first seconds, in which it must stay the primary. */
    private static void watchSuccessor(Writer writer, Node former) {
        long since = writer.acknowledged().getFirst().nanos();
        var first = writer.awaitRowAfter(since, node -> !node.equals(former.name()), LIMIT);
        long end = first.nanos() + WATCHED.toNanos();
        writer.awaitRowAfter(end, _ -> true, LIMIT);
        var later = writer.acknowledged().stream().filter(row -> row.sentNanos() > first.nanos()).toList();
        if (!later.stream().allMatch(row -> row.node().equals(first.node())))
            throw new HarnessException(first.node() + " did not stay the primary");
    }

    private void byHand(LargeBench.Case event, Node primary) {
        if (event == LargeBench.Case.switchover) sql(primary, "checkpoint");
        if (isCrash(event)) primary.kill();
        else stop(primary);
        if (event == LargeBench.Case.restart) return;
        var standbys = cluster.others(primary).stream().sorted(Comparator.comparingLong(
                node -> Long.parseLong(node.sql("select pg_last_wal_receive_lsn() - '0/0'").single()))).toList();
        var next = standbys.getLast();
        sql(next, "select pg_promote(true, " + LIMIT.toSeconds() + ")");
        PlainReplication.follow(next, standbys.getFirst());
        sql(standbys.getFirst(), "select pg_reload_conf()");
    }

    /** pg_rewind and its crash recovery are not throttled, which favors the plain servers. */
    private static void rewind(Node former, Node next) {
        sql(next, "checkpoint");
        var source = next.superuser("postgres");
        var result = Exec.attempt(former.command("pg_rewind", "--target-pgdata=" + former.files().data(),
                "--config-file=" + former.files().config(), "--source-server=host=" + source.host() + " port="
                        + source.port() + " user=" + source.user() + " dbname=postgres"),
                Map.of(), "", LIMIT);
        if (!result.ok()) throw new HarnessException("pg_rewind failed: " + result.output());
    }

    private static void stop(Node node) {
        node.signalPostmaster("INT");
        Await.condition(node + " has stopped", LIMIT, () -> node.life() == NodeStatus.Life.DOWN, node::describe);
    }

    private void throttle(Cgroups limits, Node node, List<Long> otherPids) {
        var pids = Stream.concat(node.processes().stream().map(ProcessTable.Entry::pid), otherPids.stream());
        limit(limits, node, pids.toList());
    }

    /** Unlike a device's queue, that of a cgroup has no bound: a commit would wait for the whole checkpoint. */
    private void giveCheckpointsTheirOwnQueue(Cgroups limits, Node node) {
        limit(limits, node, node.processesTitled("checkpointer"));
    }

    private void limit(Cgroups limits, Node node, List<Long> pids) {
        limits.limitVolume(pids, cluster.diskOf(node).orElseThrow().deviceNumber(), 125 << 20, 3000);
    }

    /** Changes every fifth page, so that the kernel cannot merge the writes. */
    private static String change(long firstPage, long count) {
        return "set local enable_seqscan = off; update big set n = n + 1 where id = any (array(select (" + firstPage
                + " + 5 * generate_series(0, " + (count - 1) + ")) * " + ROWS_PER_PAGE + " + 1))";
    }

    private void changePages() {
        cluster.primary().ifPresent(primary -> {
            try (var session = Session.open(primary.superuser("postgres"), LIMIT)) {
                session.query(change(ThreadLocalRandom.current().nextLong(pages), 50), LIMIT);
            } catch (IOException | SqlFailure _) {
                // The primary has just left. The next turn finds its successor.
            }
        });
    }

    static double longestPause(List<Acknowledgement> rows, long began) {
        long last = began;
        long longest = 0;
        for (long at : rows.stream().mapToLong(row -> row.nanos()).sorted().toArray()) {
            longest = Math.max(longest, at - last);
            last = Math.max(last, at);
        }
        return longest / 1e6;
    }

    private Node calm() {
        return calm(cluster);
    }

    /** Waits until all standbys have replayed everything; returns the primary. */
    static Node calm(Cluster cluster) {
        Await.condition("all standbys stream", LIMIT, cluster::isWhole, cluster::describe);
        var primary = cluster.awaitPrimary();
        String end = primary.sql("select pg_current_wal_flush_lsn()").single();
        String standbys = String.valueOf(cluster.others(primary).size());
        Await.condition("all standbys have replayed " + end, LIMIT, () -> standbys.equals(
                primary.sql("select count(*) from pg_stat_replication where replay_lsn >= '" + end + "'").single()),
                cluster::describe);
        return primary;
    }

    private static void sql(Node node, String statement) {
        node.sql("postgres", statement, LIMIT);
    }

    @Override
    public String toString() {
        return plain ? "plain" : "pg_replica";
    }
}
