package pgreplica.clustertests.fencing;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.support.Guarantee.P2;
import static pgreplica.clustertests.support.Guarantee.P5;
import static pgreplica.clustertests.support.Guarantee.P7;
import static pgreplica.harness.Await.LIMIT;

import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.SharedCluster;
import pgreplica.harness.Cluster;
import pgreplica.harness.Writer;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/** A standby is promoted as if it were in no cluster. */
@Tag("cluster")
class ByHandTest {
    /** Safety rule A3: the timeline that it would take is the next primary's. */
    @Test
    @Guards({P2, P5, P7})
    void aStandbyPromotedByHandStaysAStandby() throws Exception {
        SharedCluster.use(cluster -> {
            cluster.prepareLedger();
            var primary = cluster.awaitWhole().awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            assertThatThrownBy(() -> standby.sql("select pg_promote()")).hasMessageContaining("pg_replica.failover()");

            var pinned = cluster.startWriter(Writer.Options.pinnedTo(standby));
            var writer = cluster.startWriter().awaitRows(50);
            long mark = standby.logMark();
            Exec.run(cluster.blueprint().install().inItsSystem(Account.forServers().command(
                    List.of(standby.program("pg_ctl"), "promote", "-W", "-D", standby.files().data().toString()))));
            standby.awaitLog("pg_replica refuses this promotion", mark, Cluster.PRIMARY_LIMIT);
            standby.awaitStreaming(LIMIT);
            writer.awaitRows(50);
            assertThat(standby.logSince(mark)).doesNotContain("archive recovery complete", "clones this node");
            assertThat(pinned.stop().acknowledged()).as("acknowledged by " + standby).isEmpty();
            assertThat(cluster.awaitWhole().awaitPrimary()).as("nothing happened to it").isEqualTo(primary);
            assertThat(writer.stop().acknowledgedButMissingFrom(primary)).isEmpty();
            Checks.allNodesIdentical(cluster);
        });
    }
}
