package pgreplica.clustertests.rejoin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatNoException;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P7;
import static pgreplica.harness.Await.LIMIT;

import java.time.Duration;
import java.util.Random;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Loops;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.Writer;
import pgreplica.harness.bench.RejoinBench;

/** A former primary learns where the cluster went on without it before its server replays anything. */
@Tag("cluster")
class FormerPrimaryTest {
    private static final String SERVER_STARTS = "starting PostgreSQL";

    /**
     * The benchmark also rewinds a copy by hand, from a primary whose standby.signal is a socket and cannot be read.
     */
    @Test
    @Guards(P11)
    @Tag("essential")
    void anOperatorsOwnRewindTakesThePrimaryAsItsSource() {
        var version = String.valueOf(Cluster.of(3).majorVersion());
        assertThatNoException().isThrownBy(() -> RejoinBench.run(RejoinBench.Case.crash, 1, 0, "off", version));
    }

    /** Deposed while it was frozen, and then killed at any moment of its way back. */
    @Test
    @Guards({P7, P11})
    void aFormerPrimaryIsBackAfterOneStart() {
        try (var cluster = cluster()) {
            var former = cluster.awaitPrimary();
            var files = Checks.dataFileIdentity(former);
            long mark = depose(cluster, former, () -> former.freeze());
            former.thaw();
            former.awaitStreaming(LIMIT);
            assertThat(starts(former, mark)).as("starts of its server\n" + former.logSince(mark)).isEqualTo(1);
            assertThat(former.logSince(mark)).contains("where the cluster left timeline 2");
            assertThat(Checks.dataFileIdentity(former)).as("not cloned").isEqualTo(files);
            cluster.awaitWhole();

            var next = cluster.awaitPrimary();
            depose(cluster, next, () -> next.kill());
            killOnItsWay(next, 4);
            next.start().awaitStreaming(LIMIT);
            cluster.awaitWhole();
            Checks.allNodesIdentical(cluster);
        }
    }

    /** Nobody knows of a later timeline, and the others wait for this one. */
    @Test
    @Guards(P11)
    @Tag("turn")
    void afterAnOutageOfAllNobodyWaitsForAnAnswer() {
        try (var cluster = cluster()) {
            var former = cluster.awaitPrimary();
            cluster.startWriter().awaitRows(50).stop();
            // Last, or the others could elect one of them.
            cluster.others(former).forEach(Node::kill);
            former.kill();
            long mark = former.logMark();
            cluster.startAll();
            cluster.awaitWhole();
            assertThat(former.logSince(mark)).doesNotContain("without knowing whether")
                    .doesNotContain("where the cluster left");
            Checks.allNodesIdentical(cluster);
        }
    }

    /** A former primary waits for an answer for one election timeout: a busy machine needs more than a second. */
    private static Cluster cluster() {
        return Cluster.of(3).set("pg_replica.election_timeout", "3s").start();
    }

    /**
     * Deposes the primary under load, so that it mostly has WAL that nobody else got. Returns where its log ended when
     * it was on its way back.
     */
    private static long depose(Cluster cluster, Node primary, Runnable fault) {
        var load = cluster.startWriter(Writer.Options.following(cluster.nodes()).connections(4).pace(Duration.ZERO))
                .awaitRows(500);
        fault.run();
        cluster.awaitPrimaryOtherThan(primary);
        load.awaitRows(50).stop();
        return primary.logMark();
    }

    private static void killOnItsWay(Node node, int times) {
        long seed = Loops.SEED;
        var random = new Random(seed);
        for (int i = 0; i < times; i++) {
            long until = System.nanoTime() + random.nextLong(20, 1500) * 1_000_000;
            node.start();
            Await.condition("the moment of the kill, seed " + seed, Cluster.PRIMARY_LIMIT,
                    () -> System.nanoTime() >= until, () -> "");
            node.kill();
        }
    }

    private static long starts(Node node, long mark) {
        return node.logSince(mark).lines().filter(line -> line.contains(SERVER_STARTS)).count();
    }
}
