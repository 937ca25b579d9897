package pgreplica.clustertests.support;

import java.time.Duration;

import pgreplica.harness.Await;

/**
 * Limits of speed. They hold in {@code ./dev cluster-tests --speed}, which runs the tests with the tag "speed" one at a
 * time.
 */
public final class Speed {
    private Speed() {}

    /** This limit where speed is judged; in other runs the common deadline. */
    public static Duration limit(Duration limit) {
        return isJudged() ? limit : Await.LIMIT;
    }

    public static boolean isJudged() {
        return Boolean.getBoolean("pgreplica.speed");
    }
}
