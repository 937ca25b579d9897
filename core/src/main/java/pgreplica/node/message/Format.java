package pgreplica.node.message;

import java.util.List;

/** The versions of what nodes send and store. CONTRIBUTING.md says how to add one. */
public final class Format {
    public static final int FIRST = 1;
    /**
     * Release 1.3.0: the required WAL in the Raft log; in a status the timeline that a node has followed, its failover
     * slots, its zone and restored data; the method of a clone.
     */
    public static final int SECOND = 2;
    public static final int NEWEST = SECOND;

    private static final List<String> RELEASES_OF_FIRST = List.of("1.0.0", "1.1.0", "1.2.0");

    private Format() {}

    /** The newest format that this release and that one both read. */
    public static int of(String release) {
        return RELEASES_OF_FIRST.contains(release) ? FIRST : NEWEST;
    }
}
