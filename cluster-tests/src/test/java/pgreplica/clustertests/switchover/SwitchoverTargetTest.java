package pgreplica.clustertests.switchover;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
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

/** The primary goes on rather than hand over to a standby that could not serve. */
@Tag("cluster")
class SwitchoverTargetTest {
    @Test
    @Guards(P11)
    @Tag("turn")
    void oneThatRefusesTheNodesIsNotChosen() throws IOException {
        try (var cluster = Quorums.of(3).set("pg_replica.allow_other_replication", "off").start()) {
            var primary = cluster.awaitPrimary();
            var closed = cluster.others(primary).getFirst();
            Quorums.awaitOneMind(cluster, 1, cluster.others(primary));
            closed.reconfigure(Map.of("pg_replica.priority", "200"));
            Files.writeString(closed.files().hba(), "local all all trust\n");
            closed.signalPostmaster("HUP");
            awaitShown(primary, closed, "priority = 200 and takeover_obstacle ~ 'pg_hba.conf'");
            for (var asked : List.of(primary, closed)) {
                for (boolean dry : List.of(true, false)) {
                    assertThatThrownBy(
                            () -> asked.sql("select pg_replica.switchover('" + closed + "', dry_run => " + dry + ")"))
                            .hasMessageContainingAll("could not follow it", "pg_hba.conf");
                }
            }
            primary.stop();
            var next = cluster.awaitPrimary();
            assertThat(next).isNotEqualTo(closed);
            next.sql("create table committed ()");

            closed.reconfigure(Map.of());
            closed.signalPostmaster("HUP");
            primary.start();
            cluster.awaitWhole();
            Checks.switchOver(next, closed);
            assertThat(cluster.awaitPrimaryOtherThan(next)).isEqualTo(closed);
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void oneWhoseStreamHasStalledIsNotChosen() {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitPrimary();
            var stalled = cluster.others(primary).getFirst();
            stalled.reconfigure(Map.of("pg_replica.priority", "200"));
            stalled.signalPostmaster("HUP");
            awaitShown(primary, stalled, "priority = 200 and can_take_over");
            Quorums.stopReceiving(stalled);
            primary.sql("create table orders ()");
            awaitShown(primary, stalled, "attention = 'its stream has stalled'");
            long mark = primary.logMark();
            assertThatThrownBy(() -> primary.sql("select pg_replica.switchover('" + stalled + "')"))
                    .hasMessageContaining("its stream has stalled");
            assertThat(primary.logSince(mark)).doesNotContain("switching over");
            awaitShown(primary, stalled, "not can_take_over");

            primary.sql("select pg_replica.failover()");
            assertThat(cluster.awaitPrimaryOtherThan(primary)).isEqualTo(cluster.others(primary).getLast());
            stalled.thaw();
        }
    }

    /** Only the WAL of the switchover's own checkpoint shows the stall. */
    @Test
    @Guards(P11)
    @Tag("turn")
    void oneWhoseStreamHasStalledOnAQuietDatabaseIsPassedOver() {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitPrimary();
            var stalled = cluster.others(primary).getFirst();
            var sound = cluster.others(primary).getLast();
            stalled.reconfigure(Map.of("pg_replica.priority", "200"));
            stalled.signalPostmaster("HUP");
            awaitShown(primary, stalled, "priority = 200 and can_take_over");
            Quorums.stopReceiving(stalled);
            long mark = primary.logMark();
            primary.sql("select pg_replica.failover()");
            assertThat(cluster.awaitPrimaryOtherThan(primary)).isEqualTo(sound);
            assertThat(primary.logSince(mark)).contains("the primary is handing over to " + sound)
                    .doesNotContain("the primary is handing over to " + stalled);
            stalled.thaw();
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void writesGoOnWhileItsReplayLags() {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitPrimary();
            var late = cluster.others(primary).getFirst();
            late.freezeTitled("startup");
            primary.sql("select pg_logical_emit_message(true, '', repeat('x', 20000000))");
            awaitShown(primary, late, "replay_lag_bytes > 20000000");
            long mark = primary.logMark();
            assertThatThrownBy(
                    () -> primary.sql("postgres", "select pg_replica.switchover('" + late + "')", LIMIT))
                    .hasMessageContainingAll("does not catch up", "the primary goes on");
            assertThat(primary.logSince(mark)).doesNotContain("the primary is handing over");

            late.thaw();
            Checks.switchOver(primary, late);
            assertThat(cluster.awaitPrimaryOtherThan(primary)).isEqualTo(late);
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void aFailoverPassesOverOneThatRefusesTheNodes() throws IOException {
        try (var cluster = Quorums.of(3).start()) {
            var primary = cluster.awaitPrimary();
            var closed = cluster.others(primary).getFirst();
            var open = cluster.others(primary).getLast();
            Quorums.awaitOneMind(cluster, 1, cluster.others(primary));
            closed.reconfigure(Map.of("pg_replica.priority", "200"));
            Files.writeString(closed.files().hba(), "local all all trust\n");
            long mark = open.logMark();
            closed.signalPostmaster("HUP");
            open.awaitLog("admit it in pg_hba.conf", mark, Await.scaled(Duration.ofSeconds(20)));
            Checks.awaitReceived(open, primary);
            primary.kill();

            assertThat(cluster.awaitPrimaryOtherThan(primary)).isEqualTo(open);
            open.sql("create table committed ()");
            assertThat(closed.log()).doesNotContain("promoted to timeline");
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void oneThatWasJustClonedHasTheSlotOfABackupTool() {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitPrimary();
            var cloned = cluster.others(primary).getFirst();
            primary.sql("select pg_create_physical_replication_slot('barman', true)");
            long mark = cloned.logMark();
            primary.sql("select pg_replica.reinit('" + cloned + "')");
            cloned.awaitLog("consistent recovery state reached", mark, LIMIT);
            awaitShown(primary, cloned, "can_take_over");
            Checks.switchOver(primary, cloned);
            assertThat(cluster.awaitPrimaryOtherThan(primary).sql("select slot_name from pg_replication_slots")
                    .column(0)).contains("barman");
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void oneInTheZoneOfThePrimaryIsPreferredOnRequestAndAfterACrash() {
        try (var cluster = Cluster.of(3).set("autovacuum", "off").start()) {
            var first = cluster.awaitPrimary();
            var far = cluster.others(first).getFirst();
            var near = cluster.others(first).getLast();
            for (var node : cluster.nodes()) {
                node.reconfigure(Map.of("pg_replica.zone", node.equals(far) ? "b" : "a"));
                node.signalPostmaster("HUP");
            }
            awaitZones(cluster);
            first.sql("select pg_replica.failover()");
            assertThat(cluster.awaitPrimaryOtherThan(first)).isEqualTo(near);
            cluster.awaitWhole();
            near.sql("select pg_replica.failover()");
            assertThat(cluster.awaitPrimaryOtherThan(near)).isEqualTo(first);

            cluster.awaitWhole();
            awaitZones(cluster);
            first.sql("checkpoint");
            cluster.others(first).forEach(standby -> Checks.awaitReceived(standby, first));
            first.kill();
            assertThat(cluster.awaitPrimaryOtherThan(first)).isEqualTo(near);
        }
    }

    private static void awaitZones(Cluster cluster) {
        var query = "select value from pg_replica.check() where setting = 'pg_replica.zone'";
        Await.condition("all nodes know the zones", LIMIT, () -> cluster.nodes().stream()
                .allMatch(node -> node.sql(query).column(0).equals(List.of("a: n1, n3; b: n2"))), cluster::describe);
    }

    private static void awaitShown(Node primary, Node node, String condition) {
        var query = "select " + condition + " from pg_replica.members() where node = '" + node + "'";
        Await.condition(query, Cluster.PRIMARY_LIMIT, () -> "t".equals(primary.sql(query).single()), node::describe);
    }
}
