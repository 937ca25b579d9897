package pgreplica.rejoin;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.rejoin.PlayedNode.COMMON;
import static pgreplica.rejoin.PlayedNode.FORKED;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import pgreplica.base.SharedNumbers.Step;
import pgreplica.instance.CloneMethod;

/** The old data goes only for a copy that is complete and can follow the cluster (P8). */
class CloneTest {
    private PlayedNode node;

    @BeforeEach
    void begin(@TempDir Path home) throws IOException {
        node = new PlayedNode(home);
    }

    private void hasItsOldData() throws IOException {
        assertThat(node.step).isEqualTo(Step.ORDERED);
        for (var name : List.of("base/1/1", "global/1", "pg_wal/" + FORKED))
            assertThat(node.read(name)).isEqualTo("old");
        assertThat(node.read("pg_replica.identity")).isEqualTo("own");
    }

    @Test
    void aCopyThatFailsLeavesTheOldData() throws IOException {
        node.programs.put("pg_basebackup", arguments -> !node.pgBasebackup(arguments));
        node.fails("clone");
        hasItsOldData();
    }

    /** pg_basebackup would say nothing while it syncs, and be taken for stuck. */
    @Test
    void theCopyIsSyncedHereAndItsWalIsTheSourcesToArchive() throws IOException {
        node.succeeds("clone");
        assertThat(node.ran).singleElement().asString().contains("--no-sync");
        assertThat(node.read("pg_wal/archive_status/" + COMMON + ".done")).isEmpty();
        assertThat(node.read("../state/rewound/1-0-7/" + FORKED)).isEqualTo("old");
    }

    @Test
    void theSlotMovesToTheEndOfACopyThatHasSucceeded() {
        node.programs.put("pg_basebackup", arguments -> !node.pgBasebackup(arguments));
        node.fails("clone");
        assertThat(node.asked).noneMatch(sql -> sql.contains("slot_advance"));
        node.programs.put("pg_basebackup", arguments -> {
            boolean copied = node.pgBasebackup(arguments);
            node.disk.put(Layout.CLONE + "/pg_wal/000000010000000000000005", "new");
            return copied;
        });
        node.succeeds("clone");
        assertThat(node.asked).filteredOn(sql -> sql.contains("slot_advance")).singleElement().asString()
                .contains("'pg_replica_n1'", "restart_lsn < '0/C'");
    }

    @Test
    void aCloneInPlaceRemovesNothingWhileTheSourceRefuses() throws IOException {
        node.method = CloneMethod.IN_PLACE;
        node.refuses = "n2";
        node.fails("clone");
        hasItsOldData();
    }

    @Test
    void aReplicationConnectionIsEnough() {
        node.refuses = "postgres";
        node.succeeds("clone");
    }

    /** "Special file" in whatever language, and not what is left out of each copy, or only looks odd. */
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            WARNING:  skipping special file "./base/16384"                   | base/16384
            WARNUNG:  überspringe besondere Datei »./base/5/16385«           | base/5/16385
            WARNING:  スペシャルファイル"./pg_xact"をスキップしています          | pg_xact
            WARNING:  skipping special file "/a b/PG_15_1/5"                 | PG_15_1/5
            WARNING:  skipping special file "./extension/data"               |
            WARNING:  skipping special file "./pg_stat"                      |
            WARNING:  further checksum failures in file "./base/5/1" are not |
            pg_basebackup: error: could not read file "./base/5/2"           |
            """)
    void aCopyWithoutALinkedDatabaseIsRefused(String line, String path) throws IOException {
        node.programs.put("pg_basebackup", arguments -> node.output
                .addAll(List.of("WARNING:  could not verify checksum in file \"./base/5/1\", block 7", line))
                && node.pgBasebackup(arguments));
        if (path == null) {
            node.succeeds("clone");
        } else {
            assertThat(node.fails("clone")).contains("\"" + path + "\" is a symbolic link there");
            hasItsOldData();
        }
    }

    @Test
    void aStandbysCopyGetsThePrimarysOtherFiles() throws IOException {
        node.standby = "n3";
        node.answers.put("with recursive", List.of("extension", "t", "0", "extension/1", "f", "7", "pipe", "f", "0",
                "postgresql.conf", "f", "99999999999"));
        node.programs.put("pg_basebackup", arguments -> {
            for (var name : List.of("extension/1", "removed")) node.disk.put(Layout.CLONE + "/" + name, "stale");
            return node.pgBasebackup(arguments);
        });
        node.succeeds("clone");
        assertThat(node.read("extension/1")).isEqualTo("fetched");
        assertThat(node.read("pipe")).isEmpty();
        assertThat(node.read("removed")).isEqualTo("nothing");
    }

    @Test
    void aPrimaryWithManyOtherFilesGivesTheWholeCopy() {
        node.standby = "n3";
        node.answers.put("with recursive", List.of("large", "f", "99999999999"));
        assertThat(node.fails("clone")).contains("gives the whole copy");
    }

    /** The command restores a backup that begins in segment 1 of timeline 1. Segments have 4096 bytes. */
    private void backupBegins(String redo, String history, String systemIdentifier) {
        node.settings.put("pg_replica.clone_command", "restore");
        node.answers.put("IDENTIFY_SYSTEM", List.of(systemIdentifier, "3"));
        node.answers.put("TIMELINE_HISTORY 3", List.of("00000003.history", history));
        node.answers.put("min(substr(name", List.of("0000000000000005"));
        node.programs.put("/bin/sh", arguments -> {
            var words = arguments.get(1).split(" ");
            if (arguments.get(1).startsWith("cd ./" + Layout.CLONE + " || exit; 'get' ")) {
                node.disk.put(Layout.CLONE + "/" + words[6], "w".repeat(4096));
                return true;
            }
            node.fill(Layout.CLONE, "restored");
            node.disk.put(Layout.CLONE + "/" + Layout.CONTROL, "0 0 4096 1 0/0 0/0 20000 0 0/0");
            node.disk.put(Layout.CLONE + "/backup_label",
                    "START WAL LOCATION: " + redo + " (file " + COMMON + ")\nCHECKPOINT LOCATION: " + redo + "\n");
            node.disk.put(Layout.CLONE + "/postgresql.auto.conf",
                    "restore_command = 'no'\nrestore_command = '''get'' %f %p 5%%'\n");
            return true;
        });
    }

    @Test
    void aBackupGetsTheWalUpToThePrimarys() throws IOException {
        backupBegins("0/1028", "1\t0/3010\tno reason\n\n2\t0/4020\tnone\n", "7");
        node.disk.mounts.add(node.disk.data.resolve("pg_wal"));
        node.succeeds("clone");
        assertThat(node.read("base/1/1")).isEqualTo("restored");
        assertThat(node.ran.subList(1, node.ran.size())).allMatch(line -> line.endsWith(" 5%"))
                .map(line -> line.split(" ")[7])
                .containsExactly(FORKED, "000000020000000000000003", "000000030000000000000004");
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            1 0/1028 | 7 | which the cluster had left before 0/1028
            2 0/9000 | 7 | which the cluster had left before 0/1028
            1 0/3010 | 8 | system identifier 7, this cluster's is 8
            """)
    void aBackupThatCannotFollowIsNotUsed(String history, String systemIdentifier, String why) throws IOException {
        backupBegins("0/1028", history, systemIdentifier);
        node.succeeds("clone");
        assertThat(node.failure).contains(why);
        assertThat(node.read("base/1/1")).isEqualTo("new");
    }

    @Test
    void walSizesAreRaisedForLargerSegments() {
        node.programs.put("pg_basebackup", arguments -> {
            node.pgBasebackup(arguments);
            node.disk.put(Layout.CLONE + "/" + Layout.CONTROL, "0 0 67108864 1 0/0 0/0 20000 0 0/0");
            return true;
        });
        node.succeeds("clone");
        assertThat(node.settings).containsEntry("min_wal_size", "128MB").containsEntry("max_wal_size", "1024");
    }
}
