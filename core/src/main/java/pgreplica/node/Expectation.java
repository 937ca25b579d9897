package pgreplica.node;

import pgreplica.base.Timeline;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.message.Action;
import pgreplica.node.state.Stage;
import pgreplica.node.state.Turn;

/**
 * Has the host look at the server often while a change that was asked for has not been seen yet, because clients and
 * other nodes wait for it, too. Each kind of change has a time limit.
 */
final class Expectation {
    private static final long PROMOTED_WITHIN_MILLIS = 30_000;
    private static final long STOPPING_WITHIN_MILLIS = 10_000;
    private static final long READY_WITHIN_MILLIS = 3000;
    private static final long CONFIRMED_WITHIN_MILLIS = 500;

    private Expectation() {}

    static void tell(Turn turn) {
        long within = withinMillis(turn);
        long before = turn.looksOftenUntilMillis;
        long until = within == 0 ? 0 : Math.min(asks(turn) ? Long.MAX_VALUE : before, turn.now + within);
        if (until == before) return;
        turn.looksOftenUntilMillis = until;
        turn.act(new Action.LookOften(until));
    }

    /** How soon the awaited change should show after it was asked for; 0 if none is awaited. */
    private static long withinMillis(Turn turn) {
        var seen = turn.observed;
        if (turn.operation.isPromotion()) return PROMOTED_WITHIN_MILLIS;
        if (turn.operation.restarting()) return seen.phase() == Phase.STOPPING ? 0 : STOPPING_WITHIN_MILLIS;
        if (turn.leaving.stage().shutsDown()) return Stage.SHUTTING_DOWN.limit.millis();
        if (turn.leaving.stage() == Stage.DRAINING) return turn.patienceMillis;
        boolean connects = turn.gate.following().isAfter(Timeline.NONE) && !seen.streaming();
        if (connects || !turn.sync.isKnown()) return READY_WITHIN_MILLIS;
        boolean flushes = turn.handover().isPresent() || !turn.syncing.reached();
        return seen.isPrimary() && flushes ? CONFIRMED_WITHIN_MILLIS : 0;
    }

    /**
     * Whether this step asks for a change. A repeated action does not count: its change is late, and may never come.
     */
    private static boolean asks(Turn turn) {
        for (var action : turn.actions()) {
            boolean asks = switch (action) {
                case Action.Restart _, Action.Follow _, Action.FlushWal _, Action.ShutDown _ -> true;
                case Action.Promote _ -> !turn.wasPromoting();
                case Action.HoldWrites(var untilMillis) -> untilMillis > 0;
                case Action.SetSync(_, var again) -> !again;
                default -> false;
            };
            if (asks) return true;
        }
        return false;
    }
}
