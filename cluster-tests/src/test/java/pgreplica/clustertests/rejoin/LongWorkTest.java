package pgreplica.clustertests.rejoin;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P7;
import static pgreplica.clustertests.support.Guarantee.P8;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.List;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.SlowWork;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.NodeStatus.Life;

/** While its Postgres is down for a clone or a rewind, a node votes, tells how far it is, and obeys its operator. */
@Tag("cluster")
class LongWorkTest {
    /** A killed primary is replaced in about a second; this machine has other things to do. */
    private static final Duration USUAL_FAILOVER = Await.scaled(Duration.ofSeconds(15));
    private static final Duration LOOK = Duration.ofMillis(500);

    /** A node that lost its state directory does not know its data any more, and is cloned. */
    @Test
    @Guards({P7, P8, P11})
    void aCloningNodeObeysVotesAndTellsItsProgress() {
        try (var cluster = Cluster.of(3).syncMode("off").set("pg_replica.clone_max_rate", "900MB").start()) {
            var source = cluster.awaitPrimary();
            source.sql("app", "create table bulk as select i, repeat('x', 200) from generate_series(1, 200000) i",
                    LIMIT);
            cluster.others(source).forEach(standby -> Checks.awaitReceived(standby, source));
            SlowWork.makeCopiesLong(source);
            var cloning = cluster.others(source).getFirst();
            var other = cluster.others(source).getLast();
            var files = Checks.dataFileIdentity(cloning);
            cloning.stop();
            cloning.wipeState();
            for (var way : List.of("TERM", "QUIT")) {
                SlowWork.startHeldClone(cloning, source);
                assertReloadChangesNothing(cloning, "pg_basebackup");
                assertStaysDownAfter(way, cloning);
                assertThat(Checks.dataFileIdentity(cloning)).as("the old data").isEqualTo(files);
                SlowWork.letCloneGoOn(source);
            }
            SlowWork.startHeldClone(cloning, source);
            assertThat(cloning.processesTitled("--no-sync --label=pg_replica clone --max-rate=921600"))
                    .as("programs that are not silent while they sync, and leave others some of the network")
                    .isNotEmpty();
            SlowWork.awaitBytesOfClone(other, cloning, source);
            assertThat(SlowWork.member(other, cloning)).containsEntry("state", "cloning").containsEntry("role", "down")
                    .containsEntry("voter", "t");
            assertThat(Checks.dataFileIdentity(cloning)).as("the old data").isEqualTo(files);

            var log = loseSourceOf(cloning, "pg_basebackup", source, other, cluster);
            assertThat(Checks.dataFileIdentity(cloning)).as("cloned").isNotEqualTo(files);
            assertThat(log.split("clones this node from node", -1)).as("once more\n" + log).hasSize(2);
        }
    }

    @Test
    @Guards({P7, P8, P11})
    @Tag("turn")
    void aRewindingNodeObeysVotesAndTellsItsProgress() {
        try (var cluster = Cluster.of(3).syncMode("off").start()) {
            var rewinding = cluster.awaitPrimary();
            var files = Checks.dataFileIdentity(rewinding);
            Checks.commitUnreplicated(rewinding, 20);
            rewinding.kill();
            var source = cluster.awaitPrimaryOtherThan(rewinding);
            var other = cluster.others(source).stream().filter(node -> node != rewinding).findFirst().orElseThrow();
            other.awaitStreaming(LIMIT);

            try (var held = new SlowWork.HeldRewind(source)) {
                rewinding.start();
                held.await();
                for (var way : List.of("INT", "KILL")) {
                    assertStaysDownAfter(way, rewinding);
                    held.forget();
                    rewinding.start();
                    held.await();
                }
                held.letGoOn();
                assertReloadChangesNothing(rewinding, "pg_rewind");
                SlowWork.awaitReason(other, rewinding, "rewind: rewinding", cluster);
                SlowWork.makeCopiesLong(source);
                held.freeze();
                SlowWork.awaitBytesOfRewind(other, rewinding, source);
            }
            assertThat(SlowWork.member(other, rewinding)).containsEntry("state", "rewinding")
                    .containsEntry("role", "down")
                    .containsEntry("voter", "t");

            // A half-rewound directory holds data of a primary that was lost, and pg_rewind cannot know which data.
            var log = loseSourceOf(rewinding, "pg_rewind", source, other, cluster);
            assertThat(log).contains("rewinding it failed half-way").doesNotContain("pg_rewind from node \"" + other)
                    .doesNotContain("cloning from");
            assertThat(Checks.dataFileIdentity(rewinding)).as("cloned").isNotEqualTo(files);
        }
    }

    /** The streams of standbys need one line of pg_hba.conf, a rewind another. Its data is not given up for that. */
    @Test
    @Guards({P7, P11})
    @Tag("turn")
    void aRewindThatIsDeniedWaitsForTheOperator() throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            var former = cluster.awaitPrimary();
            var files = Checks.dataFileIdentity(former);
            for (var node : cluster.others(former)) {
                Files.writeString(node.files().hba(),
                        "host postgres replicator all reject\n" + Files.readString(node.files().hba()));
                node.sql("select pg_reload_conf()");
            }
            Checks.commitUnreplicated(former, 20);
            former.kill();
            var next = cluster.awaitPrimaryOtherThan(former);
            long mark = former.logMark();
            former.start();
            Await.condition("more attempts than before a clone", LIMIT,
                    () -> former.logSince(mark).split("pg_hba.conf rejects", -1).length > 4, former::describe);
            SlowWork.awaitReason(next, former, "pg_hba.conf rejects", cluster);

            for (var node : cluster.others(former)) {
                node.reconfigure(Map.of());
                node.sql("select pg_reload_conf()");
            }
            former.awaitStreaming(LIMIT);
            assertThat(Checks.dataFileIdentity(former)).as("rewound, not cloned").isEqualTo(files);
        }
    }

    /**
     * Kills the primary that a job takes its data from, so that the election needs the vote of the node that runs the
     * job. Returns what that node logs from then on.
     */
    private static String loseSourceOf(Node working, String program, Node source, Node other, Cluster cluster) {
        var writer = cluster.startWriter().awaitRows(20);
        long mark = working.logMark();
        // Without its source the job is given up after some seconds, and an election may take longer.
        working.freezeTitled(program);
        long killed = source.kill();
        writer.awaitRowAfter(killed, node -> node.equals(other.name()), Cluster.PRIMARY_LIMIT);
        assertThat(writer.outageAfter(killed).orElseThrow().millis()).as("ms without acknowledged writes")
                .isLessThan((double) USUAL_FAILOVER.toMillis());
        assertThat(working.logSince(mark)).as("the voter's job ran through the election")
                .doesNotContain("has prepared the data directory");
        working.thaw();
        working.awaitStreaming(LIMIT);
        source.start();
        cluster.awaitWhole();
        writer.awaitRows(20).stop();
        Checks.allNodesIdentical(cluster);
        return working.logSince(mark);
    }

    /** Settings are read when the server starts; until then there is nothing to reload. */
    private static void assertReloadChangesNothing(Node node, String program) {
        Await.condition(node + " runs " + program, LIMIT, () -> !node.processesTitled(program).isEmpty(),
                node::describe);
        var before = node.processesTitled(program);
        node.signalPostmaster("HUP");
        Await.staysTrue(node + " works on", LOOK, () -> node.processesTitled(program).containsAll(before),
                node::describe);
    }

    private static void assertStaysDownAfter(String signal, Node node) {
        node.signalPostmaster(signal);
        Await.condition(node + " has ended", LIMIT, () -> node.life() == Life.DOWN, node::describe);
        Await.staysTrue(node + " stays down", LOOK, () -> node.life() == Life.DOWN, node::describe);
    }
}
