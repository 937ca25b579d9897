package pgreplica.rejoin;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.rejoin.PlayedNode.COMMON;
import static pgreplica.rejoin.PlayedNode.FORKED;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import pgreplica.base.Lsn;
import pgreplica.base.SharedNumbers.Refusal;
import pgreplica.base.SharedNumbers.Step;

/** What a rewind keeps, and which step it leaves in the job file when it fails. */
class RewindTest {
    private PlayedNode node;

    @BeforeEach
    void begin(@TempDir Path home) throws IOException {
        node = new PlayedNode(home);
    }

    private static final String KEPT = "../state/rewound/1-0-7/";

    @Test
    void lostWalIsKeptBeforeAnythingCanFail() throws IOException {
        node.disk.put("pg_wal/archive_status/" + COMMON + ".ready", "");
        node.disk.put("pg_wal/archive_status/" + FORKED + ".ready", "");
        node.programs.put("pg_rewind", _ -> false);
        node.fails("rewind");
        assertThat(node.disk.data.resolve(KEPT).toFile().list()).containsExactly(FORKED);
        assertThat(node.home.resolve("state/unarchived").toFile().list()).containsExactly(COMMON);
        node.fails("rewind");
        assertThat(node.log).filteredOn(line -> line.contains("rewinds this node from 0/8 to 0/7")).hasSize(1);
    }

    @Test
    void aBacklogWithoutRoomIsArchivedFirstAsFarAsTheSourceLacksIt() throws IOException {
        for (int i = 1; i <= 4; i++) node.disk.put("pg_wal/archive_status/00000001000000000000000" + i + ".ready", "");
        node.disk.freeBytes = 0;
        node.settings.put("archive_command", "put %p %f");
        node.answers.put("IDENTIFY_SYSTEM", List.of("7", "1"));
        node.answers.put("min(substr(name", List.of("0000000000000004"));
        node.programs.put("/bin/sh", arguments -> !arguments.get(1).endsWith("2"));
        new Archive(new Job(node)).keepUnarchived(".", new Lsn(5 * 4096), 4096);
        assertThat(node.ran).hasSize(2);
        assertThat(node.ran.getFirst()).endsWith("put pg_wal/" + COMMON + " " + COMMON);
        assertThat(node.read("pg_wal/archive_status/" + COMMON + ".done")).isEmpty();
        assertThat(node.log).anyMatch(line -> line.contains("2 segments more could be neither copied nor archived"));
    }

    @Test
    void theHistoriesOfEarlierTimelinesAreNotCopied() throws IOException {
        for (var name : List.of("0000000A", "0000000B", "0000000C")) node.disk.put("pg_wal/" + name + ".history", "");
        new AbandonedWal(new Job(node)).keep(".", 11, new Lsn(7), new Lsn(8));
        assertThat(node.home.resolve("state/rewound/11-0-7").toFile().list()).contains("0000000B.history",
                "0000000C.history").doesNotContain("0000000A.history");
    }

    @Test
    void theSegmentsOfEarlierTimelinesAreNotCopied() throws IOException {
        String own = "0000000B" + FORKED.substring(8);
        node.disk.put("pg_wal/" + own, "");
        new AbandonedWal(new Job(node)).keep(".", 11, new Lsn(7), new Lsn(8));
        assertThat(node.home.resolve("state/rewound/11-0-7").toFile().list()).containsExactly(own);
    }

    @Test
    void onlyTheNewestSetsAreKept() throws IOException {
        for (int i = 1; i <= 4; i++) {
            var set = Files.createDirectories(node.home.resolve("state/rewound/1-A-" + i));
            assertThat(set.toFile().setLastModified(1000L * (10 - i))).isTrue();
        }
        for (var name : List.of("1-0-5.keep", "2026-01-31")) {
            var ofOperator = Files.createDirectories(node.home.resolve("state/rewound/" + name));
            assertThat(ofOperator.toFile().setLastModified(1000)).isTrue();
        }
        node.succeeds("keep");
        assertThat(node.home.resolve("state/rewound").toFile().list()).containsExactlyInAnyOrder("1-A-1", "1-A-2",
                "1-0-7", "1-0-5.keep", "2026-01-31");
    }

    @Test
    void keptWalLeavesRoomForTheVote() throws IOException {
        node.disk.freeBytes = 5;
        node.succeeds("rewind");
        assertThat(node.read(KEPT + FORKED)).isEqualTo("nothing");
        assertThat(node.log).anyMatch(line -> line.contains("1 segments more were left out"));
    }

    @Test
    void walBeforeTheForkIsNotFetchedNorArchivedAgain() throws IOException {
        node.succeeds("rewind");
        assertThat(node.ran).singleElement().asString().contains(COMMON + "/1");
        assertThat(node.read("pg_wal/" + COMMON)).isEqualTo("old");
        assertThat(node.read("pg_wal/archive_status/" + COMMON + ".done")).isEmpty();
    }

    /** The source was writing the third segment when it had been copied. */
    @Test
    void walThatIsStillToBeWrittenIsNotCalledArchived() throws IOException {
        node.programs.put("pg_rewind", arguments -> {
            node.pgRewind(arguments);
            node.disk.put(Layout.REWIND + "/pg_wal/" + FORKED, "new");
            node.disk.put(Layout.REWIND + "/pg_wal/archive_status/" + COMMON + ".ready", "");
            node.disk.put(Layout.REWIND + "/" + Layout.CONTROL, "0 0 3 1 0/4 0/4 20000 2 0/7");
            return true;
        });
        node.succeeds("rewind");
        assertThat(node.disk.data.resolve("pg_wal/archive_status").toFile().list()).containsExactly(COMMON + ".done");
    }

    @Test
    void theSourcesHistoryTellsTheFork() throws IOException {
        node.fork = "0/0";
        node.succeeds("rewind");
        assertThat(node.ran).hasSize(1);
        assertThat(node.read(KEPT + FORKED)).isEqualTo("old");
    }

    @Test
    void otherwisePgRewindLooksForIt() throws IOException {
        node.fork = "0/0";
        node.answers.put("regexp_split_to_table", List.of());
        node.succeeds("rewind");
        assertThat(node.ran).hasSize(2).first().asString().endsWith("--dry-run");
        assertThat(node.read(KEPT + FORKED)).isEqualTo("old");
    }

    @Test
    void aMissingPrivilegeTouchesNothing() {
        node.answers.put("has_function_privilege", List.of("f()", "g()"));
        assertThat(node.fails("rewind")).contains("GRANT EXECUTE ON FUNCTION f(), g() TO");
        assertThat(List.of(node.step, node.refusal)).containsExactly(Step.ORDERED, Refusal.DENIED);
    }

    @Test
    void aSourceWithoutACheckpointIsWaitedFor() {
        node.answers.put("pg_control_checkpoint()", List.of("1"));
        assertThat(node.fails("rewind")).contains("has had no checkpoint");
        assertThat(List.of(node.step, node.refusal)).containsExactly(Step.STAGED, Refusal.DENIED);
        assertThat(node.ran).isEmpty();
    }

    /** The program's own words are in English; the server's message behind them may contain anything. */
    @Test
    void aProgramThatGotNoConnectionIsTriedAgain() {
        failsSaying("pg_rewind: error: connection to server at \"h\", port 1 failed: FATAL:  schon zu viele");
        assertThat(List.of(node.step, node.refusal)).containsExactly(Step.STAGED, Refusal.DENIED);
        failsSaying("WARNING:  connection to server is slow", "pg_rewind: error: disk full", "pg_rewind: hint: so");
        assertThat(node.failure).endsWith("failed: pg_rewind: error: disk full");
        assertThat(List.of(node.step, node.refusal)).containsExactly(Step.STAGED, Refusal.NONE);
    }

    @Test
    void halfRewoundDataIsNotRewoundAgain() {
        failsSaying("pg_rewind: need to copy 1 MB", "  10/20 kB (50%) copied");
        assertThat(node.step).isEqualTo(Step.REWINDING);
        assertThat(node.log).noneMatch(line -> line.contains("kB"));
        assertThat(node.fails("rewind")).contains("half-way");
        assertThat(node.ran).hasSize(1);
    }

    @Test
    void nothingToRewindIsAFailure() {
        node.programs.put("pg_rewind", _ -> node.output.add("pg_rewind: no rewind required"));
        assertThat(node.fails("rewind")).contains("finds nothing to rewind");
        assertThat(node.step).isEqualTo(Step.STAGED);
    }

    /** With less than wal_level = logical no server starts that has a logical slot. */
    @Test
    void crashedDataIsRecoveredFirst() throws IOException {
        node.disk.put(Layout.CONTROL, PlayedNode.control(false, 20000));
        node.settings.put("shared_preload_libraries", "citus, \"$libdir/pg_replica\",orioledb");
        node.programs.put("postgres", _ -> {
            assertThat(node.read(Layout.REWIND + "/postgresql.conf")).contains("libraries = 'citus,orioledb'\n",
                    "wal_level = logical\n");
            return true;
        });
        node.succeeds("rewind");
        assertThat(node.ran).hasSize(2).first().asString().startsWith("postgres --single");
        assertThat(node.read("postgresql.conf")).isEqualTo("nothing");
    }

    @Test
    void aStandbyOf15GetsACheckpointOnItsLatestTimeline() throws IOException {
        recoveryOfAStandbyEndsAt("0/9");
        node.succeeds("rewind");
        assertThat(node.ran).hasSize(2).first().asString().startsWith("postgres --single");
    }

    @Test
    void aStandbyThatWasNotConsistentIsNotRewoundAfterItsRecovery() throws IOException {
        recoveryOfAStandbyEndsAt("0/8");
        assertThat(node.fails("rewind")).contains("its WAL ends before 0/9");
        assertThat(node.fails("rewind")).contains("ended half-way");
    }

    /** Its last checkpoint is on timeline 1, and its minimum recovery point at 0/9 on timeline 2. */
    private void recoveryOfAStandbyEndsAt(String end) throws IOException {
        node.disk.put(Layout.CONTROL, "1 0 3 1 0/4 0/4 20000 2 0/9");
        node.programs.put("postgres", _ -> {
            Files.writeString(node.disk.data.resolve(Layout.REWIND + "/" + Layout.CONTROL),
                    "1 0 3 2 " + end + " " + end + " 20000 0 0/0");
            return true;
        });
    }

    private void failsSaying(String... lines) {
        node.programs.put("pg_rewind", _ -> !node.output.addAll(List.of(lines)));
        node.fails("rewind");
    }
}
