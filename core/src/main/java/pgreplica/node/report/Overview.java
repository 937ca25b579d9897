package pgreplica.node.report;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import pgreplica.base.Division;
import pgreplica.base.NodeId;
import pgreplica.node.facts.Logins;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.OnlyReads;
import pgreplica.node.facts.OwnStatus;
import pgreplica.node.facts.Primary;
import pgreplica.node.facts.Quorum;
import pgreplica.node.facts.SwitchoverTarget;
import pgreplica.node.facts.Texts;
import pgreplica.node.message.PeerMessage.NodeStatus;
import pgreplica.node.message.PeerMessage.State;
import pgreplica.node.state.Reported.Backlog;
import pgreplica.node.state.Turn;

/** The column {@code attention} of {@code members()} and of the view {@code overview}. */
@OnlyReads
final class Overview {
    /** An idle primary can send a part of a record, and the rest only with its next record, about 15 s later. */
    private static final long STALLED_AFTER_MILLIS = 30_000;

    private Overview() {}

    /**
     * Empty if all is well.
     *
     * @param reason the node's {@code reason} in {@code members()}
     * @param notes  what the verdict says of the node
     */
    static String attention(Turn turn, NodeId node, String reason, String notes) {
        if (!Membership.answers(turn, node)) return silence(turn, node, reason);
        return reason + (reason.isEmpty() || notes.isEmpty() ? "" : "; ") + notes;
    }

    static String reason(NodeStatus status) {
        return status.reason().isEmpty() ? SwitchoverTarget.replayLag(status) : status.reason();
    }

    /** Why a switchover to the node is not possible; empty if it is, and for the primary. */
    static String obstacle(Turn turn, NodeId node) {
        if (Primary.node(turn).equals(Optional.of(node))) return "";
        var status = Optional.of(node).filter(_ -> Membership.answers(turn, node)).map(_ -> OwnStatus.of(turn, node));
        return SwitchoverTarget.shownObstacle(turn, node, status).orElse("");
    }

    /** What is wrong with a node that answers, beyond its own reason. */
    static List<String> notes(Turn turn, NodeId node, String obstacle) {
        var notes = new ArrayList<String>();
        var status = OwnStatus.of(turn, node);
        boolean isCandidate = status.state() == State.STREAMING && status.priority() > 0;
        boolean stalled = Quorum.stalled(turn).contains(node);
        if (isCandidate && reason(status).isEmpty() && !stalled && !obstacle.isEmpty())
            notes.add("cannot take over: " + obstacle);
        for (var other : turn.settings.listed()) {
            if (isCandidate && obstacle.isEmpty() && Membership.answers(turn, other.node()))
                Logins.failure(turn, other.node(), node).ifPresent(notes::add);
        }
        if (status.state() == State.FOLLOWING)
            Logins.obstacle(turn, node).ifPresent(why -> notes.add("if it is promoted, " + why));
        if (isCandidate && Primary.servesHere(turn)) SwitchoverTarget.slotsAtStake(turn, node).ifPresent(notes::add);
        OwnStatus.awaitedSnapshot(turn, node).ifPresent(notes::add);
        if (stalled) notes.add("its stream has stalled");
        else if (isCandidate && Redundancy.exceedsLimit(turn, Redundancy.received(turn, node)))
            notes.add("it lags by more than max_failover_lag");
        for (var backlog : turn.reported.backlogs()) {
            boolean stands = backlog.node().equals(node) && turn.now - backlog.sinceMillis() >= STALLED_AFTER_MILLIS;
            // A standby that knows what its replay waits for says so in its reason.
            if (stands && status.reason().isEmpty())
                notes.add("replay is paused or blocked");
        }
        var unheard = Redundancy.unheardBy(turn, node);
        if (!unheard.isEmpty()) notes.add("it does not reach " + Texts.list(unheard));
        var waiting = turn.restarts.server(node).waiting();
        if (!waiting.isEmpty()) notes.add("pending restart: " + Texts.list(waiting));
        return notes;
    }

    /** What concerns the whole cluster is in the row of the leader, which is normally the primary. */
    static List<String> ofCluster(Turn turn, String risk) {
        var notes = new ArrayList<String>();
        if (!risk.isEmpty()) notes.add(risk);
        Quorum.shortfall(turn).ifPresent(notes::add);
        // Without a primary, the leader's reason says what the cluster waits for, such as the end of the pause.
        boolean isExplained = Primary.node(turn).isEmpty()
                && !OwnStatus.of(turn, turn.leaderNode().get()).reason().isEmpty();
        if (turn.cluster.paused() && !isExplained) notes.add("failover is paused");
        return notes;
    }

    /** The streaming standbys that have WAL to replay now. */
    static List<Backlog> backlogs(Turn turn) {
        var backlogs = new ArrayList<Backlog>();
        for (var listed : turn.settings.listed()) {
            var node = listed.node();
            if (!Membership.answers(turn, node)) continue;
            var status = OwnStatus.of(turn, node);
            if (!status.streaming() || !status.flushed().isAfter(status.replayed())) continue;
            long since = turn.now;
            for (var before : turn.reported.backlogs()) {
                if (before.node().equals(node) && before.replayed().equals(status.replayed()))
                    since = before.sinceMillis();
            }
            backlogs.add(new Backlog(node, status.replayed(), since));
        }
        return List.copyOf(backlogs);
    }

    private static String silence(Turn turn, NodeId node, String reason) {
        var peer = turn.peer(node);
        if (peer.status().isEmpty() || !Membership.whyUnheard(turn, node).isEmpty()) return reason;
        long seconds = Division.quotient(turn.now - peer.heardAtMillis(), 1000);
        if (seconds == 0) return "its connection has just ended";
        long minutes = Division.quotient(seconds, 60);
        return "last seen " + (seconds < 120 ? seconds + " s"
                : minutes < 120 ? minutes + " min" : Division.quotient(minutes, 60) + " h") + " ago";
    }
}
