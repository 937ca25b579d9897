package pgreplica.node.handover;

import java.util.ArrayList;
import java.util.Optional;
import pgreplica.base.Lsn;
import pgreplica.cluster.ClusterCommand;
import pgreplica.node.consensus.Consensus;
import pgreplica.node.consensus.OwnWal;
import pgreplica.node.consensus.Requests;
import pgreplica.node.facts.FollowedCluster;
import pgreplica.node.facts.Names;
import pgreplica.node.facts.Primary;
import pgreplica.node.message.Request;
import pgreplica.node.state.Leaving.Cause;
import pgreplica.node.state.Leaving.HandingOver;
import pgreplica.node.state.Turn;

/** The planned switchover between sites: the target of the handover is the cluster that follows this one. */
public final class OtherSite {
    private OtherSite() {}

    /** The other cluster has no primary yet: it first gets all WAL, as the target of a switchover does. */
    public static Optional<String> begin(Turn turn) {
        if (!Primary.servesHere(turn))
            return Optional.of("neither cluster has a primary; the other one " + turn.other.cluster().words());
        if (!Stages.mayBegin(turn)) return Optional.of(turn.self() + " shuts down");
        // A WAL sender that has waited for a confirmation since its start has no position yet.
        boolean streams = false;
        for (var receiver : turn.observed.receivers()) streams |= Names.isOfFollower(receiver.applicationName());
        if (!streams) {
            return Optional.of(
                    "no server of the other cluster receives WAL from here, and it " + turn.other.cluster().words());
        }
        turn.log("follow_cluster() on request: the other cluster gets everything");
        Preparation.begin(turn, Cause.OTHER_SITE, FollowedCluster.PRIMARY, false);
        return Optional.empty();
    }

    /**
     * Writes are refused. This cluster gives its primary up when most of the other one's servers that stream have all
     * that was written, so that the loss of one of them loses nothing. Then the server shuts down.
     */
    static void leave(Turn turn, HandingOver leaving, Lsn written) {
        var level = new ArrayList<String>();
        int lagging = 0;
        for (var receiver : turn.observed.receivers()) {
            if (!Names.isOfFollower(receiver.applicationName())) continue;
            if (written.isAfter(receiver.flushed())) lagging++;
            else level.add(receiver.applicationName());
        }
        if (FollowedCluster.isFollowed(turn)) {
            if (!turn.operation.restarting()) Shutdown.begin(turn, level.isEmpty() ? "" : level.getFirst());
            return;
        }
        boolean settled = turn.raft.lastPosition().index() == turn.raft.commitIndex();
        if (!settled) return; // An uncommitted entry may still take effect.
        boolean whole = written.isAfter(Lsn.ZERO) && level.size() > lagging;
        if (whole) {
            var required = LastPosition.ifLacked(turn, written);
            Consensus.propose(turn,
                    new ClusterCommand.FollowAnother(turn.observed.systemIdentifier(), turn.observed.timeline()));
            // That entry ends the sync set and the required WAL, and promote_cluster() here may cancel the switchover.
            if (required.isPresent()) Consensus.propose(turn, new ClusterCommand.RequireWal(required));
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
