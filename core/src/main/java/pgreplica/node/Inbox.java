package pgreplica.node;

import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.VoterId;
import pgreplica.cluster.Lineage;
import pgreplica.node.PeerMessage.NodeStatus;
import pgreplica.raft.Input;
import pgreplica.raft.Message;

/** Passes messages from other nodes to the parts that they are for, and drops those that the sender may not send. */
final class Inbox {
    private Inbox() {}

    static void receive(Turn turn, NodeId from, Envelope envelope) {
        // The host has authenticated the name in "from"; the envelope, which adds the voter number, must agree.
        if (!envelope.from().node().equals(from) || from.equals(turn.self())) return;
        if (envelope.message() instanceof PeerMessage.Status(var status)) NodeList.learn(turn, envelope, status);
        if (turn.settings.listedNode(from).isEmpty()) return;
        if (Lineage.isGivenUpFor(turn.clusterId(), envelope.clusterId())) ForceNewCluster.giveWay(turn, from);
        switch (envelope.message()) {
            case PeerMessage.Status(var status) -> status(turn, envelope, status);
            case PeerMessage.Raft(var message) -> {
                boolean counts = isForMe(turn, envelope) && Membership.isOfMyCluster(turn, envelope);
                if (counts && !SetBack.turnsAway(turn, envelope, message)) raft(turn, envelope.from(), message);
            }
            case PeerMessage.StandbyInstruction(var term, var directive) -> {
                if (Membership.isOfMyCluster(turn, envelope)) OwnServer.obey(turn, from, term, directive);
            }
            case PeerMessage.ForwardedRequest(var requestId, var verb, var arguments) -> {
                // WAL questions and pending restarts are also sent before there is a cluster; they decide nothing here.
                if (WalComparison.isAsked(verb)) WalComparison.asked(turn, from, requestId, arguments);
                else if (PendingRestarts.isAbout(verb)) PendingRestarts.heard(turn, from, arguments);
                else if (!Membership.isOfMyCluster(turn, envelope)) return;
                else if (RollingRestart.isInstruction(verb)) RollingRestart.obey(turn, from, arguments);
                else if (SetBack.isAbout(verb)) SetBack.heard(turn, envelope, verb, arguments);
                else if (SlotsOfOthers.isAbout(verb)) SlotsOfOthers.heard(turn, from, arguments);
                else OperatorCommands.forwarded(turn, from, requestId, verb, arguments);
            }
            case PeerMessage.RequestReply(var requestId, var ok, var text) -> {
                if (requestId >= 0) Requests.answered(turn, requestId, ok, text);
                else if (ok) WalComparison.answered(turn, from, requestId, text);
            }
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
        Consensus.feed(turn, new Input.Received(from, message));
    }

    private static void status(Turn turn, Envelope envelope, NodeStatus status) {
        var node = envelope.from().node();
        var before = turn.peer(node);
        var after = before.heard(envelope.from(), envelope.clusterId(), status, turn.now);
        var noted = after.withIdleSince(idleSince(before, status, turn.now));
        var end = Primary.end(turn);
        var reached = Primary.isLatest(turn, node) ? turn.observed.flushed() : status.flushed();
        boolean level = end.isAfter(Lsn.ZERO) && !end.isAfter(reached);
        turn.putPeer(node, level ? noted.withLevelAt(turn.now) : noted);
        if (before.status().isPresent()) Consensus.noteCrashOfLeader(turn, node, before.status().get(), status);
        PendingRestarts.askIfUnknown(turn, node, status);
    }

    /** Since when a node that was told to follow has neither streamed nor moved; 0 if it does (B9, lesson 33). */
    private static long idleSince(Peer before, NodeStatus status, long now) {
        boolean idle = status.following().number() > 0 && !status.streaming();
        boolean moved = before.status().isEmpty()
                || !before.status().get().flushed().equals(status.flushed());
        if (!idle || moved) return idle ? now : 0;
        return before.idleSinceMillis() == 0 ? now : before.idleSinceMillis();
    }
}
