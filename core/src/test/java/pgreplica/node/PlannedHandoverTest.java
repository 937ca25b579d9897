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
import pgreplica.instance.Observation;
import pgreplica.node.consensus.Lease;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.state.Stage;
import pgreplica.node.state.Turn;

/** Open transactions may end before a planned handover, and a primary that is told to stop hands over first. */
class PlannedHandoverTest {
    private static final Optional<NodeId> N1 = Optional.of(new NodeId("n1"));
    private static final int PATIENCE_MILLIS = 2000;

    private final SmallCluster cluster = patient(3, PATIENCE_MILLIS);

    private static SmallCluster patient(int size, int patienceMillis) {
        var cluster = SmallCluster.founded(size);
        for (var node : cluster.members.keySet()) {
            cluster.change(node.name());
            cluster.give(node.name(), new Event.HandoverSeen(patienceMillis, false, false));
        }
        cluster.run(100);
        return cluster;
    }

    private void begin(String how) {
        switch (how) {
            case "stop" -> cluster.give("n1", new Event.HandoverSeen(PATIENCE_MILLIS, false, true));
            case "switchover" -> cluster.give("n1", request(1, how, "n3"));
            case "restart" -> {
                cluster.change("n1", "max_connections");
                cluster.run(5);
                cluster.give("n1", request(1, how));
            }
            default -> cluster.give("n1", request(1, how));
        }
    }

    private void drained() {
        cluster.give("n1", new Event.HandoverSeen(PATIENCE_MILLIS, true, false));
    }

    private boolean holds() {
        return cluster.last("n1", Action.HoldWrites.class).filter(hold -> hold.untilMillis() > cluster.now).isPresent();
    }

    private boolean goesOnStopping() {
        return cluster.last("n1", Action.GoOnStopping.class).isPresent();
    }

    private void standbysLag() {
        for (var node : List.of("n2", "n3")) cluster.member(node).stalled = true;
        cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + 1000);
    }

    @Test
    void loginsWaitOnlyOnTheTargetAndOnlyOnceThePrimaryShutsDown() {
        begin("switchover");
        cluster.run(500);
        assertThat(cluster.last("n3", Action.HoldLogins.class)).isEmpty();
        drained();
        cluster.run(500);
        assertThat(cluster.open()).contains(new NodeId("n3"));
        assertThat(cluster.last("n3", Action.HoldLogins.class)).isPresent();
        assertThat(cluster.last("n2", Action.HoldLogins.class)).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(strings = {"failover", "switchover", "restart", "stop"})
    void theFenceClosesWhenTheOpenTransactionsHaveEnded(String how) {
        begin(how);
        cluster.run(PATIENCE_MILLIS - 500);
        assertThat(holds()).isTrue();
        assertThat(cluster.open()).isEqualTo(N1);
        assertThat(cluster.member("n1").state.looksOftenUntilMillis()).isGreaterThan(cluster.now);
        drained();
        assertThat(cluster.open()).isEmpty();
        assertThat(holds()).as("the handover can still be given up").isTrue();
        cluster.run(200);
        assertThat(holds()).isFalse();
        assertThat(cluster.open()).isPresent().isNotEqualTo(N1);
        assertThat(cluster.last("n1", Action.Restart.class)).map(Action.Restart::immediate).contains(true);
        assertThat(goesOnStopping()).isFalse();
    }

    @Test
    void transactionsThatDoNotEndAreWaitedForNoLongerThanThePatience() {
        begin("failover");
        cluster.run(PATIENCE_MILLIS - 5);
        assertThat(cluster.open()).isEqualTo(N1);
        cluster.run(5);
        assertThat(cluster.open()).isNotEqualTo(N1);
        cluster.run(200);
        assertThat(cluster.open()).isPresent();
    }

    @ParameterizedTest
    @ValueSource(strings = {"n2", "n3"})
    void aStopPrefersTheStandbyThatHasTheFailoverSlots(String having) {
        for (var node : List.of("n1", "n2", "n3"))
            cluster.give(node, new Event.FailoverSlotsSeen(node.equals("n1") || node.equals(having) ? 2 : 1));
        cluster.run(5);
        begin("stop");
        cluster.run(PATIENCE_MILLIS + 500);
        assertThat(cluster.open()).contains(new NodeId(having));
    }

    @Test
    void aRequestOutlastsALongPatience() {
        var slow = patient(3, 20_000);
        slow.give("n2", request(1, "switchover", "n3"));
        slow.run(21_000);
        assertThat(slow.last("n2", Action.Reply.class)).contains(new Action.Reply(1, true, "node n3 is primary"));
    }

    @Test
    void aPrimaryThatFailsItsHealthCheckWaitsForNoTransaction() {
        cluster.give("n1", request(1, "failover", "automatic"));
        assertThat(cluster.open()).isEmpty();
        assertThat(holds()).isFalse();
    }

    /** P4: the fence opens again during the drain, so the position at that moment does not cover all commits. */
    @Test
    void aFenceThatClosesForAMomentOfTheDrainHandsNothingOver() {
        begin("failover");
        cluster.inside("n1", turn -> Lease.close(turn, "for a moment"));
        cluster.give("n1", cluster.member("n1").look());
        cluster.run(200);
        assertThat(cluster.open()).isEqualTo(N1);
    }

    @Test
    void sessionsThatWaitFindTheFenceOpenWhenTheHandoverIsGivenUp() {
        standbysLag();
        begin("failover");
        drained();
        cluster.run(2900);
        assertThat(holds()).isTrue();
        cluster.done.clear();
        cluster.run(200);
        var order = cluster.done.stream().map(SmallCluster.Done::action)
                .filter(action -> action instanceof Action.HoldWrites || action instanceof Action.SetLease).toList();
        assertThat(order.getFirst()).isInstanceOfSatisfying(Action.SetLease.class,
                lease -> assertThat(lease.untilMillis()).isPositive());
        assertThat(order.get(1)).isEqualTo(new Action.HoldWrites(0));
    }

    /** P4: an ordinary shutdown still sends all WAL to the standbys. */
    @Test
    void aStopHandsOverToNobodyWhoLacksCommits() {
        standbysLag();
        begin("stop");
        drained();
        cluster.run(3100);
        assertThat(cluster.member("n1").state.raft().isLeader()).isTrue();
        assertThat(cluster.open()).isEmpty();
        assertThat(goesOnStopping()).isTrue();
    }

    @Test
    void aStopWaitsForNothingWhileFailoverIsPaused() {
        begin("pause");
        cluster.run(100);
        begin("stop");
        cluster.run(5);
        assertThat(goesOnStopping()).isTrue();
        assertThat(holds()).isFalse();
    }

    @Test
    void aStopWaitsForNothingIfNoStandbyCanTakeOver() {
        for (var node : List.of("n2", "n3")) cluster.give(node, new Event.FailoverConfigured(0, 5000, -1, 0));
        cluster.run(1000);
        begin("stop");
        cluster.run(5);
        assertThat(goesOnStopping()).isTrue();
    }

    /** The next primary would lose its lease with this node's vote. */
    @ParameterizedTest
    @ValueSource(ints = {1, 2})
    void aStopWaitsForNothingIfTheOthersAreNoMajority(int size) {
        var small = patient(size, PATIENCE_MILLIS);
        small.give("n1", new Event.HandoverSeen(PATIENCE_MILLIS, false, true));
        small.run(5);
        assertThat(small.last("n1", Action.GoOnStopping.class)).isPresent();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aStopGoesOnAtOnceWhenTheOthersStopAsWell(boolean released) {
        cluster.loses = (_, sent) -> SmallCluster.isCandidacy(sent);
        begin("stop");
        if (released) drained();
        cluster.run(100);
        assertThat(cluster.member("n1").state.raft().released()).isEqualTo(released);
        assertThat(goesOnStopping()).isFalse();
        cluster.kill("n3");
        cluster.run(5);
        assertThat(goesOnStopping()).isTrue();
        assertThat(holds()).isFalse();
    }

    @Test
    void aStopGoesOnAtOnceWhenItsTargetIsLost() {
        var five = patient(5, PATIENCE_MILLIS);
        five.give("n1", new Event.HandoverSeen(PATIENCE_MILLIS, false, true));
        five.kill(new Turn(five.member("n1").state, 0).handover().orElseThrow().target().name());
        five.run(5);
        assertThat(five.last("n1", Action.GoOnStopping.class)).isPresent();
    }

    /** A server that ails hands over without a shutdown, which has a limit of its own. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aStopDoesNotWaitForEverForAnElection(boolean ails) {
        cluster.loses = (_, sent) -> SmallCluster.isCandidacy(sent);
        cluster.member("n1").flags = new Observation.Flags(false, false, false, false, false, ails);
        cluster.run(5);
        begin("stop");
        drained();
        cluster.run((ails ? PATIENCE_MILLIS + Stage.STOP_WAITING.limit.millis() : 3000) - 20);
        assertThat(count(Action.ShutDown.class)).isEqualTo(ails ? 0 : 1);
        assertThat(goesOnStopping()).isFalse();
        cluster.run(50);
        assertThat(goesOnStopping()).isTrue();
    }

    private void taskDone(Event.Task task) {
        cluster.give("n1", new Event.TaskDone(task, true, ""));
    }

    private long count(Class<? extends Action> kind) {
        return cluster.done.stream().filter(one -> one.node().equals(N1.get()) && kind.isInstance(one.action()))
                .count();
    }

    @ParameterizedTest
    @ValueSource(strings = {"failover", "switchover", "restart", "stop"})
    void theTargetWaitsForTheSessionsAndForNoCheckpoint(String how) {
        cluster.member("n1").ignores = Action.ShutDown.class::isInstance;
        begin(how);
        cluster.run(500);
        assertThat(count(Action.Checkpoint.class)).isZero();
        assertThat(cluster.open()).isEqualTo(N1);
        drained();
        cluster.run(1000);
        assertThat(count(Action.ShutDown.class)).isOne();
        assertThat(holds()).as("sessions are refused before they are ended").isFalse();
        assertThat(cluster.member("n1").state.raft().released()).isFalse();
        assertThat(cluster.open()).isEmpty();
        taskDone(Event.Task.SHUTDOWN);
        cluster.run(200);
        assertThat(cluster.open()).isPresent().isNotEqualTo(N1);
        assertThat(goesOnStopping()).isFalse();
    }

    @ParameterizedTest
    @ValueSource(strings = {"failover", "stop"})
    void aShutdownIsNotWaitedForForEver(String how) {
        cluster.member("n1").ignores = Action.ShutDown.class::isInstance;
        begin(how);
        cluster.run(5);
        drained();
        cluster.run(Stage.SHUTTING_DOWN.limit.millis() - 100);
        assertThat(cluster.open()).isEmpty();
        cluster.run(500);
        assertThat(cluster.open()).isPresent().isNotEqualTo(N1);
    }

    /** Its sessions are gone, so it must not count as the primary that goes on. */
    @Test
    void aServerThatHasShutDownRestartsIfNobodyTakesOver() {
        cluster.loses = (_, sent) -> SmallCluster.isCandidacy(sent);
        begin("failover");
        drained();
        for (int millis = 0; millis < 3100; millis += 5) {
            cluster.run(5);
            assertThat(cluster.open()).isEmpty();
        }
        assertThat(count(Action.Restart.class)).isOne();
    }

    /** P4: the others would end the streams that bring the rest. */
    @Test
    void aStopGoesOnSendingWhileTheTargetGetsOn() {
        long end = cluster.member("n1").end.value();
        cluster.member("n1").end = new Lsn(end + 1000);
        for (var node : List.of("n2", "n3")) cluster.member(node).stalled = true;
        begin("stop");
        drained();
        for (int received = 100; received <= 1000; received += 100) {
            assertThat(count(Action.ShutDown.class)).isZero();
            cluster.run(2000);
            for (var node : List.of("n2", "n3")) cluster.member(node).end = new Lsn(end + received);
        }
        cluster.run(300);
        assertThat(cluster.open()).isPresent().isNotEqualTo(N1);
        assertThat(goesOnStopping()).isFalse();
    }

    @Test
    void aStandbyThatHasMuchToReplayIsNotChosenOrIsWaitedForWhileClientsWrite() {
        cluster.member("n2").halfRecordBytes = 100 << 20;
        cluster.run(1000);
        cluster.give("n1", request(1, "switchover", "n2"));
        cluster.run(5000);
        assertThat(cluster.open()).isEqualTo(N1);
        assertThat(holds()).isFalse();
        cluster.member("n2").halfRecordBytes = 0;
        cluster.run(1000);
        assertThat(holds()).isTrue();
    }

    @Test
    void aStopJoinsAHandoverThatIsUnderWay() {
        begin("switchover");
        begin("stop");
        drained();
        cluster.run(200);
        assertThat(cluster.open()).contains(new NodeId("n3"));
        assertThat(goesOnStopping()).isFalse();
    }
}
