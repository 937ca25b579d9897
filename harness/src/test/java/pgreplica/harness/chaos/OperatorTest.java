package pgreplica.harness.chaos;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

import pgreplica.checker.History;
import pgreplica.harness.Cluster;

/** A sequence of the clumsy operator's mistakes that random runs seldom reach. */
@Tag("postgres")
@Tag("long")
class OperatorTest {
    private static final String VERSION = System.getenv().getOrDefault("PGREPLICA_PG", "15");
    private static final String FOUND_A_COPY = "pg_replica found a copy of this node's data";

    @Test
    @Timeout(300)
    void onlyASnapshotOfAFormerDataDirectoryNeedsReinit(@TempDir Path keep) throws IOException {
        var options = new Chaos.Options(3, "quorum", 0, Duration.ZERO, 1, false, VERSION, keep, List.of(), false);
        try (var cluster = Cluster.of(3).version(VERSION).syncMode("quorum").start();
                var history = History.to(keep.resolve("history"))) {
            var operator = new Operator(cluster, history, new Board(cluster.nodes(), history, 0), options);
            operator.awaitSound();
            var node = cluster.others(cluster.awaitPrimary()).getFirst();
            Snapshots.take(node);

            operator.restoreSnapshot(node);
            operator.awaitSound();
            assertThat(node.log()).doesNotContain(FOUND_A_COPY);

            node.kill();
            // While the old directory exists, the file system cannot give its inode to the new one.
            Files.move(node.files().data(), node.files().home().resolve("former-data"));
            node.wipeData();
            node.start();
            operator.awaitSound();

            operator.restoreSnapshot(node);
            operator.awaitSound();
            assertThat(node.log()).contains(FOUND_A_COPY);
        }
    }
}
