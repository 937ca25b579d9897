package pgreplica.clustertests.sites;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P2;
import static pgreplica.harness.Await.LIMIT;

import java.io.Closeable;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.clustertests.support.SentStatement;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Launch;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.wire.SqlFailure;

/** Nodes are listed by name. Names are looked up, and decide nothing (lessons 13 and 20). */
@Tag("cluster")
class NameServerTest {
    /** While the name server is silent, the known addresses stay valid, also for a node that restarts. */
    @Test
    @Guards({P2, P11})
    void aSilentNameServerIsNotMissed() throws IOException, SqlFailure {
        assumeTrue(Account.isRoot(), "mount namespaces need root");
        // Servers that look up who connects would keep the nodes waiting. check() cannot know that all names are of
        // this machine, so it wants the servers to listen for others.
        try (var cluster = Quorums.of(3).set("log_hostname", "on").set("listen_addresses", "*").create();
                var names = new SilentNameServer(cluster, Launch.PLAIN)) {
            cluster.startAll();
            var former = cluster.awaitWhole().awaitPrimary();
            cluster.prepareLedger();
            var writer = cluster.startWriter().awaitRows(50);

            names.forget();
            long killed = former.kill();
            var promoted = cluster.awaitPrimaryOtherThan(former);
            writer.awaitRowAfter(killed, node -> node.equals(promoted.name()), Cluster.PRIMARY_LIMIT);
            former.start().awaitStreaming(LIMIT);

            writer.stop();
            var told = "host \"" + former + ".test\" of node \"" + former + "\" cannot be looked up: ";
            Await.condition("check() names it", LIMIT, () -> problems(promoted).contains(told), promoted::describe);
            assertThat(promoted.log()).contains(told);
            promoted.freezeTitled("walsender");
            SentStatement.send(promoted, "create table waiting ()").awaitWaiting();
            promoted.kill();
            var next = cluster.awaitPrimaryOtherThan(promoted);
            promoted.start().awaitStreaming(LIMIT);
            assertThat(promoted.log()).contains("rewinding to " + next);
            names.remember();
            Await.condition("check() names it no more", LIMIT, () -> problems(next).isEmpty(),
                    () -> problems(next) + next.describe());
            cluster.awaitWhole();
            Checks.allNodesIdentical(cluster);
        }
    }

    private static String problems(Node node) {
        return String.join("; ", node.sql("select problem from pg_replica.check() where not ok").column(0));
    }

    /** A node comes back at another address. The others find it there, as a standby and as the primary. */
    @Test
    @Guards(P11)
    void aNodeThatMovedIsFound() throws IOException {
        assumeTrue(Account.isRoot(), "mount namespaces need root");
        try (var cluster = Cluster.of(3).create(); var names = new SilentNameServer(cluster, Launch.PLAIN)) {
            cluster.startAll();
            var primary = cluster.awaitWhole().awaitPrimary();
            cluster.prepareLedger();
            var moved = cluster.others(primary).getFirst();
            moved.stop();
            names.move(moved, "127.0.0.3");
            moved.start().awaitStreaming(LIMIT);
            primary.sql("select pg_replica.failover()");
            assertThat(cluster.awaitPrimaryOtherThan(primary)).as("it has the highest priority").isEqualTo(moved);
            cluster.awaitWhole();
        }
    }

    /** The first address of a host never answers, like an IPv6 address behind a firewall that knows only IPv4. */
    @Test
    @Guards(P11)
    void anAddressThatSwallowsEverythingIsNotInsistedOn() throws IOException {
        assumeTrue(Account.isRoot(), "mount namespaces need root");
        try (var cluster = Quorums.of(3).create();
                var names = new SilentNameServer(cluster, Launch.PLAIN);
                var _ = new Silence(cluster, "127.0.0.1")) {
            for (var node : cluster.nodes()) names.move(node, "127.0.0.3");
            names.alsoAt("127.0.0.1");
            cluster.startAll();
            var former = cluster.awaitWhole().awaitPrimary();
            former.kill();
            cluster.awaitPrimaryOtherThan(former).sql("create table written ()");
        }
    }

    /**
     * An address at which the kernel drops all that comes to the nodes' ports, because nobody empties the full queue.
     */
    private static final class Silence implements AutoCloseable {
        private final List<Closeable> sockets = new ArrayList<>();

        Silence(Cluster cluster, String address) throws IOException {
            for (var node : cluster.nodes()) {
                fill(new InetSocketAddress(address, node.spec().port()));
                fill(new InetSocketAddress(address, node.spec().raftPort()));
            }
        }

        private void fill(InetSocketAddress address) throws IOException {
            sockets.add(new ServerSocket(address.getPort(), 1, address.getAddress()));
            while (true) {
                var waiting = new Socket();
                sockets.add(waiting);
                try {
                    waiting.connect(address, 200);
                } catch (SocketTimeoutException full) {
                    return;
                }
            }
        }

        @Override
        public void close() throws IOException {
            for (var socket : sockets) socket.close();
        }
    }
}
