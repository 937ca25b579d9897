package pgreplica.node.server;

import pgreplica.base.NodeId;
import pgreplica.node.facts.FollowedCluster;
import pgreplica.node.facts.Primary;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event.AttemptFailed;
import pgreplica.node.message.Event.Reached;
import pgreplica.node.message.Event.Refusal;
import pgreplica.node.message.Event.Work;
import pgreplica.node.state.Turn;

/**
 * Decides what is tried after a rewind or clone has failed. The event has all that is counted, so a voter child that
 * was started anew answers the same.
 */
public final class Rejoining {
    private static final int MOST_REWINDS = 2;
    private static final int MOST_LOST = 3;
    /** Some minutes for an operator. */
    private static final int MOST_DENIED = 20;
    private static final long LONGEST_PAUSE_MILLIS = 60_000;
    /** To ask again costs little, and an operator who has mended something looks at what happens. */
    private static final long LONGEST_REFUSED_PAUSE_MILLIS = 10_000;

    private Rejoining() {}

    public static void failed(Turn turn, AttemptFailed failed) {
        turn.act(next(turn, failed));
    }

    private static Action.TryAgain next(Turn turn, AttemptFailed failed) {
        if (failed.reached() == Reached.COPIED) return afterFailure(turn, failed, failed.source());
        if (!failed.standby().isEmpty()) {
            turn.log("pg_replica takes the copy from node \"" + failed.source() + "\", because node \""
                    + failed.standby() + "\" did not give one");
            return again(failed, failed.source(), failed.refusals(), 0);
        }
        String source = source(turn, failed);
        boolean moved = !source.equals(failed.source());
        var refusal = isKnown(turn, failed.source()) ? failed.refusal() : Refusal.LOST;
        int refusals = moved ? 0 : more(failed.refusals());
        if (failed.reached() == Reached.NOTHING) {
            // The next primary may need this data, or may let it follow as it is: only a leader can tell.
            if (moved) return giveUp(turn, failed, "is not the primary any more");
            boolean inVain = refusal != Refusal.NONE && refusals >= (refusal == Refusal.LOST ? MOST_LOST : MOST_DENIED);
            if (inVain) return giveUp(turn, failed, "takes no connection for it");
        }
        if (moved) turn.log("pg_replica goes on with its work from node \"" + source + "\", which is the primary now");
        boolean refused = refusal != Refusal.NONE && failed.reached() != Reached.HALF_REWOUND;
        return refused ? again(failed, source, refusals, pause(refusals, LONGEST_REFUSED_PAUSE_MILLIS))
                : afterFailure(turn, failed, source);
    }

    /** Data that is half rewound can only be replaced, and a rewind that has failed twice will not do better. */
    private static Action.TryAgain afterFailure(Turn turn, AttemptFailed failed, String source) {
        var work = failed.work();
        int failures = more(failed.failures());
        boolean halfWay = failed.reached() == Reached.HALF_REWOUND;
        if (work == Work.REWIND && failed.reached() != Reached.COPIED && (halfWay || failures >= MOST_REWINDS)) {
            turn.log("pg_replica clones this node, because rewinding it failed "
                    + (halfWay ? "half-way" : "repeatedly"));
            work = Work.CLONE;
            failures = 1;
        }
        return new Action.TryAgain(failed.attemptId(), work, source, failures, 0,
                pause(failures, LONGEST_PAUSE_MILLIS));
    }

    /** The primary. A voter child that has just started knows only of earlier ones, and keeps the source it has. */
    private static String source(Turn turn, AttemptFailed failed) {
        if (!turn.knowsWhatWasDecided()) return failed.source();
        String primary = FollowedCluster.isFollowed(turn) ? FollowedCluster.PRIMARY.name()
                : Primary.node(turn).map(NodeId::name).orElse("");
        return primary.isEmpty() ? failed.source() : primary;
    }

    /** A source that was taken out of the cluster since is as good as gone. */
    private static boolean isKnown(Turn turn, String source) {
        for (var listed : turn.settings.listed()) {
            if (listed.node().name().equals(source)) return true;
        }
        return source.equals(FollowedCluster.PRIMARY.name());
    }

    private static Action.TryAgain again(AttemptFailed failed, String source, int refusals, long afterMillis) {
        return new Action.TryAgain(failed.attemptId(), failed.work(), source, failed.failures(), refusals, afterMillis);
    }

    private static Action.TryAgain giveUp(Turn turn, AttemptFailed failed, String why) {
        turn.log("pg_replica gives up its work, because node \"" + failed.source() + "\" " + why
                + "; the server starts with the data that it has, and is told by the cluster what to do");
        return new Action.TryAgain(failed.attemptId(), Work.NONE, "", 0, 0, 0);
    }

    private static int more(int count) {
        return count == Integer.MAX_VALUE ? count : count + 1;
    }

    /** One second, and twice as long after each further attempt (P10). */
    private static long pause(int attempts, long longestMillis) {
        return Math.min(longestMillis, 1000L << Math.min(Math.max(attempts - 1, 0), 6));
    }
}
