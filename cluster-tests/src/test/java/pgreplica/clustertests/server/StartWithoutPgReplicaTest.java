package pgreplica.clustertests.server;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.support.Guarantee.P2;
import static pgreplica.clustertests.support.Guarantee.P7;
import static pgreplica.clustertests.support.Guarantee.P8;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.SharedCluster;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.NodeStatus;
import pgreplica.harness.run.Account;

/** Another extension is installed by its instructions, or a tool replaces the settings, and the primary restarts. */
@Tag("cluster")
class StartWithoutPgReplicaTest {
    @Test
    @Guards(P2)
    @Tag("essential")
    void aFormerPrimaryTakesNoWrites() throws Exception {
        SharedCluster.use(cluster -> {
            var former = cluster.awaitPrimary();
            former.reconfigure(Map.of("shared_preload_libraries", "plpgsql"));
            former.sql("select pg_reload_conf()");
            Await.condition("check() says it beforehand", LIMIT, () -> former
                    .sql("select count(*) from pg_replica.check() where not ok and problem like '%lacks pg_replica%'")
                    .single().equals("1"), former::describe);

            former.stop();
            var primary = cluster.awaitPrimaryOtherThan(former);
            for (var settings : List.of(Map.of("shared_preload_libraries", "plpgsql"),
                    Map.of("pg_replica.nodes", "", "pg_replica.node_name", ""))) {
                former.reconfigure(settings);
                former.start().awaitAccepting(LIMIT);
                assertThat(former.processesTitled("pg_replica node")).isEmpty();
                assertThatThrownBy(() -> former.sql("create table taken_by_a_second_primary ()"))
                        .as("with " + settings).hasMessageContaining("read-only transaction");
                former.stop();
            }
            former.reconfigure(Map.of());
            assertThat(cluster.awaitPrimary()).isEqualTo(primary);
            former.start().awaitStreaming(LIMIT);
        });
    }

    /** The operator needs a server for something else, and takes it back later. */
    @Test
    @Guards({P7, P8})
    void aNodeThatHasTakenWritesAloneIsRefused() throws Exception {
        SharedCluster.use(cluster -> {
            // The removal of the file alone does no harm.
            var first = awaitGuarded(cluster.awaitPrimary());
            first.stop();
            Files.delete(signalOf(first));
            var former = cluster.awaitPrimaryOtherThan(first);
            first.start();
            cluster.awaitWhole();

            awaitGuarded(former).kill();
            var primary = cluster.awaitPrimaryOtherThan(former);
            var standby = cluster.others(primary).stream().filter(node -> node != former).findFirst().orElseThrow();
            writeAlone(former);
            assertRefusedUntilItHasFreshData(former);
            cluster.awaitWhole();

            primary.sql("select pg_replica.remove_node('" + standby + "')");
            awaitGuarded(standby).stop();
            // A removed node deletes its secret.
            Account.forServers().own(Files.copy(primary.files().secret(), standby.files().secret(),
                    StandardCopyOption.REPLACE_EXISTING));
            writeAlone(standby);
            Account.forServers().own(Files.createFile(signalOf(standby)));
            primary.sql("select pg_replica.add_node('" + standby + "')");
            assertRefusedUntilItHasFreshData(standby);
        });
    }

    /** A standby that was made from a copy of a primary's data. Its base backups would lack the file. */
    @Test
    @Guards(P2)
    void theFileOfAStandbyIsNoSocket() throws Exception {
        SharedCluster.use(cluster -> {
            var standby = cluster.others(cluster.awaitPrimary()).getFirst();
            var socket = standby.files().data().resolve("socket");
            try (var channel = ServerSocketChannel.open(StandardProtocolFamily.UNIX)) {
                channel.bind(UnixDomainSocketAddress.of(socket));
            }
            Files.move(socket, signalOf(standby), StandardCopyOption.ATOMIC_MOVE);
            Await.condition("it is a plain file", LIMIT, () -> Files.isRegularFile(signalOf(standby)),
                    standby::describe);
        });
    }

    /** Copying programs and pg_rewind cannot open a socket, and a backup by the group's user cannot read mode 0600. */
    @Test
    @Guards(P2)
    void theFileOfAPrimaryThatWasShutDownIsAPlainOne() throws IOException {
        try (var cluster = Cluster.of(1).create()) {
            var node = cluster.nodes().getFirst();
            Files.setPosixFilePermissions(node.files().data(), PosixFilePermissions.fromString("rwxr-x---"));
            node.start();
            cluster.awaitPrimary();
            Await.condition("a primary has the file", LIMIT, () -> Files.exists(signalOf(node)), node::describe);
            assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(signalOf(node))))
                    .isEqualTo("rw-r-----");
            node.stop();
            assertThat(signalOf(node)).isRegularFile().content().contains("until this file is removed");
            assertThat(startWithoutLibrary(node).isWritable()).isFalse();
        }
    }

    /** The assistant notes each timeline a moment after it has begun. */
    private static Node awaitGuarded(Node node) {
        var noted = "select pg_read_file('pg_replica.guarded', 0, 16, true)::int = max(timeline)"
                + " from pg_replica.history()";
        Await.condition(node + " has noted its timeline", LIMIT, () -> "t".equals(node.sql(noted).single()),
                node::describe);
        return node;
    }

    private static Path signalOf(Node node) {
        return node.files().data().resolve("standby.signal");
    }

    private static void writeAlone(Node node) throws IOException {
        Files.deleteIfExists(signalOf(node));
        // The server still has the cluster's synchronous_standby_names.
        startWithoutLibrary(node).sql("set synchronous_commit = local; create table written_alone as select 1");
        node.stop();
    }

    private static Node startWithoutLibrary(Node node) {
        node.reconfigure(Map.of("shared_preload_libraries", "plpgsql"));
        return node.start().awaitAccepting(LIMIT);
    }

    private static void assertRefusedUntilItHasFreshData(Node node) throws IOException {
        node.reconfigure(Map.of());
        for (int start = 0; start < 2; start++) {
            long mark = node.logMark();
            node.start().awaitLog("has run as a primary without pg_replica", mark, LIMIT);
            Await.condition(node + " has ended", LIMIT, () -> node.life() == NodeStatus.Life.DOWN, node::describe);
        }
        Files.deleteIfExists(signalOf(node));
        assertThat(startWithoutLibrary(node).sql("table written_alone").single()).isEqualTo("1");
        node.stop();
        node.wipeData();
        node.reconfigure(Map.of());
        node.start().awaitStreaming(LIMIT);
    }
}
