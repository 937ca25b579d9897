package pgreplica.node.handover;

import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.node.facts.FollowedCluster;
import pgreplica.node.leader.RequiredWalChange;
import pgreplica.node.state.Leaving;
import pgreplica.node.state.Leaving.HandingOver;
import pgreplica.node.state.Leaving.StopWaiting;
import pgreplica.node.state.Stage;
import pgreplica.node.state.Turn;

/** Checkpoints, lag and the shutdown grow with the database, so their time limits count from their last progress. */
public final class Progress {
    private Progress() {}

    /** Writes pause during the shutdown, so it is not waited for if it has the preparation's checkpoint left to do. */
    public static void seen(Turn turn, boolean checkpointPending) {
        var stage = checkpointPending ? Stage.CHECKPOINTING : Stage.SHUTTING_DOWN;
        if (turn.leaving instanceof HandingOver handover && handover.stage() == stage)
            made(turn, handover, handover.step());
    }

    /** A stop cannot stay the primary, so the time for storing where its WAL ends does not count against it. */
    public static void stored(Turn turn) {
        if (turn.leaving instanceof HandingOver handover && handover.stopWaits() && handover.stage() == Stage.SENDING)
            Stages.getOn(turn, handover, handover.step());
    }

    static void made(Turn turn, HandingOver handover, Leaving.Step next) {
        long latest = deadlineMillis(turn, handover) - handover.stage().limit.millis();
        if (turn.now <= latest) Stages.getOn(turn, handover, next);
        else Stages.enter(turn, handover.at(next, Math.max(latest, handover.sinceMillis())));
    }

    /** Progress extends no time limit beyond this moment. */
    private static long deadlineMillis(Turn turn, HandingOver handover) {
        boolean failsCheck = turn.health.failingSinceMillis() != 0 && turn.health.passedAtMillis() != 0;
        if (failsCheck || RequiredWalChange.isLossAccepted(turn)) return 0;
        if (!(handover.stop() instanceof StopWaiting stop)) return Long.MAX_VALUE;
        // A stop may be killed, and sending the commits comes before sparing this node a recovery.
        long unsent = turn.observed.flushed().bytesAfter(received(turn, handover.target()));
        return unsent > turn.settings.nearBytes() ? 0 : stop.deadlineMillis();
    }

    static Lsn received(Turn turn, NodeId target) {
        if (Stages.goesToOtherSite(turn)) return FollowedCluster.confirmed(turn);
        return turn.peer(target).reached().on(turn.observed.timeline()).max(LastPosition.confirmed(turn, target));
    }
}
