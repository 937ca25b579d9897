package pgreplica.clustertests.switchover;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.clustertests.support.Guarantee.P2;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.clustertests.support.Guarantee.P4;
import static pgreplica.clustertests.support.Guarantee.P8;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.clustertests.support.SharedCluster;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;

/** Operators' requests beside failover(): a primary of their choice, a pause for their work, a new copy of the data. */
@Tag("cluster")
class OperatorsTest {
    /** Asked on a node that is neither the old nor the new primary, while clients write. */
    @Test
    @Guards({P2, P4})
    void theNamedNodeBecomesPrimaryAndNothingIsLost() throws Exception {
        SharedCluster.use(cluster -> {
            var first = cluster.awaitPrimary();
            var others = cluster.others(first);
            var writer = cluster.startWriter().awaitRows(100);
            for (var target : List.of(others.getLast(), others.getFirst(), first)) {
                var former = cluster.awaitPrimary();
                var third = cluster.others(target).stream().filter(other -> !other.name().equals(former.name()))
                        .findFirst().orElseThrow();
                assertThat(ask(third, "switchover('" + target + "')")).isEqualTo("node " + target + " is primary");
                assertThat(cluster.awaitPrimaryOtherThan(former)).isEqualTo(target);
                writer.awaitRows(50);
                cluster.awaitWhole();
            }
            writer.stop();
            assertThat(writer.acknowledgedButMissingFrom(first)).isEmpty();
            assertThat(ask(others.getFirst(), "switchover('" + first + "')")).as("it is primary already")
                    .isEqualTo(first + " is the primary");
            assertThatThrownBy(() -> ask(cluster.node("n1"), "switchover('dbé')"))
                    .hasMessageContaining("there is no node \"dbé\"");
        });
    }

    /** PostgreSQL stops the replay of a standby that has less than its primary reports, also outside of the cluster. */
    @Test
    @Guards(P11)
    void aStandbyOfTheOperatorsNeedsWhatTheOperatorPlanned() throws Exception {
        SharedCluster.use(cluster -> {
            var primary = cluster.awaitPrimary();
            assertThat(primary.sql(
                    "select current_setting('max_worker_processes')::int > 8 and "
                            + "current_setting('max_wal_senders')::int > 10")
                    .single()).as("the nodes have room of their own").isEqualTo("t");
            assertThat(Exec.run(primary.command("pg_controldata", "-D", primary.files().data().toString())).lines()
                    .map(line -> line.replaceAll(" +", " ")))
                    .contains("max_worker_processes setting: 8", "max_wal_senders setting: 10");
        });
    }

    /** B16: an operator works on the primary's machine, and nobody takes its place meanwhile. */
    @Test
    @Guards({P2, P4})
    @Tag("turn")
    void whilePausedTheLostPrimaryIsWaitedFor() {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitPrimary();
            var standbys = cluster.others(primary);
            var writer = cluster.startWriter().awaitRows(50);
            assertThat(ask(standbys.getFirst(), "pause()")).isEqualTo("automatic failover is paused");
            Await.condition("every node knows it", Cluster.PRIMARY_LIMIT,
                    () -> cluster.nodes().stream()
                            .allMatch(node -> node.sql("select paused from pg_replica.status()").single().equals("t")),
                    cluster::describe);

            primary.kill();
            Await.condition("somebody leads and waits", Cluster.PRIMARY_LIMIT,
                    () -> standbys.stream().anyMatch(node -> !node
                            .sql("select id from pg_replica.rules() where current and id = 84").values().isEmpty()),
                    cluster::describe);
            assertThat(cluster.writableNodes()).isEmpty();
            primary.start();
            assertThat(cluster.awaitPrimary().name()).isEqualTo(primary.name());
            writer.awaitRows(50).stop();
            assertThat(writer.acknowledgedButMissingFrom(primary)).as("it alone may have had them").isEmpty();

            assertThat(ask(primary, "resume()")).isEqualTo("automatic failover is on");
            cluster.awaitWhole();
            primary.kill();
            cluster.awaitPrimaryOtherThan(primary);
        }
    }

    @Test
    @Guards({P8, P12})
    void aStandbyTakesANewCopyOfTheData() throws Exception {
        SharedCluster.use(cluster -> {
            var primary = cluster.awaitPrimary();
            cluster.awaitWhole();
            var standby = cluster.others(primary).getFirst();
            var files = Checks.dataFileIdentity(standby);
            long asked = standby.logMark();
            var answer = standby.sql("select pg_replica.reinit('" + standby.name() + "'), pg_sleep(0.2)").values()
                    .getFirst();
            assertThat(answer).as("its server restarts for it")
                    .startsWith(standby.name() + " takes a new copy of the data");
            standby.awaitLog("] following " + primary.name(), asked, LIMIT);
            cluster.awaitWhole();
            assertThat(Checks.dataFileIdentity(standby)).as("its files are others").isNotEqualTo(files);
            Checks.allNodesIdentical(cluster);
            assertThatThrownBy(() -> ask(standby, "reinit('" + primary.name() + "')"))
                    .hasMessageContaining("it is the primary");
        });
    }

    /**
     * While clients write a server goes for good, and a new one of its name comes. Here the lists of the others change,
     * too.
     */
    @Test
    @Guards({P2, P11})
    @Tag("turn")
    void aServerIsTakenOutAndAnotherTakenIn() {
        try (var cluster = Cluster.of(3).start()) {
            cluster.awaitWhole();
            var all = cluster.nodes();
            var leaving = cluster.others(cluster.awaitPrimary()).getLast();
            var staying = cluster.others(leaving);
            var writer = cluster.startWriter().awaitRows(50);
            assertThat(ask(leaving, "remove_node('" + leaving.name() + "')"))
                    .isEqualTo(leaving.name() + " is not of the cluster any more");
            Await.condition("it streams no more", Cluster.PRIMARY_LIMIT, () -> leaving
                    .sql("select state from pg_replica.status()").single().equals("removed"), cluster::describe);
            leaving.stop();
            for (var node : staying) restartListing(cluster, node, staying);
            writer.awaitRows(50);
            assertThat(staying.getFirst().sql("select count(*) from pg_replica.members()").single()).isEqualTo("2");
            Await.condition("nobody keeps a slot for it", Cluster.PRIMARY_LIMIT,
                    () -> staying.stream().allMatch(
                            node -> node.sql("select count(*) from pg_replication_slots").single().equals("1")),
                    cluster::describe);

            leaving.wipeData();
            leaving.wipeState();
            leaving.start();
            for (var node : staying) restartListing(cluster, node, all);
            assertThat(ask(staying.getFirst(), "add_node('" + leaving.name() + "')"))
                    .isEqualTo(leaving.name() + " may join the cluster");
            cluster.awaitWhole();
            writer.awaitRows(50).stop();
            Checks.allNodesIdentical(cluster);
        }
    }

    /** While clients write, with new lists everywhere. Here its port is another one. */
    @Test
    @Guards({P2, P11})
    @Tag("long")
    void aServerMovesToAnotherAddress() throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var moving = cluster.others(primary).getFirst();
            var restarted = cluster.others(primary).getLast();
            var writer = cluster.startWriter().awaitRows(50);
            var before = moving.spec().listed();
            var list = String.join(",", cluster.nodes().stream().map(node -> node.spec().listed()).toList())
                    .replace(before, before.replaceAll("/.*", "/" + freePort()));
            for (var node : cluster.nodes()) node.reconfigure(Map.of("pg_replica.nodes", list));

            restarted.restart();
            restarted.awaitStreaming(LIMIT);
            ask(primary, "switchover('" + restarted.name() + "')");
            primary.awaitStreaming(LIMIT);
            moving.restart();
            cluster.awaitWhole();
            writer.awaitRows(50).stop();
            assertThat(cluster.awaitPrimary()).isEqualTo(restarted);
            assertThat(writer.acknowledgedButMissingFrom(restarted)).isEmpty();
        }
    }

    private static int freePort() throws IOException {
        try (var socket = new ServerSocket(0)) {
            return socket.getLocalPort();
        }
    }

    /** The server was taken off the lists first, and counts for every majority until it is taken out. */
    @Test
    @Guards(P11)
    @Tag("long")
    void aServerThatIsOnNoListAnyMoreCanBeTakenOut() {
        try (var cluster = Cluster.of(3).start()) {
            cluster.awaitWhole();
            var gone = cluster.others(cluster.awaitPrimary()).getLast();
            var staying = cluster.others(gone);
            gone.stop();
            for (var node : staying) restartListing(cluster, node, staying);
            var asked = staying.getFirst();
            var missing = "select string_agg(node, ', ') from pg_replica.members() where voter and state = "
                    + "'unreachable'";
            assertThat(asked.sql(missing).single()).isEqualTo(gone.name());
            assertThat(ask(asked, "remove_node('" + gone.name() + "')"))
                    .isEqualTo(gone.name() + " is not of the cluster any more");
            Await.condition("it counts no more", Cluster.PRIMARY_LIMIT, () -> asked.sql(missing).single() == null,
                    cluster::describe);
        }
    }

    /**
     * Follows docs/troubleshooting.md: one node of three is left, and the other two come back after they were given up.
     */
    @Test
    @Guards({P2, P3, P8})
    @Tag("turn")
    void aSurvivorGoesOnAlone() throws IOException {
        try (var cluster = Cluster.of(3).configInside().syncMode("quorum").start()) {
            cluster.awaitWhole();
            var lost = cluster.awaitPrimary();
            var survivor = cluster.others(lost).getFirst();
            var other = cluster.others(lost).getLast();
            assertThatThrownBy(() -> ask(survivor, "force_new_cluster(true)"))
                    .hasMessageContaining("a majority is there");
            var writer = cluster.startWriter().awaitRows(50);
            writer.stop();
            other.kill();
            lost.kill();
            Await.condition("nobody else was heard lately", Cluster.PRIMARY_LIMIT, () -> canGoOnAlone(survivor),
                    cluster::describe);
            assertThat(ask(survivor, "force_new_cluster()")).contains("would go on alone");
            assertThat(ask(survivor, "force_new_cluster(true)")).contains("goes on alone");

            Await.condition("it is the primary, and waits for a standby", Cluster.PRIMARY_LIMIT, () -> survivor
                    .sql("select fence_reason from pg_replica.status()").single()
                    .contains("no quorum of standbys streams yet"), cluster::describe);
            survivor.reconfigure(Map.of("pg_replica.sync_mode", "off"));
            survivor.sql("select pg_reload_conf()");
            assertThat(cluster.awaitPrimary()).isEqualTo(survivor);
            var identity = Checks.dataFileIdentity(lost);
            lost.start();
            other.start();
            for (var node : List.of(lost, other)) {
                Await.condition(node + " knows that it was given up", Cluster.PRIMARY_LIMIT,
                        () -> node.status().extension()
                                .filter(told -> told.reason().contains("went on without this node")).isPresent(),
                        cluster::describe);
            }
            assertThat(cluster.nodes().stream().filter(node -> Checks.awaitStatus(node).isWritable()))
                    .containsExactly(survivor);
            assertThat(Checks.dataFileIdentity(lost)).as("for whoever misses something").isEqualTo(identity);

            lost.stop();
            Recipe.freshData(cluster, lost);
            lost.start();
            other.stop();
            var data = other.files().data();
            var disks = List.of(moveToAnotherDisk(other, data.resolve("pg_wal")), moveToAnotherDisk(other, data));
            Recipe.freshDataInPlace(cluster, other);
            other.start();
            cluster.awaitWhole();
            assertThat(disks).allSatisfy(disk -> assertThat(disk).as("the new data").isNotEmptyDirectory());
            assertThat(List.of(data, data.resolve("pg_wal"))).allMatch(Files::isSymbolicLink);
            assertThat(writer.acknowledgedButMissingFrom(survivor)).isEmpty();
            Checks.allNodesIdentical(cluster);
        }
    }

    private static Path moveToAnotherDisk(Node node, Path directory) throws IOException {
        var disk = node.files().home().resolve("large disk for " + directory.getFileName());
        Files.move(directory, disk);
        return Files.createSymbolicLink(directory, disk);
    }

    private static boolean canGoOnAlone(Node node) {
        try {
            return !ask(node, "force_new_cluster()").isEmpty();
        } catch (HarnessException refused) {
            return false;
        }
    }

    private static void restartListing(Cluster cluster, Node node, List<Node> listed) {
        node.reconfigure(
                Map.of("pg_replica.nodes", String.join(",", listed.stream().map(one -> one.spec().listed()).toList())));
        node.restart();
        cluster.awaitPrimary();
        Await.condition(node + " is in its place", LIMIT, () -> node.status().extension()
                .filter(told -> List.of("primary", "streaming").contains(told.state())).isPresent(), cluster::describe);
    }

    private static String ask(Node node, String request) {
        return node.sql("select pg_replica." + request).single();
    }
}
