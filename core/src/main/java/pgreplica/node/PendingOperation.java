package pgreplica.node;

import pgreplica.base.Timeline;

/**
 * What was asked of this node's Postgres and has not been seen to happen yet. One thing at a time.
 *
 * @param promotingTo the timeline of a promotion under way; {@link Timeline#NONE} without one
 * @param movedMillis when a promotion was last seen to get on, by what is replayed before it ends; 0 if it was not
 * @param restarting  a restart was asked for; nothing else is asked until the next start
 * @param work        what runs while Postgres is down, with its progress in words
 */
public record PendingOperation(Timeline promotingTo, long sinceMillis, long movedMillis, boolean restarting,
        Event.Work work,
        String progress) {
    static final PendingOperation NONE = new PendingOperation(Timeline.NONE, 0, 0, false, Event.Work.NONE, "");

    static PendingOperation promotion(Timeline timeline, long nowMillis) {
        return new PendingOperation(timeline, nowMillis, 0, false, Event.Work.NONE, "");
    }

    static PendingOperation restart(Event.Work work, long nowMillis) {
        return new PendingOperation(Timeline.NONE, nowMillis, 0, true, work, "");
    }

    static PendingOperation work(Event.Work work, String progress, long nowMillis) {
        return new PendingOperation(Timeline.NONE, nowMillis, 0, false, work, progress);
    }

    PendingOperation movedAt(long nowMillis) {
        return new PendingOperation(promotingTo, sinceMillis, nowMillis, restarting, work, progress);
    }

    boolean isPromotion() {
        return promotingTo.isAfter(Timeline.NONE);
    }
}
