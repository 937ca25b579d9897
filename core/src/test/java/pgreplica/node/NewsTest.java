package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.base.VoterId;
import pgreplica.node.message.PeerMessage.NodeStatus;
import pgreplica.node.state.NodeState;
import pgreplica.node.state.Peer;
import pgreplica.node.state.Turn;

/** Another node's status counts as news only if some decision could change because of it. */
class NewsTest {
    private static final NodeId N2 = new NodeId("n2");
    private static final Lsn FAR = new Lsn(1L << 40);

    private final SmallCluster cluster = settled();
    private final NodeState state = cluster.members.get(new NodeId("n1")).state;
    private final Peer known = state.peers().get(N2);

    private static SmallCluster settled() {
        var cluster = new SmallCluster(3);
        cluster.run(8000);
        return cluster;
    }

    private static Peer heard(Peer before, long nowMillis) {
        return before.heard(before.voter().orElseThrow(), before.clusterId(), before.status().orElseThrow(), nowMillis);
    }

    private boolean isNews(Peer peer, long nowMillis) {
        var turn = new Turn(state, nowMillis);
        turn.putPeer(N2, peer);
        return turn.peersChanged();
    }

    @Test
    void aPeerThatIsStillThereIsNoNews() {
        assertThat(isNews(heard(known, cluster.now), cluster.now)).isFalse();
    }

    @Test
    void aPeerThatIsBackIsNews() {
        long silent = known.heardAtMillis() + state.settings().livelyMillis();
        assertThat(isNews(heard(known, silent), silent)).isFalse();
        assertThat(isNews(heard(known, silent + 1), silent + 1)).isTrue();
        assertThat(isNews(known.withoutConnection(), cluster.now)).isTrue();
    }

    @Test
    void anotherStatusIsNews() {
        var of3 = state.peers().get(new NodeId("n3")).status().orElseThrow();
        var other = known.heard(known.voter().orElseThrow(), known.clusterId(), of3, cluster.now);
        assertThat(isNews(other, cluster.now)).isTrue();
    }

    @Test
    void anotherVoterNumberOrClusterIsNews() {
        var reborn = known.heard(new VoterId(N2, 7), known.clusterId(), known.status().orElseThrow(), cluster.now);
        var homeless = known.heard(known.voter().orElseThrow(), "", known.status().orElseThrow(), cluster.now);
        assertThat(isNews(reborn, cluster.now)).isTrue();
        assertThat(isNews(homeless, cluster.now)).isTrue();
    }

    /** If a peer is updated twice in one step, the first update counts, too. */
    @Test
    void newsStaysNewsUntilTheEndOfTheStep() {
        var turn = new Turn(state, cluster.now);
        turn.putPeer(N2, known.withoutConnection());
        turn.putPeer(N2, known.withoutConnection());
        assertThat(turn.peersChanged()).isTrue();
    }

    @Test
    void aStatusIsFreshForAsLongAsStated() {
        long heard = known.heardAtMillis();
        assertThat(known.isFresh(heard + 1000, 1000)).isTrue();
        assertThat(known.isFresh(heard + 1001, 1000)).isFalse();
        assertThat(known.withoutConnection().isFresh(heard, 1000)).isFalse();
    }

    /** The position that a primary had when it was lost decides how much WAL a failover would give up. */
    @Test
    void howFarItWasIsRememberedWhenItsServerIsDown() {
        var reached = known.reached();
        assertThat(reached.on(reached.timeline())).isEqualTo(reached.end()).isNotEqualTo(Lsn.ZERO);
        assertThat(reached.on(reached.timeline().next())).isEqualTo(Lsn.ZERO);
        assertThat(saying(Timeline.NONE, Lsn.ZERO)).isEqualTo(reached);
        assertThat(saying(reached.timeline(), new Lsn(1))).as("while it recovers").isEqualTo(reached);
        assertThat(saying(reached.timeline(), FAR).end()).isEqualTo(FAR);
        assertThat(saying(reached.timeline().next(), new Lsn(1)).end()).isEqualTo(new Lsn(1));
    }

    private Peer.Reach saying(Timeline timeline, Lsn flushed) {
        var said = known.status().orElseThrow();
        var status = new NodeStatus(said.term(), said.listed(), said.phase(), said.systemIdentifier(), said.data(),
                timeline,
                flushed, flushed, said.endProven(), said.streaming(), said.checkpointOnTimeline(), said.following(),
                said.incarnation(), said.sealedTerm(), said.report(), said.priority(), said.collation(), said.version(),
                said.address(), said.state(), said.reason(), said.followed(), said.failoverSlots(), "",
                said.departure(), said.quorumMode(), said.logins(), said.health());
        return known.heard(known.voter().orElseThrow(), known.clusterId(), status, cluster.now).reached();
    }
}
