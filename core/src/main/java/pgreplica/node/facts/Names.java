package pgreplica.node.facts;

import pgreplica.base.NodeId;
import pgreplica.base.Timeline;

/** The names under which nodes appear in Postgres. */
public final class Names {
    private static final String FOLLOWER = "follower_";

    private Names() {}

    /** Node, incarnation and timeline, so that Postgres cannot count a standby that was not admitted (A1). */
    public static String replication(NodeId node, long incarnation, Timeline timeline) {
        return node + "_i" + incarnation + "_t" + timeline;
    }

    /** The name of a node's slot and WAL receiver on the primary of the cluster that it follows. */
    public static String follower(NodeId node) {
        return FOLLOWER + node;
    }

    public static boolean isOfFollower(String name) {
        return name.startsWith(FOLLOWER);
    }

    public static String slot(NodeId node) {
        return "pg_replica_" + node;
    }
}
