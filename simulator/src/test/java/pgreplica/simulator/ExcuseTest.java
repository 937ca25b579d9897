package pgreplica.simulator;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatNoException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Negative controls of the checks: a promotion by hand, or a setting that the nodes were not told, must be seen. */
class ExcuseTest {
    @Test
    void theManualHasTheSameList() throws IOException {
        var rows = Files.readAllLines(Path.of("..", "docs", "internals", "guarantees.md")).stream()
                .dropWhile(line -> !line.startsWith("| exception | writes wait |")).skip(2)
                .takeWhile(line -> line.startsWith("| "))
                .map(line -> line.substring(2, line.indexOf(" |")));
        assertThat(rows).containsExactlyElementsOf(Stream.of(Excuse.values()).map(Excuse::words).toList());
    }

    @Test
    void noCheckTakesAnExcuseFromTheStateOfANode() throws IOException {
        var allowed = new TreeSet<>(List.of("Host", "Invariants"));
        // These print or count, and judge nothing.
        allowed.addAll(List.of("Scenario", "Downtime"));
        // As an operator who calls status(), these look whether the next step or fault is due.
        allowed.addAll(List.of("World", "Faults", "ClumsyOperator", "LostMajority", "RestoreDrill", "SecondSite"));
        var readsState = Pattern.compile("(?<!status)\\.state\\(\\)|::state\\b|NodeState|RaftState|\\.checked\\b");
        var readers = new TreeSet<String>();
        try (var files = Files.newDirectoryStream(Path.of("src/main/java/pgreplica/simulator"), "*.java")) {
            for (var file : files) {
                String source = Files.readString(file);
                if (source.contains("Excuse.")) assertThat(source).doesNotContain("everyHostVotes");
                if (!readsState.matcher(source).find()) continue;
                readers.add(file.getFileName().toString().replace(".java", ""));
                assertThat(source).doesNotContain("Excuse.");
            }
        }
        assertThat(readers).isEqualTo(allowed);
    }

    @Test
    void aCommitThatASoundNodeHoldsMustNotBeLost() {
        assertThatThrownBy(() -> promoteTheStandbyThatLags(false)).hasMessageContaining("is sound and holds some");
        assertThatNoException().isThrownBy(() -> promoteTheStandbyThatLags(true));
    }

    private static void promoteTheStandbyThatLags(boolean otherIsDown) {
        var it = new Played();
        var lagging = it.standbys.getFirst();
        lagging.postgres.receiver.stall(true);
        it.pass(1000);
        it.primary.losePower();
        if (otherIsDown) it.standbys.getLast().losePower();
        it.world.failovers.promotes(lagging, 99);
        var wal = lagging.postgres.wal();
        wal.fork(new Wal.Branch(it.world.nextBranch(), 99, wal.timeline(), wal.completeEnd(), new TreeSet<>()));
        it.world.failovers.opens(lagging);
    }

    @Test
    void aLossBeyondTheLimitIsSeen() {
        var it = new Played();
        it.world.hosts.forEach(host -> host.limits = new Limits(5000, 1024, 0));
        it.cutStreamsFor(3500);
        it.primary.losePower();
        assertThatThrownBy(() -> it.pass(15_000)).hasMessageContaining("max_failover_lag is 1024");
    }

    @Test
    void aPriorityThatIsPassedOverIsSeen() {
        var it = new Played(3, world -> world.hosts.getLast().priority = 50);
        it.world.hosts.getLast().knownPriority = 200;
        it.primary.load.isIdle = true;
        it.pass(500);
        it.world.runUntil(1000, () -> it.standbys.stream()
                .allMatch(host -> host.postgres.wal().end() == it.primary.postgres.wal().end()));
        it.primary.losePower();
        assertThatThrownBy(() -> it.pass(15_000)).hasMessageContaining("n3 has as much WAL and the higher priority");
    }

    @Test
    void aWaitNeedsAnExcuse() {
        var it = new Played();
        it.primary.ask(1, "pause", List.of());
        it.pass(500);
        it.primary.losePower();
        it.pass(30_000);
        assertThat(it.world.writes.excuse()).contains(Excuse.OPERATOR_REQUEST);
        it.world.history.paused = false;
        assertThatThrownBy(() -> it.pass(21_000)).hasMessageContaining("nothing excuses it");
    }
}
