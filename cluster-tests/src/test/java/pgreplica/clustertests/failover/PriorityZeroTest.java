package pgreplica.clustertests.failover;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.clustertests.support.Guarantee.P4;
import static pgreplica.harness.Await.LIMIT;

import java.util.List;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.ProcessTable;

/** The primary fails while only n3, which has priority 0, has its last commits. */
@Tag("cluster")
@Tag("turn")
class PriorityZeroTest {
    @Test
    @Guards({P3, P11})
    void theOtherStandbyFetchesTheCommits() {
        try (var cluster = Quorums.of(3).start()) {
            var primary = prepare(cluster);
            Quorums.awaitOneMind(cluster, 1, cluster.others(primary));
            cluster.node("n2").kill();
            failOverAfterCommits(cluster, primary, cluster.node("n2"));
        }
    }

    @Test
    @Guards({P4, P11})
    void aFormerPrimaryFetchesTheTimelineThatItHasMissed() {
        try (var cluster = Cluster.of(3).syncMode("off").set("pg_replica.max_failover_lag", "1MB").start()) {
            var former = prepare(cluster);
            former.stop();
            failOverAfterCommits(cluster, cluster.awaitPrimaryOtherThan(former), former);
        }
    }

    @Test
    @Guards({P3, P11})
    void aFormerPrimaryThatNeedsARewindGetsItFromPriorityZero() {
        try (var cluster = Quorums.of(3).start()) {
            var former = prepare(cluster);
            Quorums.awaitOneMind(cluster, 1, cluster.others(former));
            former.freezeTitled("walsender");
            former.sql("select pg_logical_emit_message(false, '', 'only here'), pg_switch_wal()");
            former.kill();
            var next = cluster.awaitPrimaryOtherThan(former);
            next.sql("create table orders as select generate_series(1, 1000)");
            next.kill();
            former.start();

            Await.condition(former + " takes writes", LIMIT, former::isWritable, cluster::describe);
            assertThat(former.sql("select count(*) from orders").single()).isEqualTo("1000");
            former.sql("create table committed ()");
            assertThat(cluster.node("n3").log()).contains("promoted to timeline").doesNotContain("writes are accepted");
        }
    }

    @Test
    @Guards(P4)
    void theCommitsAreFetchedIfThePrimaryRecoversWhileItIsReplaced() {
        try (var cluster = Cluster.of(3).syncMode("off").set("pg_replica.max_failover_lag", "1GB").start()) {
            var primary = prepare(cluster);
            var sender = primary.sql("select pid from pg_stat_replication where application_name like 'n2%'").single();
            ProcessTable.signal("STOP", List.of(Long.parseLong(sender)));
            primary.sql("create table orders as select 1");
            Checks.awaitReceived(cluster.node("n3"), primary);
            long mark = primary.logMark();
            primary.signalPostmaster("STOP");
            primary.awaitLog("handing over to", mark, LIMIT).signalPostmaster("CONT");

            assertThat(cluster.awaitPrimaryOtherThan(primary).sql("table orders").single()).isEqualTo("1");
        }
    }

    private static Node prepare(Cluster cluster) {
        cluster.awaitWhole().prepareLedger();
        var barred = cluster.node("n3");
        barred.reconfigure(Map.of("pg_replica.priority", "0"));
        barred.restart();
        return cluster.awaitWhole().awaitPrimary();
    }

    private static void failOverAfterCommits(Cluster cluster, Node primary, Node stopped) {
        var barred = cluster.node("n3");
        primary.sql("create table orders as select generate_series(1, 50000)");
        Checks.awaitReceived(barred, primary);
        primary.kill();
        stopped.start();

        assertThat(cluster.awaitPrimaryOtherThan(primary)).isEqualTo(stopped);
        assertThat(stopped.sql("select count(*) from orders").single()).isEqualTo("50000");
        primary.start();
        cluster.awaitWhole();
        assertThat(barred.log()).doesNotContain("promoted to timeline", "rewinding");
        Checks.allNodesIdentical(cluster);
    }
}
