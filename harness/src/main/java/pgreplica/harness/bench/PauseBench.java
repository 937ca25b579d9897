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
import java.util.stream.IntStream;

import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.PlainReplication;
import pgreplica.harness.run.Namespaces;

/** The pause of the same writers in a switchover, in a crash, and when servers without the extension change roles. */
public final class PauseBench {
    private static final Duration LIMIT = Duration.ofSeconds(60);
    /**
     * A node checks itself 2 s and 5 s after a start or a reload. That would take the processors from the next case.
     */
    private static final Duration AFTERMATH = Duration.ofSeconds(5);

    /** How the primary changes. The cases take turns. */
    public enum Case { switchover, crash, plain }

    /**
     * What all clusters of a measurement have in common.
     *
     * @param linkMegabits 0 for nodes on loopback
     */
    public record Plan(String version, boolean archive, int linkMegabits) {
        private ClusterBuilder servers() {
            var servers = Cluster.of(3).version(version);
            if (linkMegabits > 0) servers.namespaces();
            return archive ? servers.set("archive_mode", "on").set("archive_command", "true") : servers;
        }

        private Cluster start(ClusterBuilder servers) {
            var cluster = servers.start();
            if (cluster.blueprint().network() instanceof Namespaces network)
                cluster.nodes().forEach(node -> network.limitRate(node.spec().number(), linkMegabits));
            return cluster;
        }
    }

    private final LibpqWriters writers;
    private final Map<String, List<Double>> pauses = new LinkedHashMap<>();
    private int run;

    private PauseBench(LibpqWriters writers) {
        this.writers = writers;
    }

    /** @param beside the build of another release, whose switchovers and crashes take turns, too, in besideMode */
    public static Report run(List<Case> cases, int runs, Plan plan, String syncMode, Optional<Path> beside,
            String besideMode) {
        var report = new Report("pause", plan.version());
        report.condition("sync_mode", syncMode);
        if (beside.isPresent()) report.condition("beside", beside.get() + " with sync_mode " + besideMode);
        report.condition("archive", plan.archive());
        report.condition("link in Mbit/s", plan.linkMegabits());
        report.condition("client", LibpqWriters.DESCRIPTION);
        try (var writers = new LibpqWriters();
                var ours = plan.start(plan.servers().syncMode(syncMode).untraced());
                var other = beside.isEmpty() ? null
                        : plan.start(plan.servers().syncMode(besideMode).untraced().build(beside.get()));
                var plain = !cases.contains(Case.plain) ? null
                        : plan.start(plan.servers().programsOf(ours).plainForComparison()
                                .set("wal_retrieve_retry_interval", "100"))) {
            if (plain != null) replicate(plain, !syncMode.equals("off"));
            var bench = new PauseBench(writers);
            for (bench.run = 1; bench.run <= runs; bench.run++) {
                if (cases.contains(Case.switchover)) {
                    bench.switchover("switchover", ours);
                    if (other != null) bench.switchover("switchover beside", other);
                }
                if (cases.contains(Case.crash)) {
                    bench.crash("crash", ours);
                    if (other != null) bench.crash("crash beside", other);
                }
                if (plain != null) bench.stopAndPromote(plain);
            }
            bench.pauses.forEach((what, all) -> report.add(new Statistics(what, "ms", all)));
            for (var event : cases) bench.longerBy(event).ifPresent(report::add);
        }
        return report;
    }

    /** The two pauses of a run had equally full segments. */
    private Optional<Statistics> longerBy(Case event) {
        var ours = pauses.get(event.name());
        return Optional.ofNullable(pauses.get(event + " beside"))
                .map(theirs -> new Statistics(event + ": longer than beside by", "%", IntStream.range(0, ours.size())
                        .mapToObj(i -> 100 * (ours.get(i) / theirs.get(i) - 1)).toList()));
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
        between(lastLogged(former, "received fast shutdown request"),
                lastLogged(former, "the next primary has all WAL"),
                what + ": the end of the sessions", this::note);
        between(lastLogged(next, "received promote request"), lastLogged(next, "promoted to timeline"),
                what + ": PostgreSQL's promotion", this::note);
        between(lastLogged(next, "promoted to timeline"), lastLogged(next, "writes are accepted"),
                what + ": from then until writes are accepted", this::note);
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
        Await.staysTrue("the nodes come to rest", AFTERMATH, () -> true, () -> "");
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
