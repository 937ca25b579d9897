package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;

/** How long a primary that is coming back by itself, with what only it has, is waited for (P4, P11; B10). */
class CrashGraceTest {
    private static final NodeId N1 = new NodeId("n1");

    private static SmallCluster founded() {
        var cluster = new SmallCluster(3);
        cluster.run(6000);
        assertThat(cluster.open()).contains(N1);
        return cluster;
    }

    /** The primary dies with WAL that nobody else has, and takes three seconds to come to the end of it. */
    private static void crash(SmallCluster cluster) {
        var primary = cluster.members.get(N1);
        cluster.members.values().forEach(member -> member.stalled = true);
        primary.end = new Lsn(primary.end.value() + 0x100);
        cluster.run(100);
        cluster.crash("n1");
        cluster.run(3000);
        if (primary.phase == Phase.STARTING) primary.phase = Phase.STANDBY;
        cluster.members.values().forEach(member -> member.stalled = false);
        cluster.run(4000);
    }

    @Test
    void theFirstCrashIsWaitedFor() {
        var cluster = founded();
        crash(cluster);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).contains(N1);
    }

    @Test
    void theThirdWithinAMinuteIsNot() {
        var cluster = founded();
        cluster.run(60_000);
        crash(cluster);
        crash(cluster);
        assertThat(cluster.open()).as("after the second").contains(N1);
        crash(cluster);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).isPresent().isNotEqualTo(Optional.of(N1));
    }

    @Test
    void theFirstCrashAfterARestartOfAllNodesIsWaitedFor() {
        var cluster = founded();
        cluster.members.keySet().forEach(node -> cluster.kill(node.name()));
        cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + 0x100);
        cluster.members.keySet().forEach(node -> cluster.start(node.name()));
        cluster.run(6000);
        assertThat(cluster.open()).as("after the restart").contains(N1);
        crash(cluster);
        assertThat(cluster.open()).as("after the crash").contains(N1);
    }

    @Test
    void slowRecoveriesDoNotHideASeriesOfCrashes() {
        var cluster = founded();
        for (int crashes = 0; crashes < 2; crashes++) {
            cluster.crashInPlace("n1");
            for (var node : cluster.members.keySet()) {
                cluster.give(node.name(), new Event.FailoverConfigured(100, 300_000, -1, 0));
            }
            cluster.run(70_000);
            cluster.member("n1").phase = Phase.STANDBY;
            cluster.run(3000);
            assertThat(cluster.open()).contains(N1);
        }
        cluster.crashInPlace("n1");
        cluster.run(3000);
        assertThat(cluster.open()).as("after the third").isPresent().isNotEqualTo(Optional.of(N1));
    }

    /** The limit in rare-cases.md: the cluster's history does not tell a restart from a crash recovery. */
    @ParameterizedTest
    @CsvSource({"5000, true", "300000, false"})
    void aRestartCountsAsARecoveryForAMinutePlusTheGrace(int graceMillis, boolean waitedFor) {
        var cluster = founded();
        cluster.members.keySet().forEach(node -> cluster.kill(node.name()));
        cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + 0x100);
        cluster.members.keySet().forEach(node -> cluster.start(node.name()));
        for (var node : cluster.members.keySet()) {
            cluster.give(node.name(), new Event.FailoverConfigured(100, graceMillis, -1, 0));
        }
        cluster.run(75_000);
        crash(cluster);
        assertThat(cluster.open()).as("after the first crash").contains(N1);
        crash(cluster);
        assertThat(cluster.open().map(N1::equals)).as("n1 is the primary after the second").contains(waitedFor);
    }

    @Test
    void aMinuteLaterTheGraceIsThereAgain() {
        var cluster = founded();
        crash(cluster);
        crash(cluster);
        cluster.run(60_000);
        crash(cluster);
        crash(cluster);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).contains(N1);
    }

    /** The crashed primary takes sessions before it has replayed all that it wrote. */
    @Test
    void aPrimaryThatStillReplaysItsWalIsWaitedFor() {
        var cluster = founded();
        var primary = cluster.members.get(N1);
        cluster.members.values().forEach(member -> member.stalled = true);
        primary.end = new Lsn(primary.end.value() + 0x100);
        cluster.run(100);
        primary.endProven = false;
        primary.phase = Phase.STANDBY;
        primary.lease = 0;
        cluster.restartWorker("n1");
        cluster.run(3000);
        assertThat(cluster.open()).as("it has five seconds").isEmpty();
        primary.endProven = true;
        isPrimaryAgain(cluster);
    }

    /** A leader that has heard nothing of it since it started itself has nothing to wait for. */
    @Test
    void aPrimaryThatWasNeverHeardIsNotWaitedFor() {
        var cluster = founded();
        cluster.kill("n1");
        cluster.restartWorker("n2");
        cluster.restartWorker("n3");
        cluster.run(4000);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).isPresent();
    }

    /** The node that was appointed next died before its promotion, so n1 is still the last that served. */
    @Test
    void anAppointmentThatCameToNothingChangesNothing() {
        var cluster = founded();
        var primary = cluster.members.get(N1);
        cluster.members.values().forEach(member -> {
            member.stalled = true;
            member.ignores = Action.Promote.class::isInstance;
        });
        primary.end = new Lsn(primary.end.value() + 0x100);
        cluster.run(100);
        cluster.kill("n1");
        cluster.run(3000);
        var appointed = cluster.members.get(new NodeId("n2")).state.cluster().latest().orElseThrow().node();
        assertThat(appointed).isNotEqualTo(N1);
        cluster.kill(appointed.name());
        cluster.members.values().forEach(member -> member.ignores = action -> false);
        cluster.member("n1").up = true;
        cluster.crash("n1");
        cluster.run(3000);
        assertThat(cluster.open()).as("it has five seconds").isEmpty();
        primary.phase = Phase.STANDBY;
        cluster.members.values().forEach(member -> member.stalled = false);
        cluster.run(4000);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).contains(N1);
    }

    private static void isPrimaryAgain(SmallCluster cluster) {
        cluster.members.values().forEach(member -> member.stalled = false);
        cluster.run(3000);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).contains(N1);
    }

    /** A cluster whose primary has reported that its server crashed, and is then silent for a while. */
    private static SmallCluster away(long millis) {
        var cluster = founded();
        cluster.run(60_000); // The primary's promotion is long over.
        return away(cluster, millis);
    }

    private static SmallCluster away(SmallCluster cluster, long millis) {
        var primary = cluster.members.get(N1);
        cluster.members.values().forEach(member -> member.stalled = true);
        primary.end = new Lsn(primary.end.value() + 0x100);
        cluster.run(100);
        primary.lease = 0;
        primary.phase = Phase.CRASH_RECOVERY;
        cluster.run(100);
        cluster.kill("n1");
        cluster.run(millis);
        return cluster;
    }

    @Test
    void aPrimaryThatReportedItsCrashIsWaitedForWhileSilent() {
        var cluster = away(3000);
        assertThat(cluster.open()).as("it has five seconds").isEmpty();
        cluster.crash("n1");
        cluster.run(200);
        assertThat(cluster.open()).as("it speaks before it can be spoken to").isEmpty();
        cluster.members.get(N1).phase = Phase.STANDBY;
        isPrimaryAgain(cluster);
    }

    /** The primary reaches the others before they reach it, and by then it has replayed all that it has. */
    @Test
    void aReturningPrimaryIsWaitedForUntilItIsConnected() {
        var cluster = away(3000);
        cluster.crash("n1");
        cluster.run(200);
        for (var other : List.of("n2", "n3")) cluster.give(other, new Event.PeerLost(N1, 0));
        cluster.members.get(N1).phase = Phase.STANDBY;
        cluster.run(50);
        for (var other : List.of("n2", "n3")) cluster.give(other, new Event.PeerConnected(N1));
        isPrimaryAgain(cluster);
    }

    /**
     * The primary has heard of no term since its crash, and its report counts in the others' term only. It learns that
     * term from the next heartbeat that arrives, whenever that is due, and the leader looks at the cluster all the
     * time.
     */
    @Test
    void aPrimaryThatIsBackIsWaitedForUntilItHasReported() {
        for (int phase = 0; phase < 340; phase += 20) {
            var cluster = away(founded(), 3000 + phase);
            cluster.loses = (from, sent) -> sent.to().equals(N1);
            cluster.start("n1");
            cluster.run(100);
            assertThat(cluster.open()).as("it has just spoken").isEmpty();
            cluster.loses = (from, sent) -> false;
            for (int step = 0; step < 100; step++) {
                for (var other : List.of("n2", "n3")) cluster.give(other, new Event.TimePassed());
                cluster.run(5);
            }
            isPrimaryAgain(cluster);
            assertThat(cluster.member("n1").state.cluster().appointments()).as("%d ms later", phase)
                    .allMatch(appointment -> appointment.node().equals(N1));
        }
    }

    /** The primary sends its position before it has closed its gate, and reports only after that. */
    @Test
    void aReturningPrimaryIsWaitedForWhileItSeals() {
        var cluster = away(3000);
        cluster.member("n1").gateSticks = true;
        cluster.start("n1");
        cluster.run(100);
        assertThat(cluster.open()).as("it has just spoken").isEmpty();
        cluster.member("n1").gateSticks = false;
        isPrimaryAgain(cluster);
    }

    @Test
    void aReturningPrimaryThatNeverReportsIsNotWaitedFor() {
        var cluster = away(3000);
        cluster.loses = (from, sent) -> sent.to().equals(N1);
        cluster.start("n1");
        cluster.run(4000);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).isPresent().isNotEqualTo(Optional.of(N1));
    }

    /** The primary's last status does not hold the others up for ever. */
    @Test
    void aReturningPrimaryThatCannotBeReachedIsNotWaitedFor() {
        var cluster = away(3000);
        cluster.crash("n1");
        cluster.run(200);
        cluster.members.get(N1).phase = Phase.STANDBY;
        for (var other : List.of("n2", "n3")) cluster.give(other, new Event.PeerLost(N1, 0));
        cluster.run(2000);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).isPresent().isNotEqualTo(Optional.of(N1));
    }

    @Test
    void theSilenceIsNoLongerThanTheGrace() {
        var cluster = away(7000);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).isPresent().isNotEqualTo(Optional.of(N1));
    }

    /** The primary was told to take over long ago. */
    @Test
    void aPrimaryThatTookOverOnRequestIsWaitedForAsWell() {
        var cluster = founded();
        cluster.give("n1", request(1, "failover"));
        cluster.run(60_000);
        var primary = cluster.open().orElseThrow();
        assertThat(primary).isNotEqualTo(N1);
        cluster.member(primary.name()).lease = 0;
        cluster.member(primary.name()).phase = Phase.CRASH_RECOVERY;
        cluster.run(500);
        int rule = cluster.members.get(primary).state.leadership().rule();
        assertThat(rule).as(() -> String.join("\n", cluster.log)).isEqualTo(80);
    }

    /** Nobody could be elected meanwhile, and the time has passed. */
    @Test
    void aPrimaryThatIsSilentBeyondTheGraceIsNotWaitedFor() {
        var cluster = away(0);
        cluster.loses = (from, sent) -> true;
        cluster.run(6000);
        cluster.loses = (from, sent) -> false;
        cluster.run(3000);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).isPresent().isNotEqualTo(Optional.of(N1));
    }
}
