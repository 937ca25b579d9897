package pgreplica.harness.bench;

import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.net.Socket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.HealthPorts;
import pgreplica.harness.Node;
import pgreplica.harness.run.ProcessTable;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** What each call of a user costs all servers in CPU time, on a site of the usual size and on larger ones. */
public final class CallsBench {
    /** The groups of calls. */
    public enum Part { read, sql, http, acts, idle }

    private static final Duration TURN = Duration.ofMillis(200);
    private static final List<String> QUESTIONS = List.of("select 1", "table pg_replica.overview",
            "select pg_replica.members()", "select pg_replica.status()", "select pg_replica.history()",
            "select pg_replica.check()", "select pg_replica.rules()", "select pg_replica.connection_string()",
            "select pg_replica.url()", "select pg_replica.last_commit()",
            "begin; select pg_replica.commit_token(); commit",
            "select pg_replica.restart(dry_run => true)", "select pg_replica.pause(), pg_replica.resume()",
            "call pg_replica.set('work_mem', '8MB')");
    private static final List<String> PATHS = List.of("/primary", "/replica", "/read-only", "/synchronous",
            "/asynchronous", "/health", "/readiness", "/liveness", "/cluster", "/history", "/overview", "/metrics",
            "/ui");

    private interface Call {
        void make() throws IOException, SqlFailure;
    }

    private final Report report;
    private final Cluster cluster;
    private final List<String> pages;
    private final int size;
    private final int runs;

    private CallsBench(Report report, Cluster cluster, int size, int runs) {
        this.report = report;
        this.cluster = cluster;
        this.size = size;
        this.runs = runs;
        pages = HealthPorts.give(cluster);
    }

    public static Report run(List<Part> parts, List<Integer> sizes, int runs, String version) {
        var report = new Report("calls", version);
        report.condition("size 1", "5 databases, 2 promotions, 10 MB, 90 open connections to the HTTP port");
        try {
            if (parts.contains(Part.read)) countShortRead(report, version);
            for (int size : parts.equals(List.of(Part.read)) ? List.<Integer>of() : sizes) {
                try (var cluster = Cluster.of(3).version(version).untraced().create()) {
                    new CallsBench(report, cluster, size, runs).measure(parts);
                }
            }
        } catch (IOException | SqlFailure | InterruptedException failure) {
            throw new HarnessException("a call failed: " + failure.getMessage(), failure);
        }
        return report;
    }

    private static void countShortRead(Report report, String version)
            throws IOException, SqlFailure, InterruptedException {
        try (var counter = new Instructions();
                var ours = Cluster.of(1).version(version).untraced().start();
                var plain = Cluster.of(1).programsOf(ours).plainForComparison().start()) {
            var medians = new ArrayList<Double>();
            for (var cluster : List.of(ours, plain)) {
                var server = cluster.nodes().getFirst();
                server.sql(
                        "create table t (id int primary key, n int); insert into t select generate_series(1, 99999)");
                server.sql("vacuum analyze t");
                var counts = new Statistics("a short read, " + (cluster == ours ? "with" : "without") + " pg_replica",
                        "instructions", counter.of(server, "select n from t where id = 4711"));
                report.add(counts);
                medians.add(counts.median());
            }
            report.add(new Statistics("a short read, more by", "%",
                    List.of(100 * (medians.getFirst() / medians.getLast() - 1))));
        }
    }

    private void measure(List<Part> parts) throws IOException, SqlFailure {
        cluster.startAll();
        var first = cluster.awaitWhole().awaitPrimary();
        first.sql("create extension if not exists pg_replica");
        first.sql("create table bulk as select repeat('x', 1000) from generate_series(1, " + 10_000 * size + ")");
        for (int i = 0; i < 5 * size; i++) first.sql("create database d" + i + " strategy file_copy");
        for (int i = 0; i < 2 * size; i++) handOver("select pg_replica.failover()");
        if (parts.contains(Part.sql)) askInSql(cluster.awaitPrimary());
        if (parts.contains(Part.http)) askByHttp(cluster.awaitPrimary());
        if (parts.contains(Part.acts)) act();
        if (parts.contains(Part.idle)) {
            add("an idle minute", Duration.ZERO, this::cpuNanos,
                    () -> Await.staysTrue("time passes", Duration.ofMinutes(1), () -> true, () -> ""));
        }
    }

    private void askInSql(Node primary) throws IOException, SqlFailure {
        try (var session = Session.open(primary.superuser("postgres"), LIMIT)) {
            for (var sql : QUESTIONS) add(sql, TURN, this::cpuNanos, () -> session.query(sql, LIMIT));
            String position = session.query("select pg_replica.last_commit()", LIMIT).single();
            add("wait_for()", TURN, this::cpuNanos,
                    () -> session.query("call pg_replica.wait_for('" + position + "')", LIMIT));
            session.query("begin", LIMIT);
            String token = session.query("select pg_replica.commit_token()", LIMIT).single();
            session.query("commit", LIMIT);
            add("was_committed()", TURN, this::cpuNanos,
                    () -> session.query("select pg_replica.was_committed('" + token + "')", LIMIT));
        }
    }

    private void askByHttp(Node primary) throws IOException, SqlFailure {
        var page = URI.create(pages.get(primary.spec().number() - 1));
        long worker = primary.processesTitled("pg_replica http").getFirst();
        for (var path : PATHS) {
            // The port closes silent connections after 5 s, so each path gets new ones.
            var silent = new ArrayList<Socket>();
            try {
                while (silent.size() < Math.min(90 * size, 900)) silent.add(new Socket(page.getHost(), page.getPort()));
                add(path, TURN, () -> ProcessTable.usage(worker).orElseThrow().cpuNanos(), () -> ask(page, path));
            } finally {
                for (var socket : silent) socket.close();
            }
        }
    }

    private static void ask(URI page, String path) throws IOException {
        try (var socket = new Socket(page.getHost(), page.getPort())) {
            socket.getOutputStream().write(("GET " + path + " HTTP/1.0\r\n\r\n").getBytes(StandardCharsets.US_ASCII));
            if (socket.getInputStream().readAllBytes().length == 0) throw new IOException("no answer to " + path);
        }
    }

    /** Each counts until the cluster is whole again. */
    private void act() throws IOException, SqlFailure {
        add("switchover()", () -> handOver("select pg_replica.switchover('" + standby() + "')"));
        add("failover()", () -> handOver("select pg_replica.failover()"));
        add("restart()", () -> handOver("select pg_replica.restart(all_servers => true)"));
        add("reinit(): a clone", () -> awaitRejoin(standby(), "pg_replica clones this node",
                node -> cluster.awaitPrimary().sql("select pg_replica.reinit('" + node + "')")));
        var micros = new ArrayList<Double>();
        while (micros.size() < runs) {
            var former = diverged();
            long before = cpuNanos();
            awaitRejoin(former, "pg_replica rewinds this node", Node::start);
            micros.add((cpuNanos() - before) / 1e3);
        }
        report.add(new Statistics("size " + size + ", a rewind", "us of CPU", micros));
    }

    /** Kills the primary after a checkpoint that no standby has received, and which cannot be cut off. */
    private Node diverged() {
        var primary = cluster.awaitPrimary();
        primary.freezeTitled("walsender");
        primary.sql("checkpoint");
        primary.kill();
        cluster.awaitPrimaryOtherThan(primary);
        return primary;
    }

    private void awaitRejoin(Node node, String logged, Consumer<Node> cause) {
        long mark = node.logMark();
        cause.accept(node);
        node.awaitLog(logged, mark, LIMIT).awaitStreaming(LIMIT);
        cluster.awaitWhole();
    }

    private Node standby() {
        return cluster.others(cluster.awaitPrimary()).getFirst();
    }

    private void handOver(String call) {
        var former = cluster.awaitPrimary();
        former.sql("postgres", call, LIMIT);
        cluster.awaitPrimaryOtherThan(former);
        cluster.awaitWhole();
    }

    private long cpuNanos() {
        return cluster.nodes().stream().flatMap(node -> node.processes().stream())
                .mapToLong(process -> ProcessTable.cpuNanosWithChildren(process.pid())).sum();
    }

    private void add(String what, Call call) throws IOException, SqlFailure {
        add(what, Duration.ZERO, this::cpuNanos, call);
    }

    /** Each run repeats the call for that long, and at least once. */
    private void add(String what, Duration span, LongSupplier cpu, Call call) throws IOException, SqlFailure {
        var micros = new ArrayList<Double>();
        while (micros.size() < runs) {
            long before = cpu.getAsLong();
            long until = System.nanoTime() + span.toNanos();
            int calls = 0;
            do {
                call.make();
                calls++;
            } while (System.nanoTime() < until);
            micros.add((cpu.getAsLong() - before) / 1e3 / calls);
        }
        report.add(new Statistics("size " + size + ", " + what, "us of CPU", micros));
    }
}
