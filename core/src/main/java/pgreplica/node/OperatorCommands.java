package pgreplica.node;

import java.util.Optional;
import pgreplica.base.NodeId;
import pgreplica.cluster.ClusterCommand;
import pgreplica.node.consensus.Consensus;
import pgreplica.node.consensus.Requests;
import pgreplica.node.facts.FollowedCluster;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.Primary;
import pgreplica.node.facts.SwitchoverTarget;
import pgreplica.node.handover.Callers;
import pgreplica.node.handover.LoginTrial;
import pgreplica.node.handover.OtherSite;
import pgreplica.node.handover.RollingRestart;
import pgreplica.node.handover.Switchover;
import pgreplica.node.leader.Reinit;
import pgreplica.node.membership.Adoption;
import pgreplica.node.membership.ForceNewCluster;
import pgreplica.node.membership.NodeRemoval;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.Request;
import pgreplica.node.site.SiteChange;
import pgreplica.node.state.Stage;
import pgreplica.node.state.Turn;
import pgreplica.node.state.Waiting;

/** Operators' requests. Every node accepts them: the leader answers, the others forward them to it. */
final class OperatorCommands {
    /** Requests that may wait at the same time; more are refused (P10). */
    private static final int MOST = 16;

    private OperatorCommands() {}

    static void ask(Turn turn, long requestId, Request asked) {
        var refusal = obstacle(turn, asked);
        var request = Waiting.of(requestId, Optional.empty(), asked, turn.now, turn.term());
        if (refusal.isPresent()) {
            Requests.reply(turn, requestId, false, refusal.get());
        } else if (asked instanceof Request.ForceNewCluster(var carriesOut)) {
            ForceNewCluster.ask(turn, requestId, carriesOut);
        } else if (asked instanceof Request.Adopt adopt) {
            Adoption.ask(turn, requestId, adopt);
        } else if (turn.raft.isLeader()) {
            accept(turn, requestId, request);
        } else if (turn.leaderNode().isEmpty()) {
            Requests.reply(turn, requestId, false, noLeader(turn));
        } else {
            Requests.keep(turn, requestId, passedOn(turn, request));
        }
    }

    /**
     * The request as it stands after a try to pass it on. A data node judges the other site by itself first, since the
     * leader may be a witness that does not reach that site.
     */
    private static Waiting passedOn(Turn turn, Waiting request) {
        if (turn.leaderNode().isEmpty()) return request.refused(Optional.of(noLeader(turn)));
        var asked = request.asked();
        if (asked instanceof Request.PromoteCluster promote && FollowedCluster.isFollowed(turn)
                && !turn.settings.witness()) {
            var doubt = SiteChange.doubt(turn, promote, request.sinceMillis());
            if (doubt.isPresent()) return request.refused(doubt);
            if (!promote.consents()) asked = new Request.PromoteCluster(false, Request.Site.FOLLOWS);
        }
        turn.send(turn.leaderNode().get(), new PeerMessage.ForwardedRequest(request.id(), asked));
        return request.passedOn().renewed(turn.now);
    }

    private static String noLeader(Turn turn) {
        return Membership.whyNoLeader(turn) + ", so no node can carry out the request; see pg_replica.check()";
    }

    static void forwarded(Turn turn, NodeId from, long requestId, Request asked) {
        var refusal = turn.raft.isLeader() ? obstacle(turn, asked) : doesNotLead(turn);
        if (refusal.isEmpty()) {
            accept(turn, Requests.freshKey(turn),
                    Waiting.of(requestId, Optional.of(from), asked, turn.now, turn.term()));
        } else {
            turn.send(from, new PeerMessage.RequestReply(requestId, false, refusal.get()));
        }
    }

    static void advanceRequests(Turn turn) {
        boolean any = !turn.requests.isEmpty();
        if (any) retry(turn);
        RollingRestart.advance(turn);
        Switchover.advance(turn);
        if (!any) return;
        settle(turn);
        Callers.keepWaiting(turn);
        expire(turn);
    }

    private static Optional<String> obstacle(Turn turn, Request asked) {
        if (asked instanceof Request.Unknown(var name, var lacksNode)) {
            return lacksNode ? Optional.of(name + " needs the name of a node")
                    : Optional.of("unknown request \"" + name + "\"");
        }
        return turn.requests.size() >= MOST ? Optional.of("too many requests wait for an answer; try again")
                : Optional.empty();
    }

    private static Optional<String> doesNotLead(Turn turn) {
        return Optional.of("node " + turn.self() + " does not lead any more; try again");
    }

    private static void accept(Turn turn, long key, Waiting request) {
        Requests.keep(turn, key, begun(turn, key, request));
    }

    /**
     * Tries refused requests again. An obstacle may be gone in a moment: a standby connects, or a new leader commits.
     */
    private static void retry(Turn turn) {
        for (var key : turn.requests.keySet()) {
            var request = turn.requests.get(key);
            if (request.refusal().isEmpty()) continue;
            boolean waitsHere = request.asked() instanceof Request.PromoteCluster && request.origin().isEmpty();
            if (!turn.raft.isLeader() && !waitsHere) {
                Requests.answer(turn, key, false, doesNotLead(turn).get());
                continue;
            }
            boolean waited = turn.now - request.sinceMillis() >= patienceMillis(turn, request.asked());
            var next = turn.raft.isLeader() ? begun(turn, key, request) : passedOn(turn, request);
            if (next.refusal().isPresent() && waited) Requests.answer(turn, key, false, next.refusal().get());
            else Requests.keep(turn, key, next);
        }
    }

    /**
     * For how long a request is tried. The host looks at the other cluster only once a second, and that cluster's
     * servers may just be restarting. After a handover they do, whatever the election timeout is.
     */
    private static long patienceMillis(Turn turn, Request asked) {
        long timeout = turn.settings.electionTimeoutMillis();
        if (asked instanceof Request.PromoteCluster promote && SiteChange.awaitsHandover(turn, promote))
            return Math.max(4 * timeout, 7 * Math.min(timeout, 1000));
        return asked instanceof Request.PromoteCluster || asked instanceof Request.FollowCluster ? 4 * timeout
                : timeout;
    }

    /** The request as it stands after a try to begin it. */
    private static Waiting begun(Turn turn, long key, Waiting request) {
        if (FollowedCluster.isFollowed(turn) && needsPrimary(request.asked())) {
            String wayOn = request.asked() instanceof Request.Restart ? "restart its servers yourself, one at a time"
                    : "promote_cluster() gives it one";
            return request.refused(Optional.of("this cluster follows another one and has no primary; " + wayOn));
        }
        return switch (request.asked()) {
            case Request.Failover _, Request.Switchover _ -> {
                // The first steps of a handover already ask the stored requests whether a loss is allowed.
                Requests.keep(turn, key, request.refused(Optional.empty()));
                yield request
                        .refused(isPrimaryHere(turn, request) ? Optional.empty() : Switchover.begin(turn, request));
            }
            case Request.CanTakeOver _ ->
                request.refused(isPrimaryHere(turn, request) ? Optional.empty() : Switchover.obstacle(turn, request));
            case Request.Restart restart -> request.refused(RollingRestart.begin(turn, restart));
            case Request.Pause(var paused) -> request.refused(pause(turn, paused));
            case Request.Reinit _ -> Reinit.begun(turn, request);
            case Request.Remove removal -> request.refused(NodeRemoval.begin(turn, removal));
            case Request.ForceNewCluster _, Request.Adopt _, Request.Unknown _ ->
                request.refused(Optional.of("only the server that is asked can go on alone"));
            case Request.FollowCluster follow ->
                request.refused(SiteChange.beginToFollow(turn, follow, request.origin(), OtherSite::begin));
            case Request.PromoteCluster promote -> {
                var refusal = SiteChange.beginToStandAlone(turn, promote, request.sinceMillis());
                yield refusal.isPresent() ? request.refused(refusal) : request.refused(refusal).renewed(turn.now);
            }
        };
    }

    /** Whether the request is about the primary of this cluster, or its standbys. */
    private static boolean needsPrimary(Request asked) {
        return asked.handsOver() || asked instanceof Request.CanTakeOver || asked instanceof Request.Reinit
                || asked instanceof Request.Restart || asked instanceof Request.Pause(var paused) && paused;
    }

    private static boolean isPrimaryHere(Turn turn, Waiting request) {
        return request.target().equals(Optional.of(turn.self())) && Primary.servesHere(turn);
    }

    private static String canTakeOver(Turn turn, NodeId node) {
        String lag = turn.peer(node).status().map(SwitchoverTarget::replayLag).orElse("");
        return node + " can take over" + (lag.isEmpty() ? "" : "; " + lag)
                + SwitchoverTarget.unsent(turn, node).map(wal -> "; " + wal).orElse("")
                + SwitchoverTarget.slotsAtStake(turn, node).map(slots -> "; " + slots).orElse("");
    }

    private static Optional<String> pause(Turn turn, boolean paused) {
        if (!turn.cluster.foundingComplete()) return Optional.of("the cluster is not founded completely yet");
        var obstacle = Requests.obstacleToLog(turn);
        if (obstacle.isEmpty() && turn.cluster.paused() != paused)
            Consensus.propose(turn, new ClusterCommand.SetPaused(paused));
        return obstacle;
    }

    /** Answers the requests whose goal is reached. */
    private static void settle(Turn turn) {
        for (var key : turn.requests.keySet()) {
            var request = turn.requests.get(key);
            // While the leader may still carry out or refuse promote_cluster(), the primary known here proves nothing.
            boolean outlived = request.asked() instanceof Request.PromoteCluster && !request.term().equals(turn.term());
            // A failover that allows a loss only wants a primary, so it is answered even if another node leads by now.
            boolean answers = outlived || request.granted()
                    || turn.raft.isLeader() || request.asked() instanceof Request.Failover && request.lossAllowed();
            if (!answers || request.refusal().isPresent()) continue;
            if (request.asked() instanceof Request.CanTakeOver
                    && !LoginTrial.passes(turn, key, Switchover.obstacle(turn, request)))
                continue;
            outcome(turn, request).ifPresent(outcome -> Requests.answer(turn, key, true, outcome));
        }
    }

    private static Optional<String> outcome(Turn turn, Waiting request) {
        return switch (request.asked()) {
            case Request.ForceNewCluster _, Request.Adopt _, Request.Unknown _ -> Optional.empty();
            case Request.Failover _ -> {
                boolean waits = request.lossAllowed() && turn.handover().isEmpty();
                // A server here that has lost the leadership is no answer, though it is a primary until it restarts.
                boolean here = turn.raft.isLeader() || Primary.node(turn).equals(Optional.of(turn.self()));
                yield !waits || here && !Primary.servesHere(turn) ? Optional.empty()
                        : Primary.node(turn)
                                .map(node -> "node " + node + " is primary; acknowledged commits may be lost");
            }
            case Request.Switchover(var node, _) -> request.granted()
                    ? when(Primary.takingWrites(turn).equals(Optional.of(node)), "node " + node + " is primary")
                    : when(isPrimaryHere(turn, request) && turn.handover().isEmpty(),
                            node + " is the primary");
            case Request.CanTakeOver(var node) ->
                Optional.of(isPrimaryHere(turn, request) ? node + " is the primary" : canTakeOver(turn, node));
            case Request.Restart restart -> RollingRestart.outcome(turn, restart);
            case Request.Pause(var paused) ->
                when(turn.cluster.paused() == paused, "automatic failover is " + (paused ? "paused" : "on"));
            case Request.Remove removal -> when(NodeRemoval.isDone(turn, removal),
                    removal.node() + (removal.removed() ? " is not of the cluster any more" : " may join the cluster"));
            case Request.FollowCluster _ ->
                when(FollowedCluster.isFollowed(turn), "this cluster follows the other one");
            case Request.PromoteCluster promote -> SiteChange.outcomeOfPromotion(turn, promote);
            case Request.Reinit(var node, _) ->
                when(Reinit.hasBegun(turn, request), node + " takes a new copy of the data");
        };
    }

    private static Optional<String> when(boolean reached, String outcome) {
        return reached ? Optional.of(outcome) : Optional.empty();
    }

    private static void expire(Turn turn) {
        for (var key : turn.requests.keySet()) {
            var request = turn.requests.get(key);
            boolean changesSite = request.asked() instanceof Request.FollowCluster;
            long drain = changesSite || request.asked().handsOver() ? turn.patienceMillis : 0;
            // The leader may prepare the handover for a while. Without a leader nobody does.
            if ((changesSite || request.handsOver()) && turn.raft.leader().isPresent())
                drain += Stage.CHECKPOINTING.limit.millis();
            boolean old = turn.now - request.sinceMillis() - drain > turn.settings.electionTimeoutMillis() * 8L;
            // The leader answers a restart when it ends. Other nodes take one that was not refused by now as running.
            boolean restarts = request.asked() instanceof Request.Restart && turn.raft.leader().isPresent();
            if (old && restarts && !turn.raft.isLeader()) Requests.answer(turn, key, true, RollingRestart.RUNS);
            else if (old && !restarts) Requests.answer(turn, key, false, lateness(turn, request));
        }
    }

    private static String lateness(Turn turn, Waiting request) {
        if (request.granted()) {
            return "the primary has made way for " + request.target().get()
                    + ", which accepts no writes yet; see pg_replica.members()";
        }
        return turn.raft.isLeader() ? request.asked().name() + " has begun and takes longer; see pg_replica.members()"
                : "no answer from the leader in time; the request may still take effect, see pg_replica.status()";
    }
}
