package pgreplica.clustertests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;

import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;

/** What docs/proxies.md says of writers, reads and bulk loads through HAProxy. ./dev clients runs this. */
@Tag("cluster")
@Tag("long")
class HaproxyRecipesTest {
    @BeforeAll
    static void needsTheDrivers() {
        assumeTrue(PrintedClients.areInstalled(), "./dev clients runs this test");
    }

    private static Cluster startCluster() {
        return Cluster.of(3).namespaces().set("pg_replica.http_listen", "*:8008")
                .set("pg_replica.election_timeout", "3s").start();
    }

    @Test
    @Guards(P11)
    void readsGoToTheStandbysAndToThePrimaryOnlyWithoutThem() throws IOException {
        try (var cluster = startCluster(); var clients = new PrintedClients(cluster)) {
            var url = through(cluster, clients.startHaproxyForReads());
            var former = cluster.awaitWhole().awaitPrimary();
            awaitServedBy(url, cluster.others(former), clients);

            var primary = cluster.others(former).getFirst();
            Checks.switchOver(former, primary);
            awaitServedBy(url, cluster.others(primary), clients);

            cluster.isolateCompletely(cluster.others(former).getLast());
            awaitServedBy(url, List.of(former), clients);

            // It fails its health checks, and still gives the primary a majority.
            former.reconfigure(Map.of("pg_replica.http_listen", "*:8009"));
            cluster.heal();
            cluster.awaitWhole();
            former.restart();
            cluster.awaitWhole().others(former).getLast().stop();
            awaitServedBy(url, List.of(primary), clients);
        }
    }

    /** The control has a string that asks for no writable node. The writers' role may not end their own sessions. */
    @Test
    @Guards(P11)
    void noPrintedWriterGetsASessionOnTheFormerPrimary() throws IOException {
        try (var cluster = startCluster(); var clients = new PrintedClients(cluster)) {
            var first = cluster.nodes().getFirst();
            var other = cluster.nodes().getLast();
            if (!cluster.awaitWhole().awaitPrimary().equals(first)) Checks.switchOver(cluster.awaitPrimary(), first);
            first.sql("app", "create role writer role app; alter role app set role writer; "
                    + "create table orders (client text); grant all on orders to writer");
            var url = through(cluster, clients.startHaproxyWithoutChecks());
            var names = clients.startBehindHaproxy();
            clients.python("control", url);
            awaitOrders(first, names, clients);

            Checks.switchOver(first, other);
            cluster.awaitWhole();
            first.sql("alter system set log_statement = 'mod'");
            long mark = first.logMark();
            first.sql("select pg_reload_conf()");
            Await.condition("the control is refused again and again", LIMIT,
                    () -> first.logSince(mark).split("'control'", -1).length > 20, clients::logs);
            assertThat(first.logSince(mark).lines()).as("the writes that have reached the standby")
                    .noneMatch(line -> names.stream().anyMatch(name -> line.contains("'" + name + "'")));

            Checks.switchOver(other, first);
            awaitOrders(cluster.awaitWhole().awaitPrimary(), names, clients);
        }
    }

    private static void awaitOrders(Node primary, List<String> names, PrintedClients clients) {
        primary.sql("app", "delete from orders");
        Await.condition(names + " write", LIMIT,
                () -> primary.sql("app", "select distinct client from orders").column(0).containsAll(names),
                clients::logs);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    @Guards(P11)
    void onlyTcpUtCutsASlowLoad(boolean tcpUt) throws IOException {
        try (var cluster = startCluster(); var clients = new PrintedClients(cluster)) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var url = through(cluster, tcpUt ? clients.startHaproxyWithTcpUt() : clients.startHaproxy());
            awaitServedBy(url, List.of(primary), clients);
            var said = ConnectionStringTest.load(primary, url, 15);
            assertThat(said).contains("CREATE TABLE");
            assertThat(said.contains("COPY 30000")).as(said).isEqualTo(!tcpUt);
        }
    }

    private static String through(Cluster cluster, int port) {
        return cluster.uri().replaceFirst("@.*", "@127.0.0.1:" + port + "/app");
    }

    private static void awaitServedBy(String url, List<Node> nodes, PrintedClients clients) {
        var hosts = nodes.stream().map(node -> node.spec().host()).collect(Collectors.toSet());
        var psql = nodes.getFirst().command("psql", "-XAt", url, "-c", "select inet_server_addr()");
        Await.condition("six connections in a row reach just " + nodes, LIMIT,
                () -> Stream.generate(() -> Exec.attempt(psql).output().strip()).limit(6).collect(Collectors.toSet())
                        .equals(hosts),
                () -> Stream.generate(() -> Exec.attempt(psql).output().strip()).limit(6).toList() + clients.logs());
    }
}
