package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.Request;
import pgreplica.node.message.SyncWish;
import pgreplica.node.report.Publisher;

/** A cluster that cannot bear another failure looks so in check() and in the column attention. */
class RedundancyTest {
    private static final String NO_MAJORITY = "one more failure leaves no majority";

    private SmallCluster cluster;

    private void found(int size, SyncWish sync) {
        cluster = new SmallCluster(size, _ -> size, sync);
        cluster.run(8000);
    }

    private Action.Table published(String node, Action.Page page, String name) {
        return cluster.last(node, Action.Publish.class, publish -> publish.page() == page).orElseThrow().tables()
                .stream().filter(table -> table.name().equals(name)).findFirst().orElseThrow();
    }

    private List<String> attention(String node) {
        var members = published(node, Action.Page.MOVING, "members");
        return members.rows().stream().map(row -> row.get(members.columns().indexOf("attention"))).toList();
    }

    private List<String> problems(String node) {
        return published(node, Action.Page.SETTLED, "checks").rows().stream().filter(row -> row.get(2).equals("false"))
                .map(row -> row.getFirst() + ": " + row.get(3)).toList();
    }

    @Test
    void aDeadNodeOfThreeShowsAtOnceAndIsAProblemAfterTenSeconds() {
        found(3, SyncWish.OFF);
        assertThat(attention("n2")).containsOnly("");
        cluster.kill("n3");
        cluster.run(2000);
        assertThat(attention("n2").getFirst()).isEqualTo(NO_MAJORITY);
        assertThat(problems("n2")).isEmpty();
        cluster.run(130_000);
        for (var node : List.of("n1", "n2")) {
            assertThat(attention(node)).containsExactly(NO_MAJORITY, "", "last seen 2 min ago");
            assertThat(problems(node)).containsExactly("redundancy: without n3, " + NO_MAJORITY);
        }
        cluster.start("n3");
        cluster.run(3000);
        assertThat(attention("n1")).containsOnly("");
        assertThat(problems("n1")).isEmpty();
    }

    private void stall(String... nodes) {
        var end = cluster.member("n1").end;
        for (var node : nodes) cluster.member(node).confirms = _ -> end;
        cluster.member("n1").end = new Lsn(0x3000000);
    }

    @Test
    void commitsThatWaitForStalledStreamsShowOnAllNodes() {
        found(3, new SyncWish(SyncWish.Mode.QUORUM, 1));
        stall("n2", "n3");
        cluster.run(3000);
        assertThat(attention("n1")).containsExactly(
                "no WAL is confirmed by n2, n3; too few standbys stream, so commits wait", "its stream has stalled",
                "its stream has stalled");
        assertThat(attention("n2")).isEqualTo(attention("n1"));
        cluster.members.values().forEach(member -> member.confirms = flushed -> flushed);
        cluster.run(3000);
        for (var node : List.of("n1", "n2")) assertThat(attention(node)).containsOnly("");
    }

    @Test
    void stalledAsynchronousStreamsShowOnAllNodes() {
        found(3, SyncWish.OFF);
        stall("n2", "n3");
        cluster.run(20_000);
        for (var node : List.of("n1", "n2", "n3")) {
            assertThat(attention(node).getLast()).isEqualTo("its stream has stalled");
            assertThat(problems(node))
                    .containsExactly("redundancy: without n2, n3, no standby is ready for a switchover");
        }
    }

    @Test
    void fiveNodesBearASecondFailureAndNoThird() {
        found(5, SyncWish.OFF);
        cluster.kill("n5");
        cluster.run(15_000);
        assertThat(problems("n1")).isEmpty();
        cluster.kill("n4");
        cluster.run(15_000);
        assertThat(problems("n1")).containsExactly("redundancy: without n4, n5, " + NO_MAJORITY);
        cluster.kill("n3");
        cluster.run(15_000);
        assertThat(problems("n1")).singleElement().asString().startsWith("primary: ");
    }

    @Test
    void aLayoutWithoutRedundancyShowsAndIsNoProblem() {
        found(2, SyncWish.OFF);
        cluster.run(15_000);
        assertThat(attention("n1")).containsExactly(NO_MAJORITY, "");
        assertThat(problems("n1")).isEmpty();
    }

    @Test
    void aStandbyThatVotesAndDoesNotStreamIsMissingForCommits() {
        found(3, new SyncWish(SyncWish.Mode.QUORUM, 0));
        assertThat(attention("n1")).containsOnly("");
        cluster.crash("n3");
        cluster.run(15_000);
        assertThat(problems("n1")).containsExactly("redundancy: without n3, one more failure blocks commits");
    }

    @Test
    void aWitnessGoesByTheSyncModeOfThePrimary() {
        cluster = new SmallCluster(3);
        cluster.inside("n3", turn -> turn.settings = SmallCluster.asWitness(turn.settings));
        cluster.run(8000);
        for (var mode : SyncWish.Mode.values()) {
            for (var node : List.of("n1", "n2")) cluster.give(node, new Event.Configured(new SyncWish(mode, 0), false));
            cluster.run(8000);
            assertThat(attention("n3")).as("the operator has chosen the mode").isEqualTo(attention("n1"))
                    .containsOnly("");
            cluster.inside("n3", turn -> assertThat(Publisher.verdict(turn).rows().getFirst().get(1))
                    .isEqualTo(mode == SyncWish.Mode.QUORUM ? "Writes stop, because too few standbys are left."
                            : "n2 can take over."));
        }
    }

    @Test
    void replayShowsOnlyWhileItHasWalAndDoesNotAdvance() {
        found(3, SyncWish.OFF);
        cluster.member("n3").halfRecordBytes = 100;
        for (int i = 0; i < 2; i++) {
            cluster.run(25_000);
            assertThat(attention("n1")).containsOnly("");
            cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + 1000);
        }
        cluster.run(40_000);
        for (var node : List.of("n1", "n2", "n3"))
            assertThat(attention(node)).containsExactly("", "", "replay is paused or blocked");
        cluster.member("n3").halfRecordBytes = 0;
        cluster.run(5000);
        assertThat(attention("n1")).containsOnly("");
    }

    @Test
    void priorityPauseAndPendingRestartsShow() {
        found(3, SyncWish.OFF);
        for (var node : List.of("n2", "n3")) cluster.give(node, new Event.FailoverConfigured(0, 5000, -1, 0));
        cluster.give("n1", new Event.Requested(1, new Request.Pause(true)));
        cluster.change("n3", "shared_buffers");
        cluster.run(4000);
        assertThat(attention("n2")).containsExactly("no standby can take over; failover is paused", "",
                "pending restart: shared_buffers");
    }

    @Test
    void aFailoverSlotThatAHandoverLosesIsNamedBeforeAndInTheLog() {
        cluster = new SmallCluster(3);
        cluster.give("n3", new Event.FailoverConfigured(0, 5000, -1, 0));
        cluster.run(8000);
        cluster.give("n1", new Event.FailoverSlotsSeen(1));
        cluster.run(2000);
        var lacks = "n2 lacks 1 of the primary's 1 failover slots";
        assertThat(attention("n1")).containsExactly("", lacks, "");
        cluster.give("n1", Calls.request(1, "failover"));
        cluster.run(4000);
        assertThat(cluster.log).filteredOn(line -> line.contains(lacks)).hasSize(1);
    }
}
