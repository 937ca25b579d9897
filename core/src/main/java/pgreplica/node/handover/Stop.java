package pgreplica.node.handover;

import java.util.Optional;
import pgreplica.base.Lsn;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.NextQuorum;
import pgreplica.node.facts.Primary;
import pgreplica.node.facts.SwitchoverTarget;
import pgreplica.node.message.Action;
import pgreplica.node.state.Leaving;
import pgreplica.node.state.Leaving.Cause;
import pgreplica.node.state.Leaving.HandingOver;
import pgreplica.node.state.Leaving.NotingEnd;
import pgreplica.node.state.Leaving.Staying;
import pgreplica.node.state.Leaving.StopWaiting;
import pgreplica.node.state.Leaving.Stopping;
import pgreplica.node.state.Turn;

/**
 * A primary that an operator tells to stop hands over first. If that succeeds, the server stays down where it would
 * otherwise restart as a standby ({@link Shutdown}). If not, it stops as the operator has asked, after
 * {@link LastPosition}.
 */
public final class Stop {
    private Stop() {}

    public static void awaitsSessions(Turn turn) {
        if (turn.leaving.stop() instanceof Staying) Stages.moveStop(turn, new Leaving.AwaitingSessions());
    }

    public static void told(Turn turn) {
        if (!turn.leaving.isToldToStop()) Stages.moveStop(turn, new StopWaiting(turn.now, false));
    }

    public static void advance(Turn turn) {
        if (turn.operation.restarting()) return;
        if (turn.leaving.stop() instanceof StopWaiting waiting) awaitHandover(turn, waiting);
        if (turn.leaving.stop() instanceof NotingEnd noting) goOn(turn, noting);
    }

    private static void awaitHandover(Turn turn, StopWaiting waiting) {
        var obstacle = obstacle(turn, waiting.handoverBegun());
        if (obstacle.isPresent()) {
            giveUp(turn, obstacle.get());
        } else if (!waiting.handoverBegun()) {
            Stages.moveStop(turn, new StopWaiting(waiting.sinceMillis(), true));
            if (turn.leaving instanceof HandingOver) return;
            var target = SwitchoverTarget.best(turn).get();
            turn.log("the server is told to stop: switching over to " + target);
            Preparation.begin(turn, Cause.STOP, target, true);
        }
    }

    /** The preparation has a limit of its own. */
    public static long dueMillis(Turn turn) {
        if (turn.leaving.stage().prepares() || turn.operation.restarting()) return Long.MAX_VALUE;
        return Stages.dueMillis(turn, turn.leaving.stop());
    }

    /** Why the stop does not wait any longer; empty if it does. The other nodes may be stopping at the same moment. */
    private static Optional<String> obstacle(Turn turn, boolean begun) {
        if (turn.now >= dueMillis(turn)) return Optional.of("it takes too long");
        // The handover's checkpoint can saturate a disk, and a node hears nothing while it waits for its own write.
        long silence = Math.max(turn.settings.electionTimeoutMillis(),
                begun ? turn.overload.late().silenceMillis() : 0);
        if (!Membership.isMajorityWithout(turn, turn.self(), silence))
            return Optional.of("the other nodes that answer are no majority");
        if (Shutdown.hasFailed(turn)) return Optional.of("no other node has taken over");
        if (begun && Stages.isOutOfHand(turn) || turn.leaving.stage().shutsDown()) return Optional.empty();
        if (Stages.goesToOtherSite(turn)) return Optional.empty();
        if (!Primary.servesHere(turn)) return Optional.of("no primary serves here");
        if (turn.cluster.paused() && !isRequested(turn)) return Optional.of("automatic failover is paused");
        if (turn.handover().isPresent()) {
            var target = turn.handover().get().target();
            boolean late = !Membership.answers(turn, target) && turn.peer(target).isFresh(turn.now, silence);
            return late ? Optional.empty() : Switchover.cannotTakeOver(turn, target);
        }
        if (begun) return Optional.of("it was given up");
        if (NextQuorum.needsThisNode(turn)) return Optional.of("no other node could commit without this one");
        return SwitchoverTarget.best(turn).isPresent() ? Optional.empty() : Optional.of("no standby can take over");
    }

    /** Whether the handover that is under way is one that an operator has requested. */
    private static boolean isRequested(Turn turn) {
        for (var request : turn.requests.values()) {
            if (request.handsOver() && !request.isAutomatic()) return turn.handover().isPresent();
        }
        return false;
    }

    private static void giveUp(Turn turn, String why) {
        turn.log("the server stops without waiting for a switchover: " + why);
        if (turn.handover().isPresent() && !Stages.isOutOfHand(turn)) Stages.stay(turn, "the server stops", "");
        Stages.moveStop(turn, new NotingEnd(turn.now, Lsn.ZERO));
    }

    private static void goOn(Turn turn, NotingEnd noting) {
        if (!Stages.isOutOfHand(turn) && LastPosition.advance(turn, noting)) return;
        Stages.moveStop(turn, new Stopping());
        turn.act(new Action.GoOnStopping());
        if (!Stages.isOutOfHand(turn)) LastPosition.noteForGood(turn);
    }
}
