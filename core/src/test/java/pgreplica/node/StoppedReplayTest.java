package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.Settings;
import pgreplica.node.server.StoppedReplay;

/** Standbys whose replay has stopped at a setting of the primary, n1, restart one after the other (P11). */
class StoppedReplayTest {
    private final SmallCluster cluster = SmallCluster.founded(5);

    private boolean restarts(String node, long waitedMillis) {
        cluster.done.clear();
        cluster.give(node, new Event.ReplayStopped(waitedMillis, "its primary has more"));
        return cluster.last(node, Action.Restart.class).isPresent();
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
            StoppedReplay.told(turn, 0, "its primary has more");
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
