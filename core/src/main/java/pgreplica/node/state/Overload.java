package pgreplica.node.state;

import java.util.Optional;
import pgreplica.raft.Message;

/**
 * What a node remembers of servers that ran, but could not cope with their load.
 *
 * @param untilMillis   when the overload of a primary is forgotten; 0: nothing is known
 * @param elsewhere     another node has told of it
 * @param hereAtMillis  when the primary here was last overloaded; 0: it was not
 * @param silenceMillis how long all nodes bear a silence because of it
 */
public record Overload(long untilMillis, boolean elsewhere, long hereAtMillis, long silenceMillis, Late late,
        Optional<Postponed> postponed) {

    public static final Overload NONE = new Overload(0, false, 0, 0, Late.NONE, Optional.empty());
    /** The host repeats {@code Event.Overloaded} while it holds, but sees it only now and then. */
    private static final long CURRENT_MILLIS = 10_000;

    /** The silence that this node alone bears for a while, because a follower is overloaded. */
    public record Late(long silenceMillis, long untilMillis) {
        public static final Late NONE = new Late(0, 0);
    }

    /** Entries of the Raft log that wait for the disk here. */
    public record Postponed(Message.AppendRequest request, long sinceMillis) {}

    public Overload ofPrimary(long until, boolean told, long hereAt, long silence) {
        return new Overload(until, told, hereAt, silence, late, postponed);
    }

    public Overload with(Late next) {
        return new Overload(untilMillis, elsewhere, hereAtMillis, silenceMillis, next, postponed);
    }

    public Overload postponing(Optional<Postponed> next) {
        return new Overload(untilMillis, elsewhere, hereAtMillis, silenceMillis, late, next);
    }

    /** Whether the load has followed the primary to this node, so that it would follow it to the next one, too. */
    public boolean followsThePrimary(long nowMillis) {
        return elsewhere && hereAtMillis != 0 && nowMillis - hereAtMillis < CURRENT_MILLIS;
    }
}
