package pgreplica.clustertests.failover;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.support.Guarantee.P11;

import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.NodeStatus;
import pgreplica.harness.wire.Session;

/** A standby that was told to stop does not become a primary that refuses everybody. */
@Tag("cluster")
class SmartShutdownTest {
    @Test
    @Guards(P11)
    void aStandbyThatWaitsForItsSessionsIsPassedOver() throws Exception {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitPrimary();
            var stopping = preferred(cluster, primary);
            try (var session = Session.open(stopping.superuser("postgres"), Cluster.PRIMARY_LIMIT)) {
                stopping.signalPostmaster("TERM");
                awaitShown(primary, stopping, "takeover_obstacle ~ 'smart shutdown'");
                assertThatThrownBy(() -> primary.sql("select pg_replica.switchover('" + stopping + "')"))
                        .hasMessageContaining("smart shutdown");
                primary.kill();
                cluster.awaitPrimaryOtherThan(stopping).sql("create table written ()");
                assertThat(session.query("select pg_is_in_recovery()", Cluster.PRIMARY_LIMIT).single()).isEqualTo("t");
            }
            awaitDown(stopping);
        }
    }

    @Test
    @Guards(P11)
    void duringAPromotionItIsAFastOne() throws Exception {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitPrimary();
            var stopping = preferred(cluster, primary);
            try (var _ = Session.open(stopping.superuser("postgres"), Cluster.PRIMARY_LIMIT)) {
                long mark = stopping.logMark();
                stopping.freezeTitled("startup");
                primary.kill();
                Await.condition("its promotion is requested", Cluster.PRIMARY_LIMIT,
                        () -> stopping.files().data().resolve("promote").toFile().exists(), cluster::describe);
                stopping.signalPostmaster("TERM");
                stopping.awaitLog("shutdown request", mark, Cluster.PRIMARY_LIMIT).thaw();
                awaitDown(stopping);
            }
            primary.start();
            cluster.awaitPrimary().sql("create table written ()");
        }
    }

    private static Node preferred(Cluster cluster, Node primary) {
        var standby = cluster.others(primary).getFirst();
        standby.reconfigure(Map.of("pg_replica.priority", "200"));
        standby.signalPostmaster("HUP");
        awaitShown(primary, standby, "priority = 200 and can_take_over");
        return standby;
    }

    private static void awaitShown(Node primary, Node node, String condition) {
        var query = "select " + condition + " from pg_replica.members() where node = '" + node + "'";
        Await.condition(query, Cluster.PRIMARY_LIMIT, () -> "t".equals(primary.sql(query).single()), node::describe);
    }

    private static void awaitDown(Node node) {
        Await.condition(node + " has stopped", Cluster.PRIMARY_LIMIT, () -> node.life() == NodeStatus.Life.DOWN,
                node::describe);
    }
}
