package pgreplica.clustertests.logical;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;

/** A logical reader never misses a row without an error. */
@Tag("cluster")
@Tag("essential")
@Tag("not-witness")
@Tag("not-priority-0")
@Tag("not-five")
class LeftBehindTest {
    private static final String CREATE = "select pg_create_logical_replication_slot('cdc', 'test_decoding')";
    private static final String TABLE_SYNC = "pg_16400_sync_16390_7000000000000000001";

    @Test
    @Guards({P3, P11})
    void aSlotIsKeptOrItsReaderFailsUntilTheRepair() throws IOException {
        try (var cluster = Cluster.of(3).set("wal_level", "logical").start()) {
            var first = cluster.awaitWhole().awaitPrimary();
            var other = cluster.others(first).getFirst();
            first.sql("create table orders (id int)");
            first.sql(CREATE.replace("cdc", TABLE_SYNC));
            first.sql(CREATE);
            first.sql("insert into orders values (1)");
            plannedChangesAreRefused(cluster, first, other);

            first.sql("select pg_replica.pause()");
            first.restart();
            assertThat(cluster.awaitWhole().awaitPrimary()).isEqualTo(first);
            first.sql("select pg_replica.resume()");
            assertThat(read(first).output()).contains("INSERT: id[integer]:1");

            first.sql("select pg_replica.failover()");
            var second = cluster.awaitPrimaryOtherThan(first);
            assertReaderFails(second);
            cluster.awaitWhole();
            Checks.switchOver(second, first);
            assertReaderFails(cluster.awaitPrimaryOtherThan(second));

            // The standbys know the name from their own disks.
            cluster.awaitWhole();
            cluster.others(first).forEach(Node::kill);
            first.kill();
            cluster.others(first).forEach(Node::start);
            var third = cluster.awaitPrimaryOtherThan(first);
            assertReaderFails(third);

            var repair = Recipe.blocksIn("logical-replication.md", "Repair a slot that was left behind").getFirst();
            third.sql(String.join(" ", repair));
            assertThat(read(third).ok()).isTrue();
            third.sql("insert into orders values (2)");
            assertThat(read(third).output()).contains("INSERT: id[integer]:2");
            assertThat(leftBehind(third)).isEmpty();

            // A slot that its owner has dropped does not come back, also where its name was kept before.
            third.sql("select pg_drop_replication_slot('cdc')");
            first.start();
            cluster.awaitWhole();
            Await.condition(first + " has no such slot", LIMIT,
                    () -> first.sql("select from pg_replication_slots where slot_name = 'cdc'").values().isEmpty(),
                    first::describe);
            Checks.switchOver(third, first);
            assertThat(read(cluster.awaitPrimaryOtherThan(third)).ok()).isTrue();
        }
    }

    private static void plannedChangesAreRefused(Cluster cluster, Node primary, Node standby) {
        var starts = "select pg_postmaster_start_time()";
        var before = cluster.nodes().stream().map(node -> node.sql(starts).single()).toList();
        for (var call : List.of("switchover('" + standby + "')", "restart(all_servers => true)"))
            assertThatThrownBy(() -> standby.sql("select pg_replica." + call))
                    .hasMessageContainingAll("nothing copies cdc.", "pause()", "failover()");
        assertThat(cluster.nodes().stream().map(node -> node.sql(starts).single())).isEqualTo(before);
        assertThat(primary.sql("select value from pg_replica.check() where setting = 'logical slots'").single())
                .isEqualTo("cdc");
    }

    @Test
    @Guards({P3, P11})
    void onlyAFailoverSlotCostsSomethingAndCountsAsLeftBehindUntilItIsCopied() {
        var builder = Cluster.of(3).set("wal_level", "logical").set("hot_standby_feedback", "off")
                .set("wal_receiver_status_interval", "1s");
        assumeTrue(builder.majorVersion() >= 17, "slots survive a failover since 17");
        try (var cluster = builder.start()) {
            var first = cluster.awaitWhole().awaitPrimary();
            var lacking = cluster.others(first).getFirst();
            var having = cluster.others(first).getLast();
            var held = "select count(xmin), count(catalog_xmin) from pg_replication_slots where plugin is null";
            var workers = "select from pg_stat_activity where application_name like '%slotsync worker'";
            Await.condition("the slot sync worker waits", LIMIT, () -> !having.sql("select from pg_stat_activity"
                    + " where backend_type = 'slotsync worker' and wait_event = 'Extension'").values().isEmpty(),
                    having::describe);
            assertThat(first.sql(workers).values()).isEmpty();
            assertThat(first.sql(held).values()).containsExactly(List.of("0", "0"));
            assertThat(having.sql("show hot_standby_feedback").single()).isEqualTo("off");

            lacking.sql("alter system set sync_replication_slots = off");
            lacking.restart();
            cluster.awaitWhole();
            first.sql(CREATE.replace(")", ", failover => true)"));
            Await.condition("one standby has a copy, and the primary keeps the catalogs for it", LIMIT, () -> {
                first.sql("select pg_replication_slot_advance('cdc', pg_log_standby_snapshot())");
                return first.sql(held).values().equals(List.of(List.of("0", "1"))) && !having
                        .sql("select from pg_replication_slots where synced and not temporary").values().isEmpty();
            }, cluster::describe);
            assertThatThrownBy(() -> first.sql("select pg_replica.switchover('" + lacking + "')"))
                    .hasMessageContaining(lacking + " lacks 1 of the primary's 1 failover slots (cdc)");

            first.sql("create table orders as select 1 as id");
            Checks.switchOver(first, having);
            assertThat(read(cluster.awaitPrimaryOtherThan(first)).output()).contains("INSERT: id[integer]:1");
            cluster.awaitWhole();
            having.sql("select pg_replica.switchover('" + lacking + "', allow_loss => true)");
            assertReaderFails(cluster.awaitPrimaryOtherThan(having));
            cluster.awaitWhole();
            Checks.switchOver(lacking, having);
            assertReaderFails(cluster.awaitPrimaryOtherThan(lacking));
        }
    }

    private static void assertReaderFails(Node primary) {
        assertThat(read(primary).output()).as(primary::describe)
                .containsAnyOf("cannot use physical replication slot", "cannot read from logical replication slot");
        assertThatThrownBy(() -> primary.sql(CREATE)).hasMessageContaining("already exists");
        assertThat(leftBehind(primary)).containsExactly("cdc");
    }

    private static List<String> leftBehind(Node primary) {
        return primary.sql("select value from pg_replica.check() where setting = 'slots left behind' and not ok")
                .column(0);
    }

    /** A reader that makes its slot if there is none, as Debezium does, and reads up to now. */
    private static Exec.Result read(Node primary) {
        var server = primary.superuser("postgres");
        return Exec.attempt(primary.command("pg_recvlogical", "--slot=cdc", "--create-slot", "--if-not-exists",
                "--start", "--no-loop", "--file=-", "--dbname=postgres", "-h", server.host(), "-p",
                Integer.toString(server.port()), "-U", server.user(),
                "--endpos=" + primary.sql("select pg_current_wal_flush_lsn()").single()));
    }
}
