package pgreplica.clustertests.security;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.StandardCopyOption;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;

/** The connections of TLS on the Raft port outlast what happens to a node's processes. */
@Tag("cluster")
class RaftTlsTest {
    @Test
    @Guards({P11, P12})
    @Tag("turn")
    void itHoldsThroughANewSecretASwitchoverAndAClone() throws IOException {
        try (var cluster = Cluster.of(3).set("log_min_messages", "debug1").start()) {
            var first = cluster.awaitPrimary();
            var writer = cluster.startWriter().awaitRows(20);
            var term = termOf(first);
            var marks = cluster.nodes().stream().map(Node::logMark).toList();

            for (var node : cluster.nodes()) {
                var secret = node.files().secret();
                Files.copy(secret, secret.resolveSibling("secret.former"), StandardCopyOption.COPY_ATTRIBUTES);
                Files.writeString(secret, "the new secret of this cluster\n");
                SecretTest.reload(node);
            }
            for (var node : cluster.nodes()) {
                long mark = node.logMark();
                Files.delete(node.files().secret().resolveSibling("secret.former"));
                SecretTest.reload(node);
                node.awaitLog("speaks version 2", mark, LIMIT);
            }
            assertThat(termOf(first)).isEqualTo(term);

            // The last voter hands over on the connections that it has from the node worker.
            var second = cluster.others(first).getFirst();
            Checks.switchOver(first, second);
            assertThat(cluster.awaitPrimaryOtherThan(first)).isEqualTo(second);
            cluster.awaitWhole();
            // The voter child has connections of its own.
            assertThat(Checks.logOfRenewal(cluster, second, first))
                    .containsSubsequence("speaks version 2", "has prepared the data directory");
            writer.awaitRows(20).stop();

            assertThat(writer.acknowledgedButMissingFrom(second)).isEmpty();
            for (var node : cluster.nodes()) {
                assertThat(node.logSince(marks.get(cluster.nodes().indexOf(node)))).as(node.name())
                        .doesNotContain("TLS failed");
            }
        }
    }

    private static String termOf(Node node) {
        return node.sql("select term from pg_replica.status()").single();
    }
}
