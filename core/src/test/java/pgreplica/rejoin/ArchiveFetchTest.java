package pgreplica.rejoin;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import pgreplica.instance.CloneMethod;

/** A standby that only lacks WAL takes it from the archive, along the primary's history, or is cloned. */
class ArchiveFetchTest {
    private static final String WHOLE = "w".repeat(4096);
    private PlayedNode node;
    private String archiveLacks = "nothing";

    /** The node's last restartpoint is in segment 1 of timeline 1, and the primary's oldest segment is 5. */
    @BeforeEach
    void begin(@TempDir Path home) throws IOException {
        node = new PlayedNode(home);
        node.method = CloneMethod.ARCHIVE_FIRST;
        node.fork = "0/0";
        node.disk.put(Layout.CONTROL, "1 0 4096 1 0/1028 0/1028 20000 0 0/0");
        node.settings.put("restore_command", "get %f %p");
        node.answers.put("IDENTIFY_SYSTEM", List.of("7", "3"));
        node.answers.put("TIMELINE_HISTORY 3", List.of("00000003.history", "1\t0/3010\tnone\n2\t0/4020\tnone\n"));
        node.answers.put("min(substr(name", List.of("0000000000000005"));
        node.programs.put("/bin/sh", arguments -> {
            var words = arguments.get(1).split(" ", -1);
            node.disk.put(words[2], words[1].equals(archiveLacks) ? "half" : WHOLE);
            return true;
        });
    }

    @Test
    void theDataStaysAndGetsTheSegmentsOfThePrimarysHistory() throws IOException {
        node.succeeds("clone");
        assertThat(node.read("base/1/1")).isEqualTo("old");
        var names = List.of(PlayedNode.COMMON, PlayedNode.FORKED, "000000020000000000000003",
                "000000030000000000000004");
        assertThat(node.ran).map(line -> line.split(" ", -1)[3]).isEqualTo(names);
        for (var name : names) {
            assertThat(node.read("pg_wal/" + name)).isEqualTo(WHOLE);
            assertThat(node.read("pg_wal/archive_status/" + name + ".done")).isEmpty();
        }
    }

    @Test
    void aRestoredBackupGetsTheWalFromItsLabelOn() throws IOException {
        node.disk.put(Layout.CONTROL, "1 0 4096 2 0/3028 0/3028 20000 0 0/0");
        node.disk.put("backup_label",
                "START WAL LOCATION: 0/1028 (file " + PlayedNode.COMMON + ")\nCHECKPOINT LOCATION: 0/1028\n");
        node.succeeds("clone");
        assertThat(node.read("base/1/1")).isEqualTo("old");
        assertThat(node.ran).hasSize(4);
        assertThat(node.read("pg_wal/" + PlayedNode.COMMON)).isEqualTo(WHOLE);
    }

    @Test
    void dataOfAnotherSystemIsCloned() throws IOException {
        node.answers.put("IDENTIFY_SYSTEM", List.of("8", "3"));
        node.succeeds("clone");
        assertThat(node.read("base/1/1")).isEqualTo("new");
    }

    @Test
    void aSegmentThatIsNotWholeMeansACloneAndLeavesTheOwnWal() throws IOException {
        archiveLacks = "000000020000000000000003";
        node.programs.put("pg_basebackup", _ -> false);
        node.fails("clone");
        assertThat(node.read("pg_wal/" + PlayedNode.FORKED)).isEqualTo("old");
        node.programs.put("pg_basebackup", node::pgBasebackup);
        node.succeeds("clone");
        assertThat(node.read("base/1/1")).isEqualTo("new");
    }

    /** Commands leave %p unquoted, which only works if the name of the data directory is no part of it. */
    @Test
    void thePathIsRelativeToTheDataDirectory() {
        node.succeeds("clone");
        assertThat(node.ran).isNotEmpty().allMatch(line -> line.matches("/bin/sh -c get \\w+ pg_wal/\\S+"));
    }

    @Test
    void walThatDidNotHelpIsNotFetchedAgain() throws IOException {
        node.succeeds("clone");
        node.succeeds("clone");
        assertThat(node.read("base/1/1")).isEqualTo("new");
    }

    @Test
    void anyOtherCloneDoesNotAskTheArchive() throws IOException {
        node.method = CloneMethod.BESIDE;
        node.succeeds("clone");
        assertThat(node.ran).singleElement().asString().startsWith("pg_basebackup");
    }
}
