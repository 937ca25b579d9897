package pgreplica.node.facts;

import java.util.Optional;
import pgreplica.base.NodeId;
import pgreplica.node.message.Collation;
import pgreplica.node.state.Turn;

/**
 * A server whose collation libraries differ from those that an index was made with misses rows in it, and lets
 * duplicates into a unique one. So it is not promoted, unless an operator allows that and rebuilds the indexes.
 */
@OnlyReads
public final class Collations {
    private Collations() {}

    public static final String REMEDY = "to have it promoted all the same set "
            + "pg_replica.allow_collation_mismatch = on there"
            + " and reload; then REINDEX the indexes on text";

    /** Why a node with these collations is not promoted, and the remedy; empty if it may be. */
    public static Optional<String> obstacle(Turn turn, Collation collation) {
        if (collation.mismatchAllowed()) return Optional.empty();
        return difference(turn, collation).map(difference -> difference + "; " + REMEDY);
    }

    /** Why this node is not promoted because of its collations; empty if it may be. */
    public static Optional<String> obstacle(Turn turn) {
        return turn.settings.witness() ? Optional.empty() : obstacle(turn, turn.settings.collation());
    }

    /** How these collations differ from the cluster's, in words; empty if they do not. */
    public static Optional<String> difference(Turn turn, Collation collation) {
        var cluster = turn.cluster.collation();
        if (cluster.isEmpty() || cluster.equals(collation.versions())) return Optional.empty();
        return Optional.of("collation mismatch: it sorts text by " + collation.versions()
                + ", the cluster's data is sorted by " + cluster);
    }

    public static boolean isHeldBack(Turn turn, NodeId node) {
        var status = turn.peer(node).status();
        return status.isPresent() && obstacle(turn, status.get().collation()).isPresent();
    }

    /** Names the nodes that only their collations keep from being primary, each with the remedy. */
    public static String heldBack(Turn turn) {
        var text = new StringBuilder();
        for (var report : Reports.of(turn).entrySet()) {
            if (!report.getValue().isValid() || !isHeldBack(turn, report.getKey())) continue;
            text.append("; ").append(report.getKey()).append(": ")
                    .append(obstacle(turn, turn.peer(report.getKey()).status().get().collation()).get());
        }
        return text.toString();
    }
}
