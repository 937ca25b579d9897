package pgreplica.node.handover;

import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.node.facts.FollowedCluster;
import pgreplica.node.facts.NextQuorum;
import pgreplica.node.leader.RequiredWalChange;
import pgreplica.node.state.Leaving;
import pgreplica.node.state.Leaving.HandingOver;
import pgreplica.node.state.Stage;
import pgreplica.node.state.Turn;

/**
 * Checkpoints and lag grow with the database. Where waiting for them costs clients nothing, the time limit of a stage
 * counts from its last progress.
 */
public final class Progress {
    private Progress() {}

    /** The checkpoint of the preparation, or the shutdown, has done more of its work. */
    public static void seen(Turn turn) {
        if (!(turn.leaving instanceof HandingOver handover)) return;
        if (handover.stage() == Stage.CHECKPOINTING) made(turn, handover, handover.step());
        if (handover.step() instanceof Leaving.ShuttingDown step && pauseLastsUntilReturn(turn, step))
            Stages.getOn(turn, handover, handover.step());
    }

    /**
     * Whether the next primary can commit only when this node is back as its standby. Cutting the shutdown short would
     * then add a recovery or a rewind to the pause.
     */
    private static boolean pauseLastsUntilReturn(Turn turn, Leaving.ShuttingDown step) {
        return !Stages.goesToOtherSite(turn) && (step.tooFewStreams() || NextQuorum.needsThisNode(turn));
    }

    /** A stop cannot stay the primary, so the time for storing where its WAL ends does not count against it. */
    public static void stored(Turn turn) {
        if (turn.leaving instanceof HandingOver handover && handover.stopWaits() && handover.stage() == Stage.SENDING)
            Stages.getOn(turn, handover, handover.step());
    }

    /** The preparation has made progress. That renews its time limit, unless the primary has to leave soon. */
    static void made(Turn turn, HandingOver handover, Leaving.Step next) {
        boolean failsCheck = turn.health.failingSinceMillis() != 0 && turn.health.passedAtMillis() != 0;
        // A supervisor kills a server that does not stop, often after 30 s.
        boolean urgent = handover.stopWaits() || failsCheck || RequiredWalChange.isLossAccepted(turn);
        Stages.enter(turn, handover.at(next, urgent ? handover.sinceMillis() : turn.now));
    }

    static Lsn received(Turn turn, NodeId target) {
        if (Stages.goesToOtherSite(turn)) return FollowedCluster.confirmed(turn);
        return turn.peer(target).reached().on(turn.observed.timeline()).max(LastPosition.confirmed(turn, target));
    }
}
