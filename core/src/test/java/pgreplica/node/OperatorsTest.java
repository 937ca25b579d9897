package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.instance.Observation;
import pgreplica.node.facts.OwnStatus;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.Slot;
import pgreplica.node.message.SyncWish;
import pgreplica.node.state.Turn;
import pgreplica.raft.Message;

/** Operators' requests beside failover(): a primary of their choice, a pause, a new copy of the data. */
class OperatorsTest {
    private static final NodeId N1 = new NodeId("n1");
    private static final NodeId N2 = new NodeId("n2");

    private SmallCluster cluster;

    @BeforeEach
    void found() {
        cluster = SmallCluster.founded(3);
        cluster.run(2000);
        cluster.done.clear();
    }

    private Action.Reply ask(String node, String verb, String... arguments) {
        cluster.done.clear();
        cluster.give(node, request(7, verb, arguments));
        cluster.run(2000);
        return cluster.last(node, Action.Reply.class)
                .orElseThrow(() -> new AssertionError(String.join("\n", cluster.log)));
    }

    // ---- switchover ----------------------------------------------------------------------------

    @Test
    void theNamedNodeBecomesPrimary() {
        for (var target : List.of("n3", "n2", "n1")) {
            // For the last one n2 is the primary itself, and cannot wait.
            String answer = target.equals("n1")
                    ? "switchover accepted: n1 becomes the primary in a moment; n2 restarts as a standby, which ends "
                            + "its sessions"
                    : "node " + target + " is primary";
            assertThat(ask("n2", "switchover", target)).isEqualTo(new Action.Reply(7, true, answer));
            assertThat(cluster.open()).contains(new NodeId(target));
        }
    }

    @Test
    void aSwitchoverToThePrimaryChangesNothing() {
        assertThat(ask("n3", "switchover", "n1")).isEqualTo(new Action.Reply(7, true, "n1 is the primary"));
        assertThat(cluster.last("n1", Action.SetLease.class, lease -> lease.untilMillis() == 0)).isEmpty();
    }

    @Test
    void aRefusedSwitchoverNamesTheReason() {
        assertThat(ask("n1", "switchover"))
                .isEqualTo(new Action.Reply(7, false, "switchover needs the name of a node"));
        assertThat(ask("n1", "switchover", "n9"))
                .isEqualTo(new Action.Reply(7, false, "n9 cannot take over: it is not in pg_replica.nodes"));
        cluster.kill("n2");
        cluster.run(10);
        assertThat(ask("n1", "switchover", "n2"))
                .isEqualTo(new Action.Reply(7, false, "n2 cannot take over: it is not reachable"));
        assertThat(cluster.open()).as("nothing else is chosen instead").contains(N1);
    }

    @Test
    void aSwitchoverToAnotherNodeDuringAHandoverIsRefused() {
        cluster.member("n1").unflushedBytes = 100;
        cluster.give("n1", request(1, "switchover", "n2"));
        cluster.give("n1", request(2, "switchover", "n3"));
        cluster.run(2000);
        assertThat(cluster.done).extracting(SmallCluster.Done::action).contains(
                new Action.Reply(1, true, "switchover accepted: n2" + WordsTest.N1_RESTARTS),
                new Action.Reply(2, false, "a switchover to n2 runs; ask again when it has ended"));
    }

    /** P4: the named node gets everything as any other would, unless the operator does without. */
    @Test
    void theNamedNodeGetsEverythingFirst() {
        cluster.member("n1").end = new Lsn(0x3000000);
        cluster.member("n2").confirms = flushed -> new Lsn(0x2fffff0);
        cluster.give("n1", request(7, "switchover", "n2"));
        cluster.run(4000);
        assertThat(cluster.last("n1", Action.Reply.class).orElseThrow().ok()).isFalse();
        assertThat(cluster.open()).contains(N1);
        assertThat(ask("n1", "switchover", "n2", "allow_loss").ok()).isTrue();
    }

    // ---- pause ---------------------------------------------------------------------------------

    private void pause() {
        assertThat(ask("n3", "pause")).isEqualTo(new Action.Reply(7, true, "automatic failover is paused"));
    }

    /** B16. */
    @Test
    void whilePausedTheLostPrimaryIsWaitedForAndGoesOn() {
        pause();
        cluster.kill("n1");
        cluster.run(60_000);
        assertThat(cluster.open()).isEmpty();
        cluster.start("n1");
        cluster.run(5000);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).contains(N1);
        assertThat(cluster.member("n1").timeline).as("never born a primary").isEqualTo(new Timeline(3));
    }

    /** Nobody has to hand leadership to it: the others have not voted for themselves. */
    @Test
    void whilePausedTheLastPrimaryThatIsElectedGoesOnAtOnce() {
        pause();
        for (var node : List.of("n1", "n2", "n3")) cluster.kill(node);
        cluster.loses = (from, sent) -> !from.equals(N1)
                && sent.envelope().message() instanceof PeerMessage.Raft(Message.PreVoteRequest _);
        cluster.run(2000);
        cluster.start("n2");
        cluster.start("n1");
        cluster.run(5000);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).contains(N1);
        assertThat(cluster.log).noneMatch(line -> line.contains("rule 84"));
    }

    @Test
    void resumingLetsAnotherTakeOver() {
        pause();
        cluster.kill("n1");
        cluster.run(5000);
        assertThat(ask("n2", "resume")).isEqualTo(new Action.Reply(7, true, "automatic failover is on"));
        assertThat(cluster.open()).isPresent();
    }

    @Test
    void whilePausedAnOperatorStillChooses() {
        pause();
        assertThat(ask("n1", "switchover", "n2").ok()).isTrue();
        assertThat(cluster.open()).contains(N2);
        assertThat(ask("n1", "failover").ok()).isTrue();
        assertThat(cluster.open()).isPresent().isNotEqualTo(java.util.Optional.of(N2));
    }

    @Test
    void whilePausedAnAilingPrimaryStaysAndNoHealthCheckMovesIt() {
        pause();
        assertThat(ask("n1", "failover", "automatic"))
                .isEqualTo(new Action.Reply(7, false, "automatic failover is paused"));
        cluster.member("n1").flags = new Observation.Flags(false, false, false, false, true, false);
        cluster.run(10_000);
        assertThat(cluster.open()).contains(N1);
        assertThat(ask("n2", "resume").ok()).isTrue();
        cluster.run(5000);
        assertThat(cluster.open()).isPresent().isNotEqualTo(java.util.Optional.of(N1));
    }

    @Test
    void askingForWhatIsSoChangesNothing() {
        pause();
        pause();
        assertThat(cluster.log.stream().filter(line -> line.contains("automatic failover is paused")))
                .as("each node tells it once").hasSize(3);
    }

    /** A node with more WAL than the last primary may hold acknowledged commits: an operator decides. */
    @Test
    void whilePausedALastPrimaryThatLacksWalIsNotPromoted() {
        pause();
        cluster.kill("n1");
        cluster.run(3000);
        for (var other : List.of("n2", "n3")) cluster.member(other).end = new Lsn(0x3000000);
        cluster.start("n1");
        cluster.run(8000);
        assertThat(cluster.open()).isEmpty();
        assertThat(ask("n2", "resume").ok()).isTrue();
        assertThat(cluster.open()).isPresent().isNotEqualTo(java.util.Optional.of(N1));
    }

    // ---- reinit --------------------------------------------------------------------------------

    @Test
    void aStandbyTakesANewCopy() {
        long before = cluster.member("n3").identity.incarnation();
        assertThat(ask("n2", "reinit", "n3")).isEqualTo(new Action.Reply(7, true, "n3 takes a new copy of the data"));
        assertThat(cluster.last("n3", Action.Restart.class).orElseThrow().work()).isEqualTo(Event.Work.CLONE);
        assertThat(cluster.log)
                .anyMatch(line -> line.endsWith("reinit on request: n3 is to take a new copy of the data"));
        cluster.run(3000);
        assertThat(cluster.member("n3").identity.incarnation()).isNotEqualTo(before);
        assertThat(cluster.member("n3").upstream).as("and streams again").contains(N1);
        assertThat(cluster.done.stream().filter(done -> done.action() instanceof Action.Restart)).as("once").hasSize(1);
    }

    @Test
    void aRefusedReinitNamesTheReason() {
        String refused = " is not replaced: ";
        assertThat(ask("n1", "reinit", "n9").text())
                .isEqualTo("the data of n9" + refused + "it is not in pg_replica.nodes");
        assertThat(ask("n1", "reinit", "n1").text())
                .isEqualTo("the data of n1" + refused + "it is the primary; switchover() to another node first");
        cluster.kill("n3");
        cluster.run(10);
        assertThat(ask("n1", "reinit", "n3").text()).isEqualTo("the data of n3" + refused + "it is not reachable");
        assertThat(cluster.last("n1", Action.Restart.class)).isEmpty();
    }

    /** P3: acknowledged commits stay on as many standbys as commits wait for. */
    @Test
    void aStandbyThatCommitsWaitForIsSpared() {
        cluster = new SmallCluster(3, node -> 3, new SyncWish(SyncWish.Mode.QUORUM, 0));
        cluster.run(10_000);
        assertThat(cluster.member("n1").state.cluster().sync().waits()).isTrue();
        cluster.kill("n2");
        cluster.run(10);
        assertThat(ask("n1", "reinit", "n3").text()).contains("commits wait for it");
        assertThat(ask("n1", "remove_node", "n3").text()).contains("commits wait for it");
        cluster.start("n2");
        cluster.run(3000);
        assertThat(ask("n1", "reinit", "n3").ok()).isTrue();
        cluster.run(5000);
        assertThat(cluster.open()).contains(N1);
        assertThat(cluster.member("n3").upstream).contains(N1);
    }

    // ---- remove_node, add_node -----------------------------------------------------------------

    private List<String> voters(String node) {
        return cluster.member(node).state.raft().configuration().voters().stream().map(voter -> voter.node().name())
                .toList();
    }

    /** B14. */
    @Test
    void aRemovedNodeNeitherVotesNorStreamsAndCanComeBack() {
        assertThat(ask("n2", "remove_node", "n3"))
                .isEqualTo(new Action.Reply(7, true, "n3 is not of the cluster any more"));
        assertThat(voters("n1")).containsExactly("n1", "n2");
        assertThat(cluster.log).anyMatch(line -> line.endsWith("n3 is taken out of the cluster"));
        assertThat(OwnStatus.state(new Turn(cluster.member("n3").state, cluster.now))).hasToString("removed");
        assertThat(cluster.member("n3").upstream).as("its gate is closed").isEmpty();
        assertThat(cluster.last("n1", Action.EnsureSlots.class).orElseThrow().slots()).extracting(Slot::name)
                .containsExactly("pg_replica_n2");
        cluster.run(20_000);
        assertThat(cluster.open()).as("it disturbs nobody").contains(N1);
        assertThat(cluster.member("n1").state.raft().term()).hasToString("1");
        assertThat(voters("n1")).as("though it is listed still").containsExactly("n1", "n2");
        assertThat(cluster.log).noneMatch(line -> line.contains("adding n3"));

        assertThat(ask("n1", "add_node", "n3")).isEqualTo(new Action.Reply(7, true, "n3 may join the cluster"));
        assertThat(cluster.log).anyMatch(line -> line.endsWith("n3 may be of the cluster again"));
        cluster.run(3000);
        assertThat(voters("n2")).containsExactly("n1", "n2", "n3");
        assertThat(cluster.member("n3").upstream).contains(N1);
    }

    @Test
    void theAnswerComesWhenItIsSo() {
        cluster.give("n1", request(7, "remove_node", "n3"));
        while (cluster.last("n1", Action.Reply.class).isEmpty()) cluster.run(5);
        assertThat(voters("n1")).containsExactly("n1", "n2");
        cluster.done.clear();
        cluster.loses = (from, sent) -> true;
        cluster.give("n1", request(8, "add_node", "n3"));
        cluster.run(100);
        assertThat(cluster.last("n1", Action.Reply.class)).as("nobody else knows").isEmpty();
    }

    /** A removed node leaves when it knows of its removal, and n3 is never told. */
    @Test
    void aSlowRequestIsAnsweredAsBegun() {
        cluster.loses = (from, sent) -> sent.to().equals(new NodeId("n3"));
        cluster.give("n1", request(7, "remove_node", "n3"));
        cluster.run(8100);
        assertThat(cluster.last("n1", Action.Reply.class)).contains(
                new Action.Reply(7, false, "remove_node has begun and takes longer; see pg_replica.members()"));
        cluster.loses = (from, sent) -> false;
        cluster.run(2000);
        assertThat(voters("n1")).containsExactly("n1", "n2");
    }

    /** The log goes to the old voter number, so a node without its Raft state never learns of its removal. */
    @Test
    void aRemovalEndsThoughTheNodeHasLostItsRaftState() {
        cluster.loses = (from, sent) -> sent.to().equals(new NodeId("n3"));
        cluster.give("n1", request(7, "remove_node", "n3"));
        cluster.run(100);
        cluster.forget("n3");
        cluster.loses = (from, sent) -> false;
        cluster.run(9000);
        assertThat(cluster.last("n1", Action.Reply.class))
                .contains(new Action.Reply(7, true, "n3 is not of the cluster any more"));
        assertThat(voters("n1")).containsExactly("n1", "n2");

        assertThat(ask("n1", "add_node", "n3").ok()).isTrue();
        cluster.run(3000);
        assertThat(voters("n1")).containsExactly("n1", "n2", "n3");
    }

    @Test
    void aNodeCanBeAddedWhileItIsDown() {
        assertThat(ask("n1", "remove_node", "n3").ok()).isTrue();
        cluster.kill("n3");
        assertThat(ask("n1", "add_node", "n3").ok()).isTrue();
        cluster.start("n3");
        cluster.run(3000);
        assertThat(voters("n1")).containsExactly("n1", "n2", "n3");
    }

    /**
     * A node that is only taken off the lists counts for every majority. members() says so, and it can still be
     * removed.
     */
    @Test
    void anUnlistedVoterIsShownAndCanBeRemoved() {
        cluster.kill("n3");
        for (var node : List.of("n1", "n2"))
            cluster.inside(node, turn -> turn.settings = SmallCluster.listing(turn.settings, 2));
        cluster.run(4000);
        for (var node : List.of("n1", "n2"))
            assertThat(states(node)).as(node).isEqualTo("primary, streaming, unlisted");
        assertThat(ask("n2", "remove_node", "n4")).isEqualTo(new Action.Reply(7, false, "there is no node \"n4\""));
        assertThat(ask("n2", "remove_node", "n3"))
                .isEqualTo(new Action.Reply(7, true, "n3 is not of the cluster any more"));
        assertThat(voters("n1")).containsExactly("n1", "n2");
        cluster.run(4000);
        assertThat(states("n2")).isEqualTo("primary, streaming");
    }

    private String states(String node) {
        var table = cluster.last(node, Action.Publish.class, page -> page.page() == Action.Page.MOVING).orElseThrow()
                .tables().getLast();
        return String.join(", ", table.rows().stream().map(row -> row.get(table.columns().indexOf("state"))).toList());
    }

    /** With two of five gone for good a third loss would be one too many; not when the two do not count. */
    @Test
    void removedNodesDoNotCountForTheMajority() {
        cluster = SmallCluster.founded(5);
        for (var gone : List.of("n4", "n5")) {
            cluster.kill(gone);
            cluster.run(1500);
            assertThat(ask("n2", "remove_node", gone).ok()).isTrue();
        }
        cluster.kill("n1");
        cluster.run(5000);
        assertThat(cluster.open()).isPresent().isNotEqualTo(java.util.Optional.of(N1));
    }

    @Test
    void theLeaderAndANodeThatTheMajorityNeedsAreNotRemoved() {
        assertThat(ask("n2", "remove_node", "n1").text())
                .isEqualTo("n1 stays in the cluster: it leads; switchover() to another node first");
        cluster.kill("n2");
        cluster.run(1500);
        assertThat(ask("n1", "remove_node", "n3").text())
                .isEqualTo("n3 stays in the cluster: only 1 of the 2 others answer, which is no majority of them");
        assertThat(voters("n1")).hasSize(3);
    }

    /** P3. */
    @Test
    void aNodeIsNotRemovedIfCommitsWouldStopWaiting() {
        cluster = new SmallCluster(3, node -> 3, new SyncWish(SyncWish.Mode.QUORUM, 0));
        cluster.run(10_000);
        assertThat(ask("n1", "remove_node", "n3").ok()).isTrue();
        cluster.run(1000);
        assertThat(cluster.member("n1").state.cluster().sync().standbys()).isEqualTo(1);
        assertThat(ask("n1", "remove_node", "n2").text()).contains("commits wait for it");
    }

    @Test
    void concurrentRemovalsDoNotEndSynchronousReplication() {
        cluster = new SmallCluster(4, node -> 4, new SyncWish(SyncWish.Mode.QUORUM, 0));
        cluster.run(15_000);
        assertThat(secondOfTwoRemovals()).isEqualTo("n4 is not of the cluster any more");
        assertThat(cluster.member("n1").state.cluster().sync().standbys()).isEqualTo(1);
    }

    @Test
    void concurrentRemovalsLeaveTheStandbysThatCommitsWaitFor() {
        cluster = new SmallCluster(5, node -> 5, new SyncWish(SyncWish.Mode.QUORUM, 2));
        cluster.run(15_000);
        cluster.kill("n5");
        cluster.run(1500);
        assertThat(secondOfTwoRemovals()).contains("commits wait for it");
    }

    @Test
    void concurrentRemovalsLeaveAMajority() {
        cluster = SmallCluster.founded(4);
        cluster.run(2000);
        cluster.kill("n2");
        cluster.run(1500);
        assertThat(secondOfTwoRemovals()).contains("which is no majority of them");
    }

    /** The answer to remove_node('n4'), which the leader gets before it has committed the removal of n3. */
    private String secondOfTwoRemovals() {
        cluster.give("n1", request(7, "remove_node", "n3"));
        cluster.give("n1", request(8, "remove_node", "n4"));
        cluster.run(2000);
        assertThat(cluster.last("n1", Action.Reply.class, reply -> reply.requestId() == 7)).map(Action.Reply::text)
                .contains("n3 is not of the cluster any more");
        return cluster.last("n1", Action.Reply.class, reply -> reply.requestId() == 8).orElseThrow().text();
    }

    /** A8: a member that commits waited for leaves the sync set before it stops voting. */
    @Test
    void aRemovedNodeLeavesTheSyncSetBeforeItLosesItsVote() {
        cluster = new SmallCluster(5, node -> 5, new SyncWish(SyncWish.Mode.QUORUM, 0));
        cluster.run(15_000);
        assertThat(cluster.member("n1").state.cluster().sync().members()).hasSize(5);
        cluster.give("n1", request(7, "remove_node", "n5"));
        for (int i = 0; i < 400 && voters("n1").size() == 5; i++) {
            cluster.run(5);
            boolean counts = cluster.member("n1").state.cluster().sync().hasNode(new NodeId("n5"));
            assertThat(counts && voters("n1").size() < 5).isFalse();
        }
        assertThat(voters("n1")).hasSize(4);
        assertThat(cluster.member("n1").syncSetting).doesNotContain("n5");
        assertThat(cluster.open()).contains(N1);
    }
}
