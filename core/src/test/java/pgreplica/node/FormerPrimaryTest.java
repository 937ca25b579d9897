package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Optional;
import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.instance.DataIdentity;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.PeerMessage;
import pgreplica.raft.Message;

/** P7, P11: n1 was the primary when its server ended, and asks before it starts again. */
class FormerPrimaryTest {
    private static final long LONG = 100_000;

    private final SmallCluster cluster = SmallCluster.founded(3);
    private final Timeline ended = cluster.member("n1").timeline;

    @Test
    void startsFromWhereTheClusterLeftItsTimeline() {
        var primary = cluster.members.get(takeOver());
        waitToStart();
        cluster.run(100);
        var answer = ask(0).orElseThrow();
        assertThat(answer.work()).isEqualTo(Event.Work.NONE);
        assertThat(answer.timeline()).isEqualTo(ended);
        assertThat(answer.fork()).isEqualTo(primary.fork).isNotEqualTo(Lsn.ZERO);
        var record = cluster.member("n1").state.instance();
        assertThat(record.identity()).as("the same life of its data").isEqualTo(cluster.member("n1").identity);
        assertThat(record.floor().isAfter(answer.fork())).as("A9: its WAL may end there now").isFalse();
        assertThat(record.floorTimeline()).as("A9: whatever was noted on its timeline").isEqualTo(primary.timeline);
    }

    @Test
    void isRewoundIfItsWalCannotBeCut() {
        var source = takeOver();
        waitToStart();
        cluster.run(100);
        ask(0);
        var answer = ask(0, true).orElseThrow();
        assertThat(answer.work()).isEqualTo(Event.Work.REWIND);
        assertThat(answer.source()).isEqualTo(source.name());
        assertThat(answer.fork()).isEqualTo(cluster.members.get(source).fork);
        assertThat(answer.identity()).as("A9: another life of the data").isNotEqualTo(cluster.member("n1").identity)
                .isNotEqualTo(DataIdentity.NONE);
        assertThat(cluster.last("n1", Action.PersistInstance.class).orElseThrow().record().identity())
                .as("A9: which is known before anything of the old one goes").isEqualTo(answer.identity());
        assertThat(ask(LONG, true)).as("it has its answer").isEmpty();
    }

    /** The power failed when the decision was on disk, and the job's file was not. */
    @Test
    void decidesAnewWhenItsJobWasLost() {
        takeOver();
        waitToStart();
        cluster.run(100);
        ask(0, true);
        waitToStart();
        cluster.run(100);
        assertThat(ask(0).orElseThrow().fork()).isNotEqualTo(Lsn.ZERO);
        assertThat(cluster.member("n1").state.instance().identity()).as("whose data it still is")
                .isEqualTo(cluster.member("n1").identity);
    }

    private NodeId takeOver() {
        cluster.kill("n1");
        cluster.run(5000);
        return cluster.open().orElseThrow();
    }

    @Test
    void startsAtOnceIfNobodyTookOver() {
        cluster.member("n1").up = false; // Nobody has noticed it yet.
        waitToStart();
        cluster.run(20);
        assertStarts(ask(0));
    }

    /** All had lost their power: the others may wait for what only this one has. */
    @Test
    void startsAtOnceIfAMajorityKnowsNoLaterTimeline() {
        for (var name : new String[] {"n2", "n3"}) cluster.start(name);
        waitToStart();
        cluster.run(20);
        assertThat(cluster.member("n1").state.raft().leader()).isEmpty();
        assertStarts(ask(0));
    }

    /** The new primary is heard a moment later than the standby, which has nothing of the new timeline yet. */
    @Test
    void waitsIfAStandbyFollowsALaterTimeline() {
        cluster.member("n2").stalled = true;
        cluster.member("n3").stalled = true;
        var primary = takeOver();
        cluster.loses = (from, sent) -> from.equals(primary) && sent.to().name().equals("n1");
        waitToStart();
        cluster.run(100);
        assertThat(cluster.member("n1").state.raft().leader()).isEmpty();
        assertThat(ask(1999)).isEmpty();
        assertStarts(ask(2000));
    }

    @Test
    void waitsForAWhileIfNobodyAnswers() {
        for (var name : new String[] {"n2", "n3"}) cluster.kill(name);
        waitToStart();
        cluster.run(100);
        assertThat(ask(0)).isEmpty();
        assertThat(ask(999)).isEmpty();
        assertStarts(ask(1000));
    }

    /** An appointment alone does not say where the new timeline begins: the promotion may fail. */
    @Test
    void waitsForTheForkToBeCommitted() {
        for (var name : new String[] {"n2", "n3"})
            cluster.member(name).ignores = action -> action instanceof Action.Promote;
        cluster.kill("n1");
        cluster.run(2500);
        assertThat(cluster.open()).isEmpty();
        waitToStart();
        cluster.run(100);
        assertThat(cluster.member("n1").state.cluster().latest().orElseThrow().node()).isNotEqualTo(new NodeId("n1"));
        assertThat(ask(1000)).isEmpty();
        assertStarts(ask(2000));
    }

    /** The next primary is lost as well: this data may be the best that is left, so nothing is taken from it. */
    @Test
    void keepsItsDataIfTheNewPrimaryIsLost() {
        var lost = takeOver();
        cluster.kill(lost.name());
        waitToStart();
        for (int turns = 0; turns < 1000 && !hearsTheNextLeader(); turns++) cluster.run(5);
        assertThat(cluster.member("n1").state.cluster().latest().orElseThrow().node()).as("the last primary")
                .isEqualTo(lost);
        assertStarts(ask(0));
    }

    @Test
    void startsAtOnceWithDataThatIsNotTheClusters() {
        takeOver();
        cluster.member("n1").identity = new DataIdentity("another", 7);
        waitToStart();
        cluster.run(100);
        assertStarts(ask(0));
    }

    /** The former primary was frozen, and hears the new leader before it has the entry that appointed that leader. */
    @Test
    void aRunningOneStopsBeforeItIsToldWhatItNeeds() {
        takeOver();
        var former = cluster.member("n1");
        former.up = true;
        former.end = new Lsn(former.end.value() + 100);
        cluster.loses = (from, sent) -> sent.to().name().equals("n1")
                && sent.envelope().message() instanceof PeerMessage.Raft(Message.AppendRequest request)
                && !request.entries().isEmpty();
        for (var other : new String[] {"n2", "n3"}) cluster.give(other, new Event.PeerConnected(new NodeId("n1")));
        cluster.run(2000);
        var restarts = cluster.done.stream().map(SmallCluster.Done::action).filter(Action.Restart.class::isInstance)
                .map(Action.Restart.class::cast);
        assertThat(restarts.findFirst().orElseThrow().work()).as("it may only have to cut its WAL")
                .isEqualTo(Event.Work.NONE);
    }

    private boolean hearsTheNextLeader() {
        var state = cluster.member("n1").state;
        return state.raft().leader().isPresent() && state.applied().term().equals(state.raft().term());
    }

    /** The server starts with all its WAL. */
    private static void assertStarts(Optional<Action.StartAfter> answer) {
        assertThat(answer.orElseThrow().work()).isEqualTo(Event.Work.NONE);
        assertThat(answer.orElseThrow().fork()).isEqualTo(Lsn.ZERO);
    }

    private void waitToStart() {
        cluster.member("n1").lease = 0;
        cluster.member("n1").phase = Phase.STARTING;
        cluster.member("n1").beforeStart = true;
        cluster.restartWorker("n1");
    }

    /** The answer that a server gets now, after it has waited this long. */
    private Optional<Action.StartAfter> ask(long waitedMillis) {
        return ask(waitedMillis, false);
    }

    private Optional<Action.StartAfter> ask(long waitedMillis, boolean cannotCut) {
        int before = cluster.done.size();
        cluster.give("n1", new Event.WaitsToStart(ended, waitedMillis, cannotCut));
        return cluster.done.subList(before, cluster.done.size()).stream().map(SmallCluster.Done::action)
                .filter(Action.StartAfter.class::isInstance).map(Action.StartAfter.class::cast).findFirst();
    }
}
