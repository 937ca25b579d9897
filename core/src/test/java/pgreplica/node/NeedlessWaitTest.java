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
import pgreplica.cluster.RequiredWal;
import pgreplica.instance.Observation.Flags;
import pgreplica.node.consensus.Consensus;
import pgreplica.node.consensus.SlowDisk;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.report.Checks;
import pgreplica.node.state.Turn;
import pgreplica.raft.Input;
import pgreplica.raft.Message;

/** The cluster waits only where that saves commits, and moves the primary only where that helps (P11, B22). */
class NeedlessWaitTest {
    private static final NodeId N1 = new NodeId("n1");
    private static final NodeId N2 = new NodeId("n2");
    private static final List<String> ALL = List.of("n1", "n2", "n3");
    private static final Flags DISK_FAILS = new Flags(false, false, false, false, true, false);

    private final SmallCluster cluster = SmallCluster.founded(3);

    NeedlessWaitTest() {
        for (var name : ALL) cluster.give(name, new Event.FailoverConfigured(100, 5000, -1, 300_000));
        commit(100, 2000);
        cluster.done.clear();
    }

    private void writeWithoutCommit(long bytes, long millis) {
        cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + bytes);
        cluster.run(millis);
    }

    private void commit(long bytes, long millis) {
        cluster.give("n1", new Event.WritesSeen(new Lsn(cluster.member("n1").end.value() + bytes), false, 0, false, 0));
        writeWithoutCommit(bytes, millis);
    }

    private void disk(String name, boolean waits, int slowMillis) {
        disk(name, waits, slowMillis, false);
    }

    private void disk(String name, boolean waits, int slowMillis, boolean loaded) {
        var commitsEnd = cluster.member(name).state.server().writes().commitsEnd();
        cluster.give(name, new Event.WritesSeen(commitsEnd, waits, slowMillis, loaded, 0));
    }

    private void hang(String name, boolean hangs) {
        disk(name, hangs, 0);
        cluster.member(name).flags = hangs ? DISK_FAILS : Flags.NONE;
    }

    private void stallTheStandbys() {
        cluster.member("n2").stalled = true;
        cluster.member("n3").stalled = true;
    }

    private void makeAWitness() {
        cluster.inside("n3", turn -> turn.settings = SmallCluster.asWitness(turn.settings));
        cluster.member("n3").upstream = Optional.empty();
        cluster.run(1000);
    }

    /** The server recovers inside its postmaster. */
    private void crash(String name, Action.Remember memory) {
        cluster.start(name);
        cluster.give(name, new Event.Recalled(memory.followed(), memory.timeline(), memory.commitsEnd()));
    }

    private Action.Remember memoryOf(String name) {
        return cluster.last(name, Action.Remember.class).orElseThrow();
    }

    private Optional<RequiredWal> required() {
        return cluster.member("n1").state.cluster().required();
    }

    private boolean hasWrittenItsLog(String name) {
        return cluster.last(name, Action.PersistEntries.class).isPresent()
                || cluster.last(name, Action.PersistLog.class).isPresent();
    }

    private String problem() {
        return problem("primary").orElseThrow();
    }

    private Optional<String> problem(String name) {
        return Checks.rows(new Turn(cluster.member("n2").state, cluster.now)).stream()
                .filter(row -> row.getFirst().equals(name)).findFirst().map(row -> row.get(3));
    }

    private void stopThePrimary() {
        cluster.give("n1", new Event.HandoverSeen(0, false, true));
        for (int i = 0; i < 9000 && cluster.last("n1", Action.GoOnStopping.class).isEmpty(); i++) cluster.run(1);
        assertThat(cluster.last("n1", Action.GoOnStopping.class)).isPresent();
        cluster.run(5);
        cluster.kill("n1");
    }

    private void rebootTheStandbys(long maxFailoverLag) {
        for (var name : List.of("n2", "n3")) cluster.kill(name);
        for (var name : List.of("n2", "n3")) {
            cluster.start(name);
            cluster.give(name, new Event.FailoverConfigured(100, 5000, maxFailoverLag, 300_000));
        }
        cluster.run(6000);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aStopRequiresItsCommitsAndNoOtherWal(boolean commits) {
        makeAWitness();
        cluster.kill("n2");
        if (commits) commit(40, 100);
        writeWithoutCommit(456, 2000);
        stopThePrimary();
        cluster.start("n2");
        cluster.run(5000);
        if (commits) assertThat(problem()).contains("rule 95", "by at least 40 bytes");
        else assertThat(cluster.open()).contains(N2);
    }

    @ParameterizedTest
    @ValueSource(longs = {-1, 0})
    void afterARestartOfAllNodesAPrimaryThatWasStoppedIsNotWaitedFor(long maxFailoverLag) {
        cluster.kill("n3");
        commit(40, 2000);
        stopThePrimary();
        rebootTheStandbys(maxFailoverLag);
        assertThat(cluster.open()).contains(N2);
    }

    @ParameterizedTest
    @ValueSource(longs = {100, 9000})
    void aStandbyThatARestartedPrimaryHasNeverHeardBecomesOutdated(long idleMillis) {
        makeAWitness();
        cluster.kill("n2");
        stopThePrimary();
        cluster.start("n1");
        cluster.run(3000);
        assertThat(cluster.open()).contains(N1);
        cluster.give("n1", new Event.WritesSeen(cluster.member("n1").fork, false, 0, false, 0));
        writeWithoutCommit(456, idleMillis);
        commit(40, 7000);
        cluster.kill("n1");
        cluster.start("n2");
        cluster.run(5000);
        assertThat(problem()).contains("rule 95");
    }

    @Test
    void anEntryAboutOneStandbyDoesNotCoverAnotherAfterARestart() {
        cluster.member("n3").stalled = true;
        commit(40, 7000);
        cluster.kill("n2");
        stopThePrimary();
        cluster.start("n1");
        cluster.run(3000);
        assertThat(cluster.open()).contains(N1);
        cluster.member("n3").stalled = false;
        commit(40, 7000);
        var away = cluster.member("n2");
        assertThat(required().orElseThrow().isMetBy(away.timeline, away.end)).isFalse();
    }

    @Test
    void aStopThatIsKilledWhileClientsCommitIsWaitedFor() {
        cluster.member("n3").stalled = true;
        commit(40, 1000);
        cluster.give("n1", new Event.HandoverSeen(2000, false, true));
        cluster.run(100);
        assertThat(required()).isPresent();
        stallTheStandbys();
        commit(40, 100);
        cluster.kill("n1");
        rebootTheStandbys(-1);
        assertThat(problem()).contains("rule 97");
    }

    @Test
    void aPrimaryWhoseSuccessorWasPromotedIsNotWaitedFor() {
        var timeline = cluster.member("n1").timeline;
        cluster.member("n3").stalled = true;
        commit(40, 1000);
        cluster.member("n2").ignores = action -> action instanceof Action.Promote;
        cluster.kill("n1");
        cluster.run(2500);
        var promoted = cluster.member("n2");
        promoted.ignores = _ -> false;
        promoted.timeline = cluster.last("n2", Action.Promote.class).orElseThrow().timeline();
        promoted.parent = timeline;
        promoted.fork = promoted.end;
        rebootTheStandbys(-1);
        assertThat(cluster.open()).contains(N2);
    }

    @Test
    void ifNoNodeCanBePrimaryTheLeaderSaysWhatIsMissing() {
        for (var name : List.of("n2", "n3")) cluster.give(name, new Event.FailoverConfigured(0, 5000, -1, 300_000));
        stallTheStandbys();
        commit(5000, 2000);
        cluster.kill("n1");
        cluster.run(6000);
        assertThat(problem()).contains("rule 120", "at least 5000 bytes", "takeover_obstacle");
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aPrimaryThatFailsItsHealthCheckSaysWhyItStays(boolean hasPassed) {
        stallTheStandbys();
        commit(5000, 7000);
        cluster.give("n1", new Event.HealthChecked(hasPassed ? cluster.now - 1 : 0, cluster.now, 10_000));
        cluster.run(9000);
        assertThat(problem()).isEmpty();
        cluster.run(9000);
        assertThat(problem()).contains("health_check_command does not pass", "n2 lacks 5000 bytes",
                hasPassed ? "allow_loss" : "never passed");
    }

    @Test
    void aCloneWithoutProgressIsNamed() {
        cluster.member("n3").flags = new Flags(false, false, false, true, false, false);
        for (int done = 1; done < 4; done++) {
            cluster.give("n3", new Event.WorkProgress(Event.Work.CLONE, "running restore_command", done, 10));
            cluster.run(20_000);
            assertThat(problem("rewind or clone")).isEmpty();
        }
        cluster.run(15_000);
        assertThat(problem("rewind or clone").orElseThrow()).contains("n3 (clone: running restore_command");
    }

    @Test
    void aStandbyIsOutdatedByTheFirstCommitThatItLacks() {
        stallTheStandbys();
        writeWithoutCommit(232, 9000);
        assertThat(required()).isEmpty();

        commit(40, 100);
        cluster.kill("n1");
        cluster.run(5000);
        assertThat(problem()).contains("rule 95", "by at least 232 bytes");
    }

    @Test
    void aPrimaryWhoseStorageHangsBlamesNoStandby() {
        stallTheStandbys();
        commit(5000, 2000);
        disk("n1", true, 0);
        cluster.run(4500);
        hang("n1", true);
        cluster.run(5000);

        assertThat(cluster.open().orElseThrow()).isNotEqualTo(N1);
    }

    @Test
    void ofTwoFollowersWithSlowDisksOneWritesAndOneAnswers() {
        stallTheStandbys();
        disk("n2", false, 2000);
        disk("n3", false, 2000);
        commit(5000, 20_000);
        assertThat(required()).isPresent();
        assertThat(hasWrittenItsLog("n2")).isFalse();

        cluster.run(50_000);
        assertThat(hasWrittenItsLog("n2")).as("a disk that stays slow takes it in the end").isTrue();
    }

    @Test
    void aFollowerThatIsEndedDuringASlowWriteWaitsForThePrimary() {
        stallTheStandbys();
        disk("n3", true, 0);
        commit(5000, 7000);

        var untilTheWrite = cluster.done.stream().filter(done -> done.node().name().equals("n3"))
                .map(SmallCluster.Done::action).takeWhile(action -> !(action instanceof Action.PersistEntries))
                .filter(Action.Remember.class::isInstance).map(Action.Remember.class::cast).toList();
        assertThat(untilTheWrite.getLast().followed().number()).isZero();
        assertThat(memoryOf("n3").followed()).isEqualTo(cluster.member("n1").timeline);
    }

    /** n3 is down and the disk of n2 pauses, so no entry is committed. Then n1 is lost. */
    private void commitWhileNoFollowerCanWrite() {
        cluster.kill("n3");
        stallTheStandbys();
        disk("n2", true, 0);
        commit(5000, 7000);
        var buffered = cluster.member("n1").end;
        for (int i = 0; i < 100; i++) commit(300L << 20, 1000);
        assertThat(cluster.open()).contains(N1);
        assertThat(hasWrittenItsLog("n2")).isFalse();
        cluster.kill("n1");
        cluster.member("n2").end = buffered;
        cluster.start("n3");
    }

    @Test
    void postponedEntriesCountInTheNextElection() {
        commitWhileNoFollowerCanWrite();
        cluster.run(10_000);

        assertThat(problem()).contains("rule 95");
    }

    @Test
    void postponedEntriesCountAfterARefusedPreVote() {
        commitWhileNoFollowerCanWrite();
        var from = cluster.member("n3").state.raft().self();
        cluster.inside("n2", turn -> Consensus.feed(turn, new Input.Received(from,
                SlowDisk.pass(turn, from, new Message.PreVoteReply(turn.term().next(), false)))));
        cluster.run(10_000);

        assertThat(problem()).contains("rule 95");
    }

    @Test
    void aFollowerThatLosesPostponedEntriesInACrashWaitsForThePrimary() {
        commitWhileNoFollowerCanWrite();
        crash("n2", memoryOf("n2"));
        cluster.run(10_000);

        assertThat(problem()).contains("rule 97", "bytes of WAL are missing");
    }

    @Test
    void standbysThatCrashAsThePrimaryDiesForgetNothing() {
        stallTheStandbys();
        commit(5000, 1000);
        cluster.kill("n1");
        for (var name : List.of("n2", "n3")) crash(name, memoryOf(name));
        cluster.run(4000);

        assertThat(cluster.open()).isPresent();
        assertThat(cluster.member("n2").state.cluster().latest().orElseThrow().why()).contains("at least 5000 bytes");
    }

    @Test
    void aWitnessKnowsThatARebootedStandbyLacksNoCommit() {
        makeAWitness();
        cluster.kill("n2");
        writeWithoutCommit(232, 9000);
        cluster.kill("n1");
        cluster.start("n2");
        cluster.run(4000);

        assertThat(cluster.open()).contains(N2);
    }

    @Test
    void aSlowWitnessSoonStoresThatTheStandbyIsOutdated() {
        makeAWitness();
        disk("n3", false, 400);
        cluster.member("n2").stalled = true;
        cluster.member("n2").up = false;
        commit(5000, 9000);
        cluster.kill("n1");
        cluster.kill("n3");
        cluster.start("n3");
        makeAWitness();
        cluster.member("n2").up = true;
        cluster.run(10_000);

        assertThat(cluster.open()).isEmpty();
        assertThat(required()).isPresent();
    }

    @Test
    void maxFailoverLagIsNotMeasuredByAWitnessThatWasCutOff() {
        makeAWitness();
        cluster.loses = (from, sent) -> from.equals(N1) && sent.to().name().equals("n3");
        cluster.member("n2").stalled = true;
        commit(5000, 2000);
        cluster.kill("n1");
        cluster.kill("n2");
        cluster.start("n2");
        for (var name : List.of("n2", "n3")) cluster.give(name, new Event.FailoverConfigured(100, 5000, 1000, 20_000));
        cluster.run(10_000);
        assertThat(cluster.open()).isEmpty();
        assertThat(problem()).contains("rule 97");
    }

    @Test
    void aWitnessHearsAtOnceOfACommitThatTheStandbyMisses() {
        makeAWitness();
        cluster.kill("n2");
        commit(40, 10);
        commit(40, 10);
        cluster.kill("n1");
        cluster.start("n2");
        cluster.run(10_000);

        assertThat(problem()).contains("rule 97", "at least 80 bytes");
    }

    @Test
    void aNewPrimaryThatIsLostBeforeItsFirstCommitIsNotWaitedFor() {
        cluster.loses = (from, sent) -> sent.envelope().message() instanceof PeerMessage.StandbyInstruction;
        cluster.give("n1", request(7, "switchover", "n3"));
        cluster.run(3000);
        assertThat(cluster.open()).contains(new NodeId("n3"));
        cluster.give("n3", new Event.WritesSeen(cluster.member("n3").fork, false, 0, false, 0));
        cluster.run(10);
        cluster.kill("n3");
        cluster.run(4000);

        assertThat(cluster.open()).isPresent();
    }

    @Test
    void afterAPauseOfAllStorageThePrimaryHasAMomentToRecover() {
        for (var name : ALL) hang(name, true);
        cluster.run(20_000);
        assertThat(problem()).contains("it stays primary because", "n2: its disk does not take writes");
        hang("n2", false);
        cluster.run(1000);
        hang("n1", false);
        cluster.run(5000);

        assertThat(cluster.open()).contains(N1);
    }

    @Test
    void aBusyDiskMovesThePrimaryOnce() {
        hang("n1", true);
        disk("n1", true, 4000, true);
        cluster.run(5000);
        var second = cluster.open().orElseThrow();
        assertThat(second).isNotEqualTo(N1);

        hang(second.name(), true);
        disk(second.name(), true, 4000, true);
        cluster.run(20_000);
        assertThat(cluster.open()).contains(second);
        assertThat(problem()).contains("the load would follow");

        disk(second.name(), true, 4000, false);
        cluster.run(5000);
        assertThat(cluster.open().orElseThrow()).as("an earlier stall is no load").isNotEqualTo(second);
    }

    @Test
    void anUnhealthyPrimarySaysWhyItStays() {
        stallTheStandbys();
        commit(5000, 7000);
        hang("n1", true);
        cluster.run(5000);
        assertThat(problem()).contains("its disk does not take writes", "n2 lacks 5000 bytes",
                "failover(allow_loss => true)");

        cluster.give("n2", request(7, "failover", "allow_loss"));
        cluster.run(5000);
        assertThat(cluster.open().orElseThrow()).isNotEqualTo(N1);
    }

    @Test
    void anUnhealthyPrimaryHandsOverToAStandbyThatHasNotReplayedAllItHas() {
        stallTheStandbys();
        commit(5000, 7000);
        assertThat(required()).isPresent();
        cluster.member("n2").halfRecordBytes = 5000;
        cluster.run(1000);
        hang("n1", true);
        cluster.run(5000);
        assertThat(cluster.log).anyMatch(line -> line.contains("handing over to n2"));
    }

    @Test
    void theLeaderWaitsForStandbysThatLackCpuTime() {
        cluster.give("n2", new Event.Overloaded(300));
        cluster.run(100);
        cluster.member("n2").up = false;
        cluster.member("n3").up = false;
        cluster.run(4000);
        assertThat(cluster.member("n1").lease).as("sessions wait for its renewal").isPositive();
        cluster.run(2000);
        assertThat(cluster.member("n1").lease).isZero();
    }

    @Test
    void aBusyStandbyDelaysNoFailover() {
        cluster.give("n2", new Event.Overloaded(300));
        cluster.run(100);
        cluster.member("n1").up = false;
        cluster.run(1500);

        assertThat(cluster.open().orElseThrow()).isNotEqualTo(N1);
    }
}
