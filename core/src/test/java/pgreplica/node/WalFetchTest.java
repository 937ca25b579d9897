package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.instance.Observation.Flags;
import pgreplica.node.facts.OwnStatus;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.SyncWish;
import pgreplica.node.message.SyncWish.Mode;
import pgreplica.node.state.Turn;

/** n3 must not be promoted, and alone has the last commits. The next primary gets them from it (P3, P4, P11). */
class WalFetchTest {
    private SmallCluster cluster;
    private Lsn committed;

    private void start(int nodes, Mode mode, String elected) {
        cluster = new SmallCluster(nodes, _ -> nodes, new SyncWish(mode, 0));
        cluster.give("n3", new Event.FailoverConfigured(0, 5000, -1, 0));
        cluster.run(8000);
        Elections.letWin(cluster, elected);
    }

    private void losePrimary(long lagMillis, String... lagging) {
        var primary = cluster.open().orElseThrow().name();
        for (var node : lagging) cluster.member(node).stalled = true;
        committed = new Lsn(cluster.member(primary).end.value() + 1000);
        cluster.member(primary).end = committed;
        cluster.run(lagMillis);
        cluster.kill(primary);
        for (var node : lagging) cluster.member(node).stalled = false;
    }

    private void primaryAfter(long millis, String expected) {
        cluster.run(millis);
        assertThat(cluster.open().map(NodeId::name).orElse("none")).as(() -> String.join("\n", cluster.log))
                .isEqualTo(expected);
    }

    private void takesOverWithAllCommits(String node) {
        primaryAfter(4000, node);
        assertThat(cluster.member(node).fork).isEqualTo(committed);
        assertThat(cluster.member(node).upstream).as("its stream has ended").isEmpty();
        assertThat(cluster.last("n3", Action.Promote.class)).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({"QUORUM, n2", "QUORUM, n3", "QUORUM_AVAILABLE, n2", "OFF, n2", "OFF, n3"})
    void theWalOfPriorityZeroIsFetched(Mode mode, String elected) {
        start(3, mode, elected);
        losePrimary(500, "n2");
        takesOverWithAllCommits("n2");
    }

    @ParameterizedTest
    @ValueSource(strings = {"n2", "n3"})
    void anOutdatedStandbyCatchesUpFromOneWithOtherCollations(String elected) {
        start(3, Mode.OFF, elected);
        for (var node : List.of("n2", "n3")) cluster.give(node, new Event.FailoverConfigured(100, 5000, 0, 0));
        cluster.upgrade("n3", "libc 2.41");
        cluster.run(2000);
        losePrimary(8000, "n2");
        assertThat(cluster.member("n2").state.cluster().required()).isPresent();
        takesOverWithAllCommits("n2");
    }

    @ParameterizedTest
    @ValueSource(strings = {"n2", "n3", "n5"})
    void theHighestPriorityFetches(String elected) {
        start(5, Mode.QUORUM, elected);
        cluster.give("n5", new Event.FailoverConfigured(200, 5000, -1, 0));
        losePrimary(500, "n2", "n5");
        cluster.kill("n4");
        takesOverWithAllCommits("n5");
    }

    @Test
    void aStandbyThatHasMissedATimelineFetchesAcrossTheFork() {
        start(3, Mode.QUORUM, "n2");
        cluster.kill("n1");
        primaryAfter(4000, "n2");
        losePrimary(500);
        Elections.letWin(cluster, "n3");
        cluster.start("n1");
        takesOverWithAllCommits("n1");
    }

    /** Until replay has crossed the fork, a server shows the old timeline with a position of the new one. */
    @Test
    void aFetchGoesOnWhileReplayIsBeforeTheFork() {
        start(3, Mode.OFF, "n2");
        cluster.kill("n1");
        primaryAfter(4000, "n2");
        losePrimary(500);
        Elections.letWin(cluster, "n3");
        var fetching = cluster.member("n1");
        fetching.stalled = true;
        cluster.start("n1");
        primaryAfter(2000, "none");
        fetching.endProven = false;
        fetching.halfRecordBytes = 500;
        primaryAfter(2000, "none");
        fetching.endProven = true;
        fetching.stalled = false;
        takesOverWithAllCommits("n1");
    }

    private void loseTwoPrimariesInTurn(Mode mode, String elected) {
        start(3, mode, "n2");
        losePrimary(500, "n2", "n3");
        primaryAfter(4000, "n2");
        losePrimary(500);
        Elections.letWin(cluster, elected);
        cluster.done.clear();
    }

    private void takesOverFromPriorityZero(String node) {
        primaryAfter(10_000, node);
        assertThat(cluster.member(node).fork).isEqualTo(committed);
        assertThat(cluster.last(node, Action.Restart.class, restart -> restart.work() != Event.Work.NONE)).isPresent();
        assertThat(cluster.last("n3", Action.SetLease.class, lease -> lease.untilMillis() > 0)).isEmpty();
    }

    @ParameterizedTest
    @EnumSource
    void aNodeThatWentPastTheForkIsRewoundFromPriorityZero(Mode mode) {
        loseTwoPrimariesInTurn(mode, "n3");
        cluster.start("n1");
        takesOverFromPriorityZero("n1");
        assertThat(cluster.log).anyMatch(line -> line.contains("replaces n3, cause: switchover"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"n1", "n3"})
    void priorityZeroTakesNoWritesAfterTheRestartOfItsWorker(String elected) {
        loseTwoPrimariesInTurn(Mode.OFF, "n3");
        cluster.member("n3").ignores = action -> action instanceof Action.Checkpoint;
        cluster.start("n1");
        primaryAfter(6000, "none");
        cluster.member("n3").ignores = _ -> false;
        Elections.letWin(cluster, elected);
        cluster.restartWorker("n3");
        takesOverFromPriorityZero("n1");
    }

    @Test
    void aNodeThatWentPastTheForkFetchesNothing() {
        loseTwoPrimariesInTurn(Mode.QUORUM, "n3");
        cluster.upgrade("n3", "libc 2.41");
        cluster.start("n1");
        primaryAfter(6000, "none");
        assertThat(cluster.last("n1", Action.Follow.class)).isEmpty();
        assertThat(cluster.member("n1").state.leadership().ruleText()).contains("n1 would need a rewind");
    }

    @ParameterizedTest
    @ValueSource(strings = {"n2", "n3"})
    void anUnhealthyNodeThatIsAheadIsNamedAndNoLossIsAdvised(String elected) {
        start(3, Mode.QUORUM, elected);
        cluster.member("n3").flags = new Flags(false, false, false, false, true, false);
        losePrimary(500, "n2");
        primaryAfter(6000, "none");
        assertThat(cluster.member("n2").state.leadership().ruleText()).contains("n3: its disk does not take writes")
                .doesNotContain("allow_loss");
        cluster.member("n3").flags = Flags.NONE;
        takesOverWithAllCommits("n2");
    }

    @Test
    void aFetchGoesOnWhenTheReplacedPrimaryIsHealthyAgain() {
        start(3, Mode.OFF, "n2");
        cluster.member("n2").stalled = true;
        committed = new Lsn(cluster.member("n1").end.value() + 1000);
        cluster.member("n1").end = committed;
        cluster.member("n1").flags = new Flags(false, false, false, false, true, false);
        awaitLog("fetching WAL");
        cluster.member("n1").flags = Flags.NONE;
        cluster.run(1000);
        cluster.member("n2").stalled = false;
        takesOverWithAllCommits("n2");
    }

    @ParameterizedTest
    @ValueSource(longs = {0, 4000, 7000})
    void theWalIsFetchedWhenThePromotionOfANodeThatHasItHangs(long stallMillis) {
        start(5, Mode.OFF, "n5");
        cluster.member("n5").ignores = action -> action instanceof Action.Promote;
        losePrimary(500, "n2", "n4");
        cluster.member("n2").stalled = true;
        awaitLog("rule 50");
        cluster.run(stallMillis);
        cluster.member("n2").stalled = false;
        if (stallMillis < 5000) takesOverWithAllCommits("n2");
        else primaryAfter(0, "n2");
    }

    private void awaitLog(String words) {
        for (int i = 0; i < 400 && cluster.log.stream().noneMatch(line -> line.contains(words)); i++) cluster.run(100);
        assertThat(cluster.log).anyMatch(line -> line.contains(words));
    }

    private void stallTheFetch(Mode mode) {
        start(3, mode, "n2");
        losePrimary(500, "n2");
        cluster.member("n2").stalled = true;
    }

    @Test
    void aStalledFetchAdvisesNoLossAndGoesOnByItself() {
        stallTheFetch(Mode.QUORUM);
        cluster.start("n2");
        primaryAfter(20_000, "none");
        assertThat(OwnStatus.reason(new Turn(cluster.member("n2").state, cluster.now), true))
                .contains("rule 88", "n3", "priority 0").doesNotContain("allow_loss");
        assertThat(cluster.member("n2").state.syncAsked().reads()).as("B19").isFalse();
        cluster.member("n2").stalled = false;
        takesOverWithAllCommits("n2");
    }

    @Test
    void anOperatorCanStillAcceptTheLoss() {
        stallTheFetch(Mode.QUORUM);
        primaryAfter(8000, "none");
        cluster.give("n2", request(1, "failover", "allow_loss"));
        primaryAfter(6000, "n2");
    }

    @Test
    void asynchronousReplicationGivesAStalledFetchUp() {
        stallTheFetch(Mode.OFF);
        primaryAfter(8000, "n2");
        assertThat(cluster.member("n2").upstream).isEmpty();
        assertThat(cluster.log).anyMatch(line -> line.contains("data loss: at least 1000 bytes"));
    }
}
