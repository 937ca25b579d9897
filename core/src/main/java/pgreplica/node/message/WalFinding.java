package pgreplica.node.message;

import pgreplica.base.Lsn;
import pgreplica.base.Timeline;

/** What a server answers when it is asked to sum up its WAL, or to compare it with another server's summary. */
public sealed interface WalFinding {
    /**
     * @param checkpointTime of the last checkpoint, for people
     * @param wasPrimary     before it became a node
     * @param keepsData      {@code join()} was called there without {@code discard}
     * @param digests        of the last pieces of its WAL; only a host reads them
     */
    record Summary(Timeline timeline, Lsn end, String checkpointTime, boolean wasPrimary, boolean keepsData,
            String digests) implements WalFinding {}

    /** All WAL of the summary is here, too. */
    record Contained() implements WalFinding {}

    record Refused(String why) implements WalFinding {}
}
