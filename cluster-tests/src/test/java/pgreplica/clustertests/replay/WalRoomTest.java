package pgreplica.clustertests.replay;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P10;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P13;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.SlowWork;
import pgreplica.clustertests.support.SmallDisk;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/** WAL that waits for somebody, for replay or for a standby, does not fill the disk. */
@Tag("cluster")
class WalRoomTest {
    private static final int MEGABYTE = 1024 * 1024;

    /** The primary has a directory that a standby lacks, and writes more than that standby's disk holds. */
    @Test
    @Guards({P11, P13})
    @Tag("turn")
    void aStandbyThatCannotReplayFillsNoDisk() throws IOException {
        assumeTrue(Account.isRoot(), "mounting needs root");
        try (var cluster = Cluster.of(3).set("max_slot_wal_keep_size", "10GB").create()) {
            var node = cluster.nodes().getLast();
            try (var disk = SmallDisk.atWal(node, 512)) {
                cluster.startAll();
                var primary = cluster.awaitWhole().awaitPrimary();
                cluster.prepareLedger();
                assertThat(primary).isNotEqualTo(node);
                for (var other : cluster.others(node)) directory(other);
                primary.sql("create tablespace fast location '/proc/self/cwd/fast'");
                SlowWork.awaitReason(primary, node, "replay has stopped", cluster);
                disk.fillBut(120);
                writeSegments(primary, 12);
                SlowWork.awaitReason(primary, node, "no more WAL is received", cluster);
                assertThat(disk.mount().toFile().getUsableSpace()).isGreaterThan(32L * MEGABYTE);

                // With room the standby receives again, although it still cannot replay.
                disk.free();
                Await.condition(node + " has received what was written", LIMIT,
                        () -> primary
                                .sql("select count(*) from pg_stat_replication where application_name like '%" + node
                                        + "%' and flush_lsn >= pg_current_wal_lsn() - 1024")
                                .single().equals("1"),
                        cluster::describe);
                SlowWork.awaitReason(primary, node, "replay has stopped", cluster);
                directory(node);
                awaitNothingWrong(cluster, primary);
                // A server of another Debian sees only the mounts from before its start.
                if (cluster.blueprint().install().system().isEmpty()) fillsTheDiskOfATablespace(cluster, primary, node);
                cluster.awaitWhole();
                Checks.allNodesIdentical(cluster);
            }
        }
    }

    /** The standby is connected all the while, and its slot may keep more than there is room for. */
    @Test
    @Guards({P10, P11})
    @Tag("turn")
    void aStandbyThatFallsBehindFillsNoDisk() throws IOException {
        assumeTrue(Account.isRoot(), "mounting needs root");
        try (var cluster = Cluster.of(3).set("max_wal_size", "64MB").set("min_wal_size", "32MB")
                .set("max_slot_wal_keep_size", "310MB").set("wal_sender_timeout", "0").create()) {
            try (var _ = SmallDisk.atWal(cluster.nodes().getFirst(), 320)) {
                cluster.startAll();
                var primary = cluster.awaitWhole().awaitPrimary();
                cluster.prepareLedger();
                assertThat(primary).isEqualTo(cluster.nodes().getFirst());
                assertThat(
                        primary.sql("select problem from pg_replica.check() where setting = 'disk of pg_wal'").single())
                        .contains("max_slot_wal_keep_size");
                var slow = cluster.nodes().getLast();
                slow.freezeTitled("walreceiver");
                long mark = primary.logMark();
                SmallDisk.writeMuchWal(primary);
                assertThat(cluster.awaitPrimary()).isEqualTo(primary);
                assertThat(primary.logSince(mark)).contains("gives up").doesNotContain("PANIC");
                slow.thaw();
                cluster.awaitWhole();
            }
        }
    }

    /**
     * Where no server has room for a promotion there is no primary, and so no checkpoint with which standbys would
     * remove WAL. Here somebody kept it until the last one.
     */
    @Test
    @Guards({P10, P11})
    void aStandbyWithoutRoomWaitsForNoCheckpoint() throws IOException {
        assumeTrue(Account.isRoot(), "mounting needs root");
        try (var cluster = Cluster.of(3).set("wal_keep_size", "0").set("min_wal_size", "32MB")
                .set("max_slot_wal_keep_size", "10GB").create()) {
            var node = cluster.nodes().getLast();
            try (var disk = SmallDisk.atWal(node, 400)) {
                cluster.startAll();
                var primary = cluster.awaitWhole().awaitPrimary();
                node.sql("select pg_create_physical_replication_slot('reader', true)");
                writeSegments(primary, 10);
                Checks.checkpoint(primary);
                Checks.awaitReceived(node, primary);
                Await.condition("WAL is kept for the reader alone", Cluster.PRIMARY_LIMIT, () -> {
                    Checks.checkpoint(node);
                    return node.sql("select redo_lsn - restart_lsn > 100e6 from pg_control_checkpoint(), "
                            + "pg_replication_slots where slot_name = 'reader'").single().equals("t");
                }, node::describe);
                node.sql("select pg_drop_replication_slot('reader')");
                disk.fillBut(20);
                Await.condition("old WAL is gone", Cluster.PRIMARY_LIMIT,
                        () -> node.sql("select count(*) < 6 from pg_ls_waldir()").single().equals("t"), node::describe);
                node.awaitStreaming(LIMIT);
            }
        }
    }

    private static void awaitNothingWrong(Cluster cluster, Node primary) {
        Await.condition("nothing is wrong any more", LIMIT,
                () -> primary.sql("select count(*) from pg_replica.members() where reason <> ''").single().equals("0"),
                cluster::describe);
    }

    /** The node notices at once when there is room again. */
    private static void fillsTheDiskOfATablespace(Cluster cluster, Node primary, Node node) throws IOException {
        var place = node.files().data().resolve("fast");
        Exec.run(List.of("mount", "-t", "tmpfs", "-o", "size=128m,mode=0700", "tmpfs", place.toString()));
        try {
            Account.forServers().own(place);
            primary.sql("drop tablespace fast");
            primary.sql("create tablespace fast location '/proc/self/cwd/fast'");
            awaitNothingWrong(cluster, primary);
            var filler = place.resolve("filler");
            Exec.run(List.of("fallocate", "-l", "120MiB", filler.toString()));
            long mark = node.logMark();
            primary.sql("create table far tablespace fast as select repeat('x', 1900) from generate_series(1, 10000)");
            SlowWork.awaitReason(primary, node, "replay has stopped", cluster);
            node.awaitLog("The server goes on by itself when this is corrected", mark, Cluster.PRIMARY_LIMIT);
            Files.delete(filler);
            awaitNothingWrong(cluster, primary);
            primary.sql("drop table far");
            primary.sql("drop tablespace fast");
            awaitNothingWrong(cluster, primary);
        } finally {
            Exec.run(List.of("umount", "-l", place.toString()));
        }
    }

    private static void writeSegments(Node primary, int count) {
        for (int segment = 0; segment < count; segment++) {
            primary.sql("select pg_logical_emit_message(false, 'test', 'something')");
            primary.sql("select pg_switch_wal()");
        }
    }

    private static void directory(Node node) throws IOException {
        Account.forServers().own(Files.createDirectory(node.files().data().resolve("fast")));
    }
}
