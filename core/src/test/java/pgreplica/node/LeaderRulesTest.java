package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.cluster.ClusterCommand;
import pgreplica.cluster.ClusterState;
import pgreplica.instance.Observation;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.consensus.Consensus;
import pgreplica.node.message.Action;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.SyncWish;
import pgreplica.node.report.Publisher;
import pgreplica.node.state.Turn;
import pgreplica.raft.Message;

/** Which node leads and which is appointed: the rules A5, A10, B3, B5, B8, B10, B13, B20. */
class LeaderRulesTest {
    private static final NodeId N1 = new NodeId("n1");
    private static final NodeId N3 = new NodeId("n3");

    private static SmallCluster founded(int size) {
        var cluster = new SmallCluster(size);
        cluster.run(8000);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).contains(N1);
        cluster.member("n1").end = new Lsn(0x2000000);
        cluster.run(600);
        cluster.done.clear();
        cluster.log.clear();
        return cluster;
    }

    private static long timesLogged(SmallCluster cluster, String words) {
        return cluster.log.stream().filter(line -> line.contains(words)).count();
    }

    /** A5: clocks may differ in rate by 1 %. */
    @Test
    void aPromiseOutlastsTheLeaseByTheBoundOnClockRates() {
        var settings = new SmallCluster(3).member("n1").state.settings();
        var timing = settings.timing();
        assertThat(timing.promiseMillis() * 100).isGreaterThanOrEqualTo(timing.leaseMillis() * 101);
    }

    /** A10. */
    @Test
    void aPrimaryThatWasReplacedMeanwhileStops() {
        var cluster = founded(3);
        cluster.kill("n1");
        cluster.run(2500);
        assertThat(cluster.open()).isPresent().isNotEqualTo(Optional.of(N1));
        cluster.done.clear();
        cluster.restartWorker("n1");
        assertThat(cluster.member("n1").phase).isEqualTo(Phase.PRIMARY);
        cluster.run(1000);
        assertThat(cluster.last("n1", Action.Restart.class)).as(() -> String.join("\n", cluster.log)).isPresent();
    }

    /** A10: a later number was given, if only to this node itself; what it writes now could be lost. */
    @Test
    void aPrimaryBehindAReservationServesNoLonger() {
        var cluster = founded(3);
        var present = cluster.member("n1").timeline;
        cluster.inside("n1",
                turn -> Consensus.propose(turn, new ClusterCommand.Appoint(N1, present.next(), present, "", 0, "")));
        cluster.run(50);
        assertThat(cluster.last("n1", Action.SetLease.class).orElseThrow().untilMillis()).isZero();
        assertThat(cluster.last("n1", Action.Restart.class)).isPresent();
    }

    /** P7: the node was a primary for a moment that nobody saw, and is promoted from there once more. */
    @Test
    void theBeginningOfATimelineIsKnownBeforeAnotherGrowsOutOfIt() {
        var cluster = founded(3);
        cluster.members.values().forEach(member -> member.ignores = action -> action instanceof Action.Promote);
        cluster.kill("n1");
        cluster.run(2500);
        var name = cluster.last("n2", Action.Promote.class).isPresent() ? "n2" : "n3";
        var unseen = cluster.last(name, Action.Promote.class).orElseThrow().timeline();
        var member = cluster.member(name);
        var parent = member.timeline;
        member.parent = parent;
        member.fork = member.end;
        member.timeline = unseen;
        cluster.members.values().forEach(each -> each.ignores = action -> false);
        cluster.start(name);
        cluster.run(4000);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).contains(new NodeId(name));
        assertThat(member.timeline).isEqualTo(unseen.next());
        var appointment = member.state.cluster().appointmentOf(unseen).orElseThrow();
        assertThat(appointment.fork()).contains(member.fork);
        assertThat(appointment.parent()).isEqualTo(parent);
    }

    /** B3: the worker campaigns before any follower misses it. */
    @Test
    void aWorkerRestartedAboveARunningPrimaryStandsAtOnce() {
        var cluster = founded(3);
        cluster.restartWorker("n1");
        cluster.run(300);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).contains(N1);
        assertThat(cluster.last("n1", Action.Promote.class)).isEmpty();
    }

    /** P14: the worker starts with a snapshot that is older than the appointment of its own server. */
    @Test
    void aRestartedWorkerKnowsThatItKnowsTooLittle() {
        var cluster = founded(3);
        for (int i = 0; i < Consensus.COMPACT_AT_ENTRIES; i++) {
            boolean paused = i % 2 == 0;
            cluster.inside("n1", turn -> Consensus.propose(turn, new ClusterCommand.SetPaused(paused)));
            cluster.run(10);
        }
        cluster.give("n1", request(1, "switchover", "n2"));
        cluster.run(3000);
        assertThat(cluster.open()).contains(new NodeId("n2"));
        var base = (ClusterState) cluster.member("n2").state.raft().log().base().snapshot();
        assertThat(base.latest().orElseThrow().node()).as("the snapshot knows only the primary before").isEqualTo(N1);
        cluster.done.clear();
        cluster.restartWorker("n2");
        cluster.run(1000);
        assertThat(cluster.last("n2", Action.Restart.class)).isEmpty();
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).contains(new NodeId("n2"));
    }

    /** B8: the leader stays what it is when another is as good. */
    @Test
    void anEqualNodeIsNotHandedLeadership() {
        var cluster = founded(3);
        cluster.kill("n1");
        cluster.run(3000);
        assertThat(cluster.open()).isPresent();
        assertThat(timesLogged(cluster, "handing leadership")).as(() -> String.join("\n", cluster.log)).isZero();
    }

    /** B8: a leader asks the better node once, and not again and again. */
    @Test
    void aNodeIsTriedOncePerVacancy() {
        var cluster = founded(5);
        cluster.member("n1").end = new Lsn(0x2100000);
        cluster.members.forEach((id, member) -> {
            if (!id.equals(N1) && !id.equals(N3)) member.upstream = Optional.empty();
        });
        cluster.run(50);
        assertThat(cluster.member("n3").end).isEqualTo(new Lsn(0x2100000));
        // So that the same node leads again.
        cluster.loses = (from, sent) -> isTimeoutNow(sent)
                || !from.name().equals("n2") && SmallCluster.isCandidacy(sent);
        cluster.kill("n1");
        cluster.run(4500);
        assertThat(timesLogged(cluster, "n2] handing leadership to n3")).as(() -> String.join("\n", cluster.log))
                .isEqualTo(1);
        assertThat(cluster.open()).as("nobody waits for ever").isPresent();
    }

    /** P4, B8: a standby led, could not be primary for a moment, and handed leadership to a node with less WAL. */
    @Test
    void aStandbyWithMoreGetsBackWhatItCouldNotKeep() {
        var cluster = founded(3);
        var n3 = cluster.member("n3");
        cluster.member("n2").stalled = true;
        cluster.member("n1").end = new Lsn(0x2100000);
        cluster.run(50);
        n3.flags = new Observation.Flags(false, false, false, false, true, false);
        cluster.loses = (from, sent) -> {
            if (isTimeoutNow(sent)) n3.flags = Observation.Flags.NONE;
            return !from.equals(N3) && SmallCluster.isCandidacy(sent) && n3.flags != Observation.Flags.NONE;
        };
        cluster.kill("n1");
        cluster.run(4000);
        assertThat(timesLogged(cluster, "handing leadership to n2")).as(() -> String.join("\n", cluster.log))
                .isEqualTo(1);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).contains(N3);
    }

    /** A6, B8: the leader in between has opened nothing, so nobody sits its lease out. */
    @Test
    void theTargetOfAHandoverDoesNotWaitForAnUnusedLease() {
        var cluster = founded(3);
        cluster.member("n2").stalled = true;
        cluster.member("n1").end = new Lsn(0x2100000);
        cluster.run(50);
        var told = new AtomicBoolean();
        cluster.kill("n1");
        long killed = cluster.now;
        cluster.loses = (from, sent) -> {
            if (isTimeoutNow(sent)) told.set(true);
            return SmallCluster.isCandidacy(sent) && !told.get() && (from.equals(N3) || cluster.now < killed + 500);
        };
        cluster.run(1000);
        assertThat(timesLogged(cluster, "handing leadership to n3")).as(() -> String.join("\n", cluster.log))
                .isEqualTo(1);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).contains(N3);
    }

    /** B8: WAL that a primary wrote after it gave its place up is not worth another election. */
    @Test
    void aPrimaryThatWasAskedToLeaveIsNotHandedLeadershipBack() {
        var cluster = founded(3);
        cluster.give("n1", request(1, "failover"));
        cluster.loses = (from, sent) -> {
            if (isTimeoutNow(sent)) cluster.member("n1").end = new Lsn(0x2100000);
            return false;
        };
        cluster.run(3000);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).isPresent().isNotEqualTo(Optional.of(N1));
        assertThat(timesLogged(cluster, "handing leadership to n1")).as(() -> String.join("\n", cluster.log)).isZero();
    }

    /** P13: the others know why, also when it is heard no more. */
    @Test
    void aPrimaryIsReplacedForWhatAilsIt() {
        String ailment = "its disk does not take writes";
        var cluster = founded(3);
        cluster.member("n1").flags = new Observation.Flags(false, false, false, false, true, false);
        cluster.run(4000);
        var promoted = cluster.open();
        assertThat(promoted).as(() -> String.join("\n", cluster.log)).isPresent().isNotEqualTo(Optional.of(N1));
        var state = cluster.members.get(promoted.get()).state;
        var appointment = new Turn(state, cluster.now).cluster.latest().orElseThrow();
        assertThat(appointment.why()).startsWith("replaces n1 (" + ailment + "), ");

        cluster.kill("n1");
        cluster.run(2000);
        var members = Publisher.members(new Turn(cluster.members.get(promoted.get()).state, cluster.now));
        assertThat(members.rows().getFirst().get(members.columns().indexOf("reason"))).startsWith("last seen ")
                .endsWith("; before that: " + ailment);
    }

    private static boolean isTimeoutNow(Action.Send sent) {
        return sent.envelope().message() instanceof PeerMessage.Raft(Message.TimeoutNow _);
    }

    /** B10: a crashed primary alone may hold the newest commits, but it is not waited for for ever. */
    @Test
    void aCrashedPrimaryIsWaitedForOnce() {
        var cluster = founded(3);
        cluster.crashInPlace("n1");
        cluster.run(4000);
        assertThat(cluster.open()).as("it has five seconds").isEmpty();
        cluster.run(4000);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).isPresent().isNotEqualTo(Optional.of(N1));
    }

    /** B10: a server that crashes again and again is not waited for. */
    @Test
    void aThirdCrashWithinAMinuteGetsNoGrace() {
        var cluster = founded(3);
        for (int crashes = 0; crashes < 2; crashes++) {
            cluster.crashInPlace("n1");
            cluster.run(1000);
            cluster.member("n1").phase = Phase.STANDBY;
            cluster.run(3000);
            assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).contains(N1);
        }
        cluster.crashInPlace("n1");
        cluster.run(3000);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).isPresent().isNotEqualTo(Optional.of(N1));
    }

    /** B10: a leader that loses its majority before it is promoted is appointed again, although nothing has crashed. */
    @Test
    void repeatedAppointmentsDoNotCostTheGrace() {
        var cluster = founded(3);
        var next = cluster.member("n3");
        Elections.letWin(cluster, "n3");
        var elects = cluster.loses;
        cluster.loses = elects.or((from, sent) -> sent.to().equals(N3) && next.state.leadership().appointing()
                && sent.envelope().message() instanceof PeerMessage.Raft(Message.AppendReply _));
        cluster.kill("n1");
        cluster.run(12_000);
        cluster.loses = elects;
        cluster.run(4000);
        assertThat(cluster.open()).contains(N3);
        assertThat(next.state.cluster().appointments()).filteredOn(one -> one.node().equals(N3))
                .hasSizeGreaterThan(2);

        cluster.crashInPlace("n3");
        cluster.run(4000);
        assertThat(cluster.open()).as("it has five seconds").isEmpty();
    }

    /** B13. */
    @Test
    void nodesWithDifferentListsFoundNothing() {
        var cluster = new SmallCluster(3, node -> node.equals(new NodeId("n2")) ? 5 : 3, SyncWish.OFF);
        cluster.run(5000);
        assertThat(cluster.open()).isEmpty();
        assertThat(cluster.member("n1").state.server().hold()).startsWith("pg_replica.nodes differs");
    }

    /** B13, P5. */
    @Test
    void theFirstReservationIsAboveEveryTimelineEverSeen() {
        var cluster = new SmallCluster(3);
        cluster.member("n1").timeline = new Timeline(5);
        cluster.run(6000);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).contains(N1);
        assertThat(cluster.member("n1").timeline).isEqualTo(new Timeline(6));
    }

    /** B20: a node that does not know the leader's term may still acknowledge to an earlier primary. */
    @Test
    void aReportOfAnOlderTermDoesNotCount() {
        var cluster = founded(5);
        cluster.member("n1").end = new Lsn(0x2100000);
        cluster.members.forEach((id, member) -> {
            if (!id.equals(N1) && !id.equals(N3)) member.upstream = Optional.empty();
        });
        cluster.run(600);
        cluster.loses = (from, sent) -> sent.to().equals(N3) || from.equals(N3) && SmallCluster.isCandidacy(sent);
        cluster.kill("n1");
        cluster.run(4000);
        assertThat(timesLogged(cluster, "handing leadership to n3")).as(() -> String.join("\n", cluster.log)).isZero();
        assertThat(cluster.open()).isPresent();
    }
}
