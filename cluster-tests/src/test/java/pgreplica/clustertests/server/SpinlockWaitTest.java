package pgreplica.clustertests.server;

import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Optional;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Symbols;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.ProcessTable;

/**
 * Since PostgreSQL 16, a process that sleeps for a spinlock notes that as its wait event. The children of the assistant
 * have detached from the shared memory in which the assistant notes its own.
 */
@Tag("cluster")
class SpinlockWaitTest {
    @Test
    void aChildOfTheAssistantSurvivesAWaitForASpinlock() throws IOException {
        assumeTrue(Account.isRoot(), "writing to the memory of a server needs root");
        try (var cluster = Cluster.of(1).start()) {
            var node = cluster.awaitPrimary();
            var former = awaitChildren(node, List.of());
            long postmaster = node.postmaster().orElseThrow();
            try (var memory = new RandomAccessFile("/proc/" + postmaster + "/mem", "rw")) {
                // The spinlock is the first byte of what this variable points to.
                memory.seek(Symbols.of(postmaster).addressOf("pgr_addresses"));
                long lock = Long.reverseBytes(memory.readLong());
                memory.seek(lock);
                memory.write(1);
                try {
                    // A new resolver asks for that lock at once.
                    ProcessTable.signal("KILL", former);
                    // The child that syncs for the first checkpoint can be taken for one of them, but ends by itself.
                    Await.condition("a new resolver and a new disk probe survive", LIMIT, () -> {
                        var next = awaitChildren(node, former);
                        Await.staysTrue("no process crashes", Duration.ofSeconds(2),
                                () -> cluster.blueprint().crashes().reports().isEmpty(), node::describe);
                        return children(node).containsAll(next);
                    }, node::describe);
                } finally {
                    memory.seek(lock);
                    memory.write(0);
                }
            }
        }
    }

    private static List<Long> awaitChildren(Node node, List<Long> former) {
        return Await.value("a new resolver and a new disk probe run", LIMIT, () -> Optional.of(children(node))
                .filter(pids -> pids.size() == 2 && Collections.disjoint(pids, former)), node::describe);
    }

    /** Without the programs that the assistant runs now and then, as for a trial of the next start. */
    private static List<Long> children(Node node) {
        var family = node.processesTitled("pg_replica assistant");
        return node.processes().stream()
                .filter(entry -> family.contains(entry.parent()) && family.contains(entry.pid()))
                .map(ProcessTable.Entry::pid).toList();
    }
}
