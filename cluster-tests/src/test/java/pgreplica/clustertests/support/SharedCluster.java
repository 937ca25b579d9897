package pgreplica.clustertests.support;

import pgreplica.harness.Cluster;

/**
 * One cluster for all tests that only look at it, or leave it as they found it: three servers with the harness's
 * settings, one primary, two standbys that stream. It starts with the first of these tests in a JVM. A test that fails
 * takes it down, so that the next test gets a new one.
 */
public final class SharedCluster {
    private static Cluster cluster;

    public interface Story {
        void tell(Cluster cluster) throws Exception;
    }

    private SharedCluster() {}

    public static void use(Story story) throws Exception {
        if (cluster == null) cluster = Cluster.of(3).start();
        boolean whole = false;
        try {
            story.tell(cluster.awaitWhole());
            cluster.awaitWhole();
            // Closing the cluster reports a crash.
            whole = cluster.blueprint().crashes().reports().isEmpty();
        } finally {
            if (!whole) {
                var spoiled = cluster;
                cluster = null;
                spoiled.close();
            }
        }
    }
}
