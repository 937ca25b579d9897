package pgreplica.clustertests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.contentOf;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.run.Exec;

/** The recipes of docs/clients.md, as the programs in clients/ use them. ./dev clients fetches what they need. */
@Tag("cluster")
@Tag("long")
class DriversTest {
    private static final Path CLIENTS = Path.of(System.getProperty("user.dir")).resolveSibling("clients");
    private static final String NODE = System.getProperty("pgreplica.node");

    @Test
    void theProgramsHaveTheLinesOfThePage() throws IOException {
        var sources = Map.of("Node.js", "node/test/writers.js", "Go", "go/internal/writers/main.go",
                "Go without the library", "recipes/with_pgx.go",
                "SQLAlchemy without the library", "recipes/with_sqlalchemy.py",
                "Django without the library", "recipes/with_django.py",
                "Rails", "recipes/with_rails.rb");
        for (var source : sources.entrySet()) {
            var page = source.getValue().endsWith(".py") ? PrintedClients.PYTHON_README : "clients.md";
            assertThat(Files.readAllLines(CLIENTS.resolve(source.getValue())).stream().map(String::strip))
                    .containsAll(Recipe.blocksIn(page, source.getKey()).getFirst());
        }
        assertThat(Files.readAllLines(CLIENTS.resolve("node/test/writers.js")).stream().map(String::strip))
                .containsAll(Recipe.blocksIn("clients.md", "Node.js").get(1));
        assertThat(Files.readAllLines(CLIENTS.resolve("node/test/commits.test.js")).stream().map(String::strip))
                .containsAll(Recipe.blocksIn(Payers.PAGE, "Node.js").getFirst());
        assertThat(Files.readAllLines(CLIENTS.resolve("node/test/payers.js")).stream().map(String::strip))
                .containsSequence(Recipe.blocksIn(Payers.PAGE, "Node.js").getLast());
        assertThat(Files.readAllLines(CLIENTS.resolve("spring/pom.xml")).stream().map(String::strip))
                .containsSequence(Recipe.blocksIn("clients.md", "JDBC").get(1))
                .containsSequence(Recipe.blocksIn("clients.md", "JDBC").get(2));
        for (var block : Recipe.blocksIn("clients.md", "JDBC"))
            assertThat(Files.readAllLines(CLIENTS.resolve("java/README.md")).stream().map(String::strip))
                    .containsSequence(block);
    }

    /** The later builds run where the sources of pg_replica are not. */
    @Test
    @Guards(P11)
    void theNodePackageSurvivesTheApplicationsNextBuilds(@TempDir Path home) throws IOException {
        assumeTrue(NODE != null, "./dev clients runs this test");
        var install = Recipe.page("../clients/node/README.md").lines().filter(line -> line.startsWith("    npm "))
                .findFirst().orElseThrow().replace("/path/to/pg_replica", "../pg_replica");
        var built = Exec.attempt(List.of("sh", "-ec", """
                cd "$1"; mkdir -p pg_replica/clients shop; cp -r "$2/node" pg_replica/clients
                cd shop; echo '{"type": "module"}' >package.json
                %s
                rm -r ../pg_replica node_modules
                npm ci; npm install
                node -e 'import("pg-replica-pool")'""".formatted(install), "sh", home.toString(), CLIENTS.toString()),
                Map.of("npm_config_audit", "false"), "", LIMIT);
        assertThat(built.ok()).as(built.output()).isTrue();
    }

    /** The user may not ask for the server's start time, as on a hardened site. */
    @Test
    @Guards(P11)
    void noWaitOfTheNodePoolOutlastsAFrozenPrimary(@TempDir Path home) throws IOException {
        assumeTrue(NODE != null, "./dev clients runs this test");
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            primary.sql("app", "revoke execute on function pg_postmaster_start_time() from public");
            for (var standby : cluster.others(primary)) Checks.awaitReceived(standby, primary);
            var log = home.resolve("log").toFile();
            var node = Exec.builder(List.of("node", NODE + "/test/waits.js"), Map.of("CLUSTER_URL", cluster.uri()))
                    .redirectErrorStream(true).redirectOutput(log).start();
            try (var told = node.outputWriter()) {
                Await.condition("it is ready", LIMIT, () -> contentOf(log).contains("ready"), () -> contentOf(log));
                primary.freeze();
                told.write("frozen\n");
                told.flush();
                Await.condition("all waits end", LIMIT, () -> !node.isAlive(), () -> contentOf(log));
                assertThat(node.exitValue()).as(contentOf(log)).isZero();
            } finally {
                node.destroy();
            }
        }
    }

    /** The driver is a stand-in that always fails, and the loop's pauses take no time. */
    @Test
    void thePsycopgLoopGivesUp() throws IOException {
        var drivers = System.getProperty("pgreplica.drivers");
        assumeTrue(drivers != null, "./dev clients runs this test");
        var ran = Exec.attempt(List.of(drivers, "python3", "-c", """
                import random, psycopg
                from unittest.mock import Mock
                URL, time = "", Mock()
                for kind in psycopg.OperationalError, psycopg.errors.QueryCanceled:
                    psycopg.connect = Mock(side_effect=[kind()] * 1000)
                    try:
                %s
                    except kind:
                        print(psycopg.connect.call_count)"""
                .formatted(PrintedClients.blocks(Payers.PAGE, "psycopg").get(1).indent(8))), Map.of(), "", LIMIT);
        assertThat(ran.output().lines()).containsExactly("120", "1");
    }

    @Test
    @Guards(P11)
    void theNodePackagePassesItsOwnTests() {
        assumeTrue(NODE != null, "./dev clients runs this test");
        try (var cluster = Cluster.of(3).start()) {
            cluster.awaitWhole().awaitPrimary().sql("app", "create extension pg_replica");
            var primary = cluster.awaitPrimary();
            for (var database : List.of("bare", "hardened", "locked")) primary.sql("create database " + database);
            primary.sql("hardened", "create extension pg_replica; revoke select on pg_proc from public; "
                    + "create role payer role app; alter role app in database hardened set role payer");
            primary.sql("locked", "revoke execute on function set_config from public");
            var tests = Exec.attempt(List.of("npm", "--prefix", NODE, "test"),
                    Map.of("CLUSTER_URL", cluster.awaitWhole().uri()), "", LIMIT);
            assertThat(tests.ok()).as(tests.output()).isTrue();
        }
    }
}
