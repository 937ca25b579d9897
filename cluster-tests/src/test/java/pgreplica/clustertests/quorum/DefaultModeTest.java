package pgreplica.clustertests.quorum;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.harness.Await.LIMIT;

import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.clustertests.support.SentStatement;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Layout;
import pgreplica.harness.Node;

/** A cluster in which nobody has set sync_mode. */
@Tag("cluster")
@Tag("quorum")
@Tag("turn")
class DefaultModeTest {
    private static final String MODE = "select sync_mode from pg_replica.status()";

    @Test
    @Guards(P3)
    void threeNodesNeverCommitOnOneDisk() throws Exception {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitPrimary();
            assertThat(primary.sql("select source from pg_settings where name = 'pg_replica.sync_mode'").single())
                    .isEqualTo("default");
            assertThat(primary.sql(MODE).single()).isEqualTo("quorum");
            var standbys = cluster.others(primary).toArray(Node[]::new);
            Quorums.stopReceiving(standbys);
            var commit = SentStatement.send(primary, "create table waited ()").awaitWaiting();
            // quorum_available goes on after five election timeouts.
            awaitAnswer(primary, "select count(*) from pg_stat_activity where wait_event = 'SyncRep'"
                    + " and query_start < now() - interval '7 s'", "1");
            Quorums.thaw(standbys);
            assertThat(commit.await()).isEqualTo(SentStatement.Outcome.ACKNOWLEDGED);
        }
    }

    @Test
    @Guards({P3, P11})
    void twoDataNodesGoOnWithoutTheStandbyAndThenWaitForThePrimary() {
        try (var cluster = Cluster.of(3).layout(Layout.WITNESS).start()) {
            var primary = cluster.awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            assertThat(primary.sql(MODE).single()).isEqualTo("quorum_available");
            standby.kill();
            primary.sql("create table alone ()");
            awaitAnswer(primary, "select attention ~ 'commits wait for no standby' from pg_replica.overview"
                    + " where role = 'primary'", "t");
            primary.kill();
            standby.start();
            awaitAnswer(standby, "select bool_or(reason ~ 'rule 90') from pg_replica.members()", "t");
            primary.start();
            cluster.awaitWhole().awaitPrimary().sql("table alone");
        }
    }

    /** The standbys stream, and have not caught up. */
    @Test
    @Guards(P3)
    void theFirstCommitsAfterOffAreNotGivenUp() {
        try (var cluster = Cluster.of(3).syncMode("off").start()) {
            var primary = cluster.awaitPrimary();
            var standbys = cluster.others(primary).toArray(Node[]::new);
            Quorums.stopReceiving(standbys);
            // More than the sockets' buffers hold.
            primary.sql("select pg_logical_emit_message(true, '', repeat('x', 30000000))");
            long mark = primary.logMark();
            Quorums.reconfigure(cluster, Map.of("pg_replica.sync_mode", "auto"));
            primary.awaitLog("commits wait for no standby", mark, LIMIT);
            primary.sql("create table first ()");
            primary.kill();
            Quorums.thaw(standbys);
            awaitAnswer(standbys[0], "select bool_or(reason ~ 'rule 90') from pg_replica.members()", "t");
            primary.start();
            cluster.awaitWhole().awaitPrimary().sql("table first");
        }
    }

    @Test
    void handWrittenNamesAreNotReplacedWithoutAWord() {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitPrimary();
            Quorums.reconfigure(cluster, Map.of("synchronous_standby_names", "barman"));
            awaitAnswer(primary, "select count(*) from pg_replica.check() where value = 'barman' and not ok"
                    + " and problem ~ 'has replaced it'", "1");
            long mark = primary.logMark();
            primary.sql("alter system set synchronous_standby_names = 'offsite'");
            primary.sql("select pg_reload_conf()");
            primary.awaitLog("pg_replica replaces synchronous_standby_names = 'offsite'", mark, LIMIT);
            assertThat(primary.log()).doesNotContain("replaces synchronous_standby_names = 'ANY");
        }
    }

    private static void awaitAnswer(Node node, String query, String answer) {
        Await.condition(query + " says " + answer, LIMIT, () -> answer.equals(node.sql(query).single()),
                node::describe);
    }
}
