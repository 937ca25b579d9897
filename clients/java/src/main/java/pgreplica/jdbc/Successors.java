package pgreplica.jdbc;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/** Who replaced each node that has not answered since. This outlasts the connections, to speed up the next ones. */
final class Successors {
    private static final long RECENT_MILLIS = 500;
    private static final Map<String, String> primaries = new ConcurrentHashMap<>();
    private static final Map<String, Long> recentUntil = new ConcurrentHashMap<>();

    private Successors() {}

    static void note(String node, String primary) {
        primaries.put(node, primary);
        recentUntil.put(node, Clock.now() + RECENT_MILLIS);
    }

    static void forget(String node) {
        primaries.remove(node);
        recentUntil.remove(node);
    }

    /** The node that was last seen as the primary in place of this one, or null. */
    static String of(String node) {
        return primaries.get(node);
    }

    /** Whether that was only a moment ago, so that a new connection need not try this node. */
    static boolean isRecent(String node) {
        return Clock.now() < recentUntil.getOrDefault(node, 0L);
    }
}
