package pgreplica.harness.bench;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import java.util.regex.Pattern;

import pgreplica.harness.Await;
import pgreplica.harness.Blueprint;
import pgreplica.harness.Cluster;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/**
 * Compares a cluster with one of another build: commits a second, the packets of replication for each commit, and what
 * a read of an ordinary role takes on a standby meanwhile. Both clusters take turns, as in {@link SideBySide}.
 */
public final class StandbyBench {
    private static final Duration TURN = Duration.ofMillis(250);
    private static final Duration WARM_UP = Duration.ofMillis(100);
    private static final long READ_PAUSE_NANOS = 1_000_000;
    private static final Pattern SEGMENTS = Pattern.compile("data_segs_(?:in|out):(\\d+)");

    private record Figure(String load, String what, String unit) {}

    /** For each figure, the values of this build and of the other one, pair by pair. */
    private final Map<Figure, List<List<Double>>> figures = new LinkedHashMap<>();

    private StandbyBench() {}

    /** With {@code control} both clusters are of the build {@code beside}. */
    public static Report run(int starts, int pairs, int nodes, String syncMode, Path beside, boolean control,
            String version) {
        var bench = new StandbyBench();
        for (int start = 1; start <= starts; start++) {
            System.err.println("== start " + start + " of " + starts);
            var own = cluster(nodes, syncMode, version);
            try (var first = (control ? own.build(beside) : own).start();
                    var second = cluster(nodes, syncMode, version).build(beside).start()) {
                bench.compare(List.of(first, second), syncMode, pairs);
            }
        }
        var report = new Report("commit", version);
        report.condition("load", nodes + " nodes, sync_mode " + syncMode + ", one INSERT of one row for each "
                + "transaction, " + SideBySide.conditions(starts));
        bench.report(report);
        return report;
    }

    /** Both builds stream in clear text, whatever their defaults are. */
    private static ClusterBuilder cluster(int nodes, String syncMode, String version) {
        return Cluster.of(nodes).version(version).syncMode(syncMode).untraced()
                .set("pg_replica.conninfo_options", "sslmode=disable");
    }

    private void compare(List<Cluster> clusters, String syncMode, int pairs) {
        var primaries = clusters.stream().map(cluster -> prepare(cluster, syncMode)).toList();
        for (int clients : List.of(1, 16)) {
            for (int turn = 0; turn < 2 * pairs; turn++) {
                int side = (turn + turn / 2) % 2;
                var standbys = clusters.get(side).others(primaries.get(side));
                measure(side, primaries.get(side), standbys.get(turn / 2 % standbys.size()), clients);
            }
        }
    }

    private static Node prepare(Cluster cluster, String syncMode) {
        var primary = cluster.awaitPrimary();
        int standbys = cluster.nodes().size() - 1;
        String whole = "select count(*) = " + standbys + " and current_setting('synchronous_standby_names') like 'ANY "
                + Math.max(standbys / 2, 1) + " %' from pg_stat_replication where sync_state = 'quorum'";
        Await.condition("commits wait for their standbys", Await.LIMIT,
                () -> syncMode.equals("off") || primary.sql(whole).single().equals("t"), cluster::describe);
        primary.sql("create table commits (i int)");
        primary.sql(Blueprint.APPLICATION, "create table fixed as select 1 as i; alter table fixed owner to app");
        for (var standby : cluster.others(primary)) {
            Await.condition(standby + " has the tables", Await.LIMIT,
                    () -> standby.sql(Blueprint.APPLICATION, "select to_regclass('fixed') is not null").single()
                            .equals("t"),
                    cluster::describe);
        }
        return primary;
    }

    private void measure(int side, Node primary, Node standby, int count) {
        String load = count + (count == 1 ? " client" : " clients");
        var ports = primary.sql("select client_port from pg_stat_replication").column(0);
        try (var clients = new Clients(primary, count, _ -> "insert into commits values (1)");
                var reader = Session.open(standby.application(), Await.LIMIT)) {
            clients.run(WARM_UP);
            long before = packets(primary, ports);
            var turn = clients.run(TURN);
            note(new Figure(load, "commits a second", "tps"), side, turn.perSecond());
            note(new Figure(load, "packets per commit and standby", ""), side,
                    (double) (packets(primary, ports) - before) / turn.statements() / ports.size());
            note(new Figure(load, "median read on a standby", "ms"), side,
                    medianRead(reader, CompletableFuture.runAsync(() -> clients.run(TURN))));
        } catch (IOException | SqlFailure failure) {
            throw new HarnessException("a read on " + standby + " failed: " + failure.getMessage(), failure);
        }
    }

    private static double medianRead(Session reader, CompletableFuture<Void> load) throws IOException, SqlFailure {
        var millis = new ArrayList<Double>();
        do {
            LockSupport.parkNanos(READ_PAUSE_NANOS);
            long began = System.nanoTime();
            reader.query("select i from fixed", Await.LIMIT);
            millis.add((System.nanoTime() - began) / 1e6);
        } while (!load.isDone());
        load.join();
        return new Statistics("", "ms", millis).median();
    }

    /** The TCP segments with data, in both directions, of the primary's connections from these ports. */
    public static long packets(Node primary, List<String> ports) {
        String filter = "sport = :" + primary.spec().port() + " and ( "
                + String.join(" or ", ports.stream().map(port -> "dport = :" + port).toList()) + " )";
        return SEGMENTS.matcher(Exec.run(List.of("ss", "-Htin", filter))).results()
                .mapToLong(found -> Long.parseLong(found.group(1))).sum();
    }

    private void note(Figure figure, int side, double value) {
        figures.computeIfAbsent(figure, _ -> List.of(new ArrayList<>(), new ArrayList<>())).get(side).add(value);
    }

    private void report(Report report) {
        figures.forEach((figure, sides) -> {
            String name = figure.load() + ", " + figure.what();
            var more = new ArrayList<Double>();
            for (int pair = 0; pair < sides.getFirst().size(); pair++)
                more.add(100 * (sides.getFirst().get(pair) / sides.getLast().get(pair) - 1));
            report.add(new Statistics(name + ": this build", figure.unit(), sides.getFirst()));
            report.add(new Statistics(name + ": the other", figure.unit(), sides.getLast()));
            report.add(new Statistics(name + ": more by (each pair)", "%", more));
        });
    }
}
