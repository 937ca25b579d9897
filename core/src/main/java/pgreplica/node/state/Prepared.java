package pgreplica.node.state;

import java.util.Optional;

import pgreplica.base.NodeId;
import pgreplica.cluster.RequiredWal;

/**
 * What the primary here has done for a handover, as far as it outlasts one that is given up or only a dry run.
 *
 * @param login    the last trial login
 * @param noted    a handover has put its position into the Raft log
 * @param replaced the position that the log required before that
 */
public record Prepared(Optional<Login> login, boolean noted, Optional<RequiredWal> replaced) {
    public static final Prepared NONE = new Prepared(Optional.empty(), false, Optional.empty());

    /** @param failure why the node did not let this one in; empty if it did, or while the trial runs */
    public record Login(NodeId node, long askedMillis, boolean runs, Optional<String> failure) {}

    public Prepared with(Login next) {
        return new Prepared(Optional.of(next), noted, replaced);
    }

    public Prepared notedOver(Optional<RequiredWal> before) {
        return noted ? this : new Prepared(login, true, before);
    }

    public Prepared takenBack() {
        return new Prepared(login, false, Optional.empty());
    }
}
