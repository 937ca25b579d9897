package pgreplica.node.state;

import pgreplica.base.Lsn;
import pgreplica.base.Timeline;
import pgreplica.node.message.Event.WritesSeen;
import pgreplica.node.message.PeerMessage.CommitsEnd;

/**
 * What a node keeps in mind of its own server, beside the last observation.
 *
 * @param seen              whether it was observed at all since the start of the voting core
 * @param endSeen           the end of local WAL was proven once since the server started (B1)
 * @param ailingSinceMillis since when it has been found unhealthy; 0 while it is not
 * @param hold              why the leader wants this node to stay as it is; empty if it does not
 * @param streamFailure     why the standby here receives no WAL, or the command that a promotion or shutdown waits for
 * @param followed          the last timeline that it was told to follow
 * @param commits           the last commit of any primary that this node has heard of
 */
public record Watch(boolean seen, boolean endSeen, long ailingSinceMillis, String hold, String streamFailure,
        Timeline followed, int failoverSlots, String zone, Told told, WritesSeen writes, CommitsEnd commits) {
    public static final Watch NONE = new Watch(false, false, 0, "", "", Timeline.NONE, 0, "",
            new Told(Lsn.ZERO, 0, false, ""), WritesSeen.NONE, CommitsEnd.UNKNOWN);

    /** What the host was told of the data: its floor, its identity after a crash, a warning of its collations. */
    public record Told(Lsn floor, long floorAtMillis, boolean identity, String collation) {}

    public Watch observed(boolean end, long ailingSince) {
        return new Watch(true, endSeen || end, ailingSince, hold, streamFailure, followed, failoverSlots, zone, told,
                writes, commits);
    }

    public Watch hindered(String held, String failure) {
        return new Watch(seen, endSeen, ailingSinceMillis, held, failure, followed, failoverSlots, zone, told, writes,
                commits);
    }

    public Watch following(Timeline timeline) {
        return new Watch(seen, endSeen, ailingSinceMillis, hold, streamFailure, timeline, failoverSlots, zone, told,
                writes, commits);
    }

    public Watch withFailoverSlots(int count) {
        return new Watch(seen, endSeen, ailingSinceMillis, hold, streamFailure, followed, count, zone, told, writes,
                commits);
    }

    public Watch inZone(String name) {
        return new Watch(seen, endSeen, ailingSinceMillis, hold, streamFailure, followed, failoverSlots, name, told,
                writes, commits);
    }

    public Watch with(WritesSeen written, CommitsEnd heard) {
        return new Watch(seen, endSeen, ailingSinceMillis, hold, streamFailure, followed, failoverSlots, zone, told,
                written, heard);
    }

    public Watch with(Told next) {
        return new Watch(seen, endSeen, ailingSinceMillis, hold, streamFailure, followed, failoverSlots, zone, next,
                writes, commits);
    }
}
