package pgreplica.clustertests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import java.util.function.Supplier;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import pgreplica.clustertests.clients.HttpLibrariesTest.Language;
import pgreplica.clustertests.clients.PrintedClients.Library;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Readme;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/**
 * Each printed string and recipe writes to a cluster that has only README's rule for the application, and the
 * certificates that the nodes have made. Nothing is added to the strings. ./dev clients runs this.
 */
@Tag("cluster")
@Tag("long")
@Timeout(PrintedClients.SECONDS)
class ReadmeClientsTest {
    private static final String TABLES = """
            create extension pg_replica;
            set role app;
            create table sink (line text);
            create table orders (client text, id serial, login_seconds float8);
            create view followed as table orders""";

    @Test
    @Guards(P11)
    void eachRecipeAndLibraryWrites() throws Exception {
        assumeTrue(Account.isRoot(), "network namespaces need root");
        assumeTrue(PrintedClients.areInstalled(), "./dev clients runs this test");
        try (var cluster = Cluster.of(3).namespaces().set("pg_replica.http_listen", "*:8008")
                .set("pg_replica.election_timeout", "5s").set("max_connections", "300").start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            primary.sql("app", TABLES);
            admitAsReadmeDoes(cluster, primary);
            for (var language : Language.values()) {
                try (var clients = newGroup(cluster, primary)) {
                    awaitRows(primary, clients.startWriters(language.word(), language.writers()), clients::logs);
                }
            }
            for (var library : Library.values()) {
                try (var clients = newGroup(cluster, primary)) {
                    awaitRows(primary, clients.start(library), clients::logs);
                }
            }
            try (var clients = newGroup(cluster, primary)) {
                awaitRows(primary, clients.startOnVirtualAddress(Jdbc.at(primary)), clients::logs);
            }
        }
    }

    /** Clients of different groups have the same names. */
    private static PrintedClients newGroup(Cluster cluster, Node primary) throws IOException {
        Await.condition("the former clients have left", LIMIT,
                () -> primary.sql("select from pg_stat_activity where usename = 'app'").values().isEmpty(),
                primary::describe);
        primary.sql("app", "truncate orders");
        return new PrintedClients(cluster, false);
    }

    private static void admitAsReadmeDoes(Cluster cluster, Node primary) throws IOException {
        for (var node : cluster.nodes()) {
            var rules = Files.readString(node.files().hba());
            assertThat(rules).contains("host all all ");
            Files.writeString(node.files().hba(), rules.replace("host all all ", "host postgres all "));
        }
        primary.sql(Readme.installation().application().replaceAll(".*(CALL [^\"]*pg_hba[^\"]*).*", "$1").replace(
                "10.0.0.0/24",
                cluster.blueprint().network().range()));
        for (var node : cluster.nodes()) {
            // psql runs as the server's user, who cannot look for a certificate in root's home.
            var url = "postgresql://app:" + cluster.blueprint().passwords().application() + "@" + Jdbc.at(node)
                    + "/app?sslcert=" + node.files().home().resolve("none");
            Await.condition(node + " admits the application only with TLS", LIMIT,
                    () -> logsIn(node, url) && !logsIn(node, url + "&sslmode=disable"), node::describe);
        }
    }

    private static boolean logsIn(Node node, String url) {
        return Exec.attempt(node.command("psql", "-X", url, "-c", "")).ok();
    }

    private static void awaitRows(Node primary, List<String> names, Supplier<String> logs) {
        var written = "select distinct client from orders";
        Await.condition(names + " write", LIMIT, () -> primary.sql("app", written).column(0).containsAll(names),
                () -> "only " + primary.sql("app", written).column(0) + "\n" + logs.get());
    }
}
