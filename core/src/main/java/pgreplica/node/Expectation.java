package pgreplica.node;

import pgreplica.base.Timeline;
import pgreplica.instance.Observation.Phase;

/**
 * What was asked of the server here and has not been seen yet. Clients and other nodes wait for it, too, so the host
 * looks at the server often until it is there, but not for ever.
 */
final class Expectation {
    private static final long PROMOTED_WITHIN_MILLIS = 30_000;
    private static final long STOPPING_WITHIN_MILLIS = 10_000;
    private static final long READY_WITHIN_MILLIS = 3000;
    private static final long CONFIRMED_WITHIN_MILLIS = 500;

    private Expectation() {}

    static void tell(Turn turn) {
        long within = withinMillis(turn);
        long before = turn.lastSent.looksOftenUntilMillis;
        long until = within == 0 ? 0 : Math.min(asks(turn) ? Long.MAX_VALUE : before, turn.now + within);
        if (until == before) return;
        turn.lastSent.looksOftenUntilMillis = until;
        turn.act(new Action.LookOften(until));
    }

    /** How soon after it was asked for it should show; 0 if nothing is awaited. */
    private static long withinMillis(Turn turn) {
        var seen = turn.observed;
        if (turn.operation.isPromotion()) return PROMOTED_WITHIN_MILLIS;
        if (turn.operation.restarting()) return seen.phase() == Phase.STOPPING ? 0 : STOPPING_WITHIN_MILLIS;
        boolean connects = turn.gate.following().isAfter(Timeline.NONE) && !seen.streaming();
        if (connects || !turn.sync.isKnown()) return READY_WITHIN_MILLIS;
        boolean flushes = turn.leadership.leaving.isPresent() || !turn.leadership.syncing.reached();
        return seen.isPrimary() && flushes ? CONFIRMED_WITHIN_MILLIS : 0;
    }

    /** In this step. What has to be asked for again did not come in time, and may never come. */
    private static boolean asks(Turn turn) {
        for (var action : turn.actions) {
            boolean asks = switch (action) {
                case Action.Restart _, Action.Follow _, Action.FlushWal _ -> true;
                case Action.Promote _ -> !turn.wasPromoting();
                case Action.SetSync(_, var again) -> !again;
                default -> false;
            };
            if (asks) return true;
        }
        return false;
    }
}
