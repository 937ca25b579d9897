package pgreplica.clustertests.failover;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P5;
import static pgreplica.clustertests.support.Guarantee.P7;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;

/** Each promotion has a timeline of its own, and all nodes tell the same story of it. */
@Tag("cluster")
class TimelineTest {
    @Test
    @Guards({P5, P7})
    @Tag("long")
    void noTwoPromotionsShareATimeline() throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            var timelines = new ArrayList<Integer>();
            timelines.add(timeline(cluster.awaitPrimary()));
            for (int round = 0; round < 6; round++) {
                cluster.startWriter().awaitRows(10).stop();
                var former = cluster.awaitPrimary();
                former.kill();
                var promoted = cluster.awaitPrimaryOtherThan(former);
                timelines.add(timeline(promoted));
                // In turns, the next round begins at once or when the former primary streams.
                former.start();
                if (round % 2 == 0) former.awaitStreaming(LIMIT);
            }
            cluster.awaitWhole();
            assertThat(timelines).doesNotHaveDuplicates().isSorted();
            assertHistoriesAgree(cluster);
        }
    }

    /**
     * With an archive, a promotion renames the last segment of the former timeline to .partial. A standby that has
     * missed two promotions within one segment asks for that very file.
     */
    @Test
    @Guards({P7, P11})
    void aStandbyThatMissedTwoPromotionsComesBack() {
        // The reason is shown for three election timeouts, until the standby is cloned.
        try (var cluster = Cluster.of(3).set("archive_mode", "on").set("archive_command", "true").defaultSegments()
                .set("pg_replica.election_timeout", "2s").start()) {
            var first = cluster.awaitPrimary();
            var away = cluster.others(first).getLast();
            away.stop();
            first.sql("app", "create table missed ()");
            // A shutdown would begin a new segment.
            for (int round = 0; round < 2; round++) {
                var primary = cluster.awaitPrimary();
                var standby = cluster.others(primary).stream().filter(node -> !node.equals(away)).findFirst();
                Checks.awaitReceived(standby.orElseThrow().awaitStreaming(LIMIT), primary);
                primary.kill();
                primary.start();
            }
            var last = cluster.awaitPrimary();
            last.sql("app", "create table later ()");
            away.start();
            Await.condition("members() says why " + away + " does not stream", LIMIT,
                    () -> last.sql("select reason from pg_replica.members() where node = '" + away + "'").values()
                            .toString().contains("has already been removed"),
                    cluster::describe);
            cluster.awaitWhole();
            Checks.allNodesIdentical(cluster);
        }
    }

    /** Every promotion takes longer than the 30 election timeouts after which another node is tried. */
    @Test
    @Guards(P11)
    @Tag("long")
    void aPromotionThatIsSlowOnEveryNodeEnds() {
        try (var cluster = Cluster.of(3).set("pg_replica.election_timeout", "400ms").start()) {
            var first = cluster.awaitWhole().awaitPrimary();
            for (var node : cluster.nodes()) {
                node.sql("alter system set recovery_end_command = 'sleep 15'");
                node.sql("select pg_reload_conf()");
            }
            first.sql("select pg_replica.failover()");
            Await.condition("a new primary accepts writes", Duration.ofMinutes(2), () -> cluster.nodes().stream()
                    .anyMatch(node -> node.log().matches("(?s).*rule 50.*writes are accepted here.*")),
                    cluster::describe);
            assertThat(cluster.nodes()).noneMatch(node -> node.log().contains("promotion failed"));
        }
    }

    /** The other standby lacks a commit, so only a restart of the server that hangs brings a primary back. */
    @Test
    @Guards(P11)
    @Tag("long")
    void aHungPromotionOnTheOnlyNodeWithAllCommitsIsRestarted() {
        try (var cluster = Cluster.of(3).syncMode("quorum").set("pg_replica.election_timeout", "1s").start()) {
            var first = cluster.awaitWhole().awaitPrimary();
            var ahead = cluster.others(first).getFirst();
            var behind = cluster.others(first).getLast();
            ahead.sql("alter system set recovery_end_command = 'if mkdir hung_once; then sleep 300; fi'");
            ahead.sql("select pg_reload_conf()");
            behind.stop();
            first.sql("create table last_commit()");
            long mark = ahead.logMark();
            first.kill();
            behind.start();
            ahead.awaitLog("writes are accepted here", mark, Duration.ofMinutes(2));
            assertThat(ahead.logSince(mark)).containsOnlyOnce("rule 50").contains("did not end");
            ahead.sql("insert into last_commit default values");
        }
    }

    /** A copy from a standby has neither the history files of earlier timelines nor their part of its first segment. */
    @Test
    @Guards({P7, P11})
    @Tag("turn")
    void aStandbyThatMissedTwoPromotionsComesBackToAPrimaryThatWasClonedSince() {
        try (var cluster = Cluster.of(5).defaultSegments().start()) {
            var first = cluster.awaitWhole().awaitPrimary();
            var others = cluster.others(first);
            var away = others.getLast();
            Checks.beginSegment(cluster, 1000);
            away.stop();
            var primary = first;
            for (var next : others.subList(0, 2)) {
                Checks.switchOver(primary, next);
                cluster.awaitPrimaryOtherThan(primary);
                primary.awaitStreaming(LIMIT);
                primary = next;
            }
            Checks.checkpoint(primary);
            // A copy begins at the last restartpoint of the standby that gives it.
            var replayed = "select pg_last_wal_replay_lsn() >= '" + primary.sql("select pg_current_wal_lsn()").single()
                    + "'";
            for (var standby : List.of(others.get(0), others.get(2))) {
                Await.condition(standby + " has the checkpoint", LIMIT,
                        () -> standby.sql(replayed).single().equals("t"), standby::describe);
                Checks.checkpoint(standby);
            }
            long mark = first.logMark();
            primary.sql("select pg_replica.reinit('" + first + "')");
            first.awaitLog("has prepared the data directory", mark, LIMIT).awaitStreaming(LIMIT);
            Checks.switchOver(primary, first);
            cluster.awaitPrimaryOtherThan(primary);

            mark = away.logMark();
            away.start().awaitLog("has prepared the data directory", mark, LIMIT);
            Checks.allNodesIdentical(cluster.awaitWhole());
        }
    }

    /** A primary that has shut down ends exactly at the fork. It goes on with the next timeline, without a clone. */
    @Test
    @Guards({P7, P11})
    void aPrimaryThatWasStoppedBeforeTwoPromotionsComesBack() {
        try (var cluster = Cluster.of(3).set("archive_mode", "on").set("archive_command", "true").defaultSegments()
                .start()) {
            var away = cluster.awaitWhole().awaitPrimary();
            away.stop();
            var second = cluster.awaitPrimaryOtherThan(away);
            var standby = cluster.others(second).stream().filter(node -> !node.equals(away)).findFirst();
            Checks.awaitReceived(standby.orElseThrow().awaitStreaming(LIMIT), second);
            second.kill();
            second.start();
            cluster.awaitPrimary().sql("app", "create table later ()");
            long mark = away.logMark();
            away.start();
            cluster.awaitWhole();
            assertThat(away.logSince(mark)).doesNotContain("clones this node");
            Checks.allNodesIdentical(cluster);
        }
    }

    /**
     * The node that is promoted first disappears with its timeline before any other learns of that. The next primary
     * takes another number, and the first one's WAL, which is on no other node, is rewound.
     */
    @Test
    @Guards({P5, P7})
    @Tag("essential")
    @Tag("turn")
    void aPromotionNobodyHeardOfKeepsItsTimelineForItself() throws IOException {
        assumeTrue(Account.isRoot(), "network namespaces need root");
        try (var cluster = Cluster.of(3).syncMode("off").namespaces().start()) {
            var founder = cluster.awaitPrimary();
            cluster.startWriter().awaitRows(20).stop();
            var survivors = cluster.others(founder);
            var marks = new TreeMap<String, Long>();
            survivors.forEach(node -> marks.put(node.name(), node.logMark()));
            founder.kill();
            var first = Await.value("a survivor promotes itself", Cluster.PRIMARY_LIMIT, () -> survivors.stream()
                    .filter(node -> node.logSince(marks.get(node.name())).contains(node + " is elected primary"))
                    .findFirst(),
                    cluster::describe);
            cluster.isolateCompletely(first);
            var files = Checks.dataFileIdentity(first);

            founder.start();
            var second = Await.value("another primary", Cluster.PRIMARY_LIMIT, () -> cluster.others(first).stream()
                    .filter(Node::isWritable).findFirst(), cluster::describe);
            Await.condition(first + " was promoted", Cluster.PRIMARY_LIMIT,
                    () -> first.sql("select pg_is_in_recovery()").single().equals("f"), cluster::describe);
            assertThat(timeline(second)).as("the second promotion's timeline").isNotEqualTo(timeline(first));
            assertThat(Await.value("somebody accepts writes", Cluster.PRIMARY_LIMIT,
                    () -> Optional.of(cluster.writableNodes()).filter(nodes -> !nodes.isEmpty()), cluster::describe))
                    .as("who accepts writes").hasSize(1);

            cluster.heal();
            first.awaitStreaming(LIMIT);
            cluster.awaitWhole();
            assertThat(Checks.dataFileIdentity(first)).as("rewound, not cloned").isEqualTo(files);
            assertThat(first.logSince(marks.get(first.name()))).as("it takes back what it wrote")
                    .containsAnyOf("rewinding to " + second, "where the cluster left timeline");
            assertHistoriesAgree(cluster);
            Checks.allNodesIdentical(cluster);
        }
    }

    private static void assertHistoriesAgree(Cluster cluster) throws IOException {
        var known = new TreeMap<String, String>();
        for (var node : cluster.nodes()) {
            try (var files = Files.list(node.files().data().resolve("pg_wal"))) {
                for (var file : files.filter(path -> path.toString().endsWith(".history")).toList()) {
                    var name = file.getFileName().toString();
                    // The reason in the last column is worded by the promoted server; number and LSN are facts.
                    var text = Files.readString(file).replaceAll("(?m)^(\\d+\\t\\S+)\\t.*$", "$1").strip();
                    assertThat(known.computeIfAbsent(name, key -> text)).as(name + " on " + node).isEqualTo(text);
                }
            }
        }
        assertThat(known).isNotEmpty();
    }

    private static int timeline(Node node) {
        return Checks.awaitStatus(node).server().orElseThrow().timeline();
    }
}
