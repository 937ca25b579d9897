package pgreplica.clustertests.failover;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P2;
import static pgreplica.clustertests.support.Guarantee.P5;
import static pgreplica.harness.Await.LIMIT;

import java.time.Duration;
import java.util.HashSet;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Loops;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.NodeStatus;

/** All nodes start at the same moment, from the same position: one of them becomes the primary, and only one. */
@Tag("cluster")
class ColdStartTest {
    /** A power cut, and a shutdown that is asked for. */
    @Test
    @Guards({P2, P5, P11})
    @Tag("turn")
    void nodesThatAreEqualAgreeOnOnePrimary() {
        startTogether(2);
    }

    @Test
    @Guards({P2, P5, P11})
    @Timeout(900)
    @Tag("long")
    void nodesThatAreEqualAgreeOnOnePrimaryEachTime() {
        startTogether(Loops.rounds(5, 20));
    }

    private static void startTogether(int rounds) {
        try (var cluster = Cluster.of(3).start()) {
            var timelines = new HashSet<Integer>();
            timelines.add(timeline(cluster.awaitPrimary()));
            for (int round = 1; round <= rounds; round++) {
                var writer = cluster.startWriter().awaitRows(10).stop();
                var former = cluster.awaitPrimary();
                cluster.others(former).forEach(standby -> Checks.awaitReceived(standby, former));
                takeDown(cluster, round);

                cluster.startAll();
                var primary = cluster.awaitPrimary();
                cluster.awaitWhole();
                Await.staysTrue("no second node accepts writes", Duration.ofMillis(500),
                        () -> cluster.writableNodes().size() <= 1, cluster::describe);
                assertThat(timelines.add(timeline(primary))).as("round " + round + ": a timeline of its own").isTrue();
                assertThat(writer.acknowledgedButMissingFrom(primary)).as("round " + round).isEmpty();
            }
        }
    }

    /** Takes the cluster down: in even rounds by a power cut, in odd ones by three shutdowns at the same time. */
    private static void takeDown(Cluster cluster, int round) {
        if (round % 2 == 0) {
            cluster.killAll();
            return;
        }
        cluster.nodes().forEach(node -> node.signalPostmaster("INT"));
        cluster.nodes().forEach(node -> Await.condition(node + " is down", LIMIT,
                () -> node.life() == NodeStatus.Life.DOWN, cluster::describe));
    }

    private static int timeline(Node node) {
        return Checks.awaitStatus(node).server().orElseThrow().timeline();
    }
}
