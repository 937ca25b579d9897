package pgreplica.clustertests.replay;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P10;
import static pgreplica.clustertests.support.Guarantee.P4;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.function.BooleanSupplier;

import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.SmallDisk;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;

/** With default settings, a user's slot keeps its WAL while the disk has room, and no longer. */
@Tag("cluster")
class SlotLimitsTest {
    private static final int DISK_MEGABYTES = 480;
    private static final int HALF = DISK_MEGABYTES / 2;
    private static final String GIVES_UP = "of WAL that this server keeps for slot \"%s\": ";

    @BeforeEach
    void needsRoot() {
        assumeTrue(Account.isRoot(), "mounting needs root");
    }

    @Test
    @Guards({P4, P10})
    @Tag("turn")
    void aForgottenSlotIsReportedAndThenLostFirstOnAStandby() throws IOException {
        try (var cluster = Cluster.of(2).set("wal_level", "logical").set("max_wal_size", "64MB")
                .set("min_wal_size", "32MB").create();
                var _ = SmallDisk.atWal(cluster.nodes().getFirst(), DISK_MEGABYTES);
                var _ = SmallDisk.atWal(cluster.nodes().getLast(), DISK_MEGABYTES)) {
            cluster.startAll();
            var primary = cluster.awaitWhole().awaitPrimary();
            cluster.prepareLedger();
            var standby = cluster.others(primary).getFirst();
            primary.sql("select pg_create_physical_replication_slot('backup', true)");
            primary.sql("select pg_create_logical_replication_slot('reader', 'pgoutput')");
            Await.condition("the slot is copied", LIMIT, () -> kept(standby, "backup") >= 0, standby::describe);
            writeUntil(primary, standby, () -> kept(primary, "reader") > HALF);
            Checks.checkpoint(primary);
            assertThat(kept(primary, "reader")).isGreaterThan(HALF);

            writeUntil(primary, standby, () -> diskProblem(primary).contains("\", and are given up at"));
            writeUntil(primary, standby, () -> standby.log().contains(GIVES_UP.formatted("backup")));
            assertThat(lost(primary)).isEqualTo("0");
            writeUntil(primary, standby, () -> lost(primary).equals("2"));
            assertThat(primary.log()).contains("no more room for it").doesNotContain("PANIC");
            Await.condition("there is room again", LIMIT, () -> diskProblem(primary).isEmpty(), primary::describe);
        }
    }

    @Test
    @Guards(P10)
    @Tag("turn")
    void theSlotOfAnAbsentNodeKeepsAThirdOfTheDisk() throws IOException {
        try (var cluster = Cluster.of(3).set("max_wal_size", "32MB").set("min_wal_size", "32MB").create();
                var disk = SmallDisk.atWal(cluster.nodes().getFirst(), DISK_MEGABYTES)) {
            cluster.startAll();
            var primary = cluster.awaitWhole().awaitPrimary();
            cluster.prepareLedger();
            assertThat(primary).isEqualTo(disk.node());
            var absent = cluster.nodes().getLast();
            absent.stop();
            writeUntil(primary, cluster.nodes().get(1), () -> kept(primary, "pg_replica_" + absent) > HALF
                    || primary.log().contains("gives up"));
            Checks.checkpoint(primary);
            primary.awaitLog(GIVES_UP.formatted("pg_replica_" + absent), 0, LIMIT);
            absent.start();
            cluster.awaitWhole();
        }
    }

    /** Writes at most twice what the disk holds, in steps that the standby keeps up with. */
    private static void writeUntil(Node primary, Node standby, BooleanSupplier done) {
        for (int megabytes = 0; !done.getAsBoolean(); megabytes += 4) {
            assertThat(megabytes).as("megabytes written in vain").isLessThan(2 * DISK_MEGABYTES);
            primary.sql("select pg_logical_emit_message(true, 'test', repeat('x', 4 << 20))");
            Checks.awaitReceived(standby, primary);
        }
    }

    /** In megabytes; -1 if the slot is missing or lost. */
    private static int kept(Node node, String slot) {
        return Integer.parseInt(node.sql("select coalesce(max(case when pg_is_in_recovery() then "
                + "pg_last_wal_replay_lsn() else pg_current_wal_lsn() end - restart_lsn)::bigint >> 20, -1) from "
                + "pg_replication_slots where wal_status <> 'lost' and slot_name = '" + slot + "'").single());
    }

    private static String lost(Node node) {
        return node.sql("select count(*) from pg_replication_slots where wal_status = 'lost'").single();
    }

    private static String diskProblem(Node node) {
        return node.sql("select concat(problem) from pg_replica.check() where setting = 'disk of pg_wal'").single();
    }
}
