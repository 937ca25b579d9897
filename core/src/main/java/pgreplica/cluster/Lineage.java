package pgreplica.cluster;

/**
 * The id of a cluster that {@code force_new_cluster()} founds begins with the id of the lost one. So a node that comes
 * back from the lost cluster sees at once that its cluster was given up (B15).
 */
public final class Lineage {
    private static final String MARK = "+";

    private Lineage() {}

    /** @param chance a random text that tells two survivors apart if both force a new cluster */
    public static String successor(String clusterId, String chance) {
        return clusterId + MARK + chance;
    }

    public static boolean isGivenUpFor(String clusterId, String other) {
        return !clusterId.isEmpty() && other.startsWith(clusterId + MARK);
    }
}
