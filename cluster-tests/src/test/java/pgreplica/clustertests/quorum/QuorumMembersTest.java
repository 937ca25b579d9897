package pgreplica.clustertests.quorum;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.clustertests.support.Guarantee.P7;
import static pgreplica.harness.Await.LIMIT;

import java.util.List;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.settings.SharedSettingsTest;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.clustertests.support.SentStatement;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.NodeStatus;
import pgreplica.harness.Writer;
import pgreplica.harness.run.Account;

/** The nodes that commits wait for and the nodes that elections ask are the same after every step. */
@Tag("cluster")
@Tag("quorum")
class QuorumMembersTest {

    @Test
    @Guards({P3, P7})
    @Tag("turn")
    void bothQuorumsNameTheSameNodesAfterEveryStep() {
        try (var cluster = Quorums.of(3).start()) {
            var n1 = cluster.awaitPrimary();
            Quorums.awaitOneMind(cluster, 1, cluster.others(n1));
            var writer = cluster.startWriter().awaitRows(50);

            var n3 = cluster.others(n1).get(1);
            n3.kill();
            writer.awaitRows(50);
            // A member that is away stays one: it may hold commits.
            assertThat(Quorums.named(Quorums.setting(n1))).contains(n3.name());
            n3.start();
            cluster.awaitWhole();
            Quorums.awaitOneMind(cluster, 1, cluster.others(n1));

            n1.kill();
            var promoted = cluster.awaitPrimaryOtherThan(n1);
            writer.awaitRows(20);
            n1.start();
            cluster.awaitWhole();
            Quorums.awaitOneMind(cluster, 1, cluster.others(promoted));

            promoted.sql("select pg_replica.failover()");
            var next = cluster.awaitPrimaryOtherThan(promoted);
            cluster.awaitWhole();
            Quorums.awaitOneMind(cluster, 1, cluster.others(next));

            // Other data under the same name is another member.
            var wiped = cluster.others(next).getFirst();
            var before = Quorums.setting(next);
            wiped.stop();
            wiped.wipeData();
            wiped.start();
            cluster.awaitWhole();
            Quorums.awaitOneMind(cluster, 1, cluster.others(next));
            assertThat(Quorums.setting(next)).isNotEqualTo(before);
            writer.awaitRows(20).stop();
            assertThat(writer.acknowledgedButMissingFrom(next)).isEmpty();
            Checks.allNodesIdentical(cluster);
        }
    }

    /**
     * One standby lost its state and is admitted anew, the other confirms nothing: commits wait for one all the same.
     */
    @Test
    @Guards({P3, P11})
    @Tag("long")
    void commitsStillWaitWhileANodeIsReadmitted() {
        try (var cluster = Quorums.of(3).start()) {
            var n1 = cluster.awaitPrimary();
            var forgetful = cluster.others(n1).getFirst();
            Quorums.awaitOneMind(cluster, 1, cluster.others(n1));
            var writer = cluster.startWriter().awaitRows(50);
            long mark = n1.logMark();
            // A primary whose commits wait for long hands over.
            n1.sql("select pg_replica.pause()");
            Quorums.stopReceiving(cluster.others(n1).get(1));
            forgetful.kill();
            forgetful.wipeState();
            forgetful.start();
            n1.awaitLog("removing voter " + forgetful, mark, LIMIT);
            n1.awaitLog(forgetful + " has joined, and votes from now on", mark, LIMIT);
            writer.awaitRowAfter(System.nanoTime(), node -> true, LIMIT);
            writer.awaitRows(20);
            assertThat(n1.logSince(mark)).doesNotContain("commits wait for no standby");
            n1.sql("select pg_replica.resume()");
            cluster.nodes().forEach(Quorums::thaw);
            cluster.awaitWhole();
            Quorums.awaitOneMind(cluster, 1, cluster.others(cluster.awaitPrimary()));
            writer.awaitRows(20).stop();
            assertThat(writer.acknowledgedButMissingFrom(cluster.awaitPrimary())).isEmpty();
        }
    }

    /** The mode changes in every order while clients write; commits acknowledged in a synchronous mode are kept. */
    @Test
    @Guards({P3, P11})
    @Tag("long")
    void theModeIsChangedUnderLoad() {
        try (var cluster = Cluster.of(3).start()) {
            var writer = cluster.startWriter(Writer.Options.following(cluster.nodes()).connections(4)).awaitRows(50);
            for (var mode : List.of("quorum", "off", "quorum_available", "quorum", "quorum_available", "off",
                    "quorum")) {
                Quorums.reconfigure(cluster, Map.of("pg_replica.sync_mode", mode));
                var primary = cluster.awaitPrimary();
                if (mode.equals("off")) {
                    Await.condition("commits wait for nobody", LIMIT, () -> Quorums.setting(primary).isEmpty(),
                            cluster::describe);
                } else {
                    Quorums.awaitOneMind(cluster, 1, cluster.others(primary));
                }
                Await.condition("status() says " + mode, LIMIT, () -> primary
                        .sql("select sync_mode from pg_replica.status()").single().equals(mode), cluster::describe);
                writer.awaitRows(50);
            }
            var primary = cluster.awaitPrimary();
            Quorums.stopReceiving(cluster.others(primary).getFirst());
            writer.awaitRows(50);
            primary.kill();
            cluster.nodes().forEach(Quorums::thaw);
            var promoted = cluster.awaitPrimaryOtherThan(primary);
            writer.awaitRows(20).stop();
            assertThat(writer.acknowledgedButMissingFrom(promoted)).isEmpty();
            primary.start();
            cluster.awaitWhole();
            Checks.allNodesIdentical(cluster);
        }
    }

    /** How many standbys a commit waits for, up and down under load; two of five nodes may be lost after any of it. */
    @Test
    @Guards({P3, P11})
    @Tag("long")
    void theNumberOfStandbysIsChangedUnderLoad() {
        try (var cluster = Quorums.of(5).start()) {
            var primary = cluster.awaitPrimary();
            Quorums.awaitOneMind(cluster, 2, cluster.others(primary));
            var writer = cluster.startWriter(Writer.Options.following(cluster.nodes()).connections(4)).awaitRows(50);
            for (int standbys : List.of(3, 4, 2, 4, 0, 3)) {
                Quorums.reconfigure(cluster, Map.of("pg_replica.sync_standbys", String.valueOf(standbys)));
                Quorums.awaitOneMind(cluster, Math.max(standbys, 2), cluster.others(cluster.awaitPrimary()));
                writer.awaitRows(50);
            }
            var lost = List.of(primary, cluster.others(primary).getFirst());
            lost.forEach(Node::kill);
            // Three of the set confirm a commit, and only two are left.
            Quorums.reconfigure(cluster, Map.of("pg_replica.sync_standbys", "2"));
            var promoted = cluster.awaitPrimaryOtherThan(primary);
            writer.awaitRows(20).stop();
            assertThat(writer.acknowledgedButMissingFrom(promoted)).isEmpty();
            lost.forEach(Node::start);
            cluster.awaitWhole();
            Quorums.awaitOneMind(cluster, 2, cluster.others(cluster.awaitPrimary()));
            Checks.allNodesIdentical(cluster);
        }
    }

    /** One standby streams and cannot vote, the other votes and cannot stream: together they are enough. */
    @Test
    @Guards({P3, P11})
    @Tag("long")
    void dataLinkAndControlLinkMayFailSeparately() {
        assumeTrue(Account.isRoot(), "network namespaces need root");
        try (var cluster = Quorums.of(3).set("wal_receiver_timeout", "3s").namespaces().start()) {
            var n1 = cluster.awaitPrimary();
            var streams = cluster.others(n1).get(0);
            var votes = cluster.others(n1).get(1);
            Quorums.awaitOneMind(cluster, 1, cluster.others(n1));
            var writer = cluster.startWriter().awaitRows(50);
            cluster.cutControl(streams);
            cluster.cutData(votes);
            writer.awaitRows(100);
            Await.condition("n1 says who is not heard", LIMIT, () -> state(n1, streams).equals("unreachable"),
                    cluster::describe);
            Await.condition(votes + " says that it cannot stream", LIMIT,
                    () -> !state(votes, votes).equals("streaming"),
                    cluster::describe);
            cluster.heal();
            cluster.awaitWhole();
            Quorums.awaitOneMind(cluster, 1, cluster.others(cluster.awaitPrimary()));
            writer.awaitRows(20).stop();
            assertThat(writer.acknowledgedButMissingFrom(cluster.awaitPrimary())).isEmpty();
            Checks.allNodesIdentical(cluster);
        }
    }

    /**
     * Nobody can stream from the primary, everybody hears it: another node takes over that the others can stream from.
     */
    @Test
    @Guards({P3, P11})
    @Tag("turn")
    void aPrimaryThatNobodyCanStreamFromHandsOver() {
        assumeTrue(Account.isRoot(), "network namespaces need root");
        try (var cluster = Quorums.of(3).namespaces().start()) {
            var n1 = cluster.awaitPrimary();
            Quorums.awaitOneMind(cluster, 1, cluster.others(n1));
            var writer = cluster.startWriter().awaitRows(50);
            long cut = cluster.cutData(n1);
            Await.condition("status() says that commits wait", LIMIT,
                    () -> Quorums.syncState(n1).contains("commits wait")
                            || n1.status().role() != NodeStatus.Role.PRIMARY,
                    cluster::describe);
            var promoted = cluster.awaitPrimaryOtherThan(n1);
            writer.awaitRowAfter(cut, node -> node.equals(promoted.name()), LIMIT);
            cluster.heal();
            cluster.awaitWhole();
            writer.awaitRows(20).stop();
            assertThat(writer.acknowledgedButMissingFrom(cluster.awaitPrimary())).isEmpty();
            Checks.allNodesIdentical(cluster);
        }
    }

    /**
     * Without standbys quorum waits for them; quorum_available says so and goes on, and waits again when they are back.
     */
    @Test
    @Guards({P3, P11})
    @Tag("turn")
    void onlyTheAvailableModeGoesOnWithoutStandbys() throws Exception {
        assumeTrue(Account.isRoot(), "network namespaces need root");
        try (var cluster = Quorums.of(3).syncMode("quorum_available").namespaces().start()) {
            var n1 = cluster.awaitPrimary();
            Quorums.awaitOneMind(cluster, 1, cluster.others(n1));
            var writer = cluster.startWriter().awaitRows(50);
            // This cuts all three links, and last the one to the remaining standby: commits wait only briefly after
            // that.
            cluster.cutData(cluster.others(n1).getFirst());
            long cut = cluster.cutData(n1);
            var waiting = SentStatement.send(n1, "create table waited (i int)").awaitWaiting();
            writer.awaitRowAfter(cut, node -> node.equals(n1.name()), LIMIT);
            assertThat(waiting.await()).as("what waited goes on").isEqualTo(SentStatement.Outcome.ACKNOWLEDGED);
            Await.condition("status() says that commits wait for nobody", LIMIT,
                    () -> Quorums.syncState(n1).equals("commits wait for no standby"), cluster::describe);
            writer.awaitRows(50);
            cluster.heal();
            cluster.awaitWhole();
            Quorums.awaitOneMind(cluster, 1, cluster.others(cluster.awaitPrimary()));
            writer.awaitRows(20).stop();
            assertThat(writer.acknowledgedButMissingFrom(cluster.awaitPrimary())).isEmpty();
            Checks.allNodesIdentical(cluster);
        }
    }

    /**
     * Two nodes with data and a witness: the survivor answers reads, and commits go on when the other one is back.
     */
    @Test
    @Guards({P3, P11})
    @Tag("turn")
    void aWitnessVotesAndHoldsNoData() throws Exception {
        try (var cluster = Quorums.of(3).create()) {
            var witness = cluster.node("n3");
            witness.reconfigure(Map.of("pg_replica.witness", "on"));
            cluster.startAll();
            var primary = cluster.awaitPrimary();
            var standby = cluster.nodes().stream().filter(node -> node != primary && node != witness).findFirst()
                    .orElseThrow();
            standby.awaitStreaming(LIMIT);
            cluster.prepareLedger();
            Await.condition("the quorum is the standby", LIMIT, () -> Quorums.named(Quorums.setting(primary))
                    .equals(new java.util.TreeSet<>(List.of(standby.name()))), cluster::describe);
            assertThat(witness.status().isStreamingStandby()).isFalse();
            assertThat(SharedSettingsTest.set(primary, "pg_replica.election_timeout", "1000"))
                    .anyMatch(notice -> notice.contains("n3: ") && notice.contains("use ALTER SYSTEM there"));
            var writer = cluster.startWriter().awaitRows(100);
            primary.kill();
            standby.awaitLog("rule 135", 0, LIMIT);
            Await.condition("the standby shows all commits", LIMIT,
                    () -> writer.acknowledgedButMissingFrom(standby).isEmpty(), standby::describe);
            standby.sql("app", "set session authorization app; select count(*) from ledger");
            primary.start();
            var next = cluster.awaitPrimary();
            writer.awaitRows(20).stop();
            assertThat(writer.acknowledgedButMissingFrom(next)).isEmpty();
            assertThat(primary.log()).doesNotContain("rewinding");
        }
    }

    private static String state(Node asked, Node about) {
        return asked.sql("select state from pg_replica.members() where node = '" + about.name() + "'").single();
    }
}
