package pgreplica.harness.bench;

import static pgreplica.harness.bench.HandoverBench.between;
import static pgreplica.harness.bench.HandoverBench.lastLogged;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.locks.LockSupport;

import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.PlainReplication;

/** The pause of the same writers in a switchover, in a crash, and when servers without the extension change roles. */
public final class PauseBench {
    private static final Duration LIMIT = Duration.ofSeconds(60);

    /** How the primary changes. The cases take turns. */
    public enum Case { switchover, crash, plain }

    private final LibpqWriters writers;
    private final Map<String, List<Double>> pauses = new LinkedHashMap<>();
    private int run;

    private PauseBench(LibpqWriters writers) {
        this.writers = writers;
    }

    /** @param beside the build of another release, whose switchovers take turns, too */
    public static Report run(List<Case> cases, int runs, String syncMode, boolean archive, String version,
            Optional<Path> beside) {
        var report = new Report("pause", version);
        report.condition("sync_mode", syncMode);
        report.condition("archive", archive);
        report.condition("client", LibpqWriters.DESCRIPTION);
        try (var writers = new LibpqWriters();
                var ours = servers(version, archive).syncMode(syncMode).untraced().start();
                var other = beside.isEmpty() ? null
                        : servers(version, archive).syncMode(syncMode).untraced().build(beside.get()).start();
                var plain = !cases.contains(Case.plain) ? null
                        : servers(version, archive).programsOf(ours).plainForComparison()
                                .set("wal_retrieve_retry_interval", "100").start()) {
            if (plain != null) replicate(plain, !syncMode.equals("off"));
            var bench = new PauseBench(writers);
            for (bench.run = 1; bench.run <= runs; bench.run++) {
                if (cases.contains(Case.switchover)) bench.switchover("switchover", ours);
                if (other != null) bench.switchover("switchover with " + beside.get(), other);
                if (cases.contains(Case.crash)) bench.crash("crash", ours);
                if (plain != null) bench.stopAndPromote(plain);
            }
            bench.pauses.forEach((what, all) -> report.add(new Statistics(what, "ms", all)));
        }
        return report;
    }

    private static ClusterBuilder servers(String version, boolean archive) {
        var servers = Cluster.of(3).version(version);
        return archive ? servers.set("archive_mode", "on").set("archive_command", "true") : servers;
    }

    private static void replicate(Cluster plain, boolean synchronous) {
        PlainReplication.setUp(plain, 1);
        for (var node : plain.nodes()) {
            node.sql("alter system set synchronous_standby_names = '" + (synchronous ? "ANY 1 (*)" : "") + "'");
            node.sql("select pg_reload_conf()");
        }
    }

    private void switchover(String what, Cluster cluster) {
        var primary = prepare(cluster);
        measure(what, cluster, primary,
                () -> primary.sql("select pg_replica.switchover('" + target(cluster, primary) + "')"));
        settle(cluster);
        String former = primary.log();
        String next = target(cluster, primary).log();
        between(lastLogged(former, "received fast shutdown request"), lastLogged(former, "checkpoint complete"),
                what + ": PostgreSQL's shutdown", this::note);
        between(lastLogged(next, "received promote request"), lastLogged(next, "promoted to timeline"),
                what + ": PostgreSQL's promotion", this::note);
    }

    private void crash(String what, Cluster cluster) {
        var primary = prepare(cluster);
        measure(what, cluster, primary, primary::kill);
        primary.start();
        settle(cluster);
    }

    /** The least that a script has to do, with no election and no fence. The former primary returns afterwards. */
    private void stopAndPromote(Cluster plain) {
        var primary = prepare(plain);
        var target = target(plain, primary);
        var third = plain.others(primary).stream().filter(node -> !node.equals(target)).findFirst().orElseThrow();
        PlainReplication.follow(target, third);
        measure("plain stop and promotion", plain, primary, () -> {
            primary.sql("checkpoint");
            primary.signalPostmaster("INT");
            awaitEnd(primary);
            target.sql("select pg_promote(false)");
            third.sql("select pg_reload_conf()");
        });
        PlainReplication.follow(target, primary);
        primary.start();
        settle(plain);
    }

    /** Looks each millisecond, because this wait is part of the pause. */
    private static void awaitEnd(Node node) {
        long until = System.nanoTime() + LIMIT.toNanos();
        while (Files.exists(node.files().data().resolve("postmaster.pid"))) {
            if (System.nanoTime() > until) throw new HarnessException("it does not stop: " + node.describe());
            LockSupport.parkNanos(1_000_000);
        }
    }

    /** In every other run the writers meet the third node first. */
    private Node target(Cluster cluster, Node primary) {
        return cluster.others(primary).get(run % 2);
    }

    private void measure(String what, Cluster cluster, Node primary, Runnable event) {
        double pause = writers.pauseDuring(cluster, primary, event);
        note(what, pause);
        System.out.printf("run %d, %s: %.0f ms%n", run, what, pause);
    }

    private void note(String what, double millis) {
        pauses.computeIfAbsent(what, _ -> new ArrayList<>()).add(millis);
    }

    /** The pause depends on how full the last WAL segment is. Any five runs in a row have 10, 30, 50, 70 and 90 %. */
    private Node prepare(Cluster cluster) {
        var primary = cluster.awaitPrimary();
        primary.sql("""
                select pg_logical_emit_message(true, 'filler', repeat('x',
                    mod(size + size * %d / 100 - mod(pg_current_wal_insert_lsn() - '0/0', size), size)::int))
                from pg_size_bytes(current_setting('wal_segment_size')) size""".formatted(run % 5 * 20 + 10));
        settle(cluster);
        return primary;
    }

    private static void settle(Cluster cluster) {
        var primary = cluster.awaitWhole().awaitPrimary();
        String end = primary.sql("select pg_current_wal_flush_lsn()").single();
        Await.condition("both standbys have replayed " + end, LIMIT, () -> primary
                .sql("select count(*) from pg_stat_replication where replay_lsn >= '" + end + "'").single().equals("2"),
                cluster::describe);
    }
}
