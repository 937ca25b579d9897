package pgreplica.clustertests.switchover;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.SharedCluster;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.wire.Session;

/** Operators see which nodes could be primary now, also with the SQL functions of the first release. */
@Tag("cluster")
class DryRunTest {
    @Test
    @Guards(P11)
    void operatorsSeeWhoCouldTakeOver() throws Exception {
        SharedCluster.use(cluster -> {
            var primary = cluster.awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            primary.sql("create database takeover");
            primary.sql("takeover", "create extension pg_replica version '1.0.0'");
            primary.sql("takeover", "create role takeover_reader; "
                    + "grant execute on function pg_replica.members() to takeover_reader; "
                    + "grant execute on function pg_replica.switchover(text, boolean) to takeover_reader");
            primary.sql("takeover", "alter extension pg_replica update");
            assertThat(primary.sql("takeover",
                    "select count(*) from pg_proc where pronamespace = 'pg_replica'::regnamespace"
                            + " and proname in ('members', 'switchover')"
                            + " and has_function_privilege('takeover_reader', oid, 'execute')"
                            + " and not has_function_privilege('public', oid, 'execute')")
                    .values()).containsExactly(List.of("2"));

            var mayCall = "select has_function_privilege('takeover_reader', 'pg_replica.switchover'::regproc::oid,"
                    + " 'execute')";
            for (var signature : List.of("(text, boolean)", "(node text, allow_loss bool)", "(text, bool, bool)", "")) {
                var privilege = " execute on function pg_replica.switchover" + signature;
                primary.sql("takeover", "revoke" + privilege + " from takeover_reader");
                assertThat(primary.sql("takeover", mayCall).single()).as(signature).isEqualTo("f");
                primary.sql("takeover", "grant" + privilege + " to takeover_reader");
                assertThat(primary.sql("takeover", mayCall).single()).as(signature).isEqualTo("t");
            }

            var ready = "select node, takeover_obstacle from pg_replica.members() where can_take_over";
            Await.condition("both standbys can take over", Cluster.PRIMARY_LIMIT,
                    () -> primary.sql("takeover", ready).values().size() == 2, cluster::describe);
            assertThat(primary.sql("takeover", ready).values()).allMatch(row -> row.getLast() == null);
            assertThat(primary.sql("takeover", "select pg_replica.switchover('" + standby + "', dry_run => true)")
                    .values())
                    .containsExactly(List.of(standby + " can take over"));
            assertThatThrownBy(() -> primary.sql("takeover", "select pg_replica.switchover('n9', dry_run => true)"))
                    .hasMessageContaining("there is no node \"n9\"");
            assertThat(cluster.awaitPrimary()).isEqualTo(primary);
            primary.sql("drop database takeover");
            primary.sql("drop role takeover_reader");
        });
    }

    @Test
    @Guards(P11)
    void aDryRunNamesTheTransactionThatTheSwitchoverWouldEnd() throws Exception {
        SharedCluster.use(cluster -> {
            var primary = cluster.awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            primary.sql("create extension if not exists pg_replica");
            var dryRun = "select pg_replica.switchover('" + standby + "', dry_run => true)";
            Await.condition("both standbys can take over", LIMIT, () -> primary
                    .sql("select from pg_replica.members() where can_take_over").values().size() == 2,
                    cluster::describe);
            try (var reader = Session.open(primary.superuser("postgres"), LIMIT);
                    var writer = Session.open(primary.superuser("postgres"), LIMIT)) {
                reader.query("begin; select 1", LIMIT);
                writer.query("set application_name = migration; begin; create table dry_run_of_a_migration ()", LIMIT);
                var named = "; the switchover would end the writing transaction of process " + writer.backendPid()
                        + " (role \"postgres\", database \"postgres\", application \"migration\"), which has been open";
                Await.condition("the transaction is old enough", LIMIT,
                        () -> primary.sql(dryRun).single().contains(named),
                        () -> primary.sql(dryRun).single());
                assertThat(standby.sql(dryRun).single()).startsWith(standby + " can take over").contains(named)
                        .endsWith(" s");
                assertThat(primary.sql("select pg_replica.restart(dry_run => true, all_servers => true)").single())
                        .contains(named);
                writer.query("rollback", LIMIT);
                assertThat(standby.sql(dryRun).single()).doesNotContain("would end");
            }
            standby.stop();
            assertThatThrownBy(() -> primary.sql(dryRun)).hasMessageContaining("switchover (dry run) was refused: ");
            standby.start();
        });
    }
}
