package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import org.junit.jupiter.api.Test;

import pgreplica.base.Lsn;
import pgreplica.node.message.Action;
import pgreplica.node.message.SyncWish;

/** With {@code quorum_available}, commits do not wait for a standby that still catches up. */
class CatchUpTest {
    private SmallCluster cluster = of(SyncWish.Mode.QUORUM_AVAILABLE);

    private static SmallCluster of(SyncWish.Mode mode) {
        var cluster = new SmallCluster(3, _ -> 3, new SyncWish(mode, 1));
        cluster.run(8000);
        return cluster;
    }

    /** Writes a byte in each millisecond, which these standbys confirm so much later. */
    private void write(long millis, long lagMillis, String... standbys) {
        var primary = cluster.member("n1");
        for (var node : standbys) cluster.member(node).confirms = end -> new Lsn(end.value() - lagMillis);
        for (long passed = 0; passed < millis; passed += 100) {
            primary.end = new Lsn(primary.end.value() + 100);
            cluster.run(100);
        }
    }

    private boolean commitsWait() {
        return !cluster.member("n1").syncSetting.isEmpty();
    }

    @Test
    void itCountsOnlyWhenItHasCaughtUp() {
        write(6000, 60_000, "n3");
        cluster.kill("n2");
        write(5500, 60_000, "n3");
        assertThat(commitsWait()).isFalse();
        cluster.done.clear();
        write(20_000, 60_000, "n3");
        assertThat(cluster.last("n1", Action.SetSync.class, sync -> !sync.setting().isEmpty())).isEmpty();
        write(2000, 300, "n3");
        assertThat(commitsWait()).isTrue();
    }

    @Test
    void aDistantStandbyThatIsNeverLevelCounts() {
        cluster.kill("n2");
        write(30_000, 1000, "n3");
        assertThat(cluster.member("n1").syncSetting).contains("n2", "n3");
    }

    @Test
    void aLoadThatAllStandbysLagBehindChangesNothing() {
        write(30_000, 60_000, "n2", "n3");
        assertThat(commitsWait()).isTrue();
    }

    @Test
    void quorumWaitsAllTheSame() {
        cluster = of(SyncWish.Mode.QUORUM);
        cluster.kill("n2");
        write(30_000, 60_000, "n3");
        assertThat(commitsWait()).isTrue();
    }

    @Test
    void theOnlyStandbyBesideAWitnessCanBeReinitialized() {
        cluster = new SmallCluster(3, _ -> 3, new SyncWish(SyncWish.Mode.QUORUM_AVAILABLE, 1));
        cluster.inside("n3", turn -> turn.settings = SmallCluster.asWitness(turn.settings));
        cluster.run(8000);
        assertThat(commitsWait()).isTrue();
        cluster.give("n1", request(1, "reinit", "n2"));
        cluster.run(1500);
        assertThat(cluster.last("n1", Action.Reply.class).orElseThrow().text()).contains("takes a new copy");
    }
}
