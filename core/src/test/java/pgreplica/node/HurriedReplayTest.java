package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Optional;
import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.SyncWish;

/** With {@code quorum}, a standby gives up a pause, a report or a silent stream only if commits long wait for it. */
class HurriedReplayTest {
    private final SmallCluster cluster = new SmallCluster(3, _ -> 3, new SyncWish(SyncWish.Mode.QUORUM, 1));

    private void commitWithout(String... standbys) {
        cluster.run(8000);
        for (var node : standbys) cluster.member(node).stalled = true;
        cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + 100);
    }

    private void afterANetworkOutageOf(String node) {
        cluster.run(100);
        cluster.give("n1", new Event.PeerConnected(new NodeId(node)));
    }

    private boolean isHurried(String node) {
        return cluster.last(node, Action.HurryReplay.class).isPresent();
    }

    @Test
    void aPauseOutlastsAShortWaitForAnotherStandby() {
        commitWithout("n2", "n3");
        var paused = cluster.member("n3");
        paused.ignores = Action.Follow.class::isInstance;
        paused.upstream = Optional.empty();
        paused.endProven = false;
        cluster.run(4000);
        assertThat(isHurried("n3")).isFalse();
        cluster.run(3000);
        assertThat(isHurried("n3")).isTrue();
    }

    @Test
    void aSilentStreamIsGivenUpIfCommitsWaitForIt() {
        commitWithout("n2", "n3");
        afterANetworkOutageOf("n2");
        cluster.run(7000);
        assertThat(isHurried("n2")).isTrue();
    }

    @Test
    void aStreamThatDiedWhileNobodyWroteIsGivenUpToo() {
        cluster.run(8000);
        afterANetworkOutageOf("n2");
        commitWithout("n2", "n3");
        cluster.run(7000);
        assertThat(isHurried("n2")).isTrue();
    }

    @Test
    void aStandbyWhoseDiskHangsKeepsItsQueries() {
        commitWithout("n2", "n3");
        cluster.run(9000);
        assertThat(isHurried("n2")).isFalse();
    }

    @Test
    void aSilentStreamIsKeptIfCommitsGoOn() {
        commitWithout("n2");
        afterANetworkOutageOf("n2");
        cluster.run(20_000);
        assertThat(isHurried("n2")).isFalse();
    }
}
