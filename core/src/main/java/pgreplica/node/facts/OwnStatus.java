package pgreplica.node.facts;

import java.util.Optional;
import pgreplica.base.NodeId;
import pgreplica.base.Secrets;
import pgreplica.base.Term;
import pgreplica.cluster.Lineage;
import pgreplica.instance.DataCondition;
import pgreplica.instance.WalReport;
import pgreplica.node.message.Event;
import pgreplica.node.message.PeerMessage.NodeStatus;
import pgreplica.node.message.PeerMessage.State;
import pgreplica.node.message.Settings;
import pgreplica.node.state.Leaving.Staying;
import pgreplica.node.state.Stage;
import pgreplica.node.state.Turn;

/** This node's status, as other nodes and operators see it. */
@OnlyReads
public final class OwnStatus {
    private OwnStatus() {}

    public static NodeStatus status(Turn turn) {
        var observed = turn.observed;
        boolean sealed = turn.gate.isSealedIn(turn.term());
        Optional<Term> sealedTerm = sealed ? Optional.of(turn.term()) : Optional.empty();
        Optional<WalReport> report = sealed ? Optional.of(OwnData.report(turn)) : Optional.empty();
        return new NodeStatus(turn.term(), Membership.toldList(turn), observed.phase(),
                observed.systemIdentifier(), OwnData.condition(turn), observed.timeline(), observed.replayed(),
                observed.flushed(), observed.endOfWalProven() || observed.isPrimary(), observed.streaming(),
                observed.checkpointOnTimeline(), turn.gate.following(), turn.instance.identity().incarnation(),
                sealedTerm, report, OwnData.priority(turn), turn.settings.collation(), turn.settings.version(),
                address(turn), state(turn), Secrets.removedFrom(reason(turn, false)), turn.server.followed(),
                turn.server.failoverSlots(), turn.server.zone(), turn.reported.departure(),
                Quorum.isStrict(turn), turn.prepared.logins(), OwnHealth.of(turn));
    }

    static String address(Turn turn) {
        return turn.settings.listedNode(turn.self()).map(Settings.ListedNode::address).orElse("");
    }

    public static State state(Turn turn) {
        if (turn.operation.work() == Event.Work.REWIND) return State.REWINDING;
        if (turn.operation.work() == Event.Work.CLONE) return State.CLONING;
        if (turn.operation.restarting()) return State.RESTARTING;
        if (turn.operation.isPromotion()) return State.PROMOTING;
        return switch (turn.observed.phase()) {
            case DOWN -> State.DOWN;
            case STARTING -> State.STARTING;
            case STOPPING -> State.STOPPING;
            case CRASH_RECOVERY -> State.CRASH_RECOVERY;
            case PRIMARY -> Primary.takesWritesHere(turn) ? State.PRIMARY : State.FENCED_PRIMARY;
            case STANDBY -> standbyState(turn);
        };
    }

    private static State standbyState(Turn turn) {
        if (turn.cluster.removed().contains(turn.self())) return State.REMOVED;
        if (turn.settings.witness()) return State.WITNESS;
        if (turn.observed.flags().awaitsSnapshot()) return State.STARTING;
        if (turn.observed.streaming()) return FollowedCluster.isFollowed(turn) ? State.FOLLOWING : State.STREAMING;
        return turn.gate.following().number() > 0 ? State.CONNECTING : State.WAITING;
    }

    /** Why this node is not a healthy primary or standby; empty if it is. */
    public static String reason(Turn turn, boolean forPeople) {
        String reason = ownReason(turn, forPeople);
        String awaited = awaitedByShutdown(turn);
        if (!awaited.isEmpty()) return (reason.isEmpty() ? "" : reason + "; ") + "the shutdown waits for " + awaited;
        if (reason.isEmpty() && turn.leaving.stage() == Stage.AWAITING_REPLAY)
            return "a switchover waits for a standby";
        String command = awaitedCommand(turn);
        if (!command.isEmpty()) return (reason.isEmpty() ? "" : reason + "; ") + command;
        return reason.isEmpty() ? Collations.obstacle(turn).map(why -> "it is not promoted: " + why).orElse("")
                : reason;
    }

    /** The host's words for a command that holds up a promotion or a shutdown; empty if there is none. */
    private static String awaitedCommand(Turn turn) {
        return switch (turn.observed.phase()) {
            case STOPPING -> turn.server.streamFailure();
            case STANDBY -> turn.operation.isPromotion() ? turn.server.streamFailure() : "";
            case DOWN, STARTING, CRASH_RECOVERY, PRIMARY -> "";
        };
    }

    /** What an operator's stop of the primary here waits for; empty if there is none. */
    private static String awaitedByShutdown(Turn turn) {
        if (!turn.observed.isPrimary() || turn.leaving.stop() instanceof Staying) return "";
        return switch (turn.leaving.stage()) {
            case AWAITING_SESSIONS ->
                "all sessions to end, and new ones are refused (smart shutdown); a fast shutdown switches over now";
            case CHECKPOINTING -> "a checkpoint";
            case SHUTTING_DOWN -> "its last WAL to be written, and to reach the next primary";
            case AWAITING_REPLAY -> "a standby to replay its WAL";
            case DRAINING -> "open transactions, up to pg_replica.handover_patience";
            case SENDING, NOTING_END -> "standbys to receive the rest of the WAL";
            case TRANSFERRING, STOP_WAITING -> "another node to take over";
            case STAYING, STOPPING -> "";
        };
    }

    private static String ownReason(Turn turn, boolean forPeople) {
        if (turn.cluster.removed().contains(turn.self())) return Membership.takenOut(turn.self());
        if (!turn.operation.progress().isEmpty()) return turn.operation.progress();
        if (!turn.server.hold().isEmpty()) return turn.server.hold();
        // A failure comes before its consequences: it explains why this node is no primary any more, or never will be.
        if (turn.observed.fails()) return turn.observed.failure() + UnhealthyPrimary.whyItStays(turn);
        if (turn.observed.flags().ails())
            return turn.observed.flags().ailment().get() + UnhealthyPrimary.whyItStays(turn);
        if (Primary.takesWritesHere(turn)) return Quorum.stall(turn).orElse(UnhealthyPrimary.failedCheck(turn));
        if (turn.observed.isPrimary()) return Primary.words(turn, Primary.obstacleToWrites(turn), forPeople);
        if (FollowedCluster.isFollowed(turn) && !turn.settings.witness())
            return FollowedCluster.obstacle(turn).orElse(turn.observed.streaming() ? "" : streamFailure(turn));
        // A leader says why nobody is primary.
        boolean waitsForPrimary = turn.raft.isLeader() && !FollowedCluster.isFollowed(turn);
        // Beside a stream, the host can only say what replay waits for.
        if ((turn.observed.streaming() || turn.settings.witness() && turn.isMember()) && !waitsForPrimary)
            return turn.observed.endOfWalProven() ? "" : streamFailure(turn);
        if (Membership.isBlank(turn)) {
            String left = leftBehind(turn);
            return left.isEmpty() ? "this node belongs to no cluster yet" : left;
        }
        if (turn.raft.isLeader()) return "rule " + turn.leadership.rule() + ": " + turn.leadership.ruleText();
        if (turn.raft.leader().isEmpty()) return Membership.whyNoLeader(turn, forPeople);
        var condition = OwnData.condition(turn);
        if (condition != DataCondition.OURS) return OwnData.report(turn).voidReason();
        return streamFailure(turn);
    }

    private static String streamFailure(Turn turn) {
        return turn.gate.following().number() > 0 ? turn.server.streamFailure() : "";
    }

    /**
     * The reason to show if this node's data belongs to a cluster that force_new_cluster() gave up; otherwise empty.
     */
    public static String leftBehind(Turn turn) {
        for (var peer : turn.peers.entrySet()) {
            boolean successor = Lineage.isGivenUpFor(turn.observed.identity().clusterId(), peer.getValue().clusterId());
            if (successor) return leftBehindBy(peer.getKey());
        }
        return "";
    }

    public static String leftBehindBy(NodeId survivor) {
        return survivor + " went on without this node; to have it join again, " + OwnData.START_ANEW;
    }

    /** Why this node belongs to no cluster yet; empty if it does. The founding node knows why, and tells the others. */
    public static String foundingProblem(Turn turn) {
        if (!Membership.isBlank(turn)) return "";
        String here = reason(turn, false);
        if (turn.settings.isFounder()) return here;
        var founder = turn.settings.listed().getFirst().node();
        String unheard = Membership.whyUnheard(turn, founder);
        String there = unheard.isEmpty()
                ? turn.peer(founder).status().map(NodeStatus::reason).orElse("it was not heard yet")
                : unheard;
        return there.isEmpty() ? here : here + "; " + founder + ", which founds the cluster: " + there;
    }

    /** Why a standby that streams refuses clients; empty for all other nodes. A promotion ends that, too. */
    public static Optional<String> awaitedSnapshot(Turn turn, NodeId node) {
        if (!Membership.answers(turn, node)) return Optional.empty();
        return Optional.of(of(turn, node)).filter(status -> status.streaming() && status.state() == State.STARTING)
                .map(_ -> node + " accepts no connections until transactions with over 64 subtransactions end");
    }

    /** The status of this node, or the last one of another node that has been heard. */
    public static NodeStatus of(Turn turn, NodeId node) {
        return node.equals(turn.self()) ? status(turn) : turn.peer(node).status().get();
    }
}
