package pgreplica.clustertests.sites;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.Ports;
import pgreplica.harness.run.ProcessTable;

/** check() names an external standby that no longer follows, and no other. */
@Tag("cluster")
class ExternalStandbyTest {
    private static final String PAGE = "layouts.md";
    private static final String UNREAD = "select value from pg_replica.check() where setting = 'unread slots'";

    @Test
    @Guards(P11)
    @Tag("long")
    void aStandbyAheadOfTheForkIsReportedAndRebuilt() throws IOException {
        try (var cluster = Cluster.of(3).syncMode("off").start(); var outside = Cluster.of(1).plain().create()) {
            var former = cluster.awaitWhole().awaitPrimary();
            var standby = outside.nodes().getFirst();
            var where = Sites.where(cluster.nodes());
            ExternalStandby.attach(cluster, former, where, outside, standby);
            Sites.insert(cluster, 1);
            Sites.awaitRows(cluster, 1);
            Await.condition("the standbys have the slot", LIMIT, () -> Sites.count(cluster.nodes(),
                    "select count(*) from pg_replication_slots where slot_name = 'reports'") == 3, cluster::describe);

            // Only the external standby gets this row.
            ProcessTable.signal("STOP", former.sql("select pid from pg_stat_replication where usename <> 'reports'")
                    .column(0).stream().map(Long::valueOf).toList());
            Checks.commitWithoutWaiting(former, "insert into rows values (2)");
            Sites.awaitRows(outside, 2);
            former.kill();
            var next = cluster.awaitPrimaryOtherThan(former);
            int port = Ports.reserve(1, cluster.blueprint().home()).getFirst();
            next.reconfigure(Map.of("pg_replica.http_listen", "127.0.0.1:" + port));
            former.start();
            Await.condition("its slot is past the fork", LIMIT, () -> next.sql("select restart_lsn > (select max("
                    + "fork_lsn) from pg_replica.history()) from pg_replication_slots where slot_name = 'reports'")
                    .single().equals("t"), standby::describe);
            // Nobody reads from these two either, as after the restart of a delayed standby.
            next.sql("checkpoint");
            next.sql("select pg_create_physical_replication_slot(name, true)"
                    + " from unnest('{delayed, gone}'::name[]) name");
            next.sql("app", "insert into rows values (3), (4)");
            Await.condition("check() names the slot that is gone", Duration.ofSeconds(130),
                    () -> next.sql(UNREAD).column(0).toString().contains("gone"), next::describe);
            assertThat(next.sql(UNREAD).column(0).toString()).doesNotContain("delayed");
            next.sql("select pg_drop_replication_slot(name) from unnest('{delayed, gone}'::name[]) name");
            Await.condition("check() names it", Duration.ofSeconds(130),
                    () -> next.sql(UNREAD).column(0).contains("reports"), next::describe);
            next.sql("select pg_reload_conf()");
            Await.condition("the metric of the alert PgReplicaProblem has it", LIMIT, () -> {
                var metrics = SecondSiteTest.metrics(port);
                return metrics.contains("{check=\"unread slots\"} 1") && !metrics.contains("pg_replica_problems 0");
            }, next::describe);

            standby.stop();
            Recipe.in(PAGE, "Rebuild an external standby").getFirst().followOn(cluster, next);
            ExternalStandby.copy(where, outside, standby, "reports");
            Sites.awaitRows(outside, 3);
            awaitUnread(next);
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void aDelayedStandbyIsNotReported() throws IOException {
        try (var cluster = Cluster.of(3).start(); var outside = Cluster.of(1).plain().create()) {
            var former = cluster.awaitWhole().awaitPrimary();
            var standby = outside.nodes().getFirst();
            assertThat(Recipe.section(PAGE, "A delayed standby")).contains("`-S delayed`");
            ExternalStandby.admit(cluster, former);
            ExternalStandby.copy(Sites.where(cluster.nodes()), outside, standby, "delayed");
            Recipe.in(PAGE, "A delayed standby").getFirst().followOn(outside, standby);
            former.sql("select pg_create_physical_replication_slot('forgotten', true)");
            Sites.insert(cluster, 1);
            Await.condition("the standby holds the commit back", LIMIT, () -> standby
                    .sql("select wait_event from pg_stat_activity").column(0).contains("RecoveryApplyDelay"),
                    standby::describe);
            Await.condition("the standbys have both slots", LIMIT,
                    () -> Sites.count(cluster.nodes(), "select count(*) from pg_replication_slots"
                            + " where slot_name in ('delayed', 'forgotten')") == 6,
                    cluster::describe);

            var next = cluster.others(former).getFirst();
            Checks.switchOver(former, next);
            cluster.awaitWhole();
            // The promotion seems to be an hour old.
            Exec.run(List.of("find", next.files().data() + "/pg_wal/", "-name", "*.history", "-exec", "touch", "-d",
                    "-1 hour", "{}", "+"));
            awaitUnread(next, "forgotten");
        }
    }

    private static void awaitUnread(Node primary, String... slots) {
        Await.condition("the unread slots are " + List.of(slots), LIMIT,
                () -> primary.sql(UNREAD).column(0).equals(List.of(slots)),
                () -> primary.sql(UNREAD).column(0).toString());
    }
}
