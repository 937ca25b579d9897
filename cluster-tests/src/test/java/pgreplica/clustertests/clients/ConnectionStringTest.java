package pgreplica.clustertests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.clustertests.support.SharedCluster;
import pgreplica.harness.Await;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.Session;

/** The manual, the demo and connection_string() print the strings that ClientRecipesTest takes through a lost host. */
@Tag("cluster")
class ConnectionStringTest {
    private static String recipe(String heading, int block) throws IOException {
        return String.join("\n", Recipe.blocksIn("clients.md", heading).get(block));
    }

    private static String javaRecipe(String heading, int block) throws IOException {
        return String.join("\n", Recipe.blocksIn(PrintedClients.JAVA_README, heading).get(block));
    }

    static String parameters() throws IOException {
        return recipe("libpq: psql, psycopg", 0).replaceAll(".*\\?", "?");
    }

    @Test
    @Guards(P11)
    void theFunctionReturnsTheRecipes() throws Exception {
        SharedCluster.use(cluster -> {
            assertThat(cluster.uri()).as("the demo's").endsWith(parameters());
            try (var session = Session.open(cluster.awaitPrimary().superuser("app"), LIMIT)) {
                session.query(withMembers("db1:5432,db2:5432,db3:5432"), LIMIT);
                var strings = session.query("select pg_replica.connection_string(unnest("
                        + "'{libpq,PDO,jdbc,rails,pgx,node,java}'::text[]))", LIMIT).column(0);
                assertThat(strings.get(0)).isEqualTo("postgresql://db1,db2,db3/app" + parameters());
                assertThat(recipe("PHP", 0)).contains('"' + strings.get(1) + '"');
                assertThat(javaRecipe("JDBC without the library", 1))
                        .isEqualTo(strings.get(2).replace(":5432", "") + "&socketTimeout=3");
                assertThat(strings.get(6).replace(":5432", "")).isEqualTo(recipe("JDBC", 3)).endsWith(Jdbc.FOLLOWING);
                assertThat(javaRecipe("Spring Boot", 0)).contains("url=" + recipe("JDBC", 3) + "\n");
                assertThat(session.notices()).anyMatch(notice -> notice.contains("JDBC driver does not notice"));
                assertThat(strings.get(3).replace("\"", "").lines()).hasSize(8)
                        .isSubsetOf(recipe("Rails", 0).replace("\"", "").lines().toList());
                var url = session.query("select pg_replica.url()", LIMIT).single();
                assertThat(strings.subList(4, 6)).containsExactly(url.replace(":5432", ""), url);
                assertThatThrownBy(() -> session.query("select pg_replica.connection_string('asyncpg')", LIMIT))
                        .hasMessageContaining("no connection string for the driver \"asyncpg\"");
            }
        });
    }

    @Test
    @Guards(P11)
    void namesAndAddressesAreQuotedForEachDriver() throws Exception {
        SharedCluster.use(cluster -> {
            var primary = cluster.awaitPrimary();
            var name = "a'b\\ &=?";
            primary.sql("create database \"" + name + "\"");
            try (var session = Session.open(primary.superuser(name), LIMIT)) {
                session.query(withMembers("fd00::2:6,fe80::1%eth0:5"), LIMIT);
                assertThat(session.query("select pg_replica.connection_string('pdo')", LIMIT).single())
                        .startsWith("pgsql:host=fd00::2,fe80::1%eth0;port=6,5;dbname='a\\'b\\\\ &=?';");
                assertThat(session.query("select pg_replica.connection_string('rails')", LIMIT).single())
                        .startsWith("database: \"a'b\\\\ &=?\"\nhost: \"fd00::2,fe80::1%eth0\"\nport: \"6,5\"\n");
                assertThat(session.query("select pg_replica.connection_string('pgx')", LIMIT).single())
                        .startsWith("postgresql:///a%27b%5C%20%26%3D%3F?")
                        .endsWith("&host=fd00::2,fe80::1%25eth0&port=6,5");
            } finally {
                primary.sql("drop database \"" + name + "\" with (force)");
            }
        });
    }

    @Test
    @Guards(P11)
    void anApplicationLogsInWithTheStringAndLearnsHowManyNodesRun() throws Exception {
        SharedCluster.use(cluster -> {
            var primary = cluster.awaitWhole().awaitPrimary();
            try (var session = Session.open(primary.superuser("app"), LIMIT)) {
                session.query("begin; create extension if not exists pg_replica", LIMIT);
                var url = session.query("select pg_replica.connection_string()", LIMIT).single()
                        .replace("postgresql://", cluster.uri().replaceFirst("@.*", "@"));
                var psql = primary.command("psql", "-XAt", url, "-c", "show pg_replica.running_nodes");
                Await.condition("three nodes run", LIMIT, () -> Exec.run(psql).strip().equals("3"), cluster::describe);
            }
        });
    }

    /** Begins a transaction in which members() has these addresses. It is never committed. */
    private static String withMembers(String addresses) {
        return """
                begin;
                create extension if not exists pg_replica;
                alter function pg_replica.members rename to real_members;
                create function pg_replica.members() returns table (node text, state text, address text)
                    as $$ select it, 'streaming', it from string_to_table('%s', ',') it $$ language sql"""
                .formatted(addresses);
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void aBulkLoadSurvivesAServerThatStopsReadingForFourSeconds() throws Exception {
        SharedCluster.use(cluster -> {
            var primary = cluster.awaitPrimary();
            assertThat(load(primary, cluster.uri(), 4)).contains("COPY 30000");
            assertThat(load(primary, cluster.uri() + "&tcp_user_timeout=500", 4)).contains("CREATE TABLE")
                    .doesNotContain("COPY 30000");
        });
    }

    @Test
    @Guards(P11)
    @Tag("long")
    void aSlowerLoadNeedsTheStringOfUrl() throws Exception {
        SharedCluster.use(cluster -> {
            var primary = cluster.awaitPrimary();
            try (var session = Session.open(primary.superuser("app"), LIMIT)) {
                session.query("begin; create extension if not exists pg_replica", LIMIT);
                var url = session.query("select pg_replica.url()", LIMIT).single();
                assertThat(load(primary, url.replace("postgresql://", cluster.uri().replaceFirst("@.*", "@")), 15))
                        .contains("COPY 30000");
            }
            assertThat(load(primary, cluster.uri(), 15)).contains("CREATE TABLE").doesNotContain("COPY 30000");
        });
    }

    /** 30 MB are more than the sockets buffer. */
    static String load(Node node, String url, int stallSeconds) {
        var statements = List.of(
                "create temp table loaded (i int check (i > 1 or pg_sleep(" + stallSeconds + ") is not null))",
                "\\copy loaded from program 'seq -f %1000.0f 30000'");
        return Exec.attempt(node.command("psql", "-X", url, "-c", statements.getFirst(), "-c", statements.getLast()))
                .output();
    }
}
