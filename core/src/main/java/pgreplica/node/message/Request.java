package pgreplica.node.message;

import java.util.Optional;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;

/** What an operator asks for with an SQL function, and the options of the call. */
public sealed interface Request {
    /** A request that names a node. */
    sealed interface AboutNode extends Request {
        NodeId node();
    }

    /**
     * Another node shall be primary, whichever is best.
     *
     * @param automatic the health check asks, not a person
     */
    record Failover(boolean allowsLoss, boolean automatic) implements Request {}

    record Switchover(NodeId node, boolean allowsLoss) implements AboutNode {}

    /** Only asks whether the node could take over now. */
    record CanTakeOver(NodeId node) implements AboutNode {}

    /** The servers whose settings wait for a restart, or all of them, shall restart one after the other. */
    record Restart(boolean dryRun, boolean all) implements Request {}

    /** Automatic failover shall stop, or go on. */
    record Pause(boolean paused) implements Request {}

    /** The standby shall take a new copy of the data; {@code inPlace}: and remove its old data first. */
    record Reinit(NodeId node, boolean inPlace) implements AboutNode {}

    /** The node shall leave the cluster, or may be of it again. */
    record Remove(NodeId node, boolean removed) implements AboutNode {}

    /** This server shall go on without the others. Unless it is carried out, the operator is told what would happen. */
    record ForceNewCluster(boolean carriesOut) implements Request {}

    /**
     * The data of this server shall be the cluster's. Without a consent, the operator is told what would happen.
     *
     * @param archived the highest timeline that the WAL archive of restored data knows
     */
    record Adopt(Optional<String> consent, Timeline archived) implements Request {}

    /**
     * Another cluster shall have the primary, and this one follow it.
     *
     * @param noTables no database of the server that was asked has a table
     * @param discards the id of the cluster whose data the operator gives up
     */
    record FollowCluster(boolean allowsLoss, boolean noTables, Optional<String> discards) implements Request {}

    /** This cluster shall have the primary, and follow no other. */
    record PromoteCluster(boolean allowsLoss, Site otherSite) implements Request {
        /** Whether the operator gives up what only the other site has. */
        public boolean consents() {
            return allowsLoss || otherSite == Site.LOST;
        }
    }

    /** What a call of {@code promote_cluster()} says of the other site. */
    enum Site {
        /** The caller's version of the extension has no argument {@code other_site_lost}. */
        UNSAID,
        NOT_LOST,
        LOST,
        /** The node that passes the call on has seen that the other site has handed over. */
        FOLLOWS
    }

    /** A request of a later release, or one that lacks its node. It is refused. */
    record Unknown(String name, boolean lacksNode) implements Request {}

    /** Whether the operator accepts that acknowledged commits may be lost. */
    default boolean allowsLoss() {
        return false;
    }

    default Optional<NodeId> target() {
        return this instanceof AboutNode about ? Optional.of(about.node()) : Optional.empty();
    }

    default boolean handsOver() {
        return this instanceof Failover || this instanceof Switchover;
    }

    /** Its name in messages for people. */
    default String name() {
        return switch (this) {
            case Failover _ -> "failover";
            case Switchover _ -> "switchover";
            case CanTakeOver _ -> "the dry run";
            case Restart _ -> "restart";
            case Pause(var paused) -> paused ? "pause" : "resume";
            case Reinit _ -> "reinit";
            case Remove(_, var removed) -> removed ? "remove_node" : "add_node";
            case ForceNewCluster _ -> "force_new_cluster";
            case Adopt _ -> "adopt";
            case FollowCluster _ -> "follow_cluster";
            case PromoteCluster _ -> "promote_cluster";
            case Unknown unknown -> unknown.name();
        };
    }
}
