package pgreplica.clustertests.replay;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P2;

import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Links;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;

/**
 * A standby receives the WAL segment in which its new primary's timeline began from the first byte, although it has
 * that part already, on the former timeline. Postgres reads the newer file wherever there is one, and gives up where it
 * ends: with half of it there, a standby could neither start nor be promoted.
 */
@Tag("cluster")
class HalfASegmentTest {
    private static final int FILLED = 2_000_000;

    private Cluster cluster;
    private Links links;

    @AfterEach
    void down() {
        links.close();
        cluster.close();
    }

    @Test
    @Guards(P11)
    void aStandbyWithHalfASegmentStarts() {
        var primary = primaryOfHalfASegment();
        var standby = cluster.others(primary).getLast();
        standby.kill();
        standby.start().awaitAccepting(Cluster.PRIMARY_LIMIT);
        connectAndCompare(primary);
    }

    @Test
    @Guards({P2, P11})
    @Tag("essential")
    void aStandbyWithHalfASegmentIsPromoted() {
        var primary = primaryOfHalfASegment();
        primary.kill();
        cluster.awaitPrimaryOtherThan(primary);
        cluster.others(primary).forEach(node -> assertThat(node.log()).as("log of " + node)
                .doesNotContain("PANIC", "its promotion failed"));
        primary.start();
        connectAndCompare(primary);
    }

    private Node primaryOfHalfASegment() {
        cluster = Cluster.of(3).syncMode("off").defaultSegments().create();
        links = new Links(cluster);
        links.between();
        cluster.startAll();
        var former = cluster.awaitWhole().awaitPrimary();
        var primary = cluster.others(former).getFirst();
        cluster.prepareLedger();
        Checks.beginSegment(cluster, FILLED);

        links.toServer(primary).silentAfter(FILLED / 2);
        long mark = former.logMark();
        former.sql("select pg_replica.switchover('" + primary + "')");
        cluster.awaitPrimaryOtherThan(former);
        // After its restart it streams the old timeline's segment again, and turns to the new one when that is cut.
        former.awaitLog("started streaming WAL", mark, Cluster.PRIMARY_LIMIT);
        links.toServer(primary).silentAfter(FILLED / 2);
        cluster.others(primary).forEach(standby -> awaitHalf(standby, primary));
        links.toServer(primary).silentAfter(0);
        return primary;
    }

    private void connectAndCompare(Node silent) {
        links.toServer(silent).silentAfter(Long.MAX_VALUE);
        cluster.awaitWhole();
        Checks.allNodesIdentical(cluster);
    }

    private static void awaitHalf(Node node, Node primary) {
        int timeline = Checks.awaitStatus(primary).server().orElseThrow().timeline();
        node.awaitAccepting(Cluster.PRIMARY_LIMIT);
        Await.condition(node + " has half a segment", Cluster.PRIMARY_LIMIT, () -> node.sql(
                "select coalesce(max(written_lsn - receive_start_lsn), 0) between 1 and " + FILLED
                        + " from pg_stat_wal_receiver where receive_start_tli = " + timeline)
                .single().equals("t"), node::describe);
    }
}
