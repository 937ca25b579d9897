package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.base.SharedNumbers.Failure;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.Settings;
import pgreplica.node.server.OwnServer;

/** Standbys whose replay has stopped pause, and restart one after the other (P11). The primary is n1. */
class StoppedReplayTest {
    private final SmallCluster cluster = SmallCluster.founded(5);

    private static Event.ReplayStopped stop(int kind, int earlierFailures, long waitedMillis) {
        return new Event.ReplayStopped(kind, earlierFailures, false, waitedMillis, Lsn.ZERO, "its promotion failed");
    }

    private boolean restarts(String node, long waitedMillis) {
        return restarts(node, stop(Failure.LOW_SETTING, 0, waitedMillis));
    }

    private boolean restarts(String node, Event.ReplayStopped stop) {
        cluster.done.clear();
        cluster.give(node, stop);
        return cluster.last(node, Action.Restart.class).isPresent();
    }

    /** Whether n2 may be promoted again, when it has replayed so many bytes past a failure before its restart. */
    private boolean forgets(int kind, int earlierFailures, long waitedMillis, long bytes) {
        var position = new Lsn(cluster.member("n2").end.value() - bytes);
        assertThat(restarts("n2", new Event.ReplayStopped(kind, earlierFailures, true, waitedMillis, position, "")))
                .isFalse();
        return cluster.last("n2", Action.ForgetFailure.class).isPresent();
    }

    private static void pauses(int kind, int earlierFailures, long seconds) {
        var fresh = new StoppedReplayTest();
        assertThat(fresh.forgets(kind, earlierFailures, seconds * 1000 - 1, 0)).isFalse();
        assertThat(fresh.forgets(kind, earlierFailures, seconds * 1000, 0)).isTrue();
        assertThat(fresh.restarts("n2", stop(kind, earlierFailures, seconds * 1000 - 1))).isFalse();
        assertThat(fresh.cluster.last("n2", Action.ForgetFailure.class)).isEmpty();
        assertThat(fresh.restarts("n2", stop(kind, earlierFailures, seconds * 1000))).isTrue();
    }

    @Test
    void thePauseFollowsFromTheKindWhateverTheMessageSays() {
        pauses(Failure.REPLAY, 0, 10);
        pauses(Failure.REPLAY, 1, 20);
        pauses(Failure.REPLAY, 9, 30);
        pauses(Failure.PROMOTION, 3, 80);
        pauses(Failure.PROMOTION, 1000, 640);
        pauses(Failure.NO_ROOM, 0, 640);
    }

    @Test
    void aMissingDirectoryIsWaitedForAndThenStandbysTakeTurns() {
        assertThat(restarts("n2", stop(Failure.NO_DIRECTORY, 0, 86_400_000))).isFalse();
        assertThat(restarts("n4", stop(Failure.CORRECTED, 9, 3999))).isFalse();
        assertThat(restarts("n4", stop(Failure.CORRECTED, 9, 4000))).isTrue();
        assertThat(restarts("n2", stop(Failure.CORRECTED, 9, 0))).isTrue();
    }

    @Test
    void afterRepeatedPromotionsOnlyAPrimarysWalEndsThePauseEarly() {
        assertThat(forgets(Failure.PROMOTION, 2, 0, 1)).isTrue();
        for (var node : List.of("n1", "n3", "n4")) cluster.kill(node);
        cluster.member("n2").upstream = Optional.empty();
        cluster.run(3000);
        assertThat(forgets(Failure.PROMOTION, 2, 0, 1)).isFalse();
        assertThat(forgets(Failure.PROMOTION, 1, 0, 1)).isTrue();
        assertThat(forgets(Failure.REPLAY, 9, 0, 1)).isTrue();
    }

    /** Only these standbys replay what the primary writes now. */
    private void replayOn(String... nodes) {
        cluster.members.values().forEach(member -> member.stalled = true);
        for (var node : nodes) cluster.member(node).stalled = false;
        cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + 1000);
        cluster.run(1000);
    }

    @Test
    void theFirstRestartsAtOnce() {
        assertThat(restarts("n3", 0)).isFalse();
        assertThat(restarts("n2", 0)).isTrue();
    }

    @Test
    void theOrderOfANodesOwnListDoesNotCount() {
        cluster.inside("n5", turn -> {
            var had = turn.settings;
            turn.settings = new Settings(had.self(), had.listed().reversed(), had.electionTimeoutMillis(),
                    had.priority(), had.crashRestartGraceMillis(), had.maxFailoverLagBytes(),
                    had.lastPrimaryWaitMillis(), had.sync(), had.witness(),
                    had.version(), had.collation(), had.beforeStart(), had.wallClockOffsetMillis());
            OwnServer.replayStopped(turn, stop(Failure.LOW_SETTING, 0, 0));
            assertThat(turn.operation.restarting()).isFalse();
        });
    }

    @Test
    void theNextRestartsAsSoonAsAllBeforeItAreThrough() {
        replayOn("n2");
        assertThat(restarts("n4", 1000)).isFalse();
        assertThat(restarts("n3", 1000)).isTrue();
    }

    @Test
    void aStandbyThatIsSilentHoldsUpTheOthersForOneTurn() {
        replayOn("n2");
        cluster.kill("n2");
        cluster.run(100);
        assertThat(restarts("n3", 9999)).isFalse();
        assertThat(restarts("n4", 19_999)).isFalse();
        assertThat(restarts("n3", 10_000)).isTrue();
    }

    @Test
    void aPrimaryDoesNotRestart() {
        assertThat(restarts("n1", 60_000)).isFalse();
    }
}
