package pgreplica.clustertests.switchover;

import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.ProcessTable;

/** The assistant's child that syncs for a hurried checkpoint ends with that checkpoint. */
@Tag("cluster")
class ShortCheckpointTest {
    private static final String SYNCED_FILE = "pgsql_tmp.pg_replica";

    @Test
    void aCheckpointThatEndsBeforeItsLastSyncLeavesNoChildBehind() throws IOException {
        assumeTrue(Exec.attempt(List.of("sh", "-c", "command -v strace")).ok(), "no strace");
        try (var cluster = Cluster.of(3).set("shared_buffers", "128MB").set("checkpoint_timeout", "1h").start()) {
            var former = cluster.awaitPrimary();
            var next = cluster.others(former).getFirst();
            // The checkpoint after the promotion has these pages to write, which are more than one batch.
            former.sql("postgres", "create table big as select repeat('x', 900) from generate_series(1, 6400)", LIMIT);
            // The child that syncs is held while it removes the name of its file.
            long assistant = next.processesTitled("pg_replica urgent assistant").stream()
                    .filter(pid -> ProcessTable.find(pid).map(ProcessTable.Entry::parent).equals(next.postmaster()))
                    .findFirst().orElseThrow();
            var strace = new ProcessBuilder("strace", "--follow-forks", "--trace=/^unlink",
                    "--trace-path=" + SYNCED_FILE, "--inject=/^unlink:delay_enter=600s", "--attach=" + assistant)
                    .start();
            try (var said = strace.errorReader()) {
                assumeTrue(String.valueOf(said.readLine()).endsWith("attached"), "needs the right to trace a server");
                former.sql("postgres", "select pg_replica.switchover('" + next + "')", LIMIT);
                Await.condition("a child is about to sync", LIMIT, () -> hasChildThatSyncs(next), next::describe);
                next.sql("postgres", "checkpoint", LIMIT);
                Await.staysTrue("the child is held", Duration.ofSeconds(1), () -> hasChildThatSyncs(next),
                        next::describe);
            } finally {
                strace.destroy();
            }
            Await.condition("the child has ended", LIMIT, () -> !hasChildThatSyncs(next), next::describe);
            Await.staysTrue("no child follows it", Duration.ofSeconds(2), () -> !hasChildThatSyncs(next),
                    next::describe);
        }
    }

    private static boolean hasChildThatSyncs(Node node) {
        return node.processesTitled("pg_replica urgent assistant").stream().anyMatch(
                pid -> Exec.attempt(List.of("ls", "-l", "/proc/" + pid + "/fd")).output().contains(SYNCED_FILE));
    }
}
