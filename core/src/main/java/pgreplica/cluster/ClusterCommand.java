package pgreplica.cluster;

import java.util.Optional;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.raft.Command;

/**
 * The commands that a leader may write into the Raft log: one record for each decision that must outlast the leader.
 */
public sealed interface ClusterCommand extends Command {

    /** Every node of the founding list has become a voter; from now on a majority means a majority of them. */
    record CompleteFounding() implements ClusterCommand {}

    /** Reserves {@code timeline} for {@code node} and makes it the one node that may be primary. */
    record Appoint(NodeId node, Timeline timeline, Timeline parent, String collation, long atMillis, String why)
            implements ClusterCommand {}

    /** The promotion to {@code timeline} happened, and this is where it left {@code parent}. */
    record RecordFork(Timeline timeline, Timeline parent, Lsn fork) implements ClusterCommand {
        /**
         * The primary of a timeline has stopped, and has no commit beyond {@code end}. Every release reads this entry,
         * and it changes no state, provided that the real fork of the timeline is recorded before it.
         */
        public static RecordFork endOf(Timeline timeline, Lsn end) {
            return new RecordFork(timeline, timeline, end);
        }

        public boolean isEndOf(Timeline wanted) {
            return timeline.equals(wanted) && parent.equals(wanted);
        }
    }

    /** From now on acknowledged commits may be on these members, and an election needs their reports (A8). */
    record SetSync(SyncSet sync) implements ClusterCommand {}

    /** An operator has paused or resumed automatic failover (B16). */
    record SetPaused(boolean paused) implements ClusterCommand {}

    /** Whether an operator has taken the node out of the cluster, although servers may list it still (B14). */
    record SetRemoved(NodeId node, boolean removed) implements ClusterCommand {}

    /** From now on the cluster has no primary: its nodes follow that of another one, on this timeline. */
    record FollowAnother(long systemIdentifier, Timeline timeline) implements ClusterCommand {}

    /**
     * The cluster stops following and is to get a primary. The other one may have used timelines up to {@code highest}.
     */
    record StandAlone(Timeline highest) implements ClusterCommand {}

    /** The WAL that a node needs to be promoted from now on; empty: any will do. */
    record RequireWal(Optional<RequiredWal> required) implements ClusterCommand {}
}
