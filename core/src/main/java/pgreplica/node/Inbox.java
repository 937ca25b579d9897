package pgreplica.node;

import java.util.Optional;
import pgreplica.base.NodeId;
import pgreplica.base.Releases;
import pgreplica.base.VoterId;
import pgreplica.cluster.Lineage;
import pgreplica.node.consensus.Consensus;
import pgreplica.node.consensus.Overloads;
import pgreplica.node.consensus.Peers;
import pgreplica.node.consensus.Requests;
import pgreplica.node.consensus.SlowDisk;
import pgreplica.node.facts.Membership;
import pgreplica.node.handover.Callers;
import pgreplica.node.handover.LoginTrial;
import pgreplica.node.handover.PendingRestarts;
import pgreplica.node.handover.Preparation;
import pgreplica.node.handover.RollingRestart;
import pgreplica.node.handover.Shutdown;
import pgreplica.node.handover.StartTrial;
import pgreplica.node.leader.Leading;
import pgreplica.node.membership.Adoption;
import pgreplica.node.membership.NodeList;
import pgreplica.node.membership.SetBack;
import pgreplica.node.message.Envelope;
import pgreplica.node.message.PeerMessage.NodeStatus;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.report.Gossip;
import pgreplica.node.report.Publisher;
import pgreplica.node.report.Warmth;
import pgreplica.node.server.Archiving;
import pgreplica.node.server.LastCommit;
import pgreplica.node.server.OwnServer;
import pgreplica.node.server.SlotsOfOthers;
import pgreplica.node.server.WalComparison;
import pgreplica.node.site.SiteChange;
import pgreplica.node.state.Mandate.Origin;
import pgreplica.node.state.Turn;
import pgreplica.raft.Input;
import pgreplica.raft.Message;

/** Passes messages from other nodes to the parts that they are for, and drops those that the sender may not send. */
final class Inbox {
    private Inbox() {}

    static void receive(Turn turn, NodeId from, Envelope envelope) {
        // The host has authenticated the name in "from"; the envelope, which adds the voter number, must agree.
        if (!envelope.from().node().equals(from) || from.equals(turn.self())) return;
        if (envelope.message() instanceof PeerMessage.Status(var status)) NodeList.learn(turn, envelope, status);
        if (turn.settings.listedNode(from).isEmpty() || isRefused(turn, from, envelope.message())) return;
        if (Lineage.isGivenUpFor(turn.clusterId(), envelope.clusterId())) Adoption.giveWay(turn, envelope);
        if (isOfAnybody(envelope.message()) || Membership.isOfMyCluster(turn, envelope)) passOn(turn, from, envelope);
    }

    /** What a node tells another one once, when the two begin to talk. */
    static void greet(Turn turn, NodeId node) {
        WalComparison.forget(turn, node);
        SetBack.tell(turn, node);
        LastCommit.tell(turn, node);
        Gossip.tellStatus(turn, node);
        PendingRestarts.tell(turn, node);
        Overloads.tell(turn, node);
        SiteChange.tell(turn, node);
        Archiving.greet(turn, node);
        Warmth.tell(turn, node);
        Consensus.feed(turn, new Input.Reached(node));
    }

    /** A status names the sender's release. Every release sends one on a new connection, before it votes or orders. */
    private static boolean isRefused(Turn turn, NodeId from, PeerMessage message) {
        if (!(message instanceof PeerMessage.Status(var status))) return turn.peer(from).refusal().isPresent();
        boolean tooOld = Releases.isTooOld(status.version());
        if (tooOld) Peers.refuse(turn, from, status.version());
        return tooOld;
    }

    /** These messages are also sent before there is a cluster; they decide nothing here. */
    private static boolean isOfAnybody(PeerMessage message) {
        return switch (message) {
            case PeerMessage.Status _, PeerMessage.CompareWal _, PeerMessage.WalCompared _, PeerMessage.ServerWaits _,
                    PeerMessage.ServerWaitsQuestion _, PeerMessage.RequestReply _, PeerMessage.HandoverGranted _ ->
                true;
            default -> false;
        };
    }

    private static void passOn(Turn turn, NodeId from, Envelope envelope) {
        switch (envelope.message()) {
            case PeerMessage.Status(var status) -> status(turn, envelope, status);
            case PeerMessage.Raft(var message) -> {
                boolean counts = isForMe(turn, envelope) && !SetBack.turnsAway(turn, envelope, message);
                if (counts) raft(turn, envelope.from(), message);
            }
            case PeerMessage.StandbyInstruction(var term, var directive) -> OwnServer.obey(turn, from, term, directive);
            case PeerMessage.ForwardedRequest(var id, var asked) -> OperatorCommands.forwarded(turn, from, id, asked);
            case PeerMessage.RequestReply(var id, var ok, var text) -> Requests.answered(turn, id, ok, text);
            case PeerMessage.RequestWaits(var id, var text) -> Callers.stillWaits(turn, id, text);
            case PeerMessage.RequestCanceled(var id) -> Callers.canceled(turn, Optional.of(from), id);
            case PeerMessage.HandoverGranted(var id, var heir) -> Requests.granted(turn, id, heir);
            case PeerMessage.CompareWal(var id, var summary) -> WalComparison.asked(turn, from, id, summary);
            case PeerMessage.WalCompared(var id, var finding) -> WalComparison.answered(turn, from, id, finding);
            case PeerMessage.ServerWaits(var server) -> StartTrial.heard(turn, from, server);
            case PeerMessage.ServerWaitsQuestion() -> StartTrial.asked(turn, from);
            case PeerMessage.RestartServer(var startedMillis) -> RollingRestart.obey(turn, from, startedMillis);
            case PeerMessage.Appointments appointments -> SetBack.heard(turn, envelope, appointments);
            case PeerMessage.LogicalSlots(var list) -> SlotsOfOthers.heardLogical(turn, from, list);
            case PeerMessage.SlotsOfOthers(var slots) -> SlotsOfOthers.heard(turn, from, slots);
            case PeerMessage.ArchiveIsAt word -> Archiving.heard(turn, from, word);
            case PeerMessage.LossAccepted(var term) -> Leading.announced(turn, term, Origin.APPROVED_HANDOVER);
            case PeerMessage.WaitIsOver(var term) -> Leading.announced(turn, term, Origin.HANDOVER);
            case PeerMessage.LogInAgain() -> {
                LoginTrial.invited(turn, from);
                Publisher.renewChecks(turn);
            }
            case PeerMessage.Verdict verdict -> Publisher.heard(turn, from, verdict);
            case PeerMessage.Warmth(var percent) -> Warmth.heard(turn, from, percent);
            case PeerMessage.SiteGivenUp() -> SiteChange.giveUp(turn);
            case PeerMessage.CatchUp() -> Preparation.catchUp(turn, from);
            case PeerMessage.HistoriesArchived(var timeline) -> Archiving.learnOfHistories(turn, timeline);
            case PeerMessage.ReturnsSoon() -> Preparation.returnsSoon(turn);
            case PeerMessage.ShutsDown() -> Shutdown.heard(turn, from);
            case PeerMessage.AnswersLate(var millis) -> Overloads.answersLate(turn, millis);
            case PeerMessage.CommitsEnd commits -> LastCommit.heard(turn, commits);
            case PeerMessage.Overloaded(var silence, var millis) -> Overloads.heard(turn, silence, millis);
        }
    }

    private static boolean isForMe(Turn turn, Envelope envelope) {
        // This node must not answer a message to a voter number that it had before (A11).
        return envelope.to().number() == turn.raft.self().number();
    }

    private static void raft(Turn turn, VoterId from, Message message) {
        if (message instanceof Message.TimeoutNow(var term, _) && term.equals(turn.term())) {
            Leading.toldToLead(turn, from.node(), term.next());
        }
        if (message instanceof Message.VoteRequest) LastCommit.tellCandidate(turn, from.node());
        Consensus.feed(turn, new Input.Received(from, SlowDisk.pass(turn, from, message)));
    }

    private static void status(Turn turn, Envelope envelope, NodeStatus status) {
        var node = envelope.from().node();
        var before = turn.peer(node).status();
        boolean wasRefused = turn.peer(node).refusal().isPresent();
        Peers.heard(turn, envelope, status);
        if (wasRefused && turn.peer(node).connected()) greet(turn, node);
        if (before.isPresent()) Consensus.noteCrashOfLeader(turn, node, before.get(), status);
        if (before.isPresent() && status.replayed().isAfter(before.get().replayed()))
            RollingRestart.hasReplayed(turn, node);
        PendingRestarts.askIfUnknown(turn, node);
    }
}
