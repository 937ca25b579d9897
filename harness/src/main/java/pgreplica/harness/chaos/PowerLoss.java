package pgreplica.harness.chaos;

import java.util.List;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.Trees;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.SharedMemory;

/** Machines lose power: their processes end, and their disks keep only what had reached them. */
final class PowerLoss {
    private PowerLoss() {}

    static void of(Cluster cluster, Node node) {
        node.kill();
        boot(cluster, node);
    }

    static void ofAll(Cluster cluster) {
        cluster.killAll();
        cluster.voters().parallelStream().forEach(node -> boot(cluster, node));
    }

    private static void boot(Cluster cluster, Node node) {
        var home = node.files().home();
        SharedMemory.remove(node.files().sharedMemory());
        // The log and the traces are evidence. To sync them would make other changes durable, too.
        var evidence = home.resolveSibling(node + ".evidence");
        Exec.run(List.of("mkdir", evidence.toString()));
        copyEvidence(home.toString(), evidence.toString());
        cluster.diskOf(node).orElseThrow().losePower();
        copyEvidence(evidence.toString(), home.toString());
        Trees.delete(evidence);
        Trees.delete(node.files().sharedMemory());
        // The kernel's boot ID stays the same here. Without its note of that ID, the node takes it for another one.
        Trees.delete(node.files().data().resolve("pg_replica.boot"));
    }

    private static void copyEvidence(String from, String to) {
        Exec.run(List.of("find", from, "-maxdepth", "1", "(", "-name", "log", "-o", "-name", "trace*", ")", "-exec",
                "cp", "-a", "-t", to, "{}", "+"));
    }
}
