package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.instance.Observation;
import pgreplica.node.consensus.Consensus;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.Primary;
import pgreplica.node.message.Action;
import pgreplica.node.message.Envelope;
import pgreplica.node.message.Event;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.state.Leaving.Cause;
import pgreplica.node.state.Leaving.HandingOver;
import pgreplica.node.state.Leaving.Sending;
import pgreplica.node.state.Leaving.Staying;
import pgreplica.node.state.Stage;
import pgreplica.node.state.Turn;
import pgreplica.raft.Input;

/** An obstacle to an operator's request may be gone in a moment, so the leader waits that long. */
class RequestsTest {
    private final SmallCluster cluster = new SmallCluster(3);

    /** No standby may take over: each sorts text by another library. */
    @BeforeEach
    void foundWithoutASuccessor() {
        cluster.run(8000);
        assertThat(cluster.open()).contains(new NodeId("n1"));
        for (var node : List.of("n2", "n3")) cluster.upgrade(node, "libc 2.41");
        cluster.run(2000);
        cluster.done.clear();
    }

    private void allow(String node) {
        cluster.give(node, new Event.Configured(cluster.member(node).state.settings().sync(), true));
    }

    @Test
    void aFailoverBeginsAsSoonAsAStandbyCanTakeOver() {
        cluster.give("n1", request(1, "failover"));
        cluster.run(400);
        assertThat(cluster.last("n1", Action.Reply.class)).isEmpty();
        allow("n2");
        cluster.run(1500);
        assertThat(cluster.last("n1", Action.Reply.class))
                .contains(new Action.Reply(1, true, "switchover accepted: n2" + WordsTest.N1_RESTARTS));
        assertThat(cluster.open()).contains(new NodeId("n2"));
        assertThat(cluster.log).anyMatch(line -> line.endsWith("failover on request: switching over to n2"));
    }

    @Test
    void aFailoverIsRefusedWithTheReasonAfterAnElectionTimeout() {
        cluster.give("n1", request(1, "failover"));
        cluster.run(900);
        assertThat(cluster.last("n1", Action.Reply.class)).isEmpty();
        cluster.run(300);
        var reply = cluster.last("n1", Action.Reply.class).orElseThrow();
        assertThat(reply.ok()).isFalse();
        assertThat(reply.text()).contains("no standby can take over");
        allow("n2");
        cluster.run(2000);
        assertThat(cluster.open()).contains(new NodeId("n1"));
    }

    @Test
    void aForwardedRequestWaitsOnTheLeader() {
        cluster.give("n2", request(5, "failover"));
        cluster.run(400);
        allow("n3");
        cluster.run(1500);
        assertThat(cluster.last("n2", Action.Reply.class))
                .contains(new Action.Reply(5, true, "node n3 is primary"));
    }

    @Test
    void aLeaderThatIsDeposedMeanwhileRefusesIt() {
        cluster.give("n1", request(1, "failover"));
        cluster.loses = (from, send) -> true;
        cluster.run(2500);
        var reply = cluster.last("n1", Action.Reply.class).orElseThrow();
        assertThat(reply.ok()).isFalse();
    }

    private Action.Reply ask(String node, String verb) {
        cluster.give(node, request(7, verb));
        return cluster.last(node, Action.Reply.class).orElseThrow();
    }

    @Test
    void anUnknownRequestIsRefused() {
        assertThat(ask("n2", "dance")).isEqualTo(new Action.Reply(7, false, "unknown request \"dance\""));
        cluster.give("n1", new Event.MessageReceived(new NodeId("n2"), forwarded("dance")));
        assertThat(forwardReplyOf("n1"))
                .isEqualTo(new PeerMessage.RequestReply(3, false, "unknown request \"dance\""));
    }

    @Test
    void askedHereOrElsewhereEachIsARequestOfItsOwn() {
        cluster.give("n1", request(1, "failover"));
        for (var node : List.of("n2", "n3")) {
            cluster.give("n1", new Event.MessageReceived(new NodeId(node), forwarded(node, "failover")));
        }
        assertThat(cluster.member("n1").state.requests()).hasSize(3);
    }

    private PeerMessage forwardReplyOf(String node) {
        return cluster
                .last(node, Action.Send.class, send -> send.envelope().message() instanceof PeerMessage.RequestReply)
                .orElseThrow().envelope().message();
    }

    private Envelope forwarded(String verb) {
        return forwarded("n2", verb);
    }

    private Envelope forwarded(String node, String verb) {
        var sender = cluster.member(node).state;
        return new Envelope(sender.cluster().founding().orElseThrow().clusterId(), sender.raft().self(),
                cluster.member("n1").state.raft().self(), new PeerMessage.ForwardedRequest(3, Calls.of(verb)));
    }

    /** P10. */
    @Test
    void noMoreThanSixteenWait() {
        for (int i = 1; i <= 16; i++) cluster.give("n1", request(i, "failover"));
        assertThat(cluster.last("n1", Action.Reply.class)).isEmpty();
        assertThat(ask("n1", "failover"))
                .isEqualTo(new Action.Reply(7, false, "too many requests wait for an answer; try again"));
    }

    @Test
    void withoutALeaderNobodyCanAnswer() {
        cluster.loses = (from, send) -> true;
        cluster.run(2500);
        assertThat(ask("n2", "failover")).isEqualTo(new Action.Reply(7, false,
                "no majority of the cluster answers: n1, n3 are unreachable, so no node can carry out the request; "
                        + "see pg_replica.check()"));
    }

    @Test
    void aForwardedRequestWithoutAnAnswerIsGivenUp() {
        cluster.loses = (from, send) -> send.envelope().message() instanceof PeerMessage.ForwardedRequest;
        cluster.give("n2", request(7, "failover"));
        cluster.run(Stage.CHECKPOINTING.limit.millis() + 7900);
        assertThat(cluster.last("n2", Action.Reply.class)).isEmpty();
        cluster.run(300);
        assertThat(cluster.last("n2", Action.Reply.class)).contains(new Action.Reply(7, false,
                "no answer from the leader in time; the request may still take effect, see pg_replica.status()"));
        assertThat(cluster.member("n2").state.requests()).isEmpty();
    }

    @Test
    void aForwardedRequestIsNotForwardedAgain() {
        cluster.give("n3", new Event.MessageReceived(new NodeId("n2"), forwarded("failover")));
        assertThat(forwardReplyOf("n3"))
                .isEqualTo(new PeerMessage.RequestReply(3, false, "node n3 does not lead any more; try again"));
    }

    /** A6: writes stop when it begins, and the target gets what it misses before it takes over. */
    @Test
    void theTargetGetsEverythingFirst() {
        allow("n2");
        cluster.run(600);
        cluster.member("n1").end = new Lsn(0x3000000);
        cluster.member("n2").confirms = flushed -> new Lsn(0x2fffff0);
        cluster.give("n1", request(1, "failover"));
        assertThat(cluster.last("n1", Action.SetLease.class).orElseThrow())
                .satisfies(lease -> assertThat(lease.untilMillis()).isZero())
                .satisfies(lease -> assertThat(lease.why())
                        .isEqualTo("the primary is handing over to n2 in a switchover"));
        cluster.run(900);
        assertThat(cluster.last("n1", Action.Reply.class)).isEmpty();
        cluster.member("n2").confirms = flushed -> flushed;
        cluster.run(50);
        assertThat(cluster.last("n1", Action.Reply.class))
                .contains(new Action.Reply(1, true, "switchover accepted: n2" + WordsTest.N1_RESTARTS));
    }

    /**
     * P4: a look from before the fence was closed does not show what was written until then, however long ago it was.
     */
    @Test
    void anEarlierLookDoesNotDo() {
        allow("n2");
        cluster.run(600);
        cluster.member("n1").looksAnew = false;
        cluster.give("n1", request(1, "failover"));
        cluster.run(2000);
        assertThat(cluster.last("n1", Action.Reply.class)).isEmpty();
        cluster.give("n1", cluster.member("n1").look());
        assertThat(cluster.last("n1", Action.Reply.class))
                .contains(new Action.Reply(1, true, "switchover accepted: n2" + WordsTest.N1_RESTARTS));
    }

    /** P4: nor does a look at the fence that was closed for an earlier request. */
    @Test
    void aLookForAnEarlierRequestDoesNotDo() {
        n2NeverConfirmsTheLast16Bytes();
        cluster.give("n1", request(1, "failover"));
        while (cluster.last("n1", Action.Reply.class).isEmpty()) cluster.run(5);
        assertThat(cluster.open()).contains(new NodeId("n1"));
        allow("n3");
        cluster.run(600);
        cluster.give("n1", request(2, "failover"));
        assertThat(cluster.last("n1", Action.Reply.class).orElseThrow().requestId()).isEqualTo(1);
        cluster.run(10);
        assertThat(cluster.last("n1", Action.Reply.class))
                .contains(new Action.Reply(2, true, "switchover accepted: n3" + WordsTest.N1_RESTARTS));
    }

    /** P4: a commit that no session waits for (synchronous_commit = off) was acknowledged before it is flushed. */
    @Test
    void asynchronousCommitsAreFlushedBeforeAHandover() {
        allow("n2");
        cluster.run(600);
        var n1 = cluster.member("n1");
        n1.unflushedBytes = 700;
        n1.ignores = action -> action instanceof Action.FlushWal;
        cluster.give("n1", request(1, "failover"));
        cluster.run(900);
        assertThat(cluster.last("n1", Action.Reply.class)).isEmpty();
        n1.ignores = action -> false;
        cluster.member("n2").confirms = flushed -> new Lsn(flushed.value() - 1); // A look at n1 shows something new.
        cluster.run(10);
        assertThat(n1.unflushedBytes).isZero();
        assertThat(cluster.last("n1", Action.Reply.class)).isEmpty();
        cluster.member("n2").confirms = flushed -> flushed;
        cluster.run(10);
        assertThat(cluster.last("n1", Action.Reply.class))
                .contains(new Action.Reply(1, true, "switchover accepted: n2" + WordsTest.N1_RESTARTS));
    }

    /** Later WAL was acknowledged to nobody, so it costs at most a rewind; but mostly the target has it in a moment. */
    @Test
    void walWrittenAfterTheFenceClosedIsWaitedForAMoment() {
        allow("n2");
        cluster.run(600);
        var n1 = cluster.member("n1");
        n1.ignores = action -> action instanceof Action.FlushWal;
        cluster.member("n2").confirms = flushed -> new Lsn(flushed.value() - 1);
        cluster.give("n1", request(1, "failover"));
        cluster.run(10);
        n1.unflushedBytes = 700;
        cluster.member("n2").confirms = flushed -> flushed;
        cluster.run(185);
        assertThat(cluster.last("n1", Action.Reply.class)).isEmpty();
        cluster.run(20);
        assertThat(cluster.last("n1", Action.Reply.class))
                .contains(new Action.Reply(1, true, "switchover accepted: n2" + WordsTest.N1_RESTARTS));
    }

    @Test
    void aTargetWithAllWalTakesOverAtOnce() {
        allow("n2");
        cluster.run(600);
        cluster.give("n1", request(1, "failover"));
        assertThat(cluster.last("n1", Action.Reply.class)).isEmpty();
        cluster.run(10);
        assertThat(cluster.last("n1", Action.Reply.class))
                .contains(new Action.Reply(1, true, "switchover accepted: n2" + WordsTest.N1_RESTARTS));
    }

    private void onAFailingDisk(long unflushedBytes) {
        allow("n2");
        cluster.run(600);
        var n1 = cluster.member("n1");
        n1.unflushedBytes = unflushedBytes;
        n1.flags = new Observation.Flags(false, false, false, false, true, false);
        cluster.run(10);
        cluster.give("n1", request(1, "failover"));
        cluster.run(10);
        assertThat(cluster.last("n1", Action.FlushWal.class)).isEmpty();
    }

    /** The disk is not asked to flush WAL, which would end the server. */
    @Test
    void aDiskThatTakesNoWritesIsNotAskedTo() {
        onAFailingDisk(0);
        assertThat(cluster.last("n1", Action.Reply.class))
                .contains(new Action.Reply(1, true, "switchover accepted: n2" + WordsTest.N1_RESTARTS));
    }

    /** P4: no node will get WAL that is not on the disk, so it is not waited for; but it may have been acknowledged. */
    @Test
    void theAnswerWarnsOfWalThatAFailingDiskKeepsBack() {
        onAFailingDisk(700);
        assertThat(cluster.last("n1", Action.Reply.class)).contains(new Action.Reply(1, false,
                "n2 becomes the primary, and may lack acknowledged commits: what ails this primary, or another "
                        + "request, wants that at once"));
    }

    private void n2NeverConfirmsTheLast16Bytes() {
        allow("n2");
        cluster.run(600);
        cluster.member("n1").end = new Lsn(0x3000000);
        cluster.member("n2").confirms = flushed -> new Lsn(0x2fffff0);
    }

    /** P4: a server that works is not given up for one that has less. */
    @Test
    void aTargetThatDoesNotGetAllWalInTimeDoesNotTakeOver() {
        n2NeverConfirmsTheLast16Bytes();
        cluster.give("n1", request(1, "failover"));
        cluster.run(2900);
        assertThat(cluster.last("n1", Action.Reply.class)).isEmpty();
        cluster.run(200);
        assertThat(cluster.last("n1", Action.Reply.class)).contains(new Action.Reply(1, false,
                "n2 still lacks 16 bytes of WAL; the primary goes on. Try again; failover(allow_loss => true) does "
                        + "without it"));
        cluster.run(2000);
        assertThat(cluster.open()).contains(new NodeId("n1"));
    }

    @Test
    void unlessTheOperatorDoesNotMind() {
        n2NeverConfirmsTheLast16Bytes();
        cluster.give("n1", request(1, "failover", "allow_loss"));
        cluster.run(900);
        assertThat(cluster.last("n1", Action.Reply.class)).isEmpty();
        cluster.run(200);
        assertThat(cluster.last("n1", Action.Reply.class))
                .contains(new Action.Reply(1, true, "switchover accepted: n2" + WordsTest.N1_RESTARTS));
    }

    /** P4: a second request without allow_loss is told that the handover went on without waiting for all WAL. */
    @Test
    void aRequestWithoutAllowLossIsToldWhatTheTargetMayLack() {
        n2NeverConfirmsTheLast16Bytes();
        cluster.give("n1", request(1, "failover", "allow_loss"));
        cluster.run(600);
        cluster.give("n1", request(2, "failover"));
        cluster.run(500);
        assertThat(cluster.last("n1", Action.Reply.class)).contains(new Action.Reply(2, false,
                "n2 becomes the primary, and may lack acknowledged commits: what ails this primary, or another "
                        + "request, wants that at once"));
    }

    @Test
    void aPrimaryThatHasLostTheLeadershipDoesNotAnswerThatItIsThePrimary() {
        n2NeverConfirmsTheLast16Bytes();
        cluster.give("n1", request(1, "failover", "allow_loss"));
        cluster.kill("n2");
        cluster.kill("n3");
        cluster.run(2500);
        cluster.start("n2");
        while (cluster.last("n1", Action.Reply.class).isEmpty()) cluster.run(10);
        boolean namesItself = cluster.last("n1", Action.Reply.class).get().text().startsWith("node n1 is primary");
        cluster.inside("n1", turn -> assertThat(!namesItself || Primary.servesHere(turn)).isTrue());
    }

    @Test
    void aTargetThatIsNotSeenStreamingDoesNotTakeOver() {
        allow("n2");
        cluster.run(600);
        cluster.member("n2").showsAs = name -> "somebody else";
        cluster.give("n1", request(1, "failover"));
        cluster.run(2900);
        assertThat(cluster.last("n1", Action.Reply.class)).isEmpty();
        cluster.run(200);
        assertThat(cluster.last("n1", Action.Reply.class).orElseThrow().text())
                .startsWith("n2 does not stream any more; the primary goes on");
    }

    /**
     * P11: the target has all WAL, but its state directory hangs, so it never has the Raft log. Writes are not refused
     * for ever.
     */
    @Test
    void aTargetThatDoesNotTakeLeadershipIsGivenUp() {
        allow("n2");
        cluster.run(600);
        cluster.loses = (from, sent) -> from.equals(new NodeId("n2"))
                && sent.envelope().message() instanceof PeerMessage.Raft;
        cluster.give("n1", request(1, "pause"));
        cluster.give("n1", request(2, "failover"));
        cluster.run(2000);
        assertThat(cluster.open()).as("writes are refused for it").isEmpty();
        cluster.run(3000);
        assertThat(cluster.open()).contains(new NodeId("n1"));
        assertThat(cluster.log).anyMatch(line -> line.endsWith("switchover abandoned: n2 does not take leadership"));
    }

    /** The request's entry would not get into the log, and nobody would say so. */
    @Test
    void aRequestThatNeedsTheRaftLogIsRefusedDuringAHandover() {
        allow("n2");
        cluster.run(600);
        cluster.loses = (from, sent) -> from.equals(new NodeId("n2"))
                && sent.envelope().message() instanceof PeerMessage.Raft;
        cluster.inside("n1", turn -> Consensus.feed(turn,
                new Input.Transfer(Membership.voterOf(turn, new NodeId("n2")).get(), false)));
        cluster.give("n1", request(1, "pause"));
        cluster.run(1100);
        assertThat(cluster.last("n1", Action.Reply.class))
                .contains(new Action.Reply(1, false, "leadership is being handed over"));
    }

    /** The target is no voter any more: it came back without its state directory, say. */
    @Test
    void whenTheTargetIsGoneThePrimaryGoesOn() {
        allow("n2");
        cluster.run(600);
        cluster.give("n1", request(1, "failover"));
        cluster.inside("n1", turn -> turn.leaving = new HandingOver(Cause.REQUEST, new NodeId("n9"), turn.term(),
                Sending.holding(0), cluster.now, new Staying()));
        cluster.run(2900);
        assertThat(cluster.last("n1", Action.Reply.class)).isEmpty();
        assertThat(cluster.open()).isEmpty();
        cluster.run(400);
        assertThat(cluster.last("n1", Action.Reply.class).orElseThrow())
                .satisfies(reply -> assertThat(reply.ok()).isFalse())
                .satisfies(reply -> assertThat(reply.text())
                        .isEqualTo("n9 is no voter any more; the primary goes on. Try again"));
        assertThat(cluster.log).anyMatch(line -> line.endsWith("switchover abandoned: n9 is no voter any more"));
        assertThat(cluster.open()).contains(new NodeId("n1"));
    }

    @Test
    void whileOneHandoverRunsThereIsNoOther() {
        allow("n2");
        cluster.run(600);
        cluster.member("n2").confirms = flushed -> new Lsn(1);
        cluster.give("n1", request(1, "failover"));
        cluster.give("n1", request(2, "failover"));
        assertThat(cluster.member("n1").state.requests().get(2L).refusal()).contains("a switchover to n2 runs");
    }

    /** Each request gets its own answer: forwarded ones are numbered apart from those of clients here. */
    @Test
    void requestsFromHereAndFromElsewhereDoNotMeet() {
        for (long id = 1; id <= 4; id++) cluster.give("n1", request(id, "failover"));
        for (long id = 1; id <= 4; id++) cluster.give("n2", request(id, "failover"));
        cluster.run(3000);
        for (var node : List.of("n1", "n2")) {
            for (long id = 1; id <= 4; id++) {
                long asked = id;
                assertThat(cluster.last(node, Action.Reply.class, reply -> reply.requestId() == asked))
                        .as(node + " " + id).isPresent();
            }
        }
    }

    private String chosenWhenThisIsPreferredAndLagsBy(String preferred, long bytes) {
        for (var node : List.of("n2", "n3")) allow(node);
        cluster.inside(preferred, turn -> turn.settings = SmallCluster.like(turn.settings, 200, -1, false, 0));
        cluster.run(600);
        cluster.member(preferred).stalled = true;
        cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + bytes);
        cluster.run(600);
        cluster.give("n1", request(1, "failover"));
        return new Turn(cluster.member("n1").state, 0).handover().orElseThrow().target().name();
    }

    /** Lesson 46: the target gets everything first, so among those that have nearly all of it the priority decides. */
    @Test
    void thePreferredStandbyTakesOver() {
        assertThat(chosenWhenThisIsPreferredAndLagsBy("n3", 16 * 1024 * 1024)).isEqualTo("n3");
        cluster.member("n3").stalled = false;
        cluster.run(2000);
        assertThat(cluster.open()).contains(new NodeId("n3"));
    }

    @Test
    void thePreferredStandbysPlaceInTheListDoesNotMatter() {
        assertThat(chosenWhenThisIsPreferredAndLagsBy("n2", 16 * 1024 * 1024)).isEqualTo("n2");
    }

    @Test
    void unlessItLagsByMoreThanASegment() {
        assertThat(chosenWhenThisIsPreferredAndLagsBy("n3", 16 * 1024 * 1024 + 1)).isEqualTo("n2");
    }

    @Test
    void aStandbyOfPriorityZeroIsNoTarget() {
        for (var node : List.of("n2", "n3")) {
            allow(node);
            cluster.inside(node, turn -> turn.settings = SmallCluster.like(turn.settings, 0, -1, false, 0));
        }
        cluster.run(1500);
        cluster.give("n1", request(1, "failover"));
        cluster.run(2000);
        assertThat(cluster.last("n1", Action.Reply.class).orElseThrow().text()).contains("no standby can take over");
        assertThat(cluster.open()).contains(new NodeId("n1"));
    }
}
