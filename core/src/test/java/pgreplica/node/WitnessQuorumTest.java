package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.instance.DataIdentity;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.SyncWish;
import pgreplica.node.message.SyncWish.Mode;

/** Two data nodes and the witness n3, with sync_mode = quorum: nobody is promoted who could not commit (rule 135). */
class WitnessQuorumTest {
    private final SmallCluster cluster = new SmallCluster(3, _ -> 3, new SyncWish(Mode.QUORUM, 0));

    WitnessQuorumTest() {
        cluster.inside("n3", turn -> turn.settings = SmallCluster.asWitness(turn.settings));
        cluster.run(8000);
        cluster.done.clear();
    }

    private void primaryAfter(long millis, String expected) {
        cluster.run(millis);
        assertThat(cluster.open().map(NodeId::name).orElse("none")).as(() -> String.join("\n", cluster.log))
                .isEqualTo(expected);
    }

    private void losePrimary(String elected) {
        Elections.letWin(cluster, elected);
        cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + 100);
        cluster.kill("n1");
        primaryAfter(4000, "none");
        assertThat(cluster.member("n2").phase).isEqualTo(Phase.STANDBY);
        assertThat(cluster.member("n2").state.syncAsked().reads()).isTrue();
    }

    @ParameterizedTest
    @ValueSource(strings = {"n2", "n3"})
    void aPrimaryThatStalledGoesOn(String elected) {
        losePrimary(elected);
        cluster.restartWorker("n1");
        primaryAfter(2000, "n1");
        assertThat(cluster.last("n1", Action.Restart.class)).isEmpty();
    }

    @Test
    void aPrimaryThatRecoversIsWaitedFor() {
        losePrimary("n2");
        cluster.crash("n1");
        primaryAfter(20_000, "none");
        cluster.member("n1").phase = Phase.STANDBY;
        primaryAfter(2000, "n1");
    }

    @Test
    void aPrimaryThatHasLostEverythingIsCloned() {
        losePrimary("n2");
        var lost = cluster.member("n1");
        lost.identity = DataIdentity.NONE;
        lost.pristine = true;
        lost.systemIdentifier++;
        cluster.forget("n1");
        primaryAfter(10_000, "n2");
    }

    @Test
    void anotherModeEndsTheWait() {
        losePrimary("n2");
        cluster.give("n2", new Event.Configured(new SyncWish(Mode.QUORUM_AVAILABLE, 0), false));
        primaryAfter(7000, "n2");
    }

    @Test
    void theLostNodeCannotBeRemoved() {
        losePrimary("n2");
        cluster.give("n2", request(1, "remove_node", "n1"));
        primaryAfter(4000, "none");
        assertThat(cluster.last("n2", Action.Reply.class).orElseThrow().ok()).isFalse();
    }

    @Test
    void allowLossIsRefusedWithTheRemedy() {
        losePrimary("n2");
        cluster.give("n2", request(1, "failover", "allow_loss"));
        primaryAfter(6000, "none");
        assertThat(cluster.last("n2", Action.Reply.class).toString()).contains("ok=false", "start n1",
                "quorum_available");
    }

    @Test
    void oneCallAcceptsOldDataAlsoWhileTheWitnessLeads() {
        for (var node : List.of("n1", "n2", "n3"))
            cluster.give(node, new Event.Configured(new SyncWish(Mode.QUORUM_AVAILABLE, 0), false));
        cluster.kill("n2");
        for (int i = 0; i < 2; i++) {
            cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + 5000);
            primaryAfter(8000, "n1");
        }
        cluster.kill("n1");
        cluster.start("n2");
        primaryAfter(6000, "none");
        assertThat(cluster.member("n3").state.raft().isLeader()).isTrue();
        cluster.give("n2", request(1, "failover", "allow_loss"));
        primaryAfter(6000, "n2");
    }

    @Test
    void aStopDoesNotHandOver() {
        cluster.give("n1", new Event.HandoverSeen(0, true, true));
        cluster.run(2000);
        assertThat(cluster.last("n1", Action.GoOnStopping.class)).isPresent();
        assertThat(cluster.last("n2", Action.Promote.class)).isEmpty();
    }

    @Test
    void aPrimaryThatWasElectedAgainDoesNotHandOverDuringItsShutdown() {
        losePrimary("n2");
        cluster.restartWorker("n1");
        primaryAfter(2000, "n1");
        cluster.give("n1", new Event.HandoverSeen(0, true, true));
        cluster.run(2000);
        cluster.member("n1").phase = Phase.STOPPING;
        cluster.run(3000);
        assertThat(cluster.last("n2", Action.Promote.class)).isEmpty();
    }

    @Test
    void aSwitchoverStillWorks() {
        cluster.give("n1", request(1, "switchover", "n2"));
        primaryAfter(4000, "n2");
    }

    @Test
    void aStandbyThatRestartsAloneAnswersReads() {
        losePrimary("n3");
        cluster.start("n2");
        primaryAfter(4000, "none");
        assertThat(cluster.member("n2").state.syncAsked().reads()).isTrue();
    }

    @Test
    void aPrimaryThatRestartsAloneHidesCommitsThatNobodyHasConfirmed() {
        cluster.kill("n2");
        cluster.start("n1");
        primaryAfter(6000, "none");
        assertThat(cluster.member("n1").state.syncAsked().reads()).as("B19").isFalse();
    }
}
