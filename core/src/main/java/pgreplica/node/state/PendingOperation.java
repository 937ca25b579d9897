package pgreplica.node.state;

import pgreplica.base.Timeline;
import pgreplica.node.message.Event;

/**
 * The operation that this node's Postgres was asked for and has not been seen to complete. There is one at a time.
 *
 * @param promotingTo the timeline of a promotion under way; {@link Timeline#NONE} without one
 * @param movedMillis when, during a promotion, replay last advanced or no majority answered; 0 if neither happened
 * @param restarting  a restart was asked for; nothing else is asked until the next start
 * @param work        the job that runs while Postgres is down, with its progress in words
 */
public record PendingOperation(Timeline promotingTo, long sinceMillis, long movedMillis, boolean restarting,
        Event.Work work,
        String progress) {
    public static final PendingOperation NONE = new PendingOperation(Timeline.NONE, 0, 0, false, Event.Work.NONE, "");

    public static PendingOperation promotion(Timeline timeline, long nowMillis) {
        return new PendingOperation(timeline, nowMillis, 0, false, Event.Work.NONE, "");
    }

    public static PendingOperation restart(Event.Work work, long nowMillis) {
        return new PendingOperation(Timeline.NONE, nowMillis, 0, true, work, "");
    }

    public static PendingOperation work(Event.Work work, String progress, long nowMillis) {
        return new PendingOperation(Timeline.NONE, nowMillis, 0, false, work, progress);
    }

    public PendingOperation movedAt(long nowMillis) {
        return new PendingOperation(promotingTo, sinceMillis, nowMillis, restarting, work, progress);
    }

    public boolean isPromotion() {
        return promotingTo.isAfter(Timeline.NONE);
    }
}
