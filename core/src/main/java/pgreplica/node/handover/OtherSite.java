package pgreplica.node.handover;

import java.util.Optional;
import pgreplica.base.Lsn;
import pgreplica.cluster.ClusterCommand;
import pgreplica.node.consensus.Consensus;
import pgreplica.node.consensus.OwnWal;
import pgreplica.node.consensus.Requests;
import pgreplica.node.facts.FollowedCluster;
import pgreplica.node.facts.Primary;
import pgreplica.node.message.Request;
import pgreplica.node.state.Leaving.Cause;
import pgreplica.node.state.Leaving.HandingOver;
import pgreplica.node.state.Leaving.Sending;
import pgreplica.node.state.Turn;

/** The planned switchover between sites: the target of the handover is the cluster that follows this one. */
public final class OtherSite {
    private OtherSite() {}

    /** The other cluster has no primary yet: it first gets all WAL, as the target of a switchover does. */
    public static Optional<String> begin(Turn turn) {
        if (!Primary.servesHere(turn))
            return Optional.of("neither cluster has a primary; the other one " + turn.other.cluster().words());
        if (FollowedCluster.confirmed(turn).equals(Lsn.ZERO)) {
            return Optional.of(
                    "no server of the other cluster receives WAL from here, and it " + turn.other.cluster().words());
        }
        turn.log("follow_cluster() on request: the other cluster gets everything");
        Stages.begin(turn, Cause.OTHER_SITE, FollowedCluster.PRIMARY, Sending.holding(0));
        return Optional.empty();
    }

    /**
     * Writes are refused. When a server of the other cluster has all that was written, this one gives its primary up.
     */
    static void leave(Turn turn, HandingOver leaving, Lsn written) {
        boolean settled = turn.raft.lastPosition().index() == turn.raft.commitIndex();
        if (!settled) return; // An uncommitted entry may still take effect.
        long missing = written.bytesAfter(FollowedCluster.confirmed(turn));
        boolean whole = written.isAfter(Lsn.ZERO) && missing <= 0;
        if (whole) {
            Consensus.propose(turn,
                    new ClusterCommand.FollowAnother(turn.observed.systemIdentifier(), turn.observed.timeline()));
        } else if (Stages.isOverdue(turn, leaving)) {
            String why = "the other cluster has not received everything in time";
            turn.log("follow_cluster() given up: " + why);
            Stages.giveUp(turn);
            Requests.answerAll(turn, request -> request.asked() instanceof Request.FollowCluster, false,
                    why + "; the primary goes on. Try again");
        } else if (turn.observedAnew() || turn.now == leaving.sinceMillis()) {
            OwnWal.flushWal(turn);
        }
    }
}
