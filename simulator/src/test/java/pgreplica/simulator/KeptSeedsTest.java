package pgreplica.simulator;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatNoException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import pgreplica.node.message.SyncWish;

/**
 * Seeds that once failed. One more message between the nodes changes the course of a seed, so each story is also played
 * step by step, and the test asserts that it took place.
 */
class KeptSeedsTest {
    @ParameterizedTest
    @ValueSource(longs = {7145, 7000504, 9114114, 9100446, 9106808, 9109564, 7872013662158854L, 1251440911712262L})
    void keepsThePromises(long seed) {
        assertThatNoException().isThrownBy(Story.Kind.STORM.of(seed)::go);
    }

    @ParameterizedTest
    @ValueSource(
            longs = {3021, 3029, 6013, 6131, 6141, 6439, 500197, 500259, 500319, 603907, 8139780814536710L,
                    2551628745932801L})
    void aSiteKeepsThePromises(long seed) {
        assertThatNoException().isThrownBy(Story.Kind.SITE.of(seed)::go);
    }

    /** An operator who has added a node has yet to restart the others when the random faults end. */
    @ParameterizedTest
    @ValueSource(longs = {9100673, 9110039})
    void laterFaultsWaitForTheRestartsOfAnOperator(long seed) {
        var story = new StringBuilder();
        new Run(seed, true, story::append).go();
        assertThat(story.indexOf("IS ADDED")).isPositive();
        assertThat(story.lastIndexOf("IS RESTARTED by an operator")).isGreaterThan(story.lastIndexOf("ALL IS HEALED"));
    }

    /** Seed 7000504. */
    @Test
    void anEarlierFaultDoesNotEndAnOutage() {
        var it = new Played();
        var standby = it.standbys.getFirst();
        it.world.network.cutData(it.primary.index, standby.index, true);
        it.cutStreamsFor(100);
        it.world.network.cutData(it.primary.index, standby.index, false);
        it.pass(500);
        assertThat(standby.postgres.isStreaming()).isFalse();
    }

    /** Seed 9114114: quorum mode begins right after a commit with synchronous_commit = off, which a failover loses. */
    @Test
    void aNewQuorumPromisesOnlyFlushedCommits() {
        loseACommitFromBeforeTheQuorum(false);
        assertThatThrownBy(() -> loseACommitFromBeforeTheQuorum(true)).hasMessageStartingWith("P3");
    }

    private static void loseACommitFromBeforeTheQuorum(boolean flushed) {
        var it = new Played(3, world -> world.sync = new SyncWish(SyncWish.Mode.QUORUM, 0));
        it.cutStreamsFor(200);
        var wal = it.primary.postgres.wal();
        if (flushed) it.world.promises.acknowledged(it.primary, wal.branch(), wal.end(), false);
        else it.world.promises.acknowledgedUnflushed(it.primary, wal.branch(), wal.end());
        it.pass(200);
        it.primary.losePower();
        it.pass(15_000);
        assertThat(it.standbys).anyMatch(host -> host.postgres.isOpen());
    }

    /** Seeds 9100446 and 9106808: one stall makes all nodes bear over 20 s of silence, also in later faults. */
    @Test
    void aRememberedStallDelaysAFailover() {
        var it = new Played();
        for (int millis : new int[] {300, 2000, 6500}) {
            it.primary.load.starve(millis);
            it.pass(millis + 1000);
        }
        new Stalls(it.world, new Dice(1, "stalls"), it.primary).strike(Stalls.KINDS - 1);
        assertThat(it.world.nowMillis - it.world.history.servedMillis).isGreaterThan(20_000);
        assertThat(it.world.history.excused).containsKey(Excuse.OVERLOAD);
    }

    /** Seeds 8139780814536710 and 2551628745932801. NeedlessWaitTest plays this on real servers. */
    @Test
    void aCrashDoesNotOutdateStandbysThatHaveAllCommits() {
        var it = new Played();
        it.primary.load.isIdle = true;
        it.pass(1000);
        it.cutStreamsFor(10_000);
        assertThat(it.standbys).allMatch(host -> host.postgres.wal().end() < it.primary.postgres.wal().end());
        it.primary.postgres.crash(2500);
        it.pass(100);
        it.primary.losePower();
        it.pass(15_000);
        assertThat(it.trace).contains("rule 80");
        assertThat(it.standbys).anyMatch(host -> host.postgres.isOpen());
    }

    /** Seed 1251440911712262: a primary that has noted its last commit loses its state directory. */
    @Test
    void theClusterWaitsUntilTheLossOfRequiredWalIsAccepted() {
        var it = new Played();
        it.cutStreamsFor(1000);
        new Incident(it.world, 1).stop();
        var lost = new LostWal(it.world);
        lost.note(it.primary);
        it.primary.loseStateDirectory();
        it.primary.boot();
        lost.acceptLater(1);
        it.pass(35_000);
        int accepted = it.trace.indexOf("IS ASKED to accept the loss");
        assertThat(it.trace.substring(0, accepted)).contains("rule 95").doesNotContain("IS PRIMARY");
        assertThat(it.trace.substring(accepted)).contains("IS PRIMARY");
    }

    /**
     * Seed 9109564: of four nodes with slow disks, one follower stores that the standbys are outdated while another
     * stores the next position. A pause of the clients delays that position until the two writes overlap.
     */
    @Test
    void twoSlowWritesAtOnceFenceThePrimaryOfFourNodesBriefly() {
        assertThat(IntStream.of(1500, 2000, 1000, 2500, 500).anyMatch(pause -> {
            var it = new Played(4, world -> world.busySeconds = 6);
            it.world.in(6000, () -> it.primary.load.isIdle = true);
            it.world.in(6000 + pause, () -> it.primary.load.isIdle = false);
            var stalls = new Stalls(it.world, new Dice(1, "stalls"), it.primary);
            stalls.strike(2);
            return stalls.fenced;
        })).isTrue();
    }
}
