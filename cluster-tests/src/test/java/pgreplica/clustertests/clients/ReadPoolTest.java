package pgreplica.clustertests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.net.URI;
import java.util.HashSet;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.SentStatement;
import pgreplica.clustertests.support.SentStatement.Outcome;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.run.Ports;

/** With two data nodes and a witness, the node that is promoted is the only one left for readers. */
@Tag("cluster")
@Tag("turn")
class ReadPoolTest {
    /** Only after a clean shutdown does the new primary wait for a standby. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    @Guards(P11)
    void theLastDataNodeServesReadersThroughItsPromotion(boolean crash) throws Exception {
        try (var cluster = Cluster.of(3).syncMode("quorum_available").create()) {
            var address = "127.0.0.1:" + Ports.reserve(1, cluster.blueprint().home()).getFirst();
            var standby = cluster.node("n2");
            standby.reconfigure(Map.of("pg_replica.http_listen", address));
            cluster.node("n3").reconfigure(Map.of("pg_replica.witness", "on"));
            cluster.startAll();
            cluster.prepareLedger();
            Await.condition("the standby is synchronous", LIMIT, () -> says(address, "/sync?lag=0"),
                    cluster::describe);

            if (crash) cluster.awaitPrimary().kill();
            else cluster.awaitPrimary().stop();
            var answers = new HashSet<Boolean>();
            Await.condition("the standby is promoted", Cluster.PRIMARY_LIMIT, () -> {
                answers.add(says(address, "/read-only"));
                return standby.sql("select pg_is_in_recovery()").single().equals("f");
            }, cluster::describe);
            assertThat(SentStatement.send(standby, "table ledger").await()).isEqualTo(Outcome.ACKNOWLEDGED);
            if (!crash) assertThat(says(address, "/primary")).as("it still waits for a standby").isFalse();
            Await.condition("it accepts writes", Cluster.PRIMARY_LIMIT, () -> {
                answers.add(says(address, "/read-only"));
                return says(address, "/primary");
            }, cluster::describe);
            assertThat(answers).containsExactly(true);
        }
    }

    private static boolean says(String address, String path) {
        try (var _ = URI.create("http://" + address + path).toURL().openStream()) {
            return true;
        } catch (IOException no) {
            return false;
        }
    }
}
