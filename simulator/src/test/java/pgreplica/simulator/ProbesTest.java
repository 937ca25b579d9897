package pgreplica.simulator;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import pgreplica.node.message.SyncWish;
import pgreplica.node.message.SyncWish.Mode;

/** What trial sessions and trial logins may decide, and what they may not (P11, P13). */
class ProbesTest {
    private Played it;
    private Incident incident;

    private void startIdle(Mode mode, boolean witness) {
        it = new Played(3, world -> {
            world.sync = new SyncWish(mode, 0);
            world.tellsStarts = true;
            world.hosts.getLast().witness = witness;
        });
        incident = new Incident(it.world, 1);
        incident.idle();
        it.pass(2000);
    }

    private long promotions() {
        return it.trace.toString().lines().filter(line -> line.contains("promoted to timeline")).count();
    }

    private void assertOneSuccessorWithAllCommits() {
        assertThat(promotions()).as(it.trace::toString).isOne();
        assertThat(it.standbys).anyMatch(host -> host.postgres.isOpen() && it.world.history.hasAllCommits(host));
    }

    @ParameterizedTest
    @CsvSource({"OFF, true", "QUORUM, true", "QUORUM_AVAILABLE, true", "OFF, false", "QUORUM, false"})
    void aProbeThatFailsOnAllNodesDoesNotPreventAPromotion(Mode mode, boolean sessions) {
        startIdle(mode, false);
        incident.failProbes(sessions);
        it.pass(3000);
        it.primary.losePower();
        it.pass(40_000);
        assertThat(promotions()).as(it.trace::toString).isOne();
    }

    @Test
    void theWalOfAStandbyWhoseSessionsFailCountsButAnotherIsPromoted() {
        startIdle(Mode.QUORUM, false);
        it.standbys.getFirst().load.keepsSessionsOut = true;
        it.pass(3000);
        it.primary.losePower();
        it.pass(20_000);
        assertThat(it.standbys.getLast().postgres.isOpen()).as(it.trace::toString).isTrue();
    }

    @ParameterizedTest
    @CsvSource({"OFF, true", "QUORUM, true", "QUORUM_AVAILABLE, true", "OFF, false", "QUORUM, false",
            "QUORUM_AVAILABLE, false"})
    void anUnreachablePrimaryHandsOverOnce(Mode mode, boolean witness) {
        startIdle(mode, witness);
        incident.closePort(it.primary);
        it.pass(40_000);
        assertOneSuccessorWithAllCommits();
        assertThat(it.primary.postgres.isStreaming()).isTrue();
    }

    @ParameterizedTest
    @EnumSource(names = {"OFF", "QUORUM_AVAILABLE"})
    void itStaysIfItAloneHasCommits(Mode mode) {
        startIdle(mode, false);
        incident.closePort(it.primary);
        it.primary.load.isIdle = false;
        it.pass(8000);
        it.primary.load.isIdle = true;
        it.pass(20_000);
        assertThat(it.trace).doesNotContain("handing over", "switching over");
    }

    /** Once a standby streams again, it soon has all commits, while the failed trials of the port are still known. */
    @ParameterizedTest
    @CsvSource({"OFF, 0", "OFF, 110", "OFF, 220", "QUORUM_AVAILABLE, 0", "QUORUM_AVAILABLE, 110"})
    void itStaysWhenItsPortOpensAgain(Mode mode, int laterMillis) {
        itStaysIfItAloneHasCommits(mode);
        it.pass(laterMillis);
        it.primary.load.isUnreachable = false;
        it.pass(10_000);
        assertThat(it.standbys).allMatch(host -> host.postgres.isStreaming());
        assertThat(it.trace).doesNotContain("handing over", "switching over");
    }

    /** The target has replaced the primary in the sync set, which must be undone before the next commit. */
    @Test
    void aTargetThatIsLostMeanwhileIsNotPromotedLater() {
        startIdle(Mode.QUORUM_AVAILABLE, true);
        incident.closePort(it.primary);
        assertThat(it.world.runUntil(9000, () -> it.trace.indexOf("no node reaches") >= 0)).isFalse();
        for (int i = 0; i < 5000 && it.trace.indexOf("no node reaches") < 0; i++) it.pass(1);
        it.standbys.getFirst().losePower();
        it.primary.load.isIdle = false;
        it.pass(6000);
        assertThat(it.primary.postgres.isOpen()).as(it.trace::toString).isTrue();
        assertThat(it.trace).containsSubsequence("no node reaches", "set {n2/", "set {n1/");
        it.primary.losePower();
        it.standbys.getFirst().boot();
        it.pass(10_000);
        assertThat(promotions()).isZero();
    }

    @ParameterizedTest
    @CsvSource({"OFF, true", "QUORUM, true", "QUORUM_AVAILABLE, true", "OFF, false", "QUORUM, false"})
    void aFaultOfAllNodesMovesNobody(Mode mode, boolean wrongPassword) {
        startIdle(mode, false);
        if (wrongPassword) it.world.hosts.forEach(host -> host.load.refusesLogins = true);
        else it.world.hosts.forEach(incident::closePort);
        it.cutStreamsFor(500);
        it.world.network.cutStreams(it.primary, false);
        it.pass(30_000);
        assertThat(it.standbys).noneMatch(host -> host.postgres.isStreaming());
        assertThat(promotions()).as(it.trace::toString).isZero();
    }
}
