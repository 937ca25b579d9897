package pgreplica.node;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import pgreplica.base.NodeId;
import pgreplica.cluster.ClusterCommand;
import pgreplica.node.NodeState.Request;

/** Operators' requests. Every node accepts them: the leader answers, the others forward them to it. */
final class OperatorCommands {
    /** Requests that may wait at the same time; more are refused (P10). */
    private static final int MOST = 16;

    private OperatorCommands() {}

    static void ask(Turn turn, long requestId, String verb, List<String> arguments) {
        String refusal = obstacle(turn, verb, arguments);
        if (!refusal.isEmpty()) {
            Requests.reply(turn, requestId, false, refusal);
        } else if (Verb.of(verb).get() == Verb.FORCE_NEW_CLUSTER) {
            ForceNewCluster.ask(turn, requestId, arguments);
        } else if (turn.raft.isLeader()) {
            accept(turn, requestId, request(turn, requestId, Optional.empty(), verb, arguments));
        } else if (turn.leaderNode().isEmpty()) {
            Requests.reply(turn, requestId, false,
                    Membership.whyNoLeader(turn) + ", so nobody can " + verb + "; see pg_replica.check()");
        } else {
            turn.requests.put(requestId, request(turn, requestId, Optional.empty(), verb, arguments).passedOn());
            turn.send(turn.leaderNode().get(), new PeerMessage.ForwardedRequest(requestId, verb, arguments));
        }
    }

    static void forwarded(Turn turn, NodeId from, long requestId, String verb, List<String> arguments) {
        String refusal = turn.raft.isLeader() ? obstacle(turn, verb, arguments) : doesNotLead(turn);
        if (!refusal.isEmpty()) {
            turn.send(from, new PeerMessage.RequestReply(requestId, false, refusal));
            return;
        }
        // Forwarded requests get negative keys, so they never collide with those of clients here.
        turn.nextRequestId = turn.nextRequestId + 1;
        accept(turn, -turn.nextRequestId, request(turn, requestId, Optional.of(from), verb, arguments));
    }

    private static Request request(Turn turn, long id, Optional<NodeId> origin, String verb, List<String> arguments) {
        return new Request(id, origin, Verb.of(verb).get(), List.copyOf(arguments), 0, "", turn.now);
    }

    static void advanceRequests(Turn turn) {
        boolean any = !turn.requests.isEmpty();
        if (any) retry(turn);
        RollingRestart.advance(turn);
        Switchover.advance(turn);
        if (!any) return;
        settle(turn);
        expire(turn);
    }

    private static String obstacle(Turn turn, String verb, List<String> arguments) {
        var known = Verb.of(verb);
        if (known.isEmpty()) return "unknown request \"" + verb + "\"";
        boolean named = !arguments.isEmpty() && !arguments.getFirst().isEmpty();
        if (known.get().namesNode() && !named) return verb + " needs the name of a node";
        return turn.requests.size() >= MOST ? "too many requests wait for an answer; try again" : "";
    }

    private static String doesNotLead(Turn turn) {
        return "node " + turn.self() + " does not lead any more; try again";
    }

    private static void accept(Turn turn, long key, Request request) {
        turn.requests.put(key, begun(turn, request));
    }

    /**
     * Tries refused requests again. An obstacle may be gone in a moment: a standby connects, or a new leader commits.
     */
    private static void retry(Turn turn) {
        for (var key : new ArrayList<>(turn.requests.keySet())) {
            var request = turn.requests.get(key);
            if (request.refusal().isEmpty()) continue;
            // The host looks at the other cluster only once a second, and that cluster's servers may just be
            // restarting.
            long patience = turn.settings.electionTimeoutMillis() * (request.verb().concernsOther() ? 4L : 1L);
            boolean waited = turn.now - request.sinceMillis() >= patience;
            var next = turn.raft.isLeader() ? begun(turn, request) : request.refused(doesNotLead(turn));
            if (!next.refusal().isEmpty() && (waited || !turn.raft.isLeader()))
                Requests.answer(turn, key, false, next.refusal());
            else turn.requests.put(key, next);
        }
    }

    /** The request as it stands after a try to begin it. */
    private static Request begun(Turn turn, Request request) {
        if (FollowedCluster.isFollowed(turn) && request.verb().needsPrimary()) {
            return request
                    .refused("this cluster follows another one and has no primary; promote_cluster() gives it one");
        }
        return switch (request.verb()) {
            case FAILOVER, SWITCHOVER ->
                request.refused(isPrimaryHere(turn, request) ? "" : Switchover.begin(turn, request));
            case CAN_TAKE_OVER ->
                request.refused(isPrimaryHere(turn, request) ? "" : Switchover.obstacle(turn, request));
            case RESTART -> request.refused(RollingRestart.begin(turn, request));
            case PAUSE, RESUME -> request.refused(pause(turn, request.verb() == Verb.PAUSE));
            case REINIT -> Reinit.begun(turn, request);
            case REMOVE_NODE, ADD_NODE -> request.refused(NodeRemoval.begin(turn, request));
            case AWAIT_PRIMARY -> request;
            case FORCE_NEW_CLUSTER -> request.refused("only the server that is asked can go on alone");
            case FOLLOW_CLUSTER -> request.refused(SiteChange.beginToFollow(turn, request));
            case PROMOTE_CLUSTER -> request.refused(SiteChange.beginToStandAlone(turn, request));
        };
    }

    private static boolean isPrimaryHere(Turn turn, Request request) {
        return request.target().equals(Optional.of(turn.self())) && Primary.servesHere(turn);
    }

    private static String pause(Turn turn, boolean paused) {
        if (!turn.cluster.foundingComplete()) return "the cluster is not founded completely yet";
        String obstacle = Requests.obstacleToLog(turn);
        if (obstacle.isEmpty() && turn.cluster.paused() != paused)
            Consensus.propose(turn, new ClusterCommand.SetPaused(paused));
        return obstacle;
    }

    /** Answers the requests whose goal is reached. */
    private static void settle(Turn turn) {
        for (var key : new ArrayList<>(turn.requests.keySet())) {
            var request = turn.requests.get(key);
            // A failover that allows a loss only wants a primary, so it is answered even if another node leads by now.
            boolean answers = request.verb() == Verb.PROMOTE_CLUSTER || request.verb() == Verb.AWAIT_PRIMARY
                    || turn.raft.isLeader() || request.verb() == Verb.FAILOVER && request.lossAllowed();
            String outcome = answers && request.refusal().isEmpty() ? outcome(turn, request) : "";
            if (!outcome.isEmpty()) Requests.answer(turn, key, true, outcome);
        }
    }

    private static String outcome(Turn turn, Request request) {
        return switch (request.verb()) {
            case FORCE_NEW_CLUSTER -> "";
            case AWAIT_PRIMARY -> Primary.takingWrites(turn).equals(request.target().get().name())
                    ? "node " + request.target().get() + " is primary"
                    : "";
            case FAILOVER -> {
                boolean waits = request.lossAllowed() && turn.leadership.leaving.isEmpty();
                // A server here that has lost the leadership is no answer, though it is a primary until it restarts.
                boolean here = turn.raft.isLeader() || Primary.name(turn).equals(turn.self().name());
                String primary = !waits || here && !Primary.servesHere(turn) ? "" : Primary.name(turn);
                yield primary.isEmpty() ? "" : "node " + primary + " is primary; acknowledged commits may be lost";
            }
            case SWITCHOVER -> isPrimaryHere(turn, request) && turn.leadership.leaving.isEmpty()
                    ? turn.self() + " is the primary"
                    : "";
            case CAN_TAKE_OVER -> isPrimaryHere(turn, request) ? turn.self() + " is the primary"
                    : request.target().get() + " can take over";
            case RESTART -> RollingRestart.outcome(turn, request);
            case PAUSE -> turn.cluster.paused() ? "automatic failover is paused" : "";
            case RESUME -> turn.cluster.paused() ? "" : "automatic failover is on";
            case REMOVE_NODE ->
                NodeRemoval.isDone(turn, request) ? request.target().get() + " is not of the cluster any more" : "";
            case ADD_NODE -> NodeRemoval.isDone(turn, request) ? request.target().get() + " may join the cluster" : "";
            case FOLLOW_CLUSTER -> FollowedCluster.isFollowed(turn) ? "this cluster follows the other one" : "";
            case PROMOTE_CLUSTER -> SiteChange.outcomeOfPromotion(turn);
            case REINIT ->
                Reinit.hasBegun(turn, request) ? request.target().get() + " takes a new copy of the data" : "";
        };
    }

    private static void expire(Turn turn) {
        for (var key : new ArrayList<>(turn.requests.keySet())) {
            long drain = turn.requests.get(key).verb().drains() ? turn.planned.patienceMillis() : 0;
            boolean old = turn.now - turn.requests.get(key).sinceMillis()
                    - drain > turn.settings.electionTimeoutMillis() * 8L;
            // The leader answers a restart when it ends. Other nodes take one that was not refused by now as running.
            boolean restarts = turn.requests.get(key).verb() == Verb.RESTART && turn.raft.leader().isPresent();
            if (old && restarts && !turn.raft.isLeader())
                Requests.answer(turn, key, true, "servers are being restarted; see pg_replica.members()");
            else if (old && !restarts) Requests.answer(turn, key, false, lateness(turn, turn.requests.get(key)));
        }
    }

    private static String lateness(Turn turn, Request request) {
        if (request.verb() == Verb.AWAIT_PRIMARY) {
            return "leadership was handed to " + request.target().get()
                    + ", but it takes no writes; see pg_replica.members()";
        }
        return turn.raft.isLeader() ? request.verb().word() + " has begun and takes longer; see pg_replica.members()"
                : "no answer from the leader in time; see pg_replica.status()";
    }
}
