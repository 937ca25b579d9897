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
    /** Release 1.5.0: in a status why the primary has left. */
    public static final int THIRD = 3;
    /** Release 1.6.0: in a status the health of the server. */
    public static final int FOURTH = 4;
    public static final int NEWEST = FOURTH;

    private static final List<String> RELEASES_OF_FIRST = List.of("1.0.0", "1.1.0", "1.2.0");
    private static final List<String> RELEASES_OF_SECOND = List.of("1.3.0", "1.4.0");

    private Format() {}

    /** The newest format that this release and that one both read. */
    public static int of(String release) {
        if (RELEASES_OF_FIRST.contains(release)) return FIRST;
        if (RELEASES_OF_SECOND.contains(release)) return SECOND;
        return release.equals("1.5.0") ? THIRD : NEWEST;
    }
}
