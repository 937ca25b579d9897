package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import pgreplica.base.NodeId;
import pgreplica.node.message.Event;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.server.LastCommit;

/** A node of another release turns off only what that release cannot do. */
class RollingUpgradeTest {
    private final SmallCluster cluster = SmallCluster.founded(3);

    private void runs(String node, String release) {
        cluster.inside(node, turn -> turn.settings = FenceTest.ofRelease(release, turn.settings));
        cluster.run(2000);
    }

    @ParameterizedTest
    @CsvSource({"1.1.0, false", "1.2.0, true", "1.4.0, true", "1.10.0, true", "2.0.0, true"})
    void theLeaseIsShortWhileClientsCommit(String release, boolean expected) {
        runs("n3", release);
        for (int i = 0; i < 20; i++) {
            cluster.give("n1", new Event.CommitsSeen());
            cluster.run(50);
        }
        assertThat(cluster.member("n1").lease - cluster.now <= 300).isEqualTo(expected);
    }

    @ParameterizedTest
    @CsvSource({"1.1.0, false", "1.2.0, true", "1.4.0, true", "1.10.0, true"})
    void aCrashIsDetectedQuickly(String release, boolean expected) {
        runs("n1", release);
        cluster.give("n2", new Event.PeerLost(new NodeId("n1"), 40));
        assertThat(cluster.member("n2").state.raft().gone().contains(new NodeId("n1"))).isEqualTo(expected);
    }

    @ParameterizedTest
    @CsvSource({"1.3.0, false", "1.4.0, true", "1.10.0, true"})
    void theLastCommitIsTold(String release, boolean expected) {
        runs("n3", release);
        var commits = new PeerMessage.CommitsEnd(cluster.member("n1").timeline, cluster.member("n1").end);
        cluster.inside("n2", turn -> LastCommit.heard(turn, commits));
        cluster.give("n2", new Event.PeerConnected(new NodeId("n3")));
        cluster.run(100);
        assertThat(cluster.member("n3").state.server().commits().equals(commits)).isEqualTo(expected);
    }
}
