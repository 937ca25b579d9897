package pgreplica.clustertests.install;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P2;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.net.ServerSocket;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;

/** A server joins, moves and leaves while clients write, and nobody edits a file or restarts anything on the others. */
@Tag("cluster")
class AddedServerTest {
    private static final String NAMES = "select string_agg(node, ' ' order by node) from pg_replica.members()";

    @Test
    @Guards({P2, P11})
    void theOthersLearnOfIt() throws IOException {
        try (var cluster = Cluster.of(4).create()) {
            var added = cluster.nodes().getLast();
            var others = cluster.others(added);
            var list = list(others);
            for (var node : others) node.reconfigure(Map.of("pg_replica.nodes", list));
            others.forEach(Node::start);
            var primary = cluster.awaitPrimary();
            for (var node : cluster.others(primary))
                if (node != added) node.awaitStreaming(LIMIT);
            cluster.prepareLedger();
            var writer = cluster.startWriter().awaitRows(50);
            var processes = others.stream().map(Node::postmaster).toList();

            // It calls itself by a host name. The others look names up every 30 s, unless they have a reason.
            var byName = added.spec().listed().replace(added.spec().host(), "localhost");
            added.reconfigure(Map.of("pg_replica.nodes", list + "," + byName));
            added.start();
            Await.condition("the new one is reached", Await.scaled(Duration.ofSeconds(15)),
                    () -> primary.sql(NAMES + " where state <> 'unreachable'").single().contains(added.name()),
                    cluster::describe);
            Await.condition("the new one votes", LIMIT,
                    () -> primary.sql(NAMES + " where voter").single().contains(added.name()),
                    cluster::describe);
            // The one that has just come may be needed for a majority, and the others must know where it is.
            primary.kill();
            cluster.awaitPrimaryOtherThan(primary);
            primary.start();
            cluster.awaitWhole();
            assertThat(cluster.others(primary).stream().filter(others::contains).map(Node::postmaster))
                    .as("nobody else was restarted").isSubsetOf(processes);
            assertThat(primary.sql("show pg_replica.nodes").single()).isEqualTo(list);

            var before = added.spec().listed();
            added.reconfigure(Map.of("pg_replica.nodes", list + "," + before.replaceAll("/.*", "/" + freePort())));
            added.restart();
            cluster.awaitWhole();

            // The added one may have been the primary until its restart.
            var next = cluster.awaitPrimaryOtherThan(added);
            assertThat(next.sql("select pg_replica.remove_node('" + added.name() + "')").single())
                    .isEqualTo(added.name() + " is not of the cluster any more");
            added.stop();
            for (var node : others)
                Await.condition(node + " has forgotten it", Cluster.PRIMARY_LIMIT,
                        () -> !node.sql(NAMES).single().contains(added.name()), cluster::describe);
            assertThat(next.sql("select pg_replica.add_node('" + added.name() + "')").single())
                    .isEqualTo(added.name() + " may join the cluster");
            added.start();
            cluster.awaitWhole();
            writer.awaitRows(50).stop();
            Checks.allNodesIdentical(cluster);
        }
    }

    private static String list(List<Node> nodes) {
        return nodes.stream().map(node -> node.spec().listed()).collect(Collectors.joining(","));
    }

    private static int freePort() throws IOException {
        try (var socket = new ServerSocket(0)) {
            return socket.getLocalPort();
        }
    }
}
