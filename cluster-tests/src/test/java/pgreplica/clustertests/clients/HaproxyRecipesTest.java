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

/** What docs/proxies.md says of reads and bulk loads through HAProxy. ./dev clients runs this. */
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
                clients::logs);
    }
}
