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
            String digests) implements WalFinding {
        private static final String COMMITS = "commits";

        /** Asks whether WAL that ends here has all commits of the server that is asked. */
        public static Summary askingForCommits(Timeline timeline, Lsn end) {
            return new Summary(timeline, end, "-", false, false, COMMITS);
        }

        public boolean asksForCommits() {
            return digests.equals(COMMITS);
        }
    }

    /** All WAL of the summary is here, too. If it asked for commits: there is none here after its end. */
    record Contained() implements WalFinding {}

    record Refused(String why) implements WalFinding {}
}
