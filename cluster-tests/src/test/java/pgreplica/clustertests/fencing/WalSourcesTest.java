package pgreplica.clustertests.fencing;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.clustertests.support.Guarantee.P6;
import static pgreplica.clustertests.support.Guarantee.P7;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.clustertests.support.SharedCluster;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/** WAL comes from the primary that the cluster appointed, and from nowhere else. */
@Tag("cluster")
class WalSourcesTest {
    /** Later the node is started anew because it does not reach its new primary, and that would end the stream too. */
    private static final Duration SEALED = Duration.ofSeconds(2);
    private static final String SENDERS = "select application_name from pg_stat_replication";

    /** Safety rule A7: nothing ends the former primary's side of the streams, its worker and its watchdog hang. */
    @Test
    @Guards(P6)
    void aStandbyThatVotedReceivesNothingMoreFromTheFormerPrimary() {
        try (var cluster = Cluster.of(3).start()) {
            var former = cluster.awaitPrimary();
            assertThat(former.sql(SENDERS).column(0)).as("who streams from " + former).hasSize(2);
            former.freezeTitled("pg_replica watchdog");
            former.freezeWorker();
            cluster.awaitPrimaryOtherThan(former);
            Await.condition("nobody streams from " + former, SEALED, () -> former.sql(SENDERS).values().isEmpty(),
                    () -> former.sql(SENDERS).values() + "\n" + cluster.describe());
        }
    }

    /**
     * Safety rule B18. A standby that names itself after a node is let in by exactly that name, and only by the
     * primary.
     */
    @Test
    @Guards({P3, P6})
    void onlyNamesOfTheClusterAreAdmitted() throws Exception {
        SharedCluster.use(cluster -> {
            var primary = cluster.awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            var name = primary.sql(SENDERS).column(0).getFirst();
            assertThat(connect(cluster, primary, name)).as("the name of a standby").contains("systemid");
            assertThat(connect(cluster, standby, name)).as("the same, but not at the primary")
                    .contains("does not admit replication connection \"" + name + "\"", "not serving as the primary");
            for (var unknown : List.of(name + "9", name.replaceAll("_t\\d+", ""), "other_i1_t1")) {
                assertThat(connect(cluster, primary, unknown)).as(unknown).contains("has not admitted this name");
            }

            assertThat(connect(cluster, primary, primary + "_import", "database")).as("a subscriber")
                    .contains("systemid");
            assertThat(connect(cluster, primary, name, "database"))
                    .as("a subscriber that would count as a standby (P3)")
                    .contains("only nodes have names of this form");

            assertThat(connect(cluster, standby, "backup")).as("a backup").contains("systemid");
            Quorums.reconfigure(cluster, Map.of("pg_replica.allow_other_replication", "off"));
            Await.condition("no backup is let in any more", LIMIT,
                    () -> connect(cluster, standby, "backup").contains("pg_replica.allow_other_replication is off"),
                    standby::describe);
            assertThat(connect(cluster, primary, name)).as("the name of a standby").contains("systemid");
            Quorums.reconfigure(cluster, Map.of());
        });
    }

    @Test
    @Guards(P6)
    @Tag("turn")
    void aStandbyDoesNotLogTheRefusalOfATrialLogin() throws Exception {
        try (var cluster = Cluster.of(3).start()) {
            var standby = cluster.others(cluster.awaitPrimary()).getFirst();
            cluster.others(standby).forEach(Node::kill);
            standby.stop();
            standby.start();
            var refusal = "does not admit replication connection \"%s\"";
            for (var name : List.of("pg_replica_clone", "pg_replica_rewind")) {
                var ofNode = name + " user=replicator passfile=" + standby.files().passfile();
                Await.condition(name + " is refused", LIMIT,
                        () -> connect(cluster, standby, ofNode).contains(refusal.formatted(name)), standby::describe);
            }
            assertThat(standby.log()).contains(refusal.formatted("pg_replica_rewind"))
                    .doesNotContain(refusal.formatted("pg_replica_clone"));
        }
    }

    private static String connect(Cluster cluster, Node node, String name) {
        return connect(cluster, node, name, "true");
    }

    private static String connect(Cluster cluster, Node node, String name, String replication) {
        var target = node.superuser("postgres");
        return Exec.attempt(cluster.blueprint().install().command("psql", "-X", "-c", "IDENTIFY_SYSTEM",
                "host=" + target.host() + " port=" + target.port() + " user=" + target.user()
                        + " dbname=postgres replication=" + replication + " application_name=" + name))
                .output();
    }

    /** Safety rule B2: an archive can hold what the cluster abandoned. */
    @Test
    @Guards({P6, P7})
    void anArchiveIsNeverAsked() throws IOException {
        try (var cluster = Cluster.of(3).create()) {
            var asked = directory(cluster.nodes().getFirst());
            for (var node : cluster.nodes()) {
                node.reconfigure(Map.of("restore_command", "touch " + asked + "/" + node + "-%f; false"));
            }
            cluster.startAll();
            var former = cluster.awaitWhole().awaitPrimary();
            former.kill();
            cluster.awaitPrimaryOtherThan(former);
            former.start().awaitStreaming(LIMIT);
            assertThat(asked).as("what an archive was asked for").isEmptyDirectory();
        }
    }

    /** Safety rule B2: of a promotion that did not happen the next start finds a history that leads nowhere. */
    @Test
    @Guards({P7, P11})
    void aPromotionThatDidNotHappenLeavesNothing() throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            var standby = cluster.others(cluster.awaitPrimary()).getFirst();
            standby.stop();
            var left = Files.writeString(standby.files().data().resolve("pg_wal/00000009.history"),
                    "# pg_replica placeholder: timeline 9 was never used; it only keeps the number.\n"
                            + "8\t0/1\tplaceholder of pg_replica\n");
            Account.forServers().own(left);
            standby.start().awaitStreaming(LIMIT);
            assertThat(left).doesNotExist();
        }
    }

    private static Path directory(Node node) throws IOException {
        var directory = Files.createDirectory(node.files().home().resolve("asked"));
        Account.forServers().own(directory);
        return directory;
    }
}
