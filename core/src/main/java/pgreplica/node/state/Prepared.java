package pgreplica.node.state;

import java.util.Optional;
import java.util.SortedMap;

import pgreplica.base.FrozenMap;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.cluster.RequiredWal;

/**
 * What this node has done ahead of a change of the primary. It outlasts a handover that is given up.
 *
 * @param login               the last trial login
 * @param logins              for each node that was tried, the failure of the last trial, if any
 * @param triedAt             when that trial began; 0 if its result may be out of date
 * @param noStreamSinceMillis since when standbys have tried to connect to the primary, and none streams; otherwise 0
 * @param noted               a handover has put its position into the Raft log
 * @param replaced            the position that the log required before that
 * @param quiet               the primary of this timeline has told its target, this node, that it will be back soon
 */
public record Prepared(Optional<Login> login, SortedMap<NodeId, Optional<String>> logins,
        SortedMap<NodeId, Long> triedAt, long noStreamSinceMillis, boolean noted, Optional<RequiredWal> replaced,
        Timeline quiet) {
    public static final Prepared NONE = new Prepared(Optional.empty(), FrozenMap.empty(), FrozenMap.empty(), 0, false,
            Optional.empty(), Timeline.NONE);

    /** @param failure why the node did not let this one in; empty if it did, or while the trial runs */
    public record Login(NodeId node, long askedMillis, boolean runs, Optional<String> failure) {}

    public Prepared with(Login next) {
        return new Prepared(Optional.of(next), logins, triedAt, noStreamSinceMillis, noted, replaced, quiet);
    }

    public Prepared withLogins(SortedMap<NodeId, Optional<String>> results) {
        return results.equals(logins) ? this
                : new Prepared(login, FrozenMap.of(results), triedAt, noStreamSinceMillis, noted, replaced, quiet);
    }

    public Prepared tried(NodeId node, long millis) {
        return new Prepared(login, logins, FrozenMap.with(triedAt, node, millis), noStreamSinceMillis, noted, replaced,
                quiet);
    }

    public Prepared withoutStreamSince(long millis) {
        return millis == noStreamSinceMillis ? this
                : new Prepared(login, logins, triedAt, millis, noted, replaced, quiet);
    }

    public Prepared notedOver(Optional<RequiredWal> before) {
        return noted ? this : new Prepared(login, logins, triedAt, noStreamSinceMillis, true, before, quiet);
    }

    public Prepared quietOn(Timeline timeline) {
        return new Prepared(login, logins, triedAt, noStreamSinceMillis, noted, replaced, timeline);
    }

    public Prepared takenBack() {
        return new Prepared(login, logins, triedAt, noStreamSinceMillis, false, Optional.empty(), quiet);
    }
}
