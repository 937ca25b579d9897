package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.cluster.Lineage;
import pgreplica.instance.DataIdentity;
import pgreplica.instance.Observation;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.facts.OwnData;
import pgreplica.node.facts.OwnStatus;
import pgreplica.node.message.Action;
import pgreplica.node.message.Envelope;
import pgreplica.node.message.Event;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.state.Turn;

/** {@code force_new_cluster()}: a survivor founds the cluster anew when a majority is lost for good (B15). */
class ForceNewClusterTest {
    private static final NodeId N3 = new NodeId("n3");

    private SmallCluster cluster;

    @BeforeEach
    void found() {
        cluster = SmallCluster.founded(3);
        cluster.run(2000);
    }

    private Action.Reply ask(String node, String... arguments) {
        cluster.done.clear();
        cluster.give(node, request(7, "force_new_cluster", arguments));
        cluster.run(10);
        return cluster.last(node, Action.Reply.class)
                .orElseThrow(() -> new AssertionError(String.join("\n", cluster.log)));
    }

    private void loseTheOthers() {
        cluster.kill("n1");
        cluster.kill("n2");
        cluster.run(6000);
    }

    @Test
    void whileAMajorityIsThereNobodyGoesOnAlone() {
        assertThat(ask("n3", "carry_out")).isEqualTo(
                new Action.Reply(7, false, "n3 does not go on alone: n1 leads the cluster, so a majority is there"));
        assertThat(ask("n1", "carry_out").text()).endsWith("n1 leads the cluster, so a majority is there");
    }

    @Test
    void theAnswerSaysThatAPauseEnds() {
        cluster.give("n1", request(6, "pause"));
        cluster.run(1000);
        loseTheOthers();
        assertThat(ask("n3").text()).contains("the pause ends");
        assertThat(ask("n3", "carry_out").text()).contains("the pause ends");
        assertThat(cluster.member("n3").state.cluster().paused()).isFalse();
    }

    @Test
    void aConnectedNodeIsNotGivenUp() {
        cluster.loses = (from, sent) -> from.equals(new NodeId("n2"));
        cluster.kill("n1");
        cluster.run(6000);
        assertThat(ask("n3", "carry_out")).as("connected and silent").isEqualTo(
                new Action.Reply(7, false,
                        "n3 does not go on alone: n2 answers; stop every other server first, for good"));
        cluster.kill("n2");
        cluster.run(10);
        assertThat(ask("n3", "carry_out").ok()).as("gone a moment ago").isTrue();
    }

    @Test
    void aNodeThatWasHeardAMomentAgoIsNotGivenUp() {
        cluster.kill("n1");
        cluster.kill("n2");
        cluster.run(2000);
        assertThat(ask("n3", "carry_out").text()).contains("answers");
        cluster.run(4000);
        assertThat(ask("n3", "carry_out").ok()).isTrue();
    }

    @Test
    void nodesThatLostVoteAndDataAreNoObstacleAndAreCloned() {
        loseTheOthers();
        cluster.forget("n1");
        cluster.forget("n2");
        cluster.run(2000);
        assertThat(ask("n3", "carry_out").text()).as("its data may be newer").contains("n1 answers");
        for (var name : List.of("n1", "n2")) {
            cluster.member(name).identity = DataIdentity.NONE;
            cluster.member(name).pristine = true;
            cluster.member(name).systemIdentifier = 1;
        }
        cluster.run(2000);
        assertThat(ask("n3", "carry_out").ok()).isTrue();
        cluster.run(8000);
        assertThat(cluster.open()).contains(N3);
        assertThat(cluster.member("n1").upstream).contains(N3);
    }

    @Test
    void aNodeWithoutAClusterCannotForceANewOne() {
        cluster = new SmallCluster(3);
        assertThat(ask("n3", "carry_out").text()).isEqualTo("n3 does not go on alone: it belongs to no cluster");
    }

    @Test
    void dataThatMayNotBeTrustedIsNotGoneOnWith() {
        loseTheOthers();
        cluster.member("n3").flags = new Observation.Flags(false, false, true, false, false, false);
        cluster.run(10);
        assertThat(ask("n3", "carry_out").text()).endsWith("fsync is off, so its WAL may not be on disk");
    }

    /** P15. */
    @Test
    void aNodeWithOtherCollationsCannotForceANewCluster() {
        loseTheOthers();
        cluster.upgrade("n3", "libc 2.41");
        cluster.run(6000);
        assertThat(ask("n3", "carry_out").text()).contains("it sorts text by libc 2.41");
    }

    @Test
    void theOperatorHearsThePriceFirst() {
        cluster.member("n3").stalled = true;
        cluster.member("n1").end = new Lsn(0x1000100);
        cluster.run(1000);
        loseTheOthers();
        assertThat(ask("n3"))
                .isEqualTo(new Action.Reply(7, true, "n3 would go on alone, with its WAL up to 0/1000000 on timeline 2;"
                        + " given up: n1, n2; n1, the last primary, had 256 bytes of WAL more when it was last heard, "
                        + "and what it wrote later is lost"));
        cluster.run(10_000);
        assertThat(cluster.open()).isEmpty();
    }

    @Test
    void theSurvivorGoesOnWithItsDataAfterAFullLease() {
        loseTheOthers();
        assertThat(ask("n3", "carry_out").text()).startsWith("n3 goes on alone, with its WAL up to ");
        cluster.run(800);
        assertThat(cluster.open()).as("what it promised to others is not over").isEmpty();
        cluster.run(1500);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).contains(N3);
        assertThat(cluster.member("n3").timeline).as("no number that somebody else may have used")
                .isEqualTo(new Timeline(14));
    }

    /** No leader tells the survivor which entries are committed, so it goes by its whole log. */
    @Test
    void aSurvivorThatStartedAnewKnowsWhatWas() {
        loseTheOthers();
        cluster.start("n3");
        cluster.run(6000);
        assertThat(ask("n3").text()).contains("; n1, the last primary, was not heard since this node started");
        assertThat(cluster.member("n3").state.cluster().appointments()).as("only asked").isEmpty();
        cluster.inside("n3", turn -> turn.observed = Observation.NOTHING);
        assertThat(ask("n3", "carry_out").ok()).isFalse();
        assertThat(cluster.member("n3").state.cluster().appointments()).as("refused").isEmpty();
        ask("n3", "carry_out");
        cluster.run(5000);
        assertThat(cluster.open()).contains(N3);
        assertThat(cluster.member("n3").timeline).isEqualTo(new Timeline(14));
    }

    @Test
    void aPrimaryThatIsLeftAloneCanGoOnAsWell() {
        cluster.kill("n2");
        cluster.kill("n3");
        cluster.run(6000);
        assertThat(cluster.open()).isEmpty();
        assertThat(ask("n1", "carry_out").text()).endsWith("; given up: n2, n3");
        cluster.run(5000);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).contains(new NodeId("n1"));
    }

    /**
     * A11: a node that gave way has no vote left in the lost cluster, by which another could still lead that cluster.
     */
    @Test
    void aNodeThatGaveWayElectsNobodyInTheLostCluster() {
        loseTheOthers();
        ask("n3", "carry_out");
        cluster.run(5000);
        var n2 = new NodeId("n2");
        cluster.loses = (from, sent) -> from.equals(N3) && sent.to().equals(n2)
                || from.equals(n2) && sent.to().equals(N3);
        cluster.start("n1");
        cluster.start("n2");
        cluster.run(20_000);
        assertThat(cluster.member("n2").state.raft().isLeader()).isFalse();
        assertThat(cluster.open()).contains(N3);
    }

    /** The link to a site was broken, and its operator thought the others lost. */
    @Test
    void aPrimaryThatHearsThatItWasGivenUpStopsAtOnce() {
        cluster.done.clear();
        cluster.give("n1", new Event.MessageReceived(N3, successorSays()));
        assertThat(cluster.last("n1", Action.SetLease.class).orElseThrow().untilMillis()).isZero();
        assertThat(cluster.log)
                .anyMatch(line -> line.contains("writes are refused here: n3 went on without this node"));
        assertThat(cluster.last("n1", Action.PersistBallot.class)).as("what a start would go on with").isPresent();
        assertThat(cluster.last("n1", Action.PersistLog.class)).as("the same").isPresent();
        assertThat(cluster.last("n1", Action.Seal.class)).isPresent();
    }

    private Envelope successorSays() {
        var n3 = cluster.member("n3").state;
        var now = new Turn(n3, cluster.now);
        return new Envelope(Lineage.successor(now.clusterId(), "1f"), n3.raft().self(),
                cluster.member("n1").state.raft().self(),
                new PeerMessage.Status(OwnStatus.status(now)));
    }

    /** Together they are a majority of the cluster that was. */
    @Test
    void nodesThatComeBackFromTheLostClusterTakeNoWrites() {
        loseTheOthers();
        ask("n3", "carry_out");
        cluster.run(5000);
        cluster.start("n1");
        cluster.start("n2");
        cluster.run(20_000);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).contains(N3);
        for (var name : List.of("n1", "n2")) {
            assertThat(cluster.member(name).phase).isEqualTo(Phase.STANDBY);
            assertThat(OwnStatus.reason(new Turn(cluster.member(name).state, cluster.now), false))
                    .isEqualTo("n3 went on without this node; to have it join again, " + OwnData.START_ANEW);
        }
    }
}
