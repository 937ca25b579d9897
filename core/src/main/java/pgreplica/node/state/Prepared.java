package pgreplica.node.state;

import java.util.Optional;
import java.util.SortedMap;

import pgreplica.base.FrozenMap;
import pgreplica.base.NodeId;
import pgreplica.cluster.RequiredWal;

/**
 * What this node has done ahead of a change of the primary. It outlasts a handover that is given up.
 *
 * @param login    the last trial login
 * @param logins   for each standby, why the last login to it has failed; an empty text if it has passed
 * @param nextTry  when each of them is tried again
 * @param noted    a handover has put its position into the Raft log
 * @param replaced the position that the log required before that
 */
public record Prepared(Optional<Login> login, SortedMap<NodeId, String> logins, SortedMap<NodeId, Long> nextTry,
        boolean noted, Optional<RequiredWal> replaced) {
    public static final Prepared NONE = new Prepared(Optional.empty(), FrozenMap.empty(), FrozenMap.empty(), false,
            Optional.empty());

    /** @param failure why the node did not let this one in; empty if it did, or while the trial runs */
    public record Login(NodeId node, long askedMillis, boolean runs, Optional<String> failure) {}

    public Prepared with(Login next) {
        return new Prepared(Optional.of(next), logins, nextTry, noted, replaced);
    }

    public Prepared withLogins(SortedMap<NodeId, String> results) {
        return results.equals(logins) ? this : new Prepared(login, FrozenMap.of(results), nextTry, noted, replaced);
    }

    public Prepared tryingAt(NodeId node, long millis) {
        return new Prepared(login, logins, FrozenMap.with(nextTry, node, millis), noted, replaced);
    }

    public Prepared notedOver(Optional<RequiredWal> before) {
        return noted ? this : new Prepared(login, logins, nextTry, true, before);
    }

    public Prepared takenBack() {
        return new Prepared(login, logins, nextTry, false, Optional.empty());
    }
}
