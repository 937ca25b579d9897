package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.message.Action;

/** The network fails while the only node with the newest commits is slowly being promoted. They survive (P4). */
class ElectionDuringPromotionTest {
    private static final NodeId N1 = new NodeId("n1");
    private final SmallCluster cluster = SmallCluster.founded(3);
    private final SmallCluster.Member n1 = cluster.member("n1");
    private Timeline reserved;

    @BeforeEach
    void beginPromotion() {
        cluster.members.values().forEach(member -> member.stalled = true);
        n1.end = new Lsn(n1.end.value() + 0x10000);
        n1.ignores = action -> action instanceof Action.Promote || action instanceof Action.Restart;
        cluster.start("n1");
        cluster.run(3000);
        reserved = cluster.last("n1", Action.Promote.class).orElseThrow().timeline();
    }

    @Test
    void aNodeThatIsElectedAgainFinishesItsPromotion() {
        cutNetwork(3000, "n1");
        cluster.run(8000);
        endsItsPromotionWithoutARestart();
    }

    @Test
    void aPromotionThatHangsStillPassesToAnotherNode() {
        cutNetwork(3000, "n1");
        cluster.run(35_000);
        assertThat(cluster.open()).as(this::log).isPresent().get().isNotEqualTo(N1);
    }

    /** The limit in rare-cases.md, and its remedy. */
    @Test
    void withOnlyAWitnessLeftAHungPromotionWaitsForARestartByHand() {
        cluster.kill("n2");
        cluster.inside("n3", turn -> turn.settings = SmallCluster.asWitness(turn.settings));
        cutNetwork(3000, "n1");
        cluster.run(300_000);
        assertThat(cluster.open()).as(this::log).isEmpty();
        assertThat(cluster.last("n1", Action.Restart.class)).as(this::log).isEmpty();
        n1.ignores = action -> false;
        cluster.start("n1");
        cluster.run(8000);
        assertThat(cluster.open()).as(this::log).contains(N1);
    }

    @Test
    void electionsDoNotProlongAPromotionThatHangs() {
        for (int outages = 0; outages < 3; outages++) {
            cutNetwork(2000, "n1");
            cluster.run(9000);
        }
        assertThat(cluster.open()).as(this::log).isPresent().get().isNotEqualTo(N1);
    }

    @Test
    void aPromotionHasAMomentToEndAfterAnOutageOfAnyLength() {
        cutNetwork(60_000, "n2");
        cluster.run(4500);
        endsItsPromotionWithoutARestart();
    }

    @Test
    void anotherLeaderHandsBackAfterALongOutage() {
        cutNetwork(12_000, "n2");
        cluster.run(8000);
        endsItsPromotionWithoutARestart();
    }

    /** n1 reaches a follower, but not the leader. The pause keeps that leader from taking over meanwhile. */
    @Test
    void anotherLeaderHandsBackAfterAPartialOutage() {
        cluster.give("n1", Calls.request(1, "pause"));
        cluster.run(100);
        cluster.loses = (from, sent) -> from.equals(N1) || sent.to().equals(N1);
        cluster.run(3000);
        var cut = Set.of(N1, cluster.member("n2").state.raft().leader().orElseThrow().node());
        cluster.loses = (from, sent) -> cut.contains(from) && cut.contains(sent.to());
        cluster.run(12_000);
        cluster.loses = (from, sent) -> false;
        cluster.run(8000);
        endsItsPromotionWithoutARestart();
    }

    @Test
    void anotherLeaderHandsBackAfterTheNodeWasFrozen() {
        cluster.give("n1", Calls.request(1, "pause"));
        cluster.run(100);
        n1.up = false;
        cluster.run(12_000);
        n1.up = true;
        n1.wakeAt = cluster.now + 500; // The new leader's message comes before its own timer.
        cluster.run(8000);
        endsItsPromotionWithoutARestart();
    }

    private void cutNetwork(long millis, String nextLeader) {
        cluster.loses = (from, sent) -> true;
        cluster.run(millis);
        cluster.loses = (from, sent) -> SmallCluster.isCandidacy(sent) && !from.name().equals(nextLeader);
        var next = cluster.member(nextLeader);
        for (int step = 0; step < 1000 && !next.state.raft().isLeader(); step++) cluster.run(5);
        assertThat(next.state.raft().isLeader()).as(this::log).isTrue();
        cluster.loses = (from, sent) -> false;
    }

    private void endsItsPromotionWithoutARestart() {
        n1.parent = n1.timeline;
        n1.fork = n1.end;
        n1.timeline = reserved;
        n1.phase = Phase.PRIMARY;
        cluster.run(1000);
        assertThat(cluster.last("n1", Action.Restart.class)).as(this::log).isEmpty();
        assertThat(cluster.open()).as(this::log).contains(N1);
    }

    private String log() {
        return String.join("\n", cluster.log);
    }
}
