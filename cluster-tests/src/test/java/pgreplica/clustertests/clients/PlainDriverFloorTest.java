package pgreplica.clustertests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

import org.assertj.core.api.SoftAssertions;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

import pgreplica.clustertests.clients.HttpLibrariesTest.Language;
import pgreplica.clustertests.clients.HttpLibrariesTest.Program;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;

/**
 * No library recovers later than the plain driver with the manual's TCP timeouts, and each warns of what blinds it.
 *
 * <p> Each program has three writers: "kept" keeps its connection, "login" connects anew each time, and "cancel" gives
 * each statement 1 s. It also runs one COPY that the server does not read for 10 s. The control for Go is plain pgx.
 * The others have plain psycopg, because pgjdbc and pg have no such timeouts.
 */
@Tag("cluster")
@Tag("long")
@Timeout(PrintedClients.SECONDS)
class PlainDriverFloorTest {
    private static final Path CLIENTS = Path.of(System.getProperty("user.dir")).resolveSibling("clients");
    private static final Map<String, String> CONTROLS = new TreeMap<>(
            Map.of("python", "psycopg", "go", "pgx", "java", "psycopg", "node", "psycopg"));
    private static final String WARNING = "will not be noticed\\|cannot follow a failover";
    /** Chance decides how much of its connect_timeout a login has spent on the lost host at the promotion. */
    private static final double CHANCE_SECONDS = 2;

    private final Map<String, Program> programs = new LinkedHashMap<>();

    enum Fault {
        FAILOVER_OF_10_S, PORTS_OF_THE_STANDBYS_CLOSED, ALL_PORTS_CLOSED
    }

    @AfterEach
    void endPrograms() throws IOException {
        for (var program : programs.values()) program.close();
        programs.clear();
    }

    @ParameterizedTest
    @EnumSource
    @Guards(P11)
    void noLibraryRecoversLaterThanThePlainDriver(Fault fault) throws Exception {
        var judge = new SoftAssertions();
        try (var cluster = cluster(fault == Fault.FAILOVER_OF_10_S ? "10s" : "3s")) {
            var primary = cluster.nodes().getFirst();
            if (!cluster.awaitPrimary().equals(primary)) Checks.switchOver(cluster.awaitPrimary(), primary);
            var urls = prepare(cluster);
            if (fault != Fault.FAILOVER_OF_10_S) cluster.others(primary).forEach(PlainDriverFloorTest::closeHttpPort);
            if (fault == Fault.ALL_PORTS_CLOSED) closeHttpPort(primary);
            start(cluster, urls, true);
            programs.forEach((name, program) -> {
                program.awaitCommits(primary);
                judge.assertThat(program.await("copy").getFirst()).as("%s: %s", name, program.output())
                        .isEqualTo(CONTROLS.containsKey(name) ? "succeeded" : "failed");
            });

            var lost = Instant.now().minusNanos(System.nanoTime() - cluster.isolateCompletely(primary));
            var successor = Await.value("another node takes writes", LIMIT,
                    () -> cluster.others(primary).stream().filter(Node::isWritable).findFirst(), cluster::describe);
            for (var library : CONTROLS.keySet()) programs.get(library).awaitCommits(successor);
            var seconds = new TreeMap<String, Double>();
            for (var row : successor.sql("app", "select client, extract(epoch from min(at) - '" + lost
                    + "') from orders where server = '" + successor.name() + "' group by 1").values())
                seconds.put(row.getFirst(), Double.valueOf(row.getLast()));
            System.out.println(fault + ", seconds until the next commit; a missing control still waits: " + seconds);
            CONTROLS.forEach((library, control) -> {
                for (var writer : List.of("_kept", "_login", "_cancel")) {
                    // The loss may catch that writer after its login. It is then in the position of "kept".
                    boolean isCaught = writer.equals("_login")
                            && !programs.get(library).lines("^caught login").isEmpty();
                    double floor = seconds.getOrDefault(control + (isCaught ? "_kept" : writer), Double.MAX_VALUE);
                    judge.assertThat(seconds.get(library + writer)).as(library + writer)
                            .isLessThan(floor + CHANCE_SECONDS);
                }
                // Python's program has two processes.
                boolean isBlind = fault != Fault.FAILOVER_OF_10_S && List.of("python", "go").contains(library);
                judge.assertThat(programs.get(library).lines(WARNING)).as(library)
                        .hasSize(!isBlind ? 0 : library.equals("python") ? 2 : 1);
            });
            endPrograms();
        }
        judge.assertAll();
    }

    @Test
    @Guards(P11)
    void eachLibraryWarnsOfAStandbyBehindAFirewallAndNotOfOneThatIsDown() throws Exception {
        try (var cluster = cluster("3s")) {
            var urls = prepare(cluster);
            var standby = cluster.others(cluster.awaitPrimary()).getLast();
            cluster.blueprint().network().cut(0, standby.spec().number());
            start(cluster, urls, false);
            programs.forEach((name, program) -> assertThat(Await.value(name + " warns", LIMIT,
                    () -> program.lines(WARNING).stream().findFirst(), program::output))
                    .contains("more nodes run", standby.spec().host()));
            endPrograms();

            cluster.isolateCompletely(standby);
            start(cluster, urls, false);
            // That COPY takes longer than a library's look at the nodes.
            for (var program : programs.values()) program.await("copy");
            programs.forEach((name, program) -> assertThat(program.lines(WARNING)).as(name).isEmpty());
            endPrograms();
        }
    }

    private static Cluster cluster(String electionTimeout) {
        assumeTrue(System.getProperty("pgreplica.node") != null, "./dev clients runs this test");
        return HttpLibrariesTest.inNamespaces().set("pg_replica.election_timeout", electionTimeout)
                .set("max_connections", "100").start().awaitWhole();
    }

    /** Makes the tables, and returns the URL for each driver. */
    private static Map<String, String> prepare(Cluster cluster) {
        var urls = new TreeMap<>(Map.of("python", HttpLibrariesTest.prepare(cluster, "python")));
        var primary = cluster.awaitPrimary();
        primary.sql("app", "set role app; create table slow (i int check (i > 0 or pg_sleep(10) is not null))");
        var password = cluster.blueprint().passwords().application();
        for (var driver : List.of("go", "node", "java", "libpq", "pgx")) {
            var url = primary.sql("app", "select pg_replica.connection_string('" + driver + "')").single();
            urls.put(driver, driver.equals("java") ? url + "&user=app&password=" + password
                    : url.replace("://", "://app:" + password + "@"));
        }
        return urls;
    }

    private void start(Cluster cluster, Map<String, String> urls, boolean withControls) throws IOException {
        var python = List.of(Language.PYTHON.installed(), CLIENTS + "/python/tests/floor.py");
        var go = Language.GO.installed() + "/floor";
        var commands = Map.of("python", python, "go", List.of(go),
                "node", List.of("node", System.getProperty("pgreplica.node") + "/test/floor.js"),
                "java", List.of(System.getProperty("java.home") + "/bin/java", "-XX:TieredStopAtLevel=1",
                        "-XX:+UseSerialGC", "-cp", System.getProperty("java.class.path"),
                        FloorWriters.class.getName()));
        for (var library : CONTROLS.keySet())
            programs.put(library, new Program(cluster, commands.get(library), urls.get(library)));
        if (!withControls) return;
        programs.put("psycopg",
                new Program(cluster, List.of("env", "PLAIN=1", python.getFirst(), python.getLast()),
                        urls.get("libpq")));
        programs.put("pgx", new Program(cluster, List.of("env", "PLAIN=1", go), urls.get("pgx")));
    }

    /** Each node has a loopback of its own, which no client reaches. */
    private static void closeHttpPort(Node node) {
        long mark = node.logMark();
        node.reconfigure(Map.of("pg_replica.http_listen", "127.0.0.1:8009"));
        node.sql("select pg_reload_conf()");
        node.awaitLog("answers health checks", mark, LIMIT);
    }
}
