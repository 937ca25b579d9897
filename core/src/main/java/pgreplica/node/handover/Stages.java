package pgreplica.node.handover;

import static pgreplica.base.Invariant.check;

import pgreplica.base.NodeId;
import pgreplica.node.consensus.Requests;
import pgreplica.node.leader.Leading;
import pgreplica.node.message.Request;
import pgreplica.node.state.Leaving;
import pgreplica.node.state.Leaving.Cause;
import pgreplica.node.state.Leaving.HandingOver;
import pgreplica.node.state.Leaving.NotingEnd;
import pgreplica.node.state.Leaving.Staying;
import pgreplica.node.state.Leaving.StopWaiting;
import pgreplica.node.state.Leaving.Stopping;
import pgreplica.node.state.Leaving.WithoutHandover;
import pgreplica.node.state.Stage;
import pgreplica.node.state.Turn;

/** Moves {@link Leaving} from stage to stage, as the table in {@link Stage} allows. No other class changes it. */
public final class Stages {
    private Stages() {}

    /** One handover runs at a time, and none begins on a server that is on its way down. */
    static boolean mayBegin(Turn turn) {
        return turn.leaving instanceof WithoutHandover && turn.leaving.stage().next().contains(Stage.CHECKPOINTING);
    }

    static boolean goesToOtherSite(Turn turn) {
        return turn.leaving instanceof HandingOver handover && handover.cause() == Cause.OTHER_SITE;
    }

    static void begin(Turn turn, Cause cause, NodeId target, Leaving.Step first) {
        check(mayBegin(turn), "a handover may begin in this stage");
        Leading.noteTried(turn, target);
        enter(turn, new HandingOver(cause, target, turn.term(), first, turn.now, turn.leaving.stop()));
    }

    static void enter(Turn turn, Leaving next) {
        check(mayFollow(turn.leaving, next) && mayFollow(turn.leaving.stop(), next.stop()),
                "a primary leaves in the order of the stages");
        turn.leaving = next;
    }

    private static boolean mayFollow(Leaving before, Leaving next) {
        return next.stage() == before.stage() || before.stage().next().contains(next.stage());
    }

    /** The handover has made progress: its time limit counts from now, and so does that of a stop. */
    static void getOn(Turn turn, HandingOver handover, Leaving.Step step) {
        enter(turn, handover.at(step, turn.now));
        if (turn.leaving.stop() instanceof StopWaiting(_, var begun)) moveStop(turn, new StopWaiting(turn.now, begun));
    }

    static void moveStop(Turn turn, WithoutHandover next) {
        enter(turn, turn.leaving instanceof HandingOver handover ? handover.with(handover.cause(), next) : next);
    }

    static void giveUp(Turn turn) {
        check(turn.leaving.stage().canBeGivenUp, "a shutdown is not taken back");
        turn.leaving = turn.leaving.stop();
    }

    /** Whether leadership is on its way to the target, or has left this node. */
    static boolean isOutOfHand(Turn turn) {
        return !turn.raft.isLeader() || turn.raft.released() || turn.raft.handover().isPresent()
                || turn.leaving.stage().shutsDown();
    }

    /** Gives the handover up, and tells those who have asked for it. */
    static void stay(Turn turn, String why, String otherwise) {
        turn.log("switchover abandoned: " + why);
        boolean changesSite = goesToOtherSite(turn);
        giveUp(turn);
        Requests.answerAll(turn, it -> it.handsOver() || changesSite && it.asked() instanceof Request.FollowCluster,
                false, why + "; the primary goes on. Try again" + otherwise);
    }

    /** A handover ends with its term, unless the server shuts down for it. */
    public static void endWithTerm(Turn turn) {
        if (turn.leaving.stage().canBeGivenUp && turn.handover().isEmpty()) giveUp(turn);
    }

    /** When the time limit of the stage ends. */
    static long dueMillis(Turn turn, Leaving leaving) {
        var limit = leaving.stage().limit;
        long within = limit.millis() + limit.timeouts() * turn.settings.electionTimeoutMillis()
                + limit.patiences() * turn.patienceMillis;
        return switch (leaving) {
            case Staying _, Leaving.AwaitingSessions _, Stopping _ -> Long.MAX_VALUE;
            case StopWaiting(var since, _) -> since + within;
            case NotingEnd(var since, _) -> since + within;
            case HandingOver handover -> handover.sinceMillis() + within;
        };
    }

    static boolean isOverdue(Turn turn, Leaving leaving) {
        return turn.now >= dueMillis(turn, leaving);
    }
}
