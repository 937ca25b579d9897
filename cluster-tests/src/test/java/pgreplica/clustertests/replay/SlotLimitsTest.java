package pgreplica.clustertests.replay;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P10;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P4;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.function.BooleanSupplier;

import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.clustertests.support.SmallDisk;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;

/** With default settings, a slot keeps its WAL while the disk has room, and no longer. */
@Tag("cluster")
class SlotLimitsTest {
    private static final int DISK_MEGABYTES = 480;
    /** More than half of the disk, and less than may be kept. */
    private static final int MUCH = 268;
    private static final String GIVES_UP = "of WAL that this server keeps for slot \"%s\": ";

    @BeforeEach
    void needsRoot() {
        assumeTrue(Account.isRoot(), "mounting needs root");
    }

    @Test
    @Guards({P4, P10})
    void aForgottenSlotIsLostAndReportedUntilItIsDropped() throws IOException {
        try (var cluster = small(2).set("wal_level", "logical").create();
                var _ = SmallDisk.atWal(cluster.nodes().getFirst(), DISK_MEGABYTES);
                var _ = SmallDisk.atWal(cluster.nodes().getLast(), DISK_MEGABYTES)) {
            var primary = start(cluster);
            var standby = cluster.others(primary).getFirst();
            primary.sql("select pg_create_physical_replication_slot('backup', true)");
            primary.sql("select pg_create_logical_replication_slot('reader', 'pgoutput')");
            Await.condition("the slot is copied", LIMIT, () -> kept(standby, "backup") >= 0, standby::describe);
            writeUntil(primary, standby, () -> kept(primary, "reader") > MUCH);
            Checks.checkpoint(primary);
            assertThat(kept(primary, "reader")).isGreaterThan(MUCH);

            awaitProblem(primary, "disk of pg_wal", "\", and are given up at");
            writeUntil(primary, standby, () -> lost(primary).equals("2"));
            assertThat(primary.log()).contains("no more room for it");
            Await.condition("there is room again", LIMIT, () -> problem(primary, "disk of pg_wal").isEmpty(),
                    primary::describe);
            assertThat(problem(primary, "lost slots")).contains("backup", "reader");
            assertThat(primary.log() + standby.log()).doesNotContain("PANIC");

            Checks.switchOver(primary, standby);
            cluster.awaitPrimaryOtherThan(primary);
            awaitProblem(standby, "slots left behind", "backup");
            awaitProblem(standby, "slots left behind", "reader");
            standby.sql("select pg_drop_replication_slot('backup'), pg_drop_replication_slot('reader')");
            assertThat(problem(standby, "slots left behind") + problem(standby, "lost slots")).isEmpty();
        }
    }

    @Test
    @Guards(P10)
    @Tag("turn")
    void aForgottenSlotFillsNoDiskUnderABulkLoad() throws IOException {
        try (var cluster = small(1).create(); var _ = SmallDisk.atWal(cluster.nodes().getFirst(), DISK_MEGABYTES)) {
            var primary = start(cluster);
            primary.sql("select pg_create_physical_replication_slot('backup', true)");
            primary.sql("select count(pg_logical_emit_message(false, 'test', repeat('x', 1 << 20))) "
                    + "from generate_series(1, " + 3 * DISK_MEGABYTES / 2 + ")");
            assertThat(problem(primary, "lost slots")).contains("backup");
            assertThat(primary.log()).doesNotContain("PANIC");
        }
    }

    /** The checkpoint that removes the WAL may take long, and the assistant has other work meanwhile. */
    @Test
    @Guards({P10, P11})
    void aStandbyThatLagsKeepsItsSlotUntilTheDiskIsShort() throws IOException {
        try (var cluster = small(3).set("wal_sender_timeout", "0").create();
                var _ = SmallDisk.atWal(cluster.nodes().getFirst(), DISK_MEGABYTES)) {
            var primary = start(cluster);
            var quick = cluster.nodes().get(1);
            var slow = cluster.nodes().getLast();
            var slot = "pg_replica_" + slow;
            slow.freezeTitled("walreceiver");
            writeUntil(primary, quick, () -> kept(primary, slot) > MUCH);
            Checks.checkpoint(primary);
            awaitProblem(primary, "disk of pg_wal", "slot \"" + slot + "\", and are given up at");
            assertThat(primary.log()).doesNotContain("gives up");

            primary.freezeTitled("checkpointer");
            writeUntil(primary, quick, () -> primary.log().contains(GIVES_UP.formatted(slot)));
            slow.thaw();
            Await.condition("the assistant has looked again", LIMIT,
                    () -> !problem(primary, "disk of pg_wal").contains(slot), primary::describe);
            Await.condition("the standby is refused more than once", LIMIT,
                    () -> primary.log().split("replication slot \"" + slot + "\" does not exist").length > 20,
                    primary::describe);
            assertThat(kept(primary, slot)).isNegative();
            primary.thaw();
            cluster.awaitWhole();
            assertThat(primary.log()).doesNotContain(GIVES_UP.formatted("pg_replica_" + quick), "PANIC");
        }
    }

    @Test
    @Guards(P10)
    @Tag("long")
    void theSlotOfANodeThatStaysAwayKeepsAThirdOfTheDisk() throws IOException {
        try (var cluster = small(3).create(); var _ = SmallDisk.atWal(cluster.nodes().getFirst(), DISK_MEGABYTES)) {
            var primary = start(cluster);
            var absent = cluster.nodes().getLast();
            var slot = "pg_replica_" + absent;
            primary.sql("select pg_create_physical_replication_slot('backup', true)");
            absent.stop();
            writeUntil(primary, cluster.nodes().get(1), () -> kept(primary, slot) > MUCH);
            Checks.checkpoint(primary);
            assertThat(primary.log()).as("the node may only be restarting").doesNotContain("gives up");
            primary.awaitLog(GIVES_UP.formatted(slot) + "its node is away", 0, Duration.ofMinutes(3));
            Await.condition("the slot is made anew", LIMIT, () -> kept(primary, slot) == 0, primary::describe);
            assertThat(kept(primary, "backup")).isGreaterThan(MUCH);
            absent.start();
            cluster.awaitWhole();
        }
    }

    @Test
    @Guards({P4, P10})
    @Tag("turn")
    void aStandbyDropsItsSpareCopiesWhenItsOwnDiskIsShort() throws IOException {
        try (var cluster = small(2).set("archive_mode", "on").set("archive_command", "true").create();
                var disk = SmallDisk.atWal(cluster.nodes().getLast(), DISK_MEGABYTES)) {
            var primary = start(cluster);
            var standby = disk.node();
            var slot = "pg_replica_" + standby;
            Quorums.reconfigure(cluster, Map.of("archive_command", "false"));
            writeUntil(primary, standby, () -> kept(standby, slot) > MUCH);
            assertThat(standby.log()).doesNotContain("gives up");
            writeUntil(primary, standby, () -> standby.log().contains(GIVES_UP.formatted(slot)));
            Await.condition("the standby has room again", LIMIT,
                    () -> disk.mount().toFile().getUsableSpace() > (long) DISK_MEGABYTES / 2 << 20, standby::describe);
            assertThat(primary.sql("select count(*) * pg_size_bytes(current_setting('wal_segment_size')) >> 20 "
                    + "from pg_ls_archive_statusdir() where name like '%.ready'").single())
                    .satisfies(megabytes -> assertThat(Integer.parseInt(megabytes)).isGreaterThan(MUCH));
        }
    }

    private static ClusterBuilder small(int nodes) {
        return Cluster.of(nodes).set("max_wal_size", "64MB").set("min_wal_size", "32MB");
    }

    private static Node start(Cluster cluster) {
        cluster.startAll();
        var primary = cluster.awaitWhole().awaitPrimary();
        cluster.prepareLedger();
        assertThat(primary).isEqualTo(cluster.nodes().getFirst());
        return primary;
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

    private static void awaitProblem(Node node, String row, String words) {
        Await.condition("check() says " + words, LIMIT, () -> problem(node, row).contains(words), node::describe);
    }

    private static String problem(Node node, String row) {
        return node.sql("select concat(string_agg(value || ': ' || problem, '')) from pg_replica.check() "
                + "where not ok and setting = '" + row + "'").single();
    }
}
