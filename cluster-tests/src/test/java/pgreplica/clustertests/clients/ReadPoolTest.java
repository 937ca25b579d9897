package pgreplica.clustertests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P18;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.HashSet;
import java.util.Map;
import java.util.stream.Stream;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.SentStatement;
import pgreplica.clustertests.support.SentStatement.Outcome;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Ports;
import pgreplica.harness.run.ProcessTable;

/** Which nodes the health checks offer to readers. */
@Tag("cluster")
public class ReadPoolTest {
    /** The nodes still hear each other, and nothing is written: the standby beside it has an idle stream, too. */
    @Test
    @Guards(P18)
    void aStandbyLeavesWhenItsStreamIsSilentlyCut() {
        assumeTrue(Account.isRoot(), "network namespaces need root");
        try (var cluster = Cluster.of(3).namespaces().set("pg_replica.http_listen", "*:8008")
                .set("wal_receiver_timeout", "1h").start()) {
            var standbys = cluster.others(cluster.awaitWhole().awaitPrimary());
            var cutOff = standbys.getFirst().spec().host() + ":8008";
            var idle = standbys.getLast().spec().host() + ":8008";
            Await.condition("both are in the pool", LIMIT, () -> says(cutOff, "/replica") && says(idle, "/replica"),
                    cluster::describe);

            cluster.cutData(standbys.getFirst());
            Await.condition("it leaves the pool", LIMIT, () -> Stream
                    .of("/replica", "/read-only", "/sync", "/async", "/readiness").noneMatch(it -> says(cutOff, it)),
                    cluster::describe);
            ProcessTable.signal("TERM", standbys.getFirst().processesTitled("walreceiver"));
            Await.staysTrue("the end of the stream does not bring it back, and the other one stays",
                    Duration.ofSeconds(3), () -> !says(cutOff, "/replica") && says(idle, "/replica"),
                    cluster::describe);
            cluster.heal();
            Await.condition("it returns", LIMIT, () -> says(cutOff, "/replica"), cluster::describe);
        }
    }

    /**
     * With two data nodes and a witness, the node that is promoted is the only one left for readers. Only after a quiet
     * switchover does it wait for a standby.
     */
    @ParameterizedTest
    @Tag("turn")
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

            var former = cluster.awaitPrimary();
            if (crash) {
                former.kill();
            } else {
                // Its shutdown waits for this process, so it does not come back.
                former.freezeTitled("pg_replica watchdog");
                Checks.switchOver(former, standby);
            }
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

    public static boolean says(String address, String path) {
        try (var _ = URI.create("http://" + address + path).toURL().openStream()) {
            return true;
        } catch (IOException no) {
            return false;
        }
    }
}
