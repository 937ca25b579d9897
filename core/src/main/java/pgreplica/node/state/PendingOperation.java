package pgreplica.node.state;

import pgreplica.base.Timeline;
import pgreplica.node.message.Event;

/**
 * The operation that this node's Postgres was asked for and has not been seen to complete. There is one at a time.
 *
 * @param promotingTo the timeline of a promotion under way; {@link Timeline#NONE} without one
 * @param movedMillis when a promotion was first asked for, or last seen to advance in the replay before its end
 * @param ledMillis   when the leader last changed during a promotion; 0 if it did not
 * @param restarting  a restart was asked for; nothing else is asked until the next start
 * @param work        the job that runs while Postgres is down, with its progress in words
 */
public record PendingOperation(Timeline promotingTo, long sinceMillis, long movedMillis, long ledMillis,
        boolean restarting, Event.Work work, String progress) {
    public static final PendingOperation NONE = new PendingOperation(Timeline.NONE, 0, 0, 0, false, Event.Work.NONE,
            "");

    public static PendingOperation promotion(Timeline timeline, long nowMillis) {
        return new PendingOperation(timeline, nowMillis, 0, 0, false, Event.Work.NONE, "");
    }

    public static PendingOperation restart(Event.Work work, long nowMillis) {
        return new PendingOperation(Timeline.NONE, nowMillis, 0, 0, true, work, "");
    }

    public static PendingOperation work(Event.Work work, String progress, long nowMillis) {
        return new PendingOperation(Timeline.NONE, nowMillis, 0, 0, false, work, progress);
    }

    public PendingOperation movedAt(long nowMillis) {
        return new PendingOperation(promotingTo, sinceMillis, nowMillis, ledMillis, restarting, work, progress);
    }

    public PendingOperation ledSince(long nowMillis) {
        return new PendingOperation(promotingTo, sinceMillis, movedMillis, nowMillis, restarting, work, progress);
    }

    public boolean isPromotion() {
        return promotingTo.isAfter(Timeline.NONE);
    }
}
