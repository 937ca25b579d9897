package pgreplica.cluster;

import java.util.SortedSet;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;

/**
 * The facts that are fixed when a cluster is founded.
 *
 * @param primary         the node whose data becomes the cluster's
 * @param timeline        the timeline that node was on
 * @param highestTimeline the highest number seen on any node: none up to it is ever given to a promotion (B13)
 * @param nodes           the nodes that found the cluster together
 */
public record Founding(String clusterId, long systemIdentifier, NodeId primary, Timeline timeline,
        Timeline highestTimeline, SortedSet<NodeId> nodes) {

    Founding withHighest(Timeline seen) {
        return seen.isAfter(highestTimeline) ? new Founding(clusterId, systemIdentifier, primary, timeline, seen, nodes)
                : this;
    }
}
