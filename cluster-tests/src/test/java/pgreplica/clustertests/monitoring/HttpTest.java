package pgreplica.clustertests.monitoring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.clustertests.support.Guarantee.P13;
import static pgreplica.clustertests.support.Guarantee.P14;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.function.BooleanSupplier;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.clustertests.support.SentStatement;
import pgreplica.clustertests.support.Speed;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.Ports;
import pgreplica.harness.run.ProcessTable;
import pgreplica.harness.wire.SqlFailure;

/** Load balancers and monitoring hear over HTTP who can commit at this moment, and nobody can do harm there. */
@Tag("cluster")
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class HttpTest {
    private static final Duration PATIENCE = Await.scaled(Duration.ofSeconds(10));
    /** Less than the 5 s for which a slow client keeps its place. */
    private static final Duration AT_ONCE = Speed.limit(Duration.ofSeconds(2));
    private static final Pattern SAMPLE = Pattern
            .compile("(pg_replica_[a-z_]+)(\\{[a-z_]+=\"[^\"]*\"(,[a-z_]+=\"[^\"]*\")*})? [0-9.e+]+");

    private final HttpClient client = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1)
            .connectTimeout(Duration.ofSeconds(2)).build();
    private Cluster cluster;
    private List<Integer> ports;

    /** Each test leaves the cluster whole, with whatever primary. */
    @BeforeAll
    void start() {
        // One alert is about a row that check() only has with an archive.
        cluster = Cluster.of(3).syncMode("quorum").set("archive_mode", "on").set("archive_command", "true").create();
        ports = Ports.reserve(4, cluster.blueprint().home());
        for (var node : cluster.nodes()) node.reconfigure(Map.of("pg_replica.http_listen", "127.0.0.1:" + port(node)));
        cluster.startAll();
        cluster.awaitWhole().prepareLedger();
    }

    @BeforeEach
    void awaitWhole() {
        cluster.awaitWhole();
    }

    @AfterAll
    void stop() {
        cluster.close();
    }

    @Test
    @Guards({P11, P13})
    void exactlyThePrimarySaysThatItIs() throws Exception {
        var former = cluster.awaitPrimary();
        for (var node : cluster.nodes()) {
            boolean primary = node.equals(former);
            assertThat(status(node, "/primary")).as("/primary of %s", node).isEqualTo(primary ? 200 : 503);
            expect(node, primary ? 503 : 200, "/replica", "/synchronous");
            expect(node, 503, "/asynchronous");
            expect(node, 200, "/read-only?lag=10MB", "/health", "/liveness", "/readiness");
            // The nodes tell each other once per election timeout.
            Await.condition(node + " has heard of both standbys", LIMIT,
                    () -> body(node, "/cluster").split("\"state\": \"streaming\"", -1).length == 3, cluster::describe);
            expectMetrics(body(node, "/metrics"), primary);
            assertThat(body(node, "/history")).contains("\"node\": \"" + former + "\"");
        }

        former.kill();
        var promoted = cluster.awaitPrimaryOtherThan(former);
        Await.condition(promoted + " says that it is the primary", LIMIT, () -> status(promoted, "/primary") == 200,
                cluster::describe);
        startWhileThePortIsTaken(former);
        Await.condition(former + " answers again", LIMIT, () -> status(former, "/replica") == 200, cluster::describe);
        assertThat(cluster.nodes().stream().filter(node -> status(node, "/primary") == 200)).containsExactly(promoted);
    }

    @Test
    @Tag("long")
    @Guards(P11)
    void readersStayThroughAFailoverAndWithoutAPrimary(@TempDir Path pod, @TempDir Path newPod) throws IOException {
        var former = cluster.awaitPrimary();
        var reader = cluster.others(former).getFirst();
        var next = cluster.others(former).getLast();
        reader.sql("alter system set pg_replica.priority = 0");
        reader.sql("select pg_reload_conf()");
        expect(reader, 200, "/replica");
        former.kill();
        expectReadersUntil(reader, () -> status(next, "/primary") == 200 && status(reader, "/readiness") == 200);
        former.start();
        cluster.awaitWhole();

        Await.condition(reader + " is ready", LIMIT, () -> isReadyAsAPod(reader, pod), cluster::describe);
        next.sql("select pg_replica.pause()");
        next.stop();
        expectReadersUntil(reader, () -> reader.sql("select max(last_heard_ms) > 8000 from pg_replica.members()")
                .single().equals("t"));
        assertThat(status(reader, "/readiness")).isEqualTo(503);
        assertThat(isReadyAsAPod(reader, pod)).isTrue();
        assertThat(isReadyAsAPod(reader, newPod)).as("a pod that has not streamed yet").isFalse();
        former.kill();
        expect(reader, 503, "/replica", "/read-only");
        assertThat(isReadyAsAPod(reader, pod)).isFalse();

        former.start();
        next.start();
        cluster.awaitWhole().awaitPrimary().sql("select pg_replica.resume()");
        reader.sql("alter system reset pg_replica.priority");
        reader.sql("select pg_reload_conf()");
    }

    private void expectReadersUntil(Node reader, BooleanSupplier end) {
        var answers = new HashSet<Integer>();
        Await.condition("the outage is over, or has lasted", LIMIT, () -> {
            for (var path : List.of("/replica", "/read-only", "/replica?lag=64MB")) answers.add(status(reader, path));
            return end.getAsBoolean();
        }, cluster::describe);
        assertThat(answers).containsExactly(200);
    }

    /** Runs the readiness probe of the chart against this node's port, with {@code tmp} as the pod's /tmp. */
    private boolean isReadyAsAPod(Node node, Path tmp) {
        try {
            var probe = Files.readString(Path.of("../packaging/kubernetes/ready")).replace("/8008", "/" + port(node));
            return Exec.attempt(List.of("bash", "-c", probe.replace("/tmp/", tmp + "/"))).ok();
        } catch (IOException failure) {
            throw new AssertionError(failure);
        }
    }

    @Test
    @Tag("turn")
    @Guards(P11)
    void aSettingTakesAStandbyOutOfTheReadPools(@TempDir Path pod) throws IOException {
        var primary = cluster.awaitPrimary();
        var standby = cluster.others(primary).getFirst();
        var calls = Recipe.blocksIn("monitoring.md", "Take a standby out of the read pool");
        expect(standby, 200, "/replica");
        primary.sql(calls.getFirst().getFirst().replace("db2", standby.name()));
        expect(standby, 503, "/replica", "/read-only", "/sync");
        expect(standby, 200, "/readiness", "/health");
        expect(cluster.others(primary).getLast(), 200, "/replica");
        Await.condition(standby + " is ready", LIMIT, () -> isReadyAsAPod(standby, pod), cluster::describe);
        primary.sql(calls.getLast().getFirst().replace("db2", standby.name()));
        expect(standby, 200, "/replica", "/read-only");
    }

    /**
     * Waits for the status: whether a standby may be read, and is synchronous, is known only a moment after it streams.
     */
    private void expect(Node node, int status, String... paths) {
        for (var path : paths) {
            Await.condition(node + " answers " + path + " with " + status, LIMIT, () -> status(node, path) == status,
                    () -> body(node, path) + cluster.describe());
        }
    }

    private void startWhileThePortIsTaken(Node node) throws IOException {
        try (var taken = new ServerSocket()) {
            taken.setReuseAddress(true);
            taken.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), port(node)));
            node.start().awaitAccepting(LIMIT);
            Await.condition("check() names it", LIMIT, () -> node.sql("select problem from pg_replica.check()"
                    + " where setting = 'pg_replica.http_listen' and not ok").values().toString()
                    .contains("Address already in use"), cluster::describe);
        }
    }

    private static void expectMetrics(String text, boolean primary) {
        var announced = new HashSet<String>();
        for (var line : text.lines().toList()) {
            var words = line.split(" ", 4);
            if (line.startsWith("# TYPE ")) {
                assertThat(words[3]).isIn("gauge", "counter");
                assertThat(announced.add(words[2])).as("announced once: %s", line).isTrue();
            } else if (!line.startsWith("# HELP ")) {
                var sample = SAMPLE.matcher(line);
                assertThat(sample.matches()).as("a sample: %s", line).isTrue();
                assertThat(announced).contains(sample.group(1));
            }
        }
        assertThat(text).contains("\npg_replica_primary " + (primary ? 1 : 0) + "\n", "\npg_replica_leader_known 1\n",
                "pg_replica_member_last_heard_seconds{member=\"n2\"}");
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void theMetricsShowTheProblemsThatCheckFinds() throws IOException, SqlFailure {
        var node = cluster.awaitPrimary();
        awaitMetric(node, "pg_replica_problems 0");
        node.sql("app", "create table report with (parallel_workers = 7) as select generate_series(1, 10000) as i;"
                + " grant select on report to app");
        // This query and the launcher of logical replication take all workers that Postgres has by default.
        var report = SentStatement.send(node, "set max_parallel_workers_per_gather = 7; set parallel_setup_cost = 0;"
                + " select from report where pg_sleep(3600) is null");
        Await.condition("the report has its workers", LIMIT, () -> node
                .sql("select count(*) from pg_stat_activity where backend_type = 'parallel worker'").single()
                .equals("7"), node::describe);
        node.sql("alter system set max_slot_wal_keep_size = -1");
        node.sql("select pg_reload_conf()");
        awaitMetric(node, "pg_replica_check_problem{check=\"disk of pg_wal\"} 1");
        awaitMetric(node, "pg_replica_problems 1");
        report.cancel();
        report.await();
        node.sql("app", "drop table report");
        node.sql("alter system reset max_slot_wal_keep_size");
        node.sql("select pg_reload_conf()");
        awaitMetric(node, "pg_replica_problems 0");
    }

    /** An alert that waits for a metric of another name never comes. */
    @Test
    @Guards(P11)
    void theAlertsAskForMetricsThatThereAre() throws IOException {
        var node = cluster.awaitPrimary();
        var alerts = Files.readString(Path.of("../packaging/prometheus/alerts.yml"));
        var named = Pattern.compile("pg_replica_\\w+(\\{check=\"[^\"]+\"})?").matcher(alerts).results()
                .map(java.util.regex.MatchResult::group).collect(Collectors.toSet());
        assertThat(named).hasSizeGreaterThan(7);
        awaitMetric(node, "pg_replica_problems 0");
        assertThat(body(node, "/metrics")).contains(named.stream().map(name -> "\n" + name).toList());
    }

    private void awaitMetric(Node node, String line) {
        Await.condition(node + " says " + line, LIMIT, () -> body(node, "/metrics").contains("\n" + line + "\n"),
                () -> body(node, "/metrics") + node.sql("select * from pg_replica.check() where not ok").values());
    }

    /** The state that the worker published last says "primary" for ever, so the lease has to decide (lesson 31). */
    @Test
    @Guards({P13, P14})
    void aHungWorkersPrimaryIsNoneWhenItsLeaseIsOver() {
        var former = cluster.awaitPrimary();
        former.freezeTitled("pg_replica watchdog");
        former.freezeWorker();
        Await.value("another says that it is the primary", LIMIT, () -> cluster.others(former).stream()
                .filter(node -> status(node, "/primary") == 200).findFirst(), cluster::describe);
        assertThat(status(former, "/primary")).as("two say it at once").isEqualTo(503);
        assertThat(body(former, "/primary")).contains("\"fenced primary\"", "ran out");
        assertThat(status(former, "/health")).isEqualTo(200);
        Await.condition(former + " tells of its worker", LIMIT, () -> status(former, "/liveness") == 503,
                cluster::describe);
        ProcessTable.signal("CONT", former.processesTitled("pg_replica watchdog"));
        Await.condition(former + " is well again", LIMIT,
                () -> status(former, "/liveness") == 200 && status(former, "/replica") == 200, cluster::describe);
    }

    @Test
    @Guards({P12, P14})
    @Tag("speed")
    void noiseAndSlowClientsStopNobody() throws IOException {
        var primary = cluster.awaitPrimary();
        var processes = primary.processesTitled("pg_replica http");
        assertThat(processes).hasSize(1);
        var slow = new ArrayList<Socket>();
        try {
            // More than the port has places.
            for (int i = 0; i < 1200; i++) {
                slow.add(open(primary,
                        "GET /primary HTTP/1.1\r\nHost: slow".getBytes(java.nio.charset.StandardCharsets.US_ASCII)));
                if (i % 100 == 0)
                    assertThat(status(primary, "/primary", AT_ONCE)).as("beside %s slow clients", i).isEqualTo(200);
            }
            var random = new Random(4);
            for (int i = 0; i < 200; i++) {
                var noise = new byte[1 + random.nextInt(20_000)];
                random.nextBytes(noise);
                open(primary, noise).close();
            }
            assertThat(status(primary, "/primary", AT_ONCE)).isEqualTo(200);
            for (var socket : slow) assertThat(ends(socket)).as("a slow client is not waited for for ever").isTrue();
        } finally {
            for (var socket : slow) socket.close();
        }
        assertThat(primary.processesTitled("pg_replica http")).as("it never ended").isEqualTo(processes);
        assertThat(cluster.awaitPrimary()).isEqualTo(primary);
    }

    /** All connect before the first one asks, as load balancers beside many application servers may. */
    @Test
    @Guards(P13)
    void fiveHundredChecksAtOnceAreAllAnswered() throws IOException {
        var primary = cluster.awaitPrimary();
        var checks = new ArrayList<Socket>();
        try {
            for (int i = 0; i < 500; i++) checks.add(open(primary, new byte[0]));
            var ascii = java.nio.charset.StandardCharsets.US_ASCII;
            for (var check : checks) check.getOutputStream().write("GET /primary HTTP/1.0\r\n\r\n".getBytes(ascii));
            for (var check : checks) {
                check.setSoTimeout(10_000);
                assertThat(new String(check.getInputStream().readNBytes(12), ascii)).isEqualTo("HTTP/1.1 200");
            }
        } finally {
            for (var check : checks) check.close();
        }
    }

    private Socket open(Node node, byte[] bytes) throws IOException {
        var socket = new Socket();
        socket.connect(new InetSocketAddress(InetAddress.getLoopbackAddress(), port(node)), 2000);
        try {
            socket.getOutputStream().write(bytes);
        } catch (IOException refusedHalfway) {
            // The server has closed the connection.
        }
        return socket;
    }

    private static boolean ends(Socket socket) throws IOException {
        socket.setSoTimeout(10_000);
        try {
            return socket.getInputStream().read() < 0;
        } catch (java.net.SocketTimeoutException stillThere) {
            return false;
        } catch (IOException reset) {
            return true;
        }
    }

    /** HAProxy is configured as people have it for Patroni, except that it checks more often. */
    @Test
    @Guards(P11)
    void haproxyFollowsThePrimary(@TempDir Path directory) throws Exception {
        assumeTrue(Exec.attempt(List.of("sh", "-c", "command -v haproxy")).ok(), "HAProxy is not installed");
        int port = ports.getLast();
        var servers = cluster.nodes().stream().map(node -> "    server " + node + " 127.0.0.1:" + node.spec().port()
                + " maxconn 100 check port " + port(node)).collect(Collectors.joining("\n"));
        var config = Files.writeString(directory.resolve("haproxy.cfg"), """
                defaults
                    mode tcp
                    timeout connect 1s
                    timeout client 1m
                    timeout server 1m
                listen primary
                    bind 127.0.0.1:%d
                    option httpchk OPTIONS /primary
                    http-check expect status 200
                    default-server inter 200ms fall 2 rise 1 on-marked-down shutdown-sessions
                %s
                """.formatted(port, servers));
        var proxy = new ProcessBuilder("haproxy", "-db", "-f", config.toString())
                .redirectErrorStream(true).redirectOutput(directory.resolve("log").toFile()).start();
        try {
            var former = cluster.awaitPrimary();
            Await.condition("a client writes", LIMIT, () -> writesThrough(port, "followed"), cluster::describe);
            former.kill();
            Await.condition("a client writes again", LIMIT, () -> writesThrough(port, "followed_again"),
                    cluster::describe);
            assertThat(cluster.awaitPrimaryOtherThan(former).sql("app", "select to_regclass('followed') is not null"
                    + " and to_regclass('followed_again') is not null").single()).isEqualTo("t");
            former.start();
        } finally {
            proxy.destroy();
            proxy.waitFor();
        }
    }

    private boolean writesThrough(int port, String table) {
        return Exec.attempt(cluster.blueprint().install().command("psql", "-X", "-q", "-c",
                "create table if not exists " + table + " ()",
                "-d", "postgresql://app:" + cluster.blueprint().passwords().application() + "@127.0.0.1:" + port
                        + "/app?connect_timeout=2"))
                .ok();
    }

    // ---- questions

    private int port(Node node) {
        return ports.get(node.spec().number() - 1);
    }

    private HttpResponse<String> get(Node node, String path, Duration limit) throws IOException, InterruptedException {
        var request = HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + port(node) + path))
                .timeout(limit).build();
        return client.send(request, HttpResponse.BodyHandlers.ofString());
    }

    private int status(Node node, String path) {
        return status(node, path, PATIENCE);
    }

    /** 0: nobody answers. */
    private int status(Node node, String path, Duration limit) {
        try {
            return get(node, path, limit).statusCode();
        } catch (IOException nobody) {
            return 0;
        } catch (InterruptedException interrupted) {
            throw new IllegalStateException(interrupted);
        }
    }

    /** Empty: nobody answers. */
    private String body(Node node, String path) {
        try {
            return get(node, path, PATIENCE).body();
        } catch (IOException nobody) {
            return "";
        } catch (InterruptedException interrupted) {
            throw new IllegalStateException(interrupted);
        }
    }
}
