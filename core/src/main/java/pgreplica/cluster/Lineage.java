package pgreplica.cluster;

/**
 * The id of a cluster that {@code force_new_cluster()} founds begins with the id of the lost one. So a node that comes
 * back from the lost cluster sees at once that its cluster was given up (B15).
 */
public final class Lineage {
    private static final String MARK = "+";
    /** No hexadecimal number begins like this. */
    private static final String ADOPTED = MARK + "r";

    private Lineage() {}

    /** @param chance a random text that tells two survivors apart if both force a new cluster */
    public static String successor(String clusterId, String chance) {
        return clusterId + MARK + chance;
    }

    /** The id of a successor that {@code adopt()} founds together with the other nodes (B23). */
    public static String adopter(String clusterId, String chance) {
        return clusterId + ADOPTED + chance;
    }

    public static boolean isAdoptedBy(String clusterId, String other) {
        return other.startsWith(clusterId + ADOPTED);
    }

    public static boolean isGivenUpFor(String clusterId, String other) {
        return !clusterId.isEmpty() && other.startsWith(clusterId + MARK);
    }
}
