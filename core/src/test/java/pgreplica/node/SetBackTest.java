package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.instance.DataIdentity;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.SyncWish;
import pgreplica.node.state.NodeState;

/** P5, P7: the machines come back from snapshots, and that of n3 knows promotions that the others have forgotten. */
class SetBackTest {
    private static final List<String> ALL = List.of("n1", "n2", "n3");

    private SmallCluster cluster = SmallCluster.founded(3);

    private record Snapshot(NodeState state, Timeline timeline, Timeline parent, Lsn fork, Lsn end,
            DataIdentity identity) {
        static Snapshot of(SmallCluster.Member of) {
            return new Snapshot(of.state, of.timeline, of.parent, of.fork, of.end, of.identity);
        }

        void restore(SmallCluster.Member to) {
            to.state = state;
            to.timeline = timeline;
            to.parent = parent;
            to.fork = fork;
            to.end = end;
            to.identity = identity;
        }
    }

    /** The data of n1 was rewound after its snapshot, and n2 lacks WAL that it wrote as the primary: only n3 counts. */
    @Test
    void snapshotsOfDifferentAgesWaitForAnOperatorIfReplicationIsSynchronous() {
        cluster = new SmallCluster(3, _ -> 3, new SyncWish(SyncWish.Mode.QUORUM, 1));
        cluster.run(8000);
        var first = Snapshot.of(cluster.member("n1"));
        var second = Snapshot.of(cluster.member("n2"));
        cluster.member("n3").stalled = true;
        write(100);
        cluster.kill("n1");
        cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + 100);
        cluster.member("n3").stalled = false;
        cluster.run(8000);
        cluster.start("n1");
        cluster.run(15_000);
        assertThat(cluster.open()).contains(new NodeId("n2"));
        write(100);
        stopAll();
        first.restore(cluster.member("n1"));
        second.restore(cluster.member("n2"));
        ALL.forEach(cluster::start);
        cluster.run(30_000);
        assertThat(cluster.open()).isEmpty();
        assertThat(cluster.log).anyMatch(line -> line.contains("rule 90") && line.contains("1 missing"));
        cluster.give("n3", Calls.request(1, "failover", "allow_loss"));
        cluster.run(15_000);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).contains(new NodeId("n3"));
    }

    /** All are off afterwards. */
    private void setBackTwo(int promotions) {
        var first = Snapshot.of(cluster.member("n1"));
        var second = Snapshot.of(cluster.member("n2"));
        for (int i = 0; i < promotions; i++) {
            stopAll();
            ALL.forEach(cluster::start);
            cluster.run(8000);
        }
        write(100);
        stopAll();
        first.restore(cluster.member("n1"));
        second.restore(cluster.member("n2"));
        cluster.done.clear();
    }

    private void stopAll() {
        ALL.forEach(cluster::kill);
        cluster.run(2000);
    }

    private SmallCluster.Member primary() {
        return cluster.members
                .get(cluster.open().orElseThrow(() -> new AssertionError(String.join("\n", cluster.log))));
    }

    private void write(long bytes) {
        primary().end = new Lsn(primary().end.value() + bytes);
        cluster.run(1000);
    }

    private void goOnWithoutTheThird() {
        cluster.start("n1");
        cluster.start("n2");
        cluster.run(8000);
        write(500);
    }

    private List<Event.Work> workOf(String node) {
        return cluster.done.stream().filter(one -> one.node().name().equals(node))
                .map(one -> one.action() instanceof Action.Restart restart ? restart.work() : Event.Work.NONE)
                .filter(work -> work != Event.Work.NONE).toList();
    }

    private void assertThirdFollowsAfter(Event.Work work) {
        assertThat(workOf("n3")).as(() -> String.join("\n", cluster.log)).containsExactly(work);
        assertThat(workOf("n1")).isEmpty();
        assertThat(workOf("n2")).isEmpty();
        assertThat(cluster.member("n3").upstream).isEqualTo(cluster.open());
        assertThat(cluster.member("n3").state.cluster()).isEqualTo(primary().state.cluster());
    }

    /** Number, parent and fork are the same, and the WAL of n3 is the shorter one: it looks like a prefix. */
    @Test
    void anotherTimelineOfTheSameNumberIsCloned() {
        setBackTwo(1);
        goOnWithoutTheThird();
        assertThat(primary().timeline).isEqualTo(cluster.member("n3").timeline);
        assertThat(primary().fork).isEqualTo(cluster.member("n3").fork);
        cluster.start("n3");
        cluster.run(15_000);
        assertThirdFollowsAfter(Event.Work.CLONE);
    }

    /** The others had told n3 of their appointments before their promotion. */
    @Test
    void bothSidesLearnOfTheDifference() {
        setBackTwo(1);
        goOnWithoutTheThird();
        cluster.loses = (from, sent) -> sent.to().equals(new NodeId("n3")) && tellsUnasked(sent);
        cluster.start("n3");
        cluster.run(15_000);
        assertThirdFollowsAfter(Event.Work.CLONE);
    }

    /** Before the nodes have compared their appointments. */
    @Test
    void anotherForkIsEnoughToTellTheTimelinesApart() {
        setBackTwo(1);
        cluster.member("n3").fork = new Lsn(cluster.member("n3").fork.value() + 50);
        goOnWithoutTheThird();
        cluster.loses = (from, sent) -> tellsUnasked(sent);
        cluster.start("n3");
        cluster.run(15_000);
        assertThat(workOf("n3")).containsExactly(Event.Work.CLONE);
        assertThat(cluster.member("n3").upstream).isEqualTo(cluster.open());
    }

    private static boolean tellsUnasked(Action.Send sent) {
        return sent.envelope().message() instanceof PeerMessage.Appointments told && !told.wantsAnswer();
    }

    /** By Raft's rules its log is the newer one, and would replace what was committed since the return. */
    @Test
    void aLogOfHigherTermsDoesNotUndoWhatWasCommittedSince() {
        setBackTwo(3);
        goOnWithoutTheThird();
        var end = primary().end;
        cluster.start("n3");
        cluster.run(15_000);
        assertThirdFollowsAfter(Event.Work.CLONE);
        assertThat(primary().end).isEqualTo(end);
    }

    @Test
    void nodesWithDifferentHistoriesElectNobody() {
        setBackTwo(3);
        goOnWithoutTheThird();
        stopAll();
        cluster.start("n2");
        cluster.start("n3");
        cluster.run(15_000);
        assertThat(cluster.open()).isEmpty();
        assertThat(cluster.log).anyMatch(line -> line.contains("start the other servers"));
        cluster.start("n1");
        cluster.run(15_000);
        assertThirdFollowsAfter(Event.Work.CLONE);
    }

    /** Only its log knows of the promotion, and it does not win the election. */
    @Test
    void aNumberThatAnotherNodeKnowsIsNotGivenAgain() {
        setBackTwo(1);
        var third = cluster.member("n3");
        var used = third.timeline;
        third.timeline = cluster.member("n1").timeline;
        third.parent = cluster.member("n1").parent;
        third.fork = cluster.member("n1").fork;
        third.end = cluster.member("n1").end;
        cluster.loses = (from, sent) -> from.equals(new NodeId("n3")) && SmallCluster.isCandidacy(sent);
        ALL.forEach(cluster::start);
        cluster.run(8000);
        assertThat(primary().timeline.isAfter(used)).isTrue();
        assertThat(third.state.cluster()).isEqualTo(primary().state.cluster());
    }
}
