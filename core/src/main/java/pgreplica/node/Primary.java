package pgreplica.node;

import java.util.Optional;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.cluster.Appointment;
import pgreplica.cluster.Following;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.PeerMessage.NodeStatus;

/** Which node is primary, or was last, and whether the one here may accept writes. */
@OnlyReads
final class Primary {
    static final String LEASE_RAN_OUT = "no majority of the cluster answers";

    private Primary() {}

    /** A primary runs here, appointed for its timeline, and nobody was appointed after it (A10). */
    static boolean servesHere(Turn turn) {
        if (!turn.raft.isLeader() || !turn.raft.committedOwnTerm() || !turn.cluster.foundingComplete()) return false;
        if (turn.cluster.following() != Following.NO) return false;
        var latest = turn.cluster.latest();
        return latest.isPresent() && turn.observed.isPrimary() && !turn.operation.restarting()
                && latest.get().node().equals(turn.self())
                && latest.get().timeline().equals(turn.observed.timeline());
    }

    /** Whether the node was appointed after the last one that became primary, and its promotion has not ended. */
    static boolean isPromotedInVain(Turn turn, NodeId node) {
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
    static Optional<Appointment> last(Turn turn) {
        var appointments = turn.cluster.appointments();
        for (int i = appointments.size() - 1; i >= 0; i--) {
            var appointment = appointments.get(i);
            boolean promoted = appointment.fork().isPresent() || lastKnownEndOf(turn, appointment).isAfter(Lsn.ZERO);
            if (promoted) return Optional.of(appointment);
        }
        return turn.cluster.latest();
    }

    static Lsn lastKnownEndOf(Turn turn, Appointment appointment) {
        return turn.peer(appointment.node()).reached().on(appointment.timeline());
    }

    /** Why this node must not accept writes now; empty if it may. */
    static String obstacleToWrites(Turn turn) {
        if (FollowedCluster.isFollowed(turn)) return "the cluster follows another one";
        if (!turn.raft.isLeader()) {
            return turn.leaderNode().map(leader -> "this node is not the primary; the leader is " + leader)
                    .orElse(Membership.NO_LEADER);
        }
        if (!servesHere(turn)) return "this node leads, but is not a primary appointed for its timeline";
        var appointment = turn.cluster.latest();
        if (!Quorum.reached(turn)) {
            return "fewer than " + turn.cluster.sync().standbys()
                    + " synchronous standbys have received where this primary took over";
        }
        if (appointment.isEmpty() || appointment.get().fork().isEmpty()) {
            return "the timeline's beginning is not recorded by a majority yet";
        }
        String sync = Quorum.obstacle(turn);
        if (!sync.isEmpty()) return sync;
        String replacedBy = FollowedCluster.replacedBy(turn);
        if (!replacedBy.isEmpty()) return replacedBy;
        var leaving = turn.leadership.leaving;
        if (leaving.isPresent() && !turn.planned.drains())
            return "the primary is handing over to " + leaving.get().target();
        if (turn.now < turn.raft.othersLeaseOverAtMillis()) return "an earlier primary's lease may still run";
        if (turn.raft.leaseUntilMillis() <= turn.now) return LEASE_RAN_OUT;
        return "";
    }

    /** The node that is primary as far as this one knows; empty while nobody is. */
    static String name(Turn turn) {
        var latest = turn.cluster.latest();
        if (latest.isEmpty()) return "";
        var node = latest.get().node();
        if (node.equals(turn.self())) return turn.observed.isPrimary() ? node.name() : "";
        var peer = turn.peer(node);
        boolean there = peer.isFresh(turn.now, turn.settings.electionTimeoutMillis())
                && peer.status().get().phase() == Phase.PRIMARY
                && peer.status().get().timeline().equals(latest.get().timeline());
        return there ? node.name() : "";
    }

    /** The node that accepts writes as far as this one knows; empty while none does. */
    static String takingWrites(Turn turn) {
        String name = name(turn);
        if (name.isEmpty()) return "";
        var node = turn.cluster.latest().get().node();
        boolean open = node.equals(turn.self()) ? obstacleToWrites(turn).isEmpty()
                : turn.peer(node).status().get().state().equals("primary");
        return open ? name : "";
    }

    /** The node that has taken over from one whose last word was that it is primary; empty if none has. */
    static String successorOf(Turn turn, NodeId node, NodeStatus status) {
        if (status.phase() != Phase.PRIMARY && status.phase() != Phase.CRASH_RECOVERY) return "";
        return last(turn).filter(last -> !last.node().equals(node) && last.timeline().isAfter(status.timeline()))
                .map(last -> last.node().name()).orElse("");
    }

    /** Whether the node was the last to be appointed primary. */
    static boolean isLatest(Turn turn, NodeId node) {
        if (FollowedCluster.isFollowed(turn)) return false;
        return turn.cluster.latest().filter(appointment -> appointment.node().equals(node)).isPresent();
    }

    static Lsn end(Turn turn) {
        if (FollowedCluster.isFollowed(turn)) return turn.other.cluster().end();
        var latest = turn.cluster.latest();
        if (latest.isEmpty()) return Lsn.ZERO;
        return latest.get().node().equals(turn.self()) ? turn.observed.flushed()
                : lastKnownEndOf(turn, latest.get());
    }
}
