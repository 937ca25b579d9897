package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BiPredicate;
import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.instance.DataIdentity;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.Slot;
import pgreplica.node.state.PendingOperation;
import pgreplica.raft.Message;

/** Operations that Postgres was asked for, which succeed, fail, or are never heard of again. Guards P11. */
class PendingOperationTest {
    private static final NodeId N1 = new NodeId("n1");
    private final SmallCluster cluster = SmallCluster.founded(3);

    private <A extends Action> List<A> all(Class<A> kind) {
        return cluster.done.stream().map(SmallCluster.Done::action).filter(kind::isInstance).map(kind::cast).toList();
    }

    private static void promotedByHand(SmallCluster.Member member) {
        member.upstream = Optional.empty();
        member.phase = Phase.PRIMARY;
        member.timeline = new Timeline(77);
    }

    private String told() {
        return String.join("\n", cluster.log);
    }

    @Test
    void aPromotionThatNeverHappensIsAskedForAgain() {
        cluster.members.values().forEach(member -> member.ignores = action -> action instanceof Action.Promote);
        cluster.kill("n1");
        cluster.run(5000);
        assertThat(all(Action.Promote.class)).as(() -> told()).hasSize(1);
        cluster.run(4000);
        assertThat(all(Action.Promote.class)).hasSize(2);
        assertThat(all(Action.Promote.class).getLast()).isEqualTo(all(Action.Promote.class).getFirst());
        cluster.members.values().forEach(member -> member.ignores = action -> false);
        cluster.run(6000);
        assertThat(cluster.open()).as(() -> told()).isPresent();
    }

    /** With one node lost, n2's vote is one of two, and a server that hangs takes seconds to end. */
    @Test
    void aServerThatHangsRestartsWhenAnotherIsAppointed() {
        preferN2WhichHangs();
        cluster.kill("n1");
        cluster.run(40_000);
        var asked = cluster.done.stream().filter(one -> one.action() instanceof Action.Restart
                || one.action() instanceof Action.Promote && one.node().equals(new NodeId("n3"))).toList();
        assertThat(asked).as(() -> told()).extracting(SmallCluster.Done::node)
                .containsExactly(new NodeId("n3"), new NodeId("n2"));
    }

    /** The new leader may never be primary, and gives its leadership to nobody. */
    @Test
    void aServerThatHangsRestartsInTheEndIfNobodyIsAppointed() {
        preferN2WhichHangs();
        allowNoOtherThanN2();
        cluster.kill("n1");
        cluster.run(5000);
        cluster.loses = (from, sent) -> true;
        cluster.run(1500);
        cluster.loses = (from, sent) -> SmallCluster.isCandidacy(sent) && from.equals(new NodeId("n2"))
                || sent.envelope().message() instanceof PeerMessage.Raft(Message.TimeoutNow _);
        cluster.run(23_000);
        assertThat(cluster.last("n2", Action.Restart.class)).as("before the deadline").isEmpty();
        cluster.run(10_000);
        assertThat(cluster.last("n2", Action.Restart.class)).as(() -> told()).isPresent();
    }

    /** n2 is not preferred again for its priority, even if the promotion of the node after it did not end either. */
    @Test
    void aServerThatHungIsNotPreferredAfterAnotherAppointment() {
        preferN2WhichHangs();
        cluster.member("n3").ignores = Action.Promote.class::isInstance;
        cluster.kill("n1");
        cluster.run(35_000);
        assertThat(cluster.member("n3").state.cluster().latest().orElseThrow().node()).isEqualTo(new NodeId("n3"));
        cluster.log.clear();
        cluster.loses = (from, sent) -> true;
        cluster.run(1500);
        cluster.loses = (from, sent) -> from.equals(new NodeId("n2")) && SmallCluster.isCandidacy(sent);
        cluster.member("n3").ignores = action -> false;
        cluster.run(10_000);
        assertThat(cluster.log).noneMatch(line -> line.contains("handing leadership to n2"));
        assertThat(cluster.open()).as(() -> told()).contains(new NodeId("n3"));
    }

    private void preferN2WhichHangs() {
        cluster.inside("n2", turn -> turn.settings = SmallCluster.like(turn.settings, 101, -1, false, 0));
        cluster.run(1000);
        cluster.member("n2").ignores = Action.Promote.class::isInstance;
    }

    private void allowNoOtherThanN2() {
        cluster.inside("n3", turn -> turn.settings = SmallCluster.like(turn.settings, 0, -1, false, 0));
        cluster.run(1000);
    }

    /** Nobody would ask for the promotion again, and no other node can take over. */
    @Test
    void aPromotionAskedForInAFormerTermIsNotWaitedForForEver() {
        allowNoOtherThanN2();
        cluster.member("n2").ignores = Action.Promote.class::isInstance;
        cluster.kill("n1");
        cluster.run(3000);
        var appointedIn = cluster.member("n2").state.cluster().latest().orElseThrow().term();
        cluster.loses = (from, sent) -> true;
        cluster.run(1500);
        cluster.loses = (from, sent) -> from.equals(new NodeId("n3")) && SmallCluster.isCandidacy(sent);
        cluster.run(1000);
        assertThat(cluster.member("n2").state.raft().isLeader()).as(() -> told()).isTrue();
        assertThat(cluster.member("n2").state.raft().term()).isNotEqualTo(appointedIn);

        cluster.member("n2").ignores = action -> false;
        cluster.run(10_000);
        assertThat(cluster.open()).as(() -> told()).contains(new NodeId("n2"));
    }

    /**
     * A standby replays all that it has received before its promotion ends, which may take long, and it alone may have
     * it (P4).
     */
    @Test
    void aPromotionThatGetsOnIsWaitedFor() {
        // The promotion goes on even if leadership is lost for a moment.
        promoteWithMuchToReplay((from, sent) -> cluster.now % 20_000 < 2000);
        assertThat(cluster.open()).as(() -> told()).contains(new NodeId("n2"));
        assertThat(all(Action.Restart.class)).isEmpty();
    }

    @Test
    void aPromotionThatGetsOnIsNotAskedForAnew() {
        promoteWithMuchToReplay((from, sent) -> false);
        assertThat(all(Action.Promote.class)).as("the second when nothing was left to replay").hasSize(2);
    }

    private void promoteWithMuchToReplay(BiPredicate<NodeId, Action.Send> loses) {
        var n2 = cluster.member("n2");
        cluster.member("n3").stalled = true;
        cluster.member("n1").end = new Lsn(0x2000000);
        cluster.run(1000);
        cluster.kill("n1");
        n2.ignores = Action.Promote.class::isInstance;
        n2.endProven = false;
        for (int rest = 60; rest > 0; rest--) {
            n2.end = new Lsn(0x2000000 - rest);
            n2.halfRecordBytes = rest;
            cluster.loses = loses;
            cluster.run(1000);
        }
        n2.end = new Lsn(0x2000000);
        n2.halfRecordBytes = 0;
        n2.ignores = action -> false;
        cluster.loses = (from, sent) -> false;
        cluster.run(10_000);
    }

    /** The server is fenced meanwhile, so only its return as a standby is at stake. */
    @Test
    void aRestartThatNeverHappensIsAskedForAgain() {
        cluster.member("n2").ignores = action -> action instanceof Action.Restart;
        promotedByHand(cluster.member("n2"));
        cluster.run(59_000);
        assertThat(all(Action.Restart.class)).as(() -> told()).hasSize(1);
        cluster.run(2000);
        assertThat(all(Action.Restart.class)).hasSize(2);
    }

    /** A3: a promotion by hand took a number that nobody gave it. */
    @Test
    void aPromotionWithoutAnAppointmentIsUndone() {
        promotedByHand(cluster.member("n2"));
        cluster.run(50);
        var restart = all(Action.Restart.class).getFirst();
        assertThat(restart.why()).isEqualTo("Postgres was promoted to timeline 77 without being elected");
        assertThat(restart.immediate()).isTrue();
        assertThat(cluster.last("n2", Action.SetLease.class).map(Action.SetLease::untilMillis).orElse(0L)).isZero();
    }

    @Test
    void eachFailedTaskIsLoggedInWords() {
        var words = new EnumMap<Event.Task, String>(Map.of(
                Event.Task.PROMOTE, "promotion failed", Event.Task.RESTART, "restart in place failed",
                Event.Task.CHECKPOINT, "checkpoint failed",
                Event.Task.SLOTS, "replication slots could not be brought into order",
                Event.Task.IDENTITY, "the data directory's identity could not be written",
                Event.Task.SYNC, "synchronous_standby_names could not be set",
                Event.Task.SHUTDOWN, "the last WAL did not reach the next primary",
                Event.Task.LOGIN, "a trial login failed",
                Event.Task.START_TRIAL, "the trial of the next start failed"));
        for (var task : Event.Task.values()) {
            cluster.give("n2", new Event.TaskDone(task, true, ""));
            assertThat(cluster.log).as("nothing failed").isEmpty();
            cluster.give("n2", new Event.TaskDone(task, false, "no room"));
            assertThat(cluster.log.getLast()).endsWith(words.get(task) + ": no room");
            assertThat(cluster.last("n2", Action.Log.class).orElseThrow().level()).isEqualTo(Action.Level.WARNING);
            cluster.log.clear();
        }
    }

    @Test
    void slotsThatCouldNotBeMadeAreAskedForAgain() {
        cluster.run(1000);
        cluster.done.clear();
        cluster.give("n2", new Event.TaskDone(Event.Task.SLOTS, true, ""));
        cluster.member("n1").end = new Lsn(0x3000000);
        cluster.run(10);
        assertThat(cluster.last("n2", Action.EnsureSlots.class)).isEmpty();
        cluster.give("n2", new Event.TaskDone(Event.Task.SLOTS, false, "no room"));
        cluster.member("n1").end = new Lsn(0x3000100);
        cluster.run(10);
        var slots = cluster.last("n2", Action.EnsureSlots.class).orElseThrow().slots();
        assertThat(slots).extracting(Slot::name).containsExactly("pg_replica_n1", "pg_replica_n3");
    }

    /** A9: a position that was reported is written down, but no more often than once in an election timeout. */
    @Test
    void howFarItsDataReachedIsWrittenDown() {
        for (int i = 1; i <= 40; i++) {
            cluster.member("n1").end = new Lsn(0x2000000 + i);
            cluster.run(100);
        }
        var notes = cluster.done.stream().filter(one -> one.node().equals(N1)).map(SmallCluster.Done::action)
                .filter(Action.NoteFloor.class::isInstance).map(Action.NoteFloor.class::cast).toList();
        assertThat(notes).hasSizeBetween(3, 5);
        assertThat(notes.getLast().identity()).isEqualTo(cluster.member("n1").identity);
        assertThat(notes.getLast().timeline()).isEqualTo(cluster.member("n1").timeline);
        assertThat(notes.getLast().position().value()).isBetween(0x2000000L + 30, 0x2000000L + 40);
        cluster.run(3000);
        cluster.done.clear();
        cluster.run(3000);
        assertThat(cluster.last("n1", Action.NoteFloor.class)).as("it stands still").isEmpty();
    }

    /** A crash came between the state directory and the data directory. */
    @Test
    void dataOfTheFoundingPrimaryGetsItsIdentityInTheEnd() {
        var young = new SmallCluster(3);
        var n1 = young.member("n1");
        n1.ignores = action -> action instanceof Action.WriteIdentity;
        young.run(200);
        var written = young.last("n1", Action.WriteIdentity.class).orElseThrow().identity();
        assertThat(n1.state.instance().identity()).isEqualTo(written).isNotEqualTo(DataIdentity.NONE);
        assertThat(young.open()).isEmpty();
        n1.ignores = action -> false;
        young.start("n1");
        young.run(8000);
        assertThat(n1.identity).isEqualTo(written);
        assertThat(young.open()).as(() -> String.join("\n", young.log)).contains(N1);
    }

    @Test
    void aRestartThatFailedIsNotWaitedFor() {
        cluster.inside("n2", turn -> turn.operation = PendingOperation.restart(Event.Work.NONE, turn.now));
        cluster.give("n2", new Event.TaskDone(Event.Task.RESTART, true, ""));
        assertThat(cluster.member("n2").state.operation().restarting()).as("it is under way").isTrue();
        cluster.give("n2", new Event.TaskDone(Event.Task.RESTART, false, "no room"));
        assertThat(cluster.member("n2").state.operation()).isEqualTo(PendingOperation.NONE);
    }

    /** A standby receives more than it has replayed, and what is no complete record yet may be cut off (B17). */
    @Test
    void aStandbyWritesDownWhatItReplayed() {
        cluster.member("n2").halfRecordBytes = 0x40;
        cluster.member("n1").end = new Lsn(0x3000000);
        cluster.run(1500);
        assertThat(cluster.last("n2", Action.NoteFloor.class).orElseThrow().position())
                .isEqualTo(cluster.member("n2").end);
    }
}
