package pgreplica.failover;

import java.util.Optional;
import pgreplica.base.NodeId;

/** The facts from which a leader decides whether to promote a node, and which one. */
public interface View {
    /** Nodes of the founding list that are not voters yet, in words; empty if none. */
    Optional<String> missingFounders();

    /** An entry of this term is committed, so everything that was ever committed is known here. */
    boolean ownTermCommitted();

    /** Another cluster has the primary, and this one is to have none. */
    boolean followsAnotherCluster();

    /**
     * Why this cluster must have no primary although it follows none: the other one has taken over. Otherwise empty.
     */
    Optional<String> replacedBy();

    /** A node that still receives WAL from the cluster that is no longer followed; empty if none does. */
    Optional<NodeId> stillReceiving();

    /** The node that leadership is on its way to. */
    Optional<NodeId> handingOverTo();

    /** A primary appointed for its timeline runs here, and no later timeline was reserved. */
    boolean servesHere();

    /** Commits here have long lacked synchronous standbys, which the {@link #successor} may have (B9). */
    boolean needsRelief();

    /**
     * Why this server has not been able to serve clients for a while although it runs; empty if it can, or if it is
     * only overloaded as another primary was before it.
     */
    Optional<String> ailment();

    /** The healthy standby that is to take over from the primary here, not tried yet. */
    Optional<NodeId> heir();

    /** A primary runs here, but a later timeline was reserved. */
    boolean outdatedPrimaryHere();

    /** A promotion that this node was appointed for is under way. */
    boolean promoting();

    /** The promotion that this node was appointed for has failed, or takes too long. */
    boolean promotionOverdue();

    /**
     * Names a connected node that has not reported in this term, as long as the leader waits for it; otherwise empty.
     */
    Optional<String> awaitedReports();

    /** The last primary is coming back by itself and its grace is not used up. */
    Optional<NodeId> recoveringPrimary();

    /** An operator has paused automatic failover. */
    boolean paused();

    /** Failover is paused, and this node would replace a primary that may come back, without having been asked to. */
    boolean standsIn();

    /** The last primary, if it is back and may be primary again. */
    Optional<NodeId> returned();

    /** How many more valid reports of sync set members that hold no more WAL than this node are needed. */
    int reportsMissing();

    /** What an operator can do to get those reports, with the names of the nodes. */
    String wayToReports();

    /** A standby that must not be promoted, from which this node can get WAL that no candidate has. */
    Optional<NodeId> walSource();

    /** Names a standby that must not be promoted and has WAL that no candidate has, unless its loss is allowed. */
    Optional<String> barredAhead();

    /** Names the nodes that are not promoted because their data is known to be old; empty if there is none. */
    Optional<String> oldData();

    /** The last primary, while it is waited for because nobody knows how much the other nodes lack. */
    Optional<NodeId> awaitedPrimary();

    /** Why this node may not become primary itself; empty if it may. */
    Optional<String> selfObstacle();

    /** The {@link #successor} goes before this node, as with more WAL, or as much and a higher priority. */
    boolean outranked();

    /** The best node not tried yet that may become primary. */
    Optional<NodeId> successor();

    /** Whether a node that may be primary has reported more WAL than this one holds. */
    boolean ahead();

    /** Names the data nodes that are away, if a primary here could not commit without them. */
    Optional<String> missingStandbys();

    /** Names the nodes that have good data but are not promoted because of their collations, and the remedy. */
    String heldBack();

    /** How much of the last primary's known WAL would be given up. */
    long lossBytes();

    /** Whether {@code pg_replica.max_failover_lag} allows the loss of {@link #lossBytes}. */
    boolean lossAllowed();
}
