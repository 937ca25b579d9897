package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.VoterId;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.consensus.Consensus;
import pgreplica.node.message.Event;

/** When is a node whose connection has ended gone, and when may it be back in a moment? */
class LostServerTest {
    private static final NodeId LOST = new NodeId("n1");

    private final SmallCluster cluster = SmallCluster.founded(3);

    private boolean isGoneAfter(long refusedMillis) {
        cluster.give("n2", new Event.PeerLost(LOST, refusedMillis));
        var state = cluster.member("n2").state;
        assertThat(state.peers().get(LOST).connected()).isFalse();
        return state.raft().gone().contains(LOST);
    }

    @Test
    void aServerIsGoneAfterThreeRefusals() {
        assertThat(isGoneAfter(0)).as("its connection ended").isFalse();
        assertThat(isGoneAfter(20)).isFalse();
        assertThat(isGoneAfter(40)).isTrue();
    }

    @Test
    void aLeaderThatIsBackAsAStandbyIsNotWaitedFor() {
        cluster.member("n1").end = new Lsn(0x9000000);
        cluster.crash("n1");
        cluster.run(100);
        assertThat(cluster.log).anyMatch(line -> line.contains("] rule 80: "));
        cluster.member("n1").phase = Phase.STANDBY;
        cluster.run(100);
        assertThat(cluster.open()).as("it has the newest commits").contains(LOST);
    }

    /** B3. */
    @Test
    void aWorkerThatRestartsAboveItsPrimaryIsNotGone() {
        cluster.restartWorker("n1");
        cluster.loses = (from, sent) -> from.equals(LOST) && SmallCluster.isCandidacy(sent);
        cluster.run(500);
        assertThat(cluster.member("n2").state.raft().leader()).map(VoterId::node).contains(LOST);
    }

    @Test
    void theElectionOfAnotherIsHurriedOnce() {
        assertThat(isGoneAfter(Consensus.GONE_AFTER_MILLIS)).isTrue();
        var hurried = cluster.member("n2").state.raft();
        assertThat(isGoneAfter(Consensus.GONE_AFTER_MILLIS + 20)).isTrue();
        assertThat(cluster.member("n2").state.raft()).isEqualTo(hurried);
    }
}
