package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.instance.DataIdentity;
import pgreplica.instance.Observation;
import pgreplica.node.facts.OwnStatus;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.SyncWish;
import pgreplica.node.state.Turn;

/** A primary that leaves loses no commit (P16). */
class LastPositionTest {
    private static final NodeId N1 = new NodeId("n1");

    private final SmallCluster cluster = SmallCluster.founded(3);

    private void standbysLag() {
        for (var node : List.of("n2", "n3")) cluster.member(node).stalled = true;
        add("n1", 1000);
    }

    private void add(String node, long bytes) {
        cluster.member(node).end = new Lsn(cluster.member(node).end.value() + bytes);
    }

    private void pause() {
        cluster.give("n1", request(1, "pause"));
        cluster.run(100);
    }

    private void tellToStop(int patienceMillis) {
        cluster.give("n1", new Event.HandoverSeen(patienceMillis, false, true));
    }

    private boolean goesOnStopping() {
        return cluster.last("n1", Action.GoOnStopping.class).isPresent();
    }

    private void endWhenItGoesOn(long withinMillis) {
        for (long end = cluster.now + withinMillis; !goesOnStopping() && cluster.now < end;) cluster.run(1);
        assertThat(goesOnStopping()).isTrue();
        cluster.kill("n1");
        for (var node : List.of("n2", "n3")) cluster.member(node).stalled = false;
    }

    @Test
    void standbysThatLackCommitsWaitForItWhateverMaxFailoverLagAllows() {
        for (var node : List.of("n2", "n3")) cluster.give(node, new Event.FailoverConfigured(100, 5000, 1_000_000, 0));
        standbysLag();
        tellToStop(0);
        endWhenItGoesOn(7000);
        cluster.run(60_000);
        assertThat(cluster.open()).isEmpty();
        cluster.start("n1");
        cluster.run(5000);
        assertThat(cluster.open()).contains(N1);
    }

    @Test
    void aFailoverThatAllowsALossPromisesNoneInTheLog() {
        standbysLag();
        cluster.run(100);
        cluster.give("n1", request(1, "failover", "allow_loss"));
        cluster.run(20_000);
        assertThat(cluster.open()).isNotEmpty().get().isNotEqualTo(N1);
        assertThat(cluster.log).noneMatch(line -> line.contains("so that no commit is lost"));
    }

    private static void isWaitedFor(SmallCluster cluster) {
        cluster.kill("n1");
        cluster.run(20_000);
        assertThat(cluster.open()).isEmpty();
        cluster.start("n1");
        cluster.run(5000);
        assertThat(cluster.open()).contains(N1);
    }

    @ParameterizedTest
    @ValueSource(strings = {"stop", "failover"})
    void aPrimaryThatIsKilledWhileStandbysCatchUpIsWaitedFor(String how) {
        cluster.give("n1", new Event.HandoverSeen(200, false, how.equals("stop")));
        if (!how.equals("stop")) cluster.give("n1", request(1, how));
        cluster.run(100);
        standbysLag();
        cluster.run(200);
        isWaitedFor(cluster);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aStopThatIsKilledBeforeTheFenceClosesKeepsTheEarlierCommits(boolean prepares) {
        cluster.member("n1").ignores = action -> prepares && action instanceof Action.TryLogin;
        standbysLag();
        cluster.run(10);
        tellToStop(2000);
        cluster.run(100);
        assertThat(cluster.open()).contains(N1);
        assertThat(reason()).startsWith("the shutdown waits for " + (prepares ? "a standby" : "open trans"));
        isWaitedFor(cluster);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void standbysThatWereRebuiltFromABackupAreKnownToLackWal(boolean streams) {
        add("n1", 1000);
        cluster.run(2000);
        for (var node : List.of("n2", "n3")) {
            var member = cluster.member(node);
            member.stalled = true;
            add(node, -1000);
            if (streams) continue;
            member.ignores = action -> action instanceof Action.Follow;
            member.upstream = Optional.empty();
            member.identity = new DataIdentity(member.identity.clusterId(), member.identity.incarnation() + 1);
            cluster.inside(node, turn -> turn.remember(turn.instance.withIdentity(member.identity)));
        }
        cluster.run(2000);
        tellToStop(0);
        cluster.run(300);
        isWaitedFor(cluster);
    }

    @Test
    void theLossOfTheSuccessorLosesNothing() {
        var five = SmallCluster.founded(5);
        five.member("n1").ignores = action -> action instanceof Action.ShutDown;
        five.give("n1", new Event.HandoverSeen(200, false, false));
        five.give("n1", request(1, "switchover", "n2"));
        five.run(100);
        for (var node : List.of("n3", "n4", "n5")) five.member(node).stalled = true;
        five.member("n1").end = new Lsn(five.member("n1").end.value() + 1000);
        five.run(300);
        assertThat(five.last("n1", Action.ShutDown.class)).isPresent();
        five.kill("n2");
        isWaitedFor(five);
    }

    @Test
    void aNodeThatThePrimaryHasNeverHeardDoesNotKeepItFromNoting() {
        var five = SmallCluster.founded(5);
        five.kill("n5");
        five.restartWorker("n1");
        five.run(3000);
        assertThat(five.open()).contains(N1);
        for (var node : List.of("n2", "n3", "n4")) five.member(node).stalled = true;
        five.member("n1").end = new Lsn(five.member("n1").end.value() + 1000);
        five.give("n1", new Event.HandoverSeen(0, false, true));
        five.run(100);
        isWaitedFor(five);
    }

    @Test
    void anEntryOfAHandoverThatWasGivenUpDoesNotCoverLaterCommits() {
        standbysLag();
        cluster.give("n1", request(2, "failover"));
        cluster.run(3200);
        assertThat(cluster.open()).contains(N1);
        add("n1", 1000);
        pause();
        tellToStop(0);
        cluster.run(100);
        assertThat(cluster.member("n2").state.cluster().required().orElseThrow().end())
                .isEqualTo(cluster.member("n1").end);
    }

    private String reason() {
        return OwnStatus.reason(new Turn(cluster.member("n1").state, cluster.now), true);
    }

    @Test
    void aSmartShutdownSaysWhatItWaitsForAndHandsOverAfterwards() {
        cluster.give("n1", new Event.SmartShutdownSeen());
        cluster.run(20_000);
        assertThat(cluster.open()).contains(N1);
        assertThat(reason()).startsWith("the shutdown waits for all sessions to end");
        tellToStop(0);
        cluster.run(500);
        assertThat(cluster.open()).isPresent().isNotEqualTo(Optional.of(N1));
    }

    @Test
    void theEndOfAPauseLosesNothingEither() {
        pause();
        standbysLag();
        tellToStop(0);
        endWhenItGoesOn(4000);
        cluster.run(2000);
        cluster.give("n2", request(2, "resume"));
        cluster.run(60_000);
        assertThat(cluster.open()).isEmpty();
        cluster.give("n2", request(3, "failover", "allow_loss"));
        cluster.run(3000);
        assertThat(cluster.open()).isPresent();
    }

    @Test
    void itStaysWhileAStandbyReceives() {
        pause();
        standbysLag();
        tellToStop(0);
        for (int i = 0; i < 10; i++) {
            cluster.run(1000);
            assertThat(goesOnStopping()).isFalse();
            assertThat(cluster.open()).as("no more commits come").isEmpty();
            add("n2", 100);
            add("n3", 100);
        }
        endWhenItGoesOn(1000);
        cluster.run(2000);
        cluster.give("n2", request(2, "resume"));
        cluster.run(3000);
        assertThat(cluster.open()).isPresent();
    }

    @Test
    void nothingIsNotedIfAllStandbysHaveIt() {
        pause();
        tellToStop(0);
        endWhenItGoesOn(10);
        cluster.run(100);
        assertThat(cluster.member("n2").state.cluster().required()).isEmpty();
    }

    /** WAL that no quorum has confirmed holds no acknowledged commit, unless a session did not wait for the quorum. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void inQuorumModeOnlyWeakerCommitsAreNoted(boolean weaker) {
        var quorum = new SmallCluster(3, _ -> 3, new SyncWish(SyncWish.Mode.QUORUM, 1));
        quorum.run(8000);
        quorum.give("n1", request(1, "pause"));
        quorum.run(100);
        for (var node : List.of("n2", "n3")) quorum.member(node).stalled = true;
        var primary = quorum.member("n1");
        primary.end = new Lsn(primary.end.value() + 1000);
        primary.flags = new Observation.Flags(false, false, false, false, false, false, false, weaker, false);
        quorum.give("n1", new Event.HandoverSeen(0, false, true));
        quorum.run(500);
        assertThat(quorum.member("n2").state.cluster().required().isPresent()).isEqualTo(weaker);
    }

    @Test
    void aPauseEndsTheHandoverOfAStop() {
        tellToStop(2000);
        pause();
        endWhenItGoesOn(10);
        cluster.run(60_000);
        assertThat(cluster.open()).isEmpty();
    }
}
