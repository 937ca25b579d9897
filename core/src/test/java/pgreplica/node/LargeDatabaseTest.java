package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.SyncWish;
import pgreplica.node.state.Stage;

/** Work that grows with the database is waited for while it makes progress, unless that keeps clients waiting (P11). */
class LargeDatabaseTest {
    private static final NodeId N1 = new NodeId("n1");
    private static final NodeId N2 = new NodeId("n2");
    private static final Event STOP = new Event.HandoverSeen(0, false, true);

    private SmallCluster cluster = SmallCluster.founded(3);

    private void slow(Class<? extends Action> work) {
        cluster.member("n1").ignores = work::isInstance;
    }

    /** The next primary will need n1, so the handover begins with a checkpoint. */
    private void slowCheckpoint() {
        found(SyncWish.Mode.QUORUM, true);
        slow(Action.Checkpoint.class);
    }

    /** The same for a stop, which hands over only while n3 answers. */
    private void thirdNodeHasNoStream() {
        found(SyncWish.Mode.QUORUM, false);
        cluster.member("n3").showsAs = _ -> "nobody";
        cluster.run(6000);
    }

    private void progress(int seconds) {
        for (int i = 0; i < seconds; i++) {
            cluster.give("n1", new Event.Progressed());
            cluster.run(1000);
        }
    }

    private void finish(Event.Task task) {
        cluster.member("n1").ignores = _ -> false;
        cluster.give("n1", new Event.TaskDone(task, true, ""));
        cluster.run(1000);
    }

    private Stage stage() {
        return cluster.member("n1").state.leaving().stage();
    }

    private void addWal(String node, long megabytes) {
        cluster.member(node).end = new Lsn(cluster.member(node).end.value() + (megabytes << 20));
    }

    private void standbysLack(long megabytes) {
        for (var node : List.of("n2", "n3")) cluster.member(node).stalled = true;
        addWal("n1", megabytes);
        cluster.run(500);
    }

    private void assertNotice(String node, String awaited) {
        assertThat(cluster.last(node, Action.Reply.class)).isEmpty();
        assertThat(cluster.last(node, Action.Notice.class))
                .contains(new Action.Notice(1, "the switchover waits for " + awaited));
    }

    @ParameterizedTest
    @ValueSource(strings = {"n1", "n3"})
    void clientsWriteDuringALongCheckpointAndTheCallerHearsOfIt(String caller) {
        slowCheckpoint();
        cluster.give(caller, request(1, "switchover", "n2"));
        progress(100);
        assertThat(cluster.open()).contains(N1);
        assertNotice(caller, "a checkpoint on n1");
        finish(Event.Task.CHECKPOINT);
        assertThat(cluster.open()).contains(N2);
        assertThat(cluster.last(caller, Action.Reply.class).orElseThrow().ok()).isTrue();
    }

    @ParameterizedTest
    @CsvSource({"n1, n1, 1, n1", "n3, n3, 1, n1", "n3, n1, 1, n2", "n1, n1, 2, n2"})
    void onlyTheCallerCancelsASwitchover(String caller, String canceler, long id, String primary) {
        slowCheckpoint();
        cluster.give(caller, request(1, "switchover", "n2"));
        progress(3);
        cluster.give(canceler, new Event.Canceled(id));
        cluster.run(100);
        finish(Event.Task.CHECKPOINT);
        assertThat(cluster.open()).contains(new NodeId(primary));
    }

    @Test
    void aTargetThatDiesDuringTheCheckpointIsRefusedBeforeWritesStop() {
        slowCheckpoint();
        cluster.give("n1", request(1, "switchover", "n2"));
        cluster.kill("n2");
        progress(3);
        assertThat(stage()).isEqualTo(Stage.STAYING);
        assertThat(cluster.last("n1", Action.Reply.class).orElseThrow().text()).contains("n2 cannot take over");
    }

    @ParameterizedTest
    @CsvSource({"1000, true", "0, false"})
    void aPrimaryWithASlowDiskAnnouncesTheStallOfItsHandover(int writeMillis, boolean stays) {
        standbysLack(1);
        cluster.give("n1", new Event.WritesSeen(Lsn.ZERO, false, writeMillis, false, 0));
        var term = cluster.member("n2").state.raft().term();
        cluster.give("n1", request(1, "switchover", "n2"));
        cluster.run(20);
        cluster.member("n1").up = false;
        cluster.run(3000);
        assertThat(cluster.member("n2").state.raft().term().equals(term)).isEqualTo(stays);
    }

    @Test
    void aStopDoesNotTakeItsOwnSlowWriteForTheSilenceOfOthers() {
        standbysLack(1);
        cluster.give("n1", new Event.WritesSeen(Lsn.ZERO, false, 1000, false, 0));
        cluster.give("n1", STOP);
        cluster.run(100);
        assertThat(stage()).isEqualTo(Stage.SENDING);
        cluster.member("n1").up = false;
        cluster.run(3100);
        cluster.member("n1").up = true;
        cluster.member("n1").inbox.addFirst(new Event.StoredSlowly(3100));
        for (var node : List.of("n2", "n3")) cluster.member(node).stalled = false;
        cluster.run(1000);
        assertThat(cluster.open().orElseThrow()).isNotEqualTo(N1);
    }

    private void found(SyncWish.Mode mode, boolean witness) {
        cluster = new SmallCluster(3, _ -> 3, new SyncWish(mode, 0));
        if (witness) cluster.inside("n3", turn -> turn.settings = SmallCluster.asWitness(turn.settings));
        cluster.run(8000);
    }

    @ParameterizedTest
    @CsvSource({"OFF, false", "QUORUM, false", "OFF, true", "QUORUM_AVAILABLE, true"})
    void aShutdownGetsThreeSecondsWhateverItsProgress(SyncWish.Mode mode, boolean witness) {
        found(mode, witness);
        slow(Action.ShutDown.class);
        cluster.give("n3", request(1, "switchover", "n2"));
        cluster.run(500);
        progress(2);
        assertThat(stage()).isEqualTo(Stage.SHUTTING_DOWN);
        progress(1);
        assertThat(cluster.member("n2").state.observed().isPrimary()).isTrue();
        cluster.run(7000);
        assertThat(cluster.last("n3", Action.Reply.class)).contains(new Action.Reply(1, true, "node n2 is primary"));
    }

    @ParameterizedTest
    @CsvSource({"QUORUM, false, switchover, 0, false", "OFF, false, switchover, 0, false",
            "QUORUM, false, stop, 0, false", "QUORUM_AVAILABLE, true, switchover, 1, false",
            "QUORUM_AVAILABLE, true, failover, 0, false", "QUORUM_AVAILABLE, true, stop, 0, false",
            "QUORUM, true, switchover, 2, true", "QUORUM, true, failover, 2, true"})
    void checkpointsAreWaitedForOnlyWhereTheClusterWaitsForThisNode(SyncWish.Mode mode, boolean witness, String how,
            int checkpoints, boolean whole) {
        found(mode, witness);
        slow(Action.Checkpoint.class);
        cluster.done.clear();
        cluster.give("n1",
                how.equals("stop") ? STOP : how.equals("failover") ? request(1, how) : request(1, how, "n2"));
        for (int i = 0; i < checkpoints; i++) {
            progress(i == 0 ? 10 : 9);
            assertThat(stage()).isEqualTo(Stage.CHECKPOINTING);
            cluster.give("n1", new Event.TaskDone(Event.Task.CHECKPOINT, true, ""));
        }
        cluster.run(500);
        assertThat(cluster.last("n1", Action.ShutDown.class).orElseThrow().whole()).isEqualTo(whole);
    }

    @ParameterizedTest
    @CsvSource({"switchover, 96, false", "switchover, 128, true", "failover, 128, false"})
    void aSwitchoverShortensALongReplayByACheckpoint(String how, int megabytes, boolean checkpoints) {
        cluster.give("n1", new Event.WritesSeen(Lsn.ZERO, false, 0, false, megabytes));
        cluster.done.clear();
        cluster.give("n1", how.equals("failover") ? request(1, how) : request(1, how, "n2"));
        cluster.run(1000);
        assertThat(cluster.last("n1", Action.Checkpoint.class).isPresent()).isEqualTo(checkpoints);
        assertThat(cluster.last("n1", Action.ShutDown.class).orElseThrow().whole()).isFalse();
    }

    @ParameterizedTest
    @CsvSource({"2.0.0, true", "2.1.1, false", "2.10.0, false"})
    void theWholeShutdownIsWaitedForInADowngrade(String releaseOfTarget, boolean whole) {
        cluster.install("n2", releaseOfTarget);
        cluster.run(4000);
        cluster.inside("n1", turn -> turn.settings = SmallCluster.withRelease(turn.settings, "2.1.0"));
        cluster.give("n1", request(1, "switchover", "n2"));
        cluster.run(500);
        assertThat(cluster.last("n1", Action.ShutDown.class).orElseThrow().whole()).isEqualTo(whole);
    }

    /** While n3 replays, only n1 can confirm the commits of n2. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aStopWaitsForTheWholeShutdownIfTheThirdNodeStillReplays(boolean catchesUp) {
        found(SyncWish.Mode.QUORUM, false);
        cluster.member("n3").halfRecordBytes = 700 << 20;
        cluster.run(1000);
        cluster.done.clear();
        cluster.give("n1", STOP);
        cluster.run(1000);
        assertThat(cluster.last("n1", Action.Checkpoint.class)).isPresent();
        if (catchesUp) cluster.member("n3").halfRecordBytes = 0;
        cluster.run(16_000);
        assertThat(cluster.last("n1", Action.ShutDown.class).orElseThrow().whole()).isEqualTo(!catchesUp);
    }

    @Test
    void theWholeShutdownIsWaitedForIfTheOthersAreNoMajority() {
        cluster.kill("n3");
        cluster.run(3000);
        cluster.give("n1", request(1, "switchover", "n2"));
        cluster.run(500);
        assertThat(cluster.last("n1", Action.ShutDown.class).orElseThrow().whole()).isTrue();
    }

    @Test
    void aCheckpointThatHasFailedIsNotRepeated() {
        slowCheckpoint();
        cluster.give("n1", request(1, "switchover", "n2"));
        progress(2);
        cluster.give("n1", new Event.TaskDone(Event.Task.CHECKPOINT, false, "it cannot write a file"));
        cluster.run(1000);
        assertThat(cluster.open()).contains(N2);
    }

    @ParameterizedTest
    @CsvSource({"6, CHECKPOINTING", "7, SHUTTING_DOWN"})
    void aCheckpointIsRepeatedOnlyIfItWasClearlyShorterThanTheOneBefore(int seconds, Stage next) {
        found(SyncWish.Mode.QUORUM, true);
        cluster.member("n1").ignores = it -> it instanceof Action.Checkpoint || it instanceof Action.ShutDown;
        cluster.give("n1", request(1, "switchover", "n2"));
        for (int took : new int[] {10, seconds}) {
            progress(took);
            cluster.give("n1", new Event.TaskDone(Event.Task.CHECKPOINT, true, ""));
        }
        cluster.run(500);
        assertThat(stage()).isEqualTo(next);
    }

    @Test
    void aCanceledRestartStillRestartsThePrimary() {
        slowCheckpoint();
        cluster.change("n1", "shared_buffers");
        cluster.run(100);
        cluster.give("n1", request(1, "restart"));
        progress(3);
        assertThat(stage()).isEqualTo(Stage.CHECKPOINTING);
        cluster.give("n1", new Event.Canceled(1));
        finish(Event.Task.CHECKPOINT);
        assertThat(cluster.open().orElseThrow()).isNotEqualTo(N1);
    }

    @Test
    void aLongShutdownIsWaitedForIfTheNextPrimaryCannotCommitWithoutThisNode() {
        found(SyncWish.Mode.QUORUM, true);
        slow(Action.ShutDown.class);
        cluster.give("n3", request(1, "switchover", "n2"));
        cluster.run(500);
        progress(100);
        assertThat(stage()).isEqualTo(Stage.SHUTTING_DOWN);
        assertNotice("n3", "the shutdown of n1");
        finish(Event.Task.SHUTDOWN);
        cluster.run(3000);
        assertThat(cluster.last("n3", Action.Reply.class)).contains(new Action.Reply(1, true, "node n2 is primary"));
    }

    @ParameterizedTest
    @CsvSource({"switchover, true", "switchover, false", "stop, true", "stop, false"})
    void aLongShutdownIsWaitedForIfTheThirdNodeAnswersAndCannotConfirm(String how, boolean hasStream) {
        found(SyncWish.Mode.QUORUM, false);
        cluster.member("n3").stalled = true;
        if (!hasStream) cluster.member("n3").showsAs = _ -> "nobody";
        addWal("n1", 1);
        cluster.run(6000);
        slow(Action.ShutDown.class);
        cluster.give("n1", how.equals("stop") ? STOP : request(1, how, "n2"));
        cluster.run(500);
        progress(10);
        assertThat(stage()).isEqualTo(Stage.SHUTTING_DOWN);
        cluster.member("n3").stalled = false;
        finish(Event.Task.SHUTDOWN);
        assertThat(cluster.member("n2").state.observed().isPrimary()).isTrue();
    }

    @ParameterizedTest
    @ValueSource(strings = {"stop", "smart", "allow_loss"})
    void whoCannotWaitHandsOverWithin20Seconds(String how) {
        thirdNodeHasNoStream();
        cluster.member("n1").ignores = it -> it instanceof Action.Checkpoint || it instanceof Action.ShutDown;
        if (how.equals("smart")) cluster.give("n1", new Event.SmartShutdownSeen());
        cluster.give("n1", how.equals("allow_loss") ? request(1, "failover", how) : STOP);
        progress(14);
        assertThat(stage()).isEqualTo(Stage.CHECKPOINTING);
        progress(2);
        assertThat(stage()).isEqualTo(Stage.SHUTTING_DOWN);
        cluster.run(3000);
        assertThat(cluster.member("n2").state.observed().isPrimary()).isTrue();
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1})
    void aRestartedStandbyIsWaitedForWhileItReplays(int megabytes) {
        addWal("n1", 100);
        cluster.member("n2").stalled = true;
        cluster.member("n2").ignores = Action.Follow.class::isInstance;
        cluster.change("n2", "shared_buffers");
        cluster.run(100);
        cluster.give("n1", request(1, "restart"));
        for (int minute = 0; minute < 11; minute++) {
            cluster.run(60_000);
            addWal("n2", megabytes);
        }
        assertThat(cluster.last("n1", Action.Reply.class).isEmpty()).isEqualTo(megabytes > 0);
    }

    @Test
    void aStopSendsItsWalBeforeItFinishesItsCheckpoint() {
        thirdNodeHasNoStream();
        slow(Action.Checkpoint.class);
        standbysLack(100);
        cluster.give("n1", STOP);
        progress(16);
        assertThat(stage()).isEqualTo(Stage.SENDING);
    }

    @Test
    void clientsWriteWhileTheTargetReceivesAndAnotherCheckpointFollows() {
        found(SyncWish.Mode.QUORUM, true);
        standbysLack(80);
        cluster.give("n1", request(2, "can_take_over", "n2"));
        assertThat(cluster.last("n1", Action.Reply.class).orElseThrow().text()).contains("must receive 80 MB");
        cluster.give("n1", request(1, "switchover", "n2"));
        cluster.done.clear();
        for (int i = 0; i < 20; i++) {
            cluster.run(2500);
            assertThat(cluster.open()).contains(N1);
            assertNotice("n1", "n2 to receive WAL");
            addWal("n2", 4);
        }
        cluster.run(1000);
        assertThat(cluster.last("n1", Action.Checkpoint.class)).isPresent();
        assertThat(cluster.open()).contains(N2);
    }

    @Test
    void aTargetThatFallsBehindIsRefusedBeforeWritesStop() {
        standbysLack(10);
        cluster.give("n1", request(1, "switchover", "n2"));
        for (int i = 0; i < 17; i++) {
            addWal("n1", 2);
            addWal("n2", 1);
            cluster.run(1000);
            assertThat(cluster.open()).contains(N1);
        }
        assertThat(cluster.last("n1", Action.Reply.class).orElseThrow().text()).contains("does not catch up")
                .doesNotContain("allow_loss");
    }

    @Test
    void aTargetThatIsSteadilyAMomentBehindIsNotRefused() {
        standbysLack(30);
        cluster.give("n1", request(1, "switchover", "n2"));
        cluster.run(200);
        addWal("n1", 30);
        addWal("n2", 30);
        cluster.run(50);
        assertThat(stage()).isEqualTo(Stage.SENDING);
    }
}
