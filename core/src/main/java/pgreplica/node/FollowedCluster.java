package pgreplica.node;

import java.util.Optional;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.cluster.Appointment;
import pgreplica.cluster.Following;
import pgreplica.instance.DataCondition;
import pgreplica.node.PeerMessage.NodeStatus;

/** Whether this cluster follows another one, and how that is. */
@OnlyReads
final class FollowedCluster {
    /** In the place of a node; none can have this name. */
    static final NodeId PRIMARY = new NodeId("other cluster");

    private FollowedCluster() {}

    /** Whether it has a primary that answers the server here. */
    static boolean isReached(Turn turn) {
        return turn.other.cluster().reached()
                && turn.now - turn.other.seenAtMillis() <= turn.settings.syncPatienceMillis();
    }

    static boolean isFollowed(Turn turn) {
        return turn.cluster.following() == Following.YES;
    }

    /** The gate is open to a node of this cluster while it follows, or to the other cluster when it does no more. */
    static boolean hasWrongUpstream(Turn turn) {
        return turn.gate.upstream().isPresent() && isFollowed(turn) != turn.gate.upstream().get().equals(PRIMARY);
    }

    /** Why this node does not follow the other cluster, or will not go on to; empty if it can. */
    static String obstacle(Turn turn) {
        var other = turn.other.cluster();
        if (!isReached(turn)) {
            return "the other cluster " + (other.reached() ? "has not been reached for a while" : other.words());
        }
        long followed = turn.cluster.founding().get().systemIdentifier();
        if (other.systemIdentifier() != followed) {
            return "the cluster that pg_replica.other_cluster names has system identifier " + other.systemIdentifier()
                    + ", and this one follows " + followed;
        }
        var own = turn.observed;
        if (own.systemIdentifier() == followed
                && other.ancestry().contradicts(own.timeline(), own.parentTimeline(), own.fork())) {
            return "the other cluster has another timeline " + own.timeline() + ", as after a return to snapshots;"
                    + " promote_cluster() goes on with the data here; to have it cloned, " + OwnData.START_ANEW;
        }
        boolean ownData = turn.observed.identity().clusterId().equals(turn.clusterId());
        return switch (OwnData.condition(turn)) {
            case UNCLAIMED -> "it holds data that was in use before it joined the cluster; to have it cloned, "
                    + OwnData.START_ANEW;
            // An operator has given up what this cluster had of its own, and nothing else.
            case STRANGER ->
                ownData ? "" : "it holds data of another cluster; to have it cloned, " + OwnData.START_ANEW;
            default -> "";
        };
    }

    /**
     * Why what {@code pg_replica.other_cluster} names cannot be another site of this cluster; empty if it can. WAL is
     * known by the number of its timeline, so the two must not both have given one.
     */
    static String confusion(Turn turn) {
        var other = turn.other.cluster();
        if (isFollowed(turn) || !isReached(turn) || other.systemIdentifier() != turn.observed.systemIdentifier())
            return "";
        var since = other.takeover();
        for (var timeline : other.ancestry().timelines()) {
            if (since.isAfter(timeline) || turn.cluster.appointmentOf(timeline).isEmpty()) continue;
            return "pg_replica.other_cluster names this cluster itself, or one that was founded on a copy of its data:"
                    + " the primary " + other.words() + " has timeline " + timeline + ", which was begun here";
        }
        return "";
    }

    /** Whether data that was just copied is on this timeline because the other cluster has gone on to it meanwhile. */
    static boolean explains(Turn turn) {
        return isFollowed(turn) && turn.other.cluster().ancestry().timelines().contains(turn.observed.timeline());
    }

    /** Which node still receives WAL from there after the cluster was told to stand alone: its report can change. */
    static String receiver(Turn turn) {
        if (turn.cluster.following() != Following.ENDS) return "";
        if (!turn.gate.isSealedIn(turn.term()) || turn.gate.upstream().isPresent()) return turn.self().name();
        for (var voter : turn.raft.configuration().voters()) {
            var peer = turn.peer(voter.node());
            boolean reports = !voter.node().equals(turn.self()) && peer.isFresh(turn.now, turn.settings.livelyMillis())
                    && peer.status().get().data() != DataCondition.WITNESS;
            if (reports && !isSealed(turn, peer.status().get())) return voter.node().name();
        }
        return "";
    }

    private static boolean isSealed(Turn turn, NodeStatus status) {
        return status.sealedTerm().equals(Optional.of(turn.term())) && status.following().number() == 0;
    }

    /**
     * Why nobody here may accept writes although this cluster follows nobody: the other one was promoted from the same
     * data, with a number above all that this one can have used. An operator has decided that. So it holds, whether the
     * other one answers or not, until an operator decides otherwise.
     */
    static String replacedBy(Turn turn) {
        if (turn.cluster.following() != Following.NO) return "";
        if (isSought(turn)) return "the other cluster was not reached yet, and may have taken over";
        var other = turn.other.cluster();
        var own = turn.cluster.latest().map(Appointment::timeline).orElse(turn.observed.timeline());
        boolean succeeds = other.systemIdentifier() == turn.observed.systemIdentifier()
                && other.timeline().isAfter(own);
        return succeeds ? "the other cluster has taken over on timeline " + other.timeline()
                + "; pg_replica.follow_cluster() makes this one follow it" : "";
    }

    /** The host looks for it for the first time. A new leader waits for the result; a primary that writes goes on. */
    static boolean isSought(Turn turn) {
        boolean looks = turn.other.seenAtMillis() == 0 && !turn.other.equals(NodeState.Other.UNKNOWN);
        // Two servers that say nothing are given up in this time, and a third one has answered.
        long patience = Math.max(12_000, turn.settings.electionTimeoutMillis() * 5L);
        return looks && turn.lastSent.leaseUntilMillis == 0 && turn.now - turn.leadership.sinceMillis < patience;
    }

    /** The furthest position that a server of a cluster that follows this one has confirmed to the primary here. */
    static Lsn confirmed(Turn turn) {
        var furthest = Lsn.ZERO;
        for (var receiver : turn.observed.receivers()) {
            if (Names.isOfFollower(receiver.applicationName())) furthest = furthest.max(receiver.flushed());
        }
        return furthest;
    }

    /** What a primary that begins at {@code end} may lack, as far as it is known here. */
    static String gap(Turn turn, Lsn end) {
        var other = turn.other.cluster();
        if (other.end().equals(Lsn.ZERO)) return "how much WAL the other cluster had more is not known";
        return "the other cluster was last seen with " + Math.max(0, other.end().bytesAfter(end))
                + " bytes of WAL more";
    }
}
