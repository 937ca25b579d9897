package pgreplica.harness.bench;

import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;

import pgreplica.harness.Await;
import pgreplica.harness.Blueprint;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.Writer;

/**
 * Measures the time from the return of a former primary, which was lost under load, until it streams as a standby. The
 * same data is also brought back by hand, with pg_rewind, in the same run.
 */
public final class RejoinBench {
    private static final Duration LIMIT = Duration.ofMinutes(15);
    private static final int CLIENTS = 8;
    private static final int ROWS_BEFORE = 2000;
    private static final int ROWS_AFTER = 500;
    private static final int BYTES_OF_A_ROW = 1000;
    private static final long ROWS_AT_A_TIME = 250_000;

    /** The fault that strikes the primary. */
    public enum Case {
        /** SIGKILL to all of its processes; later it is started. */
        crash,
        /** SIGSTOP to all of its processes; later they go on. */
        freeze,
        /** Its host vanishes from the network, and comes back. */
        cut
    }

    /** How the former primary's data was brought back. */
    private enum Way {
        kept("nothing was taken away"), retracted("its WAL was retracted"), rewound("pg_rewind"), cloned("cloned");

        private final String words;

        Way(String words) {
            this.words = words;
        }
    }

    private final Case fault;
    private final Cluster cluster;
    private final List<Double> returns = new ArrayList<>();
    private final List<Double> byHand = new ArrayList<>();
    private final Map<Way, List<Double>> ways = new EnumMap<>(Way.class);

    private RejoinBench(Case fault, Cluster cluster) {
        this.fault = fault;
        this.cluster = cluster;
        for (var way : Way.values()) ways.put(way, new ArrayList<>());
    }

    /** @param megabytes of data, and half as much WAL that the servers keep */
    public static Report run(Case fault, int runs, long megabytes, String syncMode, String version) {
        var builder = Cluster.of(3).version(version).syncMode(syncMode).untraced();
        if (megabytes > 0) builder.set("wal_keep_size", Math.max(megabytes / 2, 512) + "MB");
        if (fault == Case.cut) builder.namespaces();
        try (var cluster = builder.start()) {
            var bench = new RejoinBench(fault, cluster);
            fill(cluster, megabytes);
            for (int run = 1; run <= runs; run++) bench.runOnce(run);
            return bench.report(megabytes, syncMode, version);
        }
    }

    private static void fill(Cluster cluster, long megabytes) {
        var primary = cluster.awaitPrimary();
        primary.sql(Blueprint.APPLICATION, "create table bulk (id bigint, filler text)");
        long rows = megabytes * 1_000_000 / BYTES_OF_A_ROW;
        for (long done = 0; done < rows; done += ROWS_AT_A_TIME) {
            primary.sql(Blueprint.APPLICATION,
                    "insert into bulk select i, repeat('x', " + BYTES_OF_A_ROW + ") from generate_series("
                            + (done + 1) + ", " + Math.min(done + ROWS_AT_A_TIME, rows) + ") i",
                    LIMIT);
        }
        var standbys = String.valueOf(cluster.others(primary).size());
        Await.condition("all standbys have the data", LIMIT,
                () -> primary.sql("select count(*) from pg_stat_replication"
                        + " where pg_current_wal_lsn() - replay_lsn < 1000000").single().equals(standbys),
                cluster::describe);
    }

    private void runOnce(int run) {
        var former = cluster.awaitPrimary();
        var load = cluster
                .startWriter(Writer.Options.following(cluster.nodes()).connections(CLIENTS).pace(Duration.ZERO))
                .awaitRows(ROWS_BEFORE);
        strike(former);
        var promoted = cluster.awaitPrimaryOtherThan(former);
        load.awaitRows(ROWS_AFTER).stop();
        awaitCheckpoint(promoted);

        try (var copy = RewoundByHand.of(cluster, former, fault != Case.crash)) {
            long mark = former.logMark();
            long back = System.nanoTime();
            repair(former);
            former.awaitStreaming(LIMIT);
            returns.add((System.nanoTime() - back) / 1e6);
            var way = wayOf(former.logSince(mark));
            ways.get(way).add(returns.getLast());
            cluster.awaitWhole();
            byHand.add(copy.millisUntilStreaming(promoted));
            System.out.printf("run %d: %s streams after %.0f ms (%s), by hand after %.0f ms%n", run, former,
                    returns.getLast(),
                    way.words, byHand.getLast());
        }
    }

    /** Nobody rewinds from a server whose last checkpoint is one from before its promotion. */
    private void awaitCheckpoint(Node promoted) {
        Await.condition(promoted + " has had a checkpoint", LIMIT,
                () -> promoted.sql("select timeline_id = ('x' || substr("
                        + "pg_walfile_name(pg_current_wal_lsn()), 1, 8))::bit(32)::int from pg_control_checkpoint()")
                        .single().equals("t"),
                cluster::describe);
    }

    private void strike(Node primary) {
        switch (fault) {
            case crash -> primary.kill();
            case freeze -> primary.freeze();
            case cut -> cluster.isolateCompletely(primary);
        }
    }

    private void repair(Node former) {
        switch (fault) {
            case crash -> former.start();
            case freeze -> former.thaw();
            case cut -> cluster.heal();
        }
    }

    private static Way wayOf(String log) {
        if (log.contains("pg_replica clones this node")) return Way.cloned;
        if (log.contains("pg_replica takes back this node's WAL")) return Way.retracted;
        return log.contains("pg_replica rewinds this node") ? Way.rewound : Way.kept;
    }

    private Report report(long megabytes, String syncMode, String version) {
        var report = new Report("rejoin", version);
        report.condition("case", fault);
        report.condition("sync_mode", syncMode);
        report.condition("data", megabytes + " MB");
        report.condition("load", CLIENTS + " clients, one INSERT for each transaction, until the return");
        report.add(new Statistics("from the return (" + fault + ") to streaming", "ms", returns));
        report.add(new Statistics("the same data by hand: pg_rewind, and a start", "ms", byHand));
        ways.forEach((way, millis) -> {
            if (!millis.isEmpty()) report.add(new Statistics("of these: " + way.words, "ms", millis));
        });
        return report;
    }
}
