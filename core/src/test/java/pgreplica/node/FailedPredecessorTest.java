package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.SyncWish;
import pgreplica.node.message.SyncWish.Mode;

/** With {@code quorum_available}, a new primary does not wait for a predecessor that needs long to come back. */
class FailedPredecessorTest {
    private SmallCluster cluster;

    /** The last nodes are the witnesses. */
    private void start(int nodes, int witnesses, int standbys) {
        cluster = new SmallCluster(nodes, _ -> nodes, new SyncWish(Mode.QUORUM_AVAILABLE, standbys));
        IntStream.range(0, witnesses).forEach(
                i -> cluster.inside("n" + (nodes - i), turn -> turn.settings = SmallCluster.asWitness(turn.settings)));
        cluster.run(10_000);
        cluster.done.clear();
    }

    private void losePrimary() {
        Elections.letWin(cluster, "n2");
        cluster.kill("n1");
    }

    private void primaryAfter(long millis, String expected) {
        cluster.run(millis);
        assertThat(cluster.open().map(NodeId::name).orElse("none")).as(() -> String.join("\n", cluster.log))
                .isEqualTo(expected);
    }

    private int standbysOf(String node) {
        return cluster.member(node).state.cluster().sync().standbys();
    }

    @Test
    void withAWitnessTheSuccessorCommitsAloneAtOnce() {
        start(3, 1, 0);
        losePrimary();
        primaryAfter(2000, "n2");
        assertThat(standbysOf("n2")).isZero();
    }

    @ParameterizedTest
    @CsvSource({"stop, 0, n2", "failover, 0, n2", "switchover, 2000, n2", "switchover, 0, none"})
    void onlyTheFormerPrimaryOfAQuietSwitchoverIsWaitedFor(String how, int checkpointMillis, String primary) {
        start(3, 1, 0);
        cluster.member("n1").ignores = action -> action instanceof Action.Follow || action instanceof Action.Checkpoint;
        cluster.give("n1", how.equals("stop") ? new Event.HandoverSeen(0, false, true)
                : how.equals("failover") ? request(1, how) : request(1, how, "n2"));
        cluster.run(checkpointMillis);
        cluster.give("n1", new Event.TaskDone(Event.Task.CHECKPOINT, true, ""));
        primaryAfter(1000, primary);
        primaryAfter(6500, "n2");
    }

    @Test
    void aCrashAfterAQuietSwitchoverThatWasGivenUpIsNotWaitedFor() {
        start(3, 1, 0);
        cluster.inside("n2", turn -> turn.prepared = turn.prepared.quietOn(turn.observed.timeline()));
        losePrimary();
        primaryAfter(2000, "n2");
    }

    @Test
    void thePredecessorIsWaitedForLikeAnyStandbyOnceItIsBack() {
        start(3, 1, 0);
        losePrimary();
        primaryAfter(2000, "n2");
        cluster.start("n1");
        cluster.run(4000);
        assertThat(standbysOf("n2")).isOne();

        cluster.kill("n1");
        cluster.member("n2").end = new Lsn(cluster.member("n2").end.value() + 100);
        cluster.run(4500);
        assertThat(standbysOf("n2")).isOne();
        cluster.run(2000);
        assertThat(standbysOf("n2")).isZero();
    }

    @Test
    void aThirdDataNodeThatIsSlowToFollowIsWaitedFor() {
        start(3, 0, 0);
        cluster.member("n3").ignores = Action.Follow.class::isInstance;
        losePrimary();
        primaryAfter(4500, "none");
        assertThat(standbysOf("n2")).isOne();
    }

    @Test
    void onlyThePredecessorIsGivenUpOfTwoStandbys() {
        start(3, 0, 2);
        assertThat(standbysOf("n1")).isEqualTo(2);
        losePrimary();
        primaryAfter(2000, "n2");
        assertThat(standbysOf("n2")).isOne();
    }

    @Test
    void aStandbyThatHasLongBeenGoneIsNotWaitedForEither() {
        start(5, 1, 0);
        cluster.kill("n4");
        cluster.run(10_000);
        losePrimary();
        primaryAfter(2000, "n2");
        assertThat(standbysOf("n2")).isOne();
    }

    @Test
    void theCheckpointIsHurriedOnlyWhenCommitsWaitForNobody() {
        start(3, 1, 0);
        cluster.member("n2").checkpointOnTimeline = false;
        losePrimary();
        primaryAfter(2000, "n2");
        var actions = cluster.done.stream().filter(one -> one.node().name().equals("n2")).map(SmallCluster.Done::action)
                .filter(action -> action instanceof Action.Checkpoint || action.equals(new Action.SetSync("", false)));
        assertThat(actions).containsExactly(new Action.SetSync("", false), new Action.Checkpoint());
    }
}
