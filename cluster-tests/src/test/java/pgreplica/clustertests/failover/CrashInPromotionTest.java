package pgreplica.clustertests.failover;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P7;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;

/** All servers die while one of them is being promoted. No node that has all WAL is cloned afterwards. */
@Tag("cluster")
@Timeout(900)
class CrashInPromotionTest {
    private static final Pattern REMOVED_SEGMENT = Pattern
            .compile("started streaming .* on timeline (\\d+)\n.*WAL segment (\\w{24}) has already been removed");

    private Cluster cluster;

    @BeforeEach
    void up() {
        assumeTrue(Exec.attempt(List.of("sh", "-c", "strace true")).ok(), "no strace");
        cluster = Cluster.of(3).syncMode("quorum").set("archive_mode", "on").set("archive_command", "true").start();
    }

    @AfterEach
    void down() {
        if (cluster != null) cluster.close();
    }

    @Test
    @Guards({P7, P11})
    @Tag("essential")
    void aTimelineWithAHistoryFileAndNoWalIsLeftOut() throws IOException {
        var target = cluster.others(cluster.awaitPrimary()).getFirst();
        int timeline = Checks.awaitStatus(cluster.awaitPrimary()).server().orElseThrow().timeline() + 1;
        var history = target.files().data().resolve("pg_wal/%08X.history".formatted(timeline));
        assertThat(crashes(target, "--inject=fsync:signal=STOP", "--trace-path=" + history)).isTrue();
        assertThat(history).exists();
        // A higher priority is not enough: it does not count for a node whose last promotion has not ended.
        goOn(target, true, "0");
        assertThat(cluster.awaitPrimary()).isSameAs(target);
        Checks.allNodesIdentical(cluster);
    }

    @Test
    @Guards({P7, P11})
    @Tag("essential")
    @Tag("turn")
    @Tag("not-witness")
    @Tag("not-priority-0")
    void aNodeWithOnlyTheFirstRecordOfItsTimelineIsRewound() throws IOException {
        var target = cluster.others(cluster.awaitPrimary()).getFirst();
        assertThat(crashes(target, "--inject=fdatasync:signal=STOP")).isTrue();
        goOn(target, false, "100");
        Checks.allNodesIdentical(cluster);
    }

    @Test
    @Guards({P7, P11})
    @Tag("long")
    void afterAnyStepTheSameNodeCanBePromotedAgain() throws IOException {
        crashAfterEachSync(true);
    }

    @Test
    @Guards({P7, P11})
    @Tag("long")
    void afterAnyStepTheNodeCanFollowAnother() throws IOException {
        crashAfterEachSync(false);
    }

    private void crashAfterEachSync(boolean returnsFirst) throws IOException {
        int crashes = 0;
        for (var call : List.of("fdatasync", "fsync")) {
            for (int step = 1;; step++) {
                var target = cluster.others(cluster.awaitWhole().awaitPrimary()).getFirst();
                if (!crashes(target, "--inject=" + call + ":signal=STOP:when=" + step)) break;
                goOn(target, returnsFirst, "100");
                crashes++;
            }
        }
        assertThat(crashes).as("the segment, the history file, the first record and pg_control").isGreaterThan(4);
        Checks.allNodesIdentical(cluster.awaitWhole());
    }

    /** strace stops the startup process as the options say. False if the promotion has ended before that. */
    private boolean crashes(Node target, String... options) throws IOException {
        var primary = cluster.awaitPrimary();
        var output = cluster.blueprint().home().resolve("strace");
        var command = new ArrayList<>(List.of("strace", "--trace=fsync,fdatasync", "-y",
                "--attach=" + target.processesTitled("startup").getFirst()));
        command.addAll(List.of(options));
        var strace = new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(output.toFile()).start();
        try {
            Await.condition("strace runs", Cluster.PRIMARY_LIMIT, () -> read(output).contains("attached"),
                    () -> read(output));
            var switchover = CompletableFuture.runAsync(() -> Checks.switchOver(primary, target));
            Await.condition("the promotion stops or ends", LIMIT,
                    () -> read(output).contains("stopped by SIGSTOP") || !strace.isAlive(), cluster::describe);
            boolean stopped = strace.isAlive();
            if (stopped) cluster.killAll();
            switchover.exceptionally(_ -> null).join();
            return stopped;
        } finally {
            strace.destroyForcibly();
        }
    }

    private void goOn(Node target, boolean returnsFirst, String priorityOfOthers) {
        for (var node : cluster.nodes()) {
            node.reconfigure(Map.of("pg_replica.priority", node == target ? "200" : priorityOfOthers));
        }
        var marks = cluster.nodes().stream().map(Node::logMark).toList();
        if (returnsFirst) target.start().awaitAccepting(Cluster.PRIMARY_LIMIT);
        cluster.otherVoters(target).forEach(Node::start);
        cluster.awaitPrimary().sql("select pg_logical_emit_message(true, '', '')");
        if (!returnsFirst) target.start();
        var primary = cluster.awaitWhole().awaitPrimary();
        // WAL that a rewind has brought does not count as received.
        primary.sql("select pg_logical_emit_message(true, '', '')");
        cluster.others(primary).forEach(standby -> Checks.awaitReceived(standby, primary));
        for (int i = 0; i < marks.size(); i++) {
            var log = cluster.nodes().get(i).logSince(marks.get(i));
            if (lackedWalOfPartialFile(log, primary)) continue;
            assertThat(log).as("after %s", read(cluster.blueprint().home().resolve("strace")))
                    .doesNotContain("clones ");
        }
    }

    /**
     * The third node may vote before it has received the shutdown checkpoint. It then asks for the timeline before both
     * promotions, from a file that PostgreSQL has renamed. rare-cases.md says that such a standby is cloned.
     */
    private static boolean lackedWalOfPartialFile(String log, Node primary) {
        var asked = REMOVED_SEGMENT.matcher(log);
        return asked.find() && Integer.parseInt(asked.group(1)) < Integer.parseInt(asked.group(2), 0, 8, 16)
                && Files.exists(primary.files().data().resolve("pg_wal/" + asked.group(2) + ".partial"));
    }

    private static String read(Path file) {
        try {
            return Files.readString(file);
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }
}
