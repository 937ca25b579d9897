package pgreplica.node.facts;

import java.util.Optional;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.cluster.Appointment;
import pgreplica.cluster.ChangeCause;
import pgreplica.cluster.ClusterCommand.RecordFork;
import pgreplica.cluster.Following;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.message.PeerMessage.CommitsEnd;
import pgreplica.node.message.PeerMessage.NodeStatus;
import pgreplica.node.message.PeerMessage.State;
import pgreplica.node.state.Turn;
import pgreplica.raft.Payload;

/** Which node is primary, or was last, and whether the one here may accept writes. */
@OnlyReads
public final class Primary {
    /** What keeps this node from accepting writes. */
    public enum Obstacle {
        NONE, FOLLOWS_CLUSTER, NOT_LEADER, NOT_APPOINTED, NOT_REACHED, FORK_NOT_RECORDED, SYNC, REPLACED, HANDS_OVER,
        SHUTS_DOWN, EARLIER_LEASE, LEASE_RAN_OUT, PRIORITY_ZERO
    }

    private Primary() {}

    /** A primary runs here, appointed for its timeline, and nobody was appointed after it (A10). */
    public static boolean servesHere(Turn turn) {
        if (!turn.raft.isLeader() || !turn.raft.committedOwnTerm() || !turn.cluster.foundingComplete()) return false;
        if (turn.cluster.following() != Following.NO) return false;
        var latest = turn.cluster.latest();
        return latest.isPresent() && turn.observed.isPrimary() && !turn.operation.restarting()
                && latest.get().node().equals(turn.self())
                && latest.get().timeline().equals(turn.observed.timeline());
    }

    /** Whether the node was appointed after the last one that became primary, and its promotion has not ended. */
    public static boolean isPromotedInVain(Turn turn, NodeId node) {
        var appointments = turn.cluster.appointments();
        for (int i = appointments.size() - 1; i >= 0 && appointments.get(i).fork().isEmpty(); i--) {
            var appointment = appointments.get(i);
            if (!appointment.node().equals(node)) continue;
            return !turn.peer(node).status().map(NodeStatus::timeline).equals(Optional.of(appointment.timeline()));
        }
        return false;
    }

    /**
     * The last appointment whose node can have accepted writes. Later appointments whose promotion was never seen are
     * skipped.
     */
    public static Optional<Appointment> last(Turn turn) {
        var appointments = turn.cluster.appointments();
        for (int i = appointments.size() - 1; i >= 0; i--) {
            var appointment = appointments.get(i);
            boolean promoted = appointment.fork().isPresent() || lastKnownEndOf(turn, appointment).isAfter(Lsn.ZERO);
            if (promoted) return Optional.of(appointment);
        }
        return turn.cluster.latest();
    }

    /** Why the last primary that served has left, as far as any node that answers knows. */
    public static ChangeCause whyLastLeft(Turn turn) {
        if (turn.cluster.lastServing().isEmpty()) return ChangeCause.FOUNDING;
        var last = turn.cluster.lastServing().get();
        var own = turn.reported.departure();
        if (own.explains(last.timeline())) return own.cause();
        boolean wasSeen = own.timeline().equals(last.timeline());
        for (var node : turn.peers.keySet()) {
            if (!Membership.answers(turn, node)) continue;
            var said = turn.peer(node).status().get().departure();
            if (said.explains(last.timeline())) return said.cause();
            wasSeen = wasSeen || said.timeline().equals(last.timeline());
        }
        // A primary with priority 0 that has never accepted writes notes no cause.
        if (turn.mandate().isApproved() && Membership.answers(turn, last.node())
                && turn.peer(last.node()).status().filter(said -> said.priority() == 0).isPresent())
            return ChangeCause.SWITCHOVER;
        if (endOfStopped(turn, last).isPresent()) return ChangeCause.STOP;
        if (!wasSeen) return ChangeCause.UNKNOWN;
        return last.node().equals(turn.self()) ? ChangeCause.CRASH : ChangeCause.SILENT_HOST;
    }

    /** Where the commits of a primary end for good; empty unless the Raft log still holds its orderly stop. */
    public static Optional<CommitsEnd> endOfStopped(Turn turn, Appointment primary) {
        for (var entry : turn.raft.log().entries()) {
            if (entry.payload() instanceof Payload.Application(RecordFork noted) && noted.isEndOf(primary.timeline()))
                return Optional.of(new CommitsEnd(noted.timeline(), noted.fork()));
        }
        return Optional.empty();
    }

    public static Lsn lastKnownEndOf(Turn turn, Appointment appointment) {
        return turn.peer(appointment.node()).reached().on(appointment.timeline());
    }

    public static Obstacle obstacleToWrites(Turn turn) {
        if (FollowedCluster.isFollowed(turn)) return Obstacle.FOLLOWS_CLUSTER;
        if (!turn.raft.isLeader()) return Obstacle.NOT_LEADER;
        if (!servesHere(turn)) return Obstacle.NOT_APPOINTED;
        var appointment = turn.cluster.latest();
        if (!Quorum.reached(turn)) return Obstacle.NOT_REACHED;
        if (appointment.isEmpty() || appointment.get().fork().isEmpty()) return Obstacle.FORK_NOT_RECORDED;
        if (!Quorum.isReady(turn)) return Obstacle.SYNC;
        if (FollowedCluster.replacedBy(turn).isPresent()) return Obstacle.REPLACED;
        if (!turn.leaving.stage().leavesFenceOpen())
            return turn.handover().isPresent() ? Obstacle.HANDS_OVER : Obstacle.SHUTS_DOWN;
        if (turn.now < turn.raft.othersLeaseOverAtMillis()) return Obstacle.EARLIER_LEASE;
        // A primary that is given priority 0 while it serves goes on. One that was promoted with it never begins.
        boolean hasServed = turn.reported.departure().timeline().equals(appointment.get().timeline());
        if (turn.settings.priority() == 0 && !hasServed) return Obstacle.PRIORITY_ZERO;
        return turn.raft.leaseUntilMillis() <= turn.now ? Obstacle.LEASE_RAN_OUT : Obstacle.NONE;
    }

    public static boolean takesWritesHere(Turn turn) {
        return obstacleToWrites(turn) == Obstacle.NONE;
    }

    /** @param forPeople see {@link Membership#whyNoLeader(Turn, boolean)} */
    public static String words(Turn turn, Obstacle obstacle, boolean forPeople) {
        return switch (obstacle) {
            case NONE -> "";
            // The other site knows a handover by these words (remote/query.c).
            case FOLLOWS_CLUSTER -> "the cluster follows another one";
            case NOT_LEADER -> turn.leaderNode().isEmpty() ? Membership.whyNoLeader(turn, forPeople)
                    : "this node is not the primary; the leader is " + turn.leaderNode().get();
            case NOT_APPOINTED -> "this node is the Raft leader, but not the elected primary";
            case NOT_REACHED -> "fewer than " + turn.cluster.sync().standbys()
                    + " synchronous standbys have caught up with this new primary";
            case FORK_NOT_RECORDED -> "a majority has not recorded the new timeline yet";
            case SYNC -> turn.cluster.sync().waits() ? "synchronous_standby_names has not taken effect yet"
                    : Quorum.isStrict(turn) ? "pg_replica.sync_mode is quorum, and no quorum of standbys streams yet"
                            : "a majority has not recorded yet that this node alone has the next commits";
            case REPLACED -> FollowedCluster.replacedBy(turn).get();
            // packaging/kubernetes/label looks for "handing over" in the HTTP answer.
            case HANDS_OVER -> "the primary is handing over to " + turn.handover().get().target() + " in a switchover";
            case SHUTS_DOWN -> "the server shuts down";
            case EARLIER_LEASE -> "the former primary's lease has not expired yet";
            case PRIORITY_ZERO -> "its priority is 0: it hands over as soon as another node has its data";
            case LEASE_RAN_OUT -> Membership.NO_MAJORITY;
        };
    }

    /** The node that is primary as far as this one knows; empty while nobody is. */
    public static Optional<NodeId> node(Turn turn) {
        var latest = turn.cluster.latest();
        if (latest.isEmpty()) return Optional.empty();
        var node = latest.get().node();
        if (node.equals(turn.self())) return turn.observed.isPrimary() ? Optional.of(node) : Optional.empty();
        var peer = turn.peer(node);
        boolean there = peer.isFresh(turn.now, turn.settings.electionTimeoutMillis())
                && peer.status().get().phase() == Phase.PRIMARY
                && peer.status().get().timeline().equals(latest.get().timeline());
        return there ? Optional.of(node) : Optional.empty();
    }

    /** The node that accepts writes as far as this one knows; empty while none does. */
    public static Optional<NodeId> takingWrites(Turn turn) {
        return node(turn).filter(node -> node.equals(turn.self()) ? takesWritesHere(turn)
                : turn.peer(node).status().get().state() == State.PRIMARY);
    }

    /** The node that has taken over from one whose last word was that it is primary; empty if none has. */
    public static String successorOf(Turn turn, NodeId node, NodeStatus status) {
        if (status.phase() != Phase.PRIMARY && status.phase() != Phase.CRASH_RECOVERY) return "";
        return last(turn).filter(last -> !last.node().equals(node) && last.timeline().isAfter(status.timeline()))
                .map(last -> last.node().name()).orElse("");
    }

    /** Whether the node was the last to be appointed primary. */
    public static boolean isLatest(Turn turn, NodeId node) {
        if (FollowedCluster.isFollowed(turn)) return false;
        return turn.cluster.latest().filter(appointment -> appointment.node().equals(node)).isPresent();
    }

    public static Lsn end(Turn turn) {
        if (FollowedCluster.isFollowed(turn)) return turn.other.cluster().end();
        var latest = turn.cluster.latest();
        if (latest.isEmpty()) return Lsn.ZERO;
        return latest.get().node().equals(turn.self()) ? turn.observed.flushed()
                : lastKnownEndOf(turn, latest.get());
    }
}
