package pgreplica.clustertests.support;

/** The seed and the length of the tests that repeat something. {@code ./dev prove} changes both. */
public final class Loops {
    public static final long SEED = Long.getLong("pgreplica.seed",
            Long.parseLong(System.getenv().getOrDefault("PGREPLICA_SEED", "1")));

    private Loops() {}

    /** The second number with {@code ./dev cluster-tests --long-loops}, else the first. */
    public static int rounds(int few, int many) {
        return Boolean.getBoolean("pgreplica.longLoops") ? many : few;
    }
}
