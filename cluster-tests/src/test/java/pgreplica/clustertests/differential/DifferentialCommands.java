package pgreplica.clustertests.differential;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import pgreplica.clustertests.backup.HungCleanupTest;
import pgreplica.clustertests.security.HungPassphraseTest;
import pgreplica.clustertests.support.SmallDisk;
import pgreplica.harness.Await;
import pgreplica.harness.Node;

/** The parts "commands" and "disk" of ./dev differential: external commands that refuse a file, hang or fail. */
@Tag("cluster")
@Timeout(900)
class DifferentialCommands {
    private static final int DISK_MEGABYTES = 480;

    @Test
    void commandsAreTreatedAsThePageSays() throws Exception {
        Comparison.of("commands", builder -> builder.set("archive_mode", "on").set("wal_keep_size", "512MB")
                .set("archive_command", "case %f in *.partial) false;; esac"), side -> {
                    refusePartialFile(side);
                    hangCleanup(side);
                }).isAsThePageSays();
    }

    @Test
    void aFailingArchiveIsTreatedAsThePageSays() throws Exception {
        Comparison.of("disk", builder -> builder.set("archive_mode", "on").set("archive_command", "true")
                .set("wal_keep_size", "32MB").set("max_wal_size", "64MB").set("min_wal_size", "32MB"), side -> {
                    var next = side.cluster().others(side.primary()).getFirst();
                    next.stop();
                    try (var disk = SmallDisk.atWal(next, DISK_MEGABYTES)) {
                        next.start();
                        side.awaitWhole();
                        side.switchOver();
                        failToArchive(side, disk);
                    }
                }).isAsThePageSays();
    }

    /** Stops short of the full disk, at which a plain server would crash. */
    private static void failToArchive(Side side, SmallDisk disk) throws IOException {
        var primary = side.primary();
        primary.sql("alter system set archive_command = 'false'");
        primary.sql("select pg_reload_conf()");
        Await.condition("the archiver fails", LIMIT, () -> {
            writeWal(side);
            return !primary.sql("select failed_count from pg_stat_archiver").single().equals("0");
        }, primary::describe);
        var first = primary.sql("select pg_walfile_name(pg_current_wal_insert_lsn())").single();
        BooleanSupplier waits = () -> Files.exists(disk.mount().resolve("archive_status/" + first + ".ready"));
        while (!waits.getAsBoolean()) writeWal(side);
        var space = Files.getFileStore(disk.mount());
        while (space.getUsableSpace() > DISK_MEGABYTES / 2 << 20) writeWal(side);
        side.note("unarchived WAL on a half-full disk", waits.getAsBoolean() ? "is kept" : "is given up");
        while (waits.getAsBoolean() && space.getUsableSpace() > DISK_MEGABYTES / 10 << 20) writeWal(side);
        side.note("unarchived WAL on a nearly full disk", waits.getAsBoolean() ? "is kept" : "is given up");
    }

    private static void writeWal(Side side) {
        var primary = side.primary();
        primary.sql("select pg_logical_emit_message(true, 'test', repeat('x', 8 << 20))");
        side.cluster().others(primary).forEach(side::awaitReplay);
    }

    private static void refusePartialFile(Side side) {
        side.switchOver();
        var former = side.primary();
        assertThat(former.sql("select pg_ls_dir('pg_wal')").column(0)).anyMatch(name -> name.endsWith(".partial"));
        side.awaitOfNodes("the primary skips the file", () -> !hasPartialFileToArchive(former));
        side.note("a refused .partial file of a primary", hasPartialFileToArchive(former) ? "waits" : "is skipped");
        side.switchOver();
        side.note("a refused .partial file of a former primary",
                hasPartialFileToArchive(former) ? "waits" : "is skipped");
    }

    private static boolean hasPartialFileToArchive(Node node) {
        return node.sql("select pg_ls_dir('pg_wal/archive_status')").column(0).stream()
                .anyMatch(name -> name.endsWith(".partial.ready"));
    }

    private static void hangCleanup(Side side) throws Exception {
        var primary = side.primary();
        var standby = side.cluster().others(primary).getFirst();
        HungCleanupTest.hang(primary, standby);
        primary.sql("postgres", "create database dropped", LIMIT);
        primary.sql("postgres", "drop database dropped", LIMIT);
        BooleanSupplier waits = () -> HungCleanupTest.waitsFor(standby, "ProcSignalBarrier");
        Await.condition("replay waits", LIMIT, waits, standby::describe);
        side.cluster().others(standby).forEach(Node::kill);
        side.awaitOfNodes("replay goes on", () -> !waits.getAsBoolean());
        side.note("replay of DROP DATABASE without a primary, while archive_cleanup_command hangs",
                waits.getAsBoolean() ? "waits" : "goes on");
    }
}
