package pgreplica.node.message;

import java.util.List;

/**
 * When a server started, and what waits for its next start.
 *
 * @param startedMillis by its own time of day: another start has another one
 * @param waiting       settings that only its next start brings into force
 * @param obstacle      why it would not start with them, or why they would have no effect; empty if nothing is known
 */
public record ServerStart(long startedMillis, List<String> waiting, String obstacle) {
    public static final ServerStart UNKNOWN = new ServerStart(0, List.of(), "");
}
