package pgreplica.clustertests.failover;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P2;
import static pgreplica.clustertests.support.Guarantee.P4;

import java.time.Duration;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Links;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.NodeStatus;
import pgreplica.harness.Writer;

/** Servers in several places: a message between two of them takes its time (lesson 18). */
@Tag("cluster")
class FarApartTest {
    /** A quarter of the election timeout from a question to its answer, between servers as between their workers. */
    @Test
    @Guards({P2, P4, P11})
    @Tag("long")
    void aQuarterOfTheElectionTimeoutApart() {
        try (var cluster = Cluster.of(3).create(); var links = new Links(cluster)) {
            var first = startFarApart(cluster, links, Duration.ofMillis(125));
            var writer = cluster.startWriter().awaitRows(50);
            awaitCalm(cluster, first, Duration.ofSeconds(5));
            var second = handOver(cluster, first, writer);
            cluster.awaitWhole();

            long killed = second.kill();
            var third = cluster.awaitPrimaryOtherThan(second);
            writer.awaitRowAfter(killed, node -> node.equals(third.name()), Cluster.PRIMARY_LIMIT);
            second.start();
            cluster.awaitWhole();
            writer.awaitRows(20).stop();
            Checks.allNodesIdentical(cluster);
        }
    }

    /** All limits follow from the one setting: a handshake takes two answers, a connection of Postgres four. */
    @Test
    @Guards({P2, P11})
    void aLongElectionTimeoutIsEnough() {
        try (var cluster = Cluster.of(3).set("pg_replica.election_timeout", "6s").create();
                var links = new Links(cluster)) {
            var first = startFarApart(cluster, links, Duration.ofMillis(700));
            // Each commit takes a round trip.
            var writer = cluster.startWriter(Writer.Options.following(cluster.nodes()).connections(8)
                    .statementLimit(Duration.ofSeconds(10))).awaitRows(50);
            awaitCalm(cluster, first, Duration.ofSeconds(10));
            handOver(cluster, first, writer);
            writer.awaitRows(20).stop();
        }
    }

    private static Node startFarApart(Cluster cluster, Links links, Duration oneWay) {
        links.between();
        cluster.startAll();
        cluster.awaitWhole();
        cluster.prepareLedger();
        // The links drop what is under way and may cause a failover, which loses a table that no standby has yet.
        Checks.allNodesIdentical(cluster);
        links.lengthen(oneWay);
        cluster.awaitWhole();
        return cluster.awaitPrimary();
    }

    private static void awaitCalm(Cluster cluster, Node primary, Duration span) {
        long term = term(Checks.awaitStatus(primary));
        Await.staysTrue("nobody campaigns, and the lease does not end", span, () -> {
            var status = Checks.awaitStatus(primary);
            return term(status) == term && status.isWritable();
        }, cluster::describe);
    }

    private static Node handOver(Cluster cluster, Node former, Writer writer) {
        former.sql("select pg_replica.failover()");
        var next = cluster.awaitPrimaryOtherThan(former);
        writer.awaitRowAfter(System.nanoTime(), node -> node.equals(next.name()), Cluster.PRIMARY_LIMIT);
        assertThat(writer.acknowledgedButMissingFrom(next)).as("lost by a handover").isEmpty();
        return next;
    }

    private static long term(NodeStatus status) {
        return status.extension().orElseThrow().term();
    }
}
