package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import java.util.List;
import java.util.Optional;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.cluster.ClusterState;
import pgreplica.instance.DataCondition;
import pgreplica.instance.WalReport;
import pgreplica.node.consensus.Consensus;
import pgreplica.node.facts.Membership;
import pgreplica.node.message.Action;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.PeerMessage.NodeStatus;
import pgreplica.node.message.PeerMessage.State;
import pgreplica.node.message.SyncWish;
import pgreplica.node.state.Turn;
import pgreplica.raft.Input;
import pgreplica.raft.Message;

/** A refused request names the obstacle that exists at that moment. */
class RefusalsTest {
    private static final NodeId N2 = new NodeId("n2");

    private final SmallCluster cluster = SmallCluster.founded(3);

    /** The refusal that the node gives in its present state, changed by {@code but}. */
    private String refusal(String node, Consumer<Turn> but, String verb, String... arguments) {
        var turn = new Turn(cluster.member(node).state, cluster.now);
        but.accept(turn);
        OperatorCommands.ask(turn, 7, Calls.of(verb, arguments));
        return turn.requests.get(7L).refusal().orElse("");
    }

    // ---- the moment ----------------------------------------------------------------------------

    @Test
    void aClusterThatIsBeingFoundedChangesNothing() {
        Consumer<Turn> founding = turn -> turn.cluster = ClusterState.founded(turn.cluster.founding().get());
        String words = "the cluster is not founded completely yet";
        assertThat(refusal("n1", founding, "pause")).isEqualTo(words);
        assertThat(refusal("n1", founding, "remove_node", "n3")).isEqualTo("n3 stays in the cluster: " + words);
    }

    @Test
    void aLeaderThatHasDecidedNothingYetChangesNothing() {
        cluster.loses = (from, sent) -> sent.envelope().message() instanceof PeerMessage.Raft(Message.AppendReply _);
        cluster.kill("n1");
        while (leader().isEmpty()) cluster.run(5);
        for (var verb : List.of("pause", "resume", "add_node")) {
            var other = leader().get().equals("n2") ? "n3" : "n2";
            assertThat(refusal(leader().get(), turn -> {}, verb, other)).as(verb)
                    .isEqualTo("this leader has just been elected");
        }
    }

    private Optional<String> leader() {
        return List.of("n2", "n3").stream().filter(node -> cluster.member(node).state.raft().isLeader()).findFirst();
    }

    @Test
    void withoutAPrimaryThereIsNothingToCopyOrToHandOver() {
        cluster.give("n1", request(1, "pause"));
        cluster.run(1000);
        cluster.kill("n1");
        cluster.run(3000);
        String none = "no primary serves on the leader, so there is ";
        assertThat(refusal(leader().get(), turn -> {}, "reinit", "n2")).contains(none + "nothing to copy");
        assertThat(refusal(leader().get(), turn -> {}, "failover")).isEqualTo(none
                + "no switchover to make; see pg_replica.status(); failover is paused, and pg_replica.resume() lets "
                + "another node take over");
        assertThat(refusal(leader().get(), RefusalsTest::resumed, "failover"))
                .isEqualTo(none + "no switchover to make; see pg_replica.status()");
    }

    private static void resumed(Turn turn) {
        var now = turn.cluster;
        turn.cluster = new ClusterState(now.founding(), true, now.appointments(), now.sync(), false, now.removed(),
                now.following(), Optional.empty());
    }

    // ---- the node ------------------------------------------------------------------------------

    private String refusalIf(UnaryOperator<NodeStatus> says, String verb) {
        return refusal("n1", turn -> {
            var peer = turn.peer(N2);
            turn.putPeer(N2,
                    peer.heard(peer.voter().get(), peer.clusterId(), says.apply(peer.status().get()), turn.now));
        }, verb, "n2");
    }

    private static NodeStatus like(NodeStatus status, DataCondition data, boolean streaming,
            Optional<WalReport> report) {
        return new NodeStatus(status.term(), status.listed(), status.phase(), status.systemIdentifier(), data,
                status.timeline(), status.replayed(), status.flushed(), status.endProven(), streaming,
                status.checkpointOnTimeline(), status.following(), status.incarnation(), status.sealedTerm(), report,
                status.priority(), status.collation(), status.version(), status.address(), State.CONNECTING,
                status.reason(), status.followed(), status.failoverSlots(), "", status.departure(),
                status.quorumMode(), status.logins(), status.health());
    }

    @Test
    void aRefusedSwitchoverNamesTheReason() {
        String refused = "n2 cannot take over: ";
        assertThat(refusalIf(said -> like(said, DataCondition.WITNESS, true, said.report()), "switchover"))
                .isEqualTo(refused + "it is a witness and holds no data");
        assertThat(refusalIf(said -> like(said, said.data(), false, said.report()), "switchover"))
                .isEqualTo(refused + "it does not stream from the primary; it is connecting");
        assertThat(refusalIf(said -> like(said, said.data(), true, Optional.empty()), "switchover"))
                .isEqualTo(refused + "it has not reported what it holds");
        assertThat(refusalIf(said -> like(said, said.data(), true, said.report()), "switchover")).isEmpty();
        assertThat(refusal("n1", turn -> Consensus.feed(turn, new Input.ProposeConfiguration(
                turn.raft.configuration().without(Membership.voterOf(turn, N2).get()))), "switchover", "n2"))
                .isEqualTo(refused + "it does not vote yet");
    }

    @Test
    void aStandbyOutsideTheSyncSetCannotTakeOver() {
        var waiting = new SmallCluster(3, node -> 3, new SyncWish(SyncWish.Mode.QUORUM, 0));
        waiting.run(10_000);
        var turn = new Turn(waiting.member("n1").state, waiting.now);
        var now = turn.cluster;
        var member = now.sync().members().stream().filter(one -> one.node().equals(N2)).findFirst().orElseThrow();
        turn.cluster = new ClusterState(now.founding(), true, now.appointments(), now.sync().without(member), false,
                new TreeSet<>(), now.following(), Optional.empty());
        OperatorCommands.ask(turn, 7, Calls.of("switchover", "n2"));
        assertThat(turn.requests.get(7L).refusal().orElseThrow())
                .isEqualTo("n2 cannot take over: its data is not in the sync set yet");
    }

    @Test
    void reinitIsRefusedWhileAJobRuns() {
        assertThat(refusalIf(said -> like(said, DataCondition.WORKING, false, said.report()), "reinit"))
                .isEqualTo("the data of n2 is not replaced: it is connecting");
    }

    // ---- who hears what ------------------------------------------------------------------------

    @Test
    void aHandoverDoesNotAnswerOtherRequests() {
        cluster.give("n1", request(8, "reinit", "n9"));
        cluster.give("n1", request(7, "failover"));
        cluster.run(2000);
        assertThat(reply("n1", 7).text()).startsWith("switchover accepted: ");
        assertThat(reply("n1", 8).text()).doesNotContain("switchover accepted: ");
    }

    @Test
    void aPromotionWithAllowedLossDoesNotAnswerOtherRequests() {
        for (var node : List.of("n2", "n3")) {
            cluster.inside(node, turn -> turn.settings = SmallCluster.like(turn.settings, 100, 0, false, 0));
            cluster.member(node).stalled = true;
        }
        cluster.member("n1").end = new Lsn(0x3000000);
        cluster.run(1000);
        cluster.kill("n1");
        cluster.run(4000);
        assertThat(cluster.open()).as("more would be lost than max_failover_lag allows").isEmpty();
        var leader = leader().get();
        cluster.give(leader, request(8, "reinit", "n9"));
        cluster.give(leader, request(7, "failover", "allow_loss"));
        cluster.run(2000);
        assertThat(reply(leader, 7).text())
                .isEqualTo("node " + leader + " is primary; acknowledged commits may be lost");
        assertThat(reply(leader, 8).text()).doesNotContain("is primary; acknowledged");
    }

    private Action.Reply reply(String node, long request) {
        return cluster.last(node, Action.Reply.class, reply -> reply.requestId() == request).orElseThrow();
    }
}
