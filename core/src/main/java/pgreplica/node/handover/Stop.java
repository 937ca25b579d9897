package pgreplica.node.handover;

import java.util.Optional;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.Primary;
import pgreplica.node.facts.SwitchoverTarget;
import pgreplica.node.message.Action;
import pgreplica.node.state.Planned.Stopping;
import pgreplica.node.state.Turn;

/**
 * A primary that an operator tells to stop hands over first. If that succeeds, the server stays down where it would
 * otherwise restart as a standby ({@link Shutdown}). If not, it stops as the operator has asked, after
 * {@link LastPosition}.
 */
public final class Stop {
    /**
     * The longest that a stop waits for a handover that does not get on, beyond {@code pg_replica.handover_patience}.
     */
    public static final long WITHIN_MILLIS = 5000;

    private Stop() {}

    public static void told(Turn turn) {
        if (turn.planned.stopping() == Stopping.NO) turn.planned = turn.planned.withStop(Stopping.WAITS, turn.now);
    }

    public static void advance(Turn turn) {
        if (!turn.planned.stopWaits() || turn.operation.restarting()) return;
        if (turn.planned.stopping() == Stopping.NOTES) {
            goOn(turn);
            return;
        }
        var obstacle = obstacle(turn);
        if (obstacle.isPresent()) {
            giveUp(turn, obstacle.get());
        } else if (turn.planned.stopping() == Stopping.WAITS) {
            turn.planned = turn.planned.withStop(Stopping.HANDS_OVER, turn.planned.stopAtMillis());
            if (turn.leadership.leaving().isPresent()) return;
            var target = SwitchoverTarget.best(turn).get();
            turn.log("the server is told to stop: handing over to " + target);
            Preparation.begin(turn, target);
        }
    }

    /** The preparation has a limit of its own. */
    public static long dueMillis(Turn turn) {
        if (turn.planned.progress().prepares()) return Long.MAX_VALUE;
        if (!turn.planned.stopWaits() || turn.operation.restarting()) return Long.MAX_VALUE;
        if (turn.planned.stopping() == Stopping.NOTES) return LastPosition.dueMillis(turn);
        return turn.planned.stopAtMillis() + turn.planned.patienceMillis() + WITHIN_MILLIS;
    }

    /** Why the stop does not wait any longer; empty if it does. The other nodes may be stopping at the same moment. */
    private static Optional<String> obstacle(Turn turn) {
        if (turn.now >= dueMillis(turn)) return Optional.of("it takes too long");
        if (!Membership.isMajorityWithout(turn, turn.self()))
            return Optional.of("the other nodes that answer are no majority");
        boolean begun = turn.planned.stopping() == Stopping.HANDS_OVER;
        if (Shutdown.hasFailed(turn)) return Optional.of("no other node has taken over");
        if (begun && isOutOfHand(turn) || turn.planned.progress().shutsDown()) return Optional.empty();
        if (!Primary.servesHere(turn)) return Optional.of("no primary serves here");
        if (turn.cluster.paused() && !isRequested(turn)) return Optional.of("automatic failover is paused");
        if (turn.leadership.leaving().isPresent())
            return Switchover.cannotTakeOver(turn, turn.leadership.leaving().get().target());
        if (begun) return Optional.of("it was given up");
        return SwitchoverTarget.best(turn).isPresent() ? Optional.empty() : Optional.of("no standby can take over");
    }

    /** Whether the handover that is under way is one that an operator has requested. */
    private static boolean isRequested(Turn turn) {
        for (var request : turn.requests.values()) {
            if (request.handsOver() && !request.isAutomatic()) return turn.leadership.leaving().isPresent();
        }
        return false;
    }

    /** Whether leadership is on its way to the target, or has left this node. */
    private static boolean isOutOfHand(Turn turn) {
        return !turn.raft.isLeader() || turn.raft.released() || turn.raft.handover().isPresent()
                || turn.planned.progress().shutsDown();
    }

    private static void giveUp(Turn turn, String why) {
        turn.log("the server stops without waiting for a handover: " + why);
        if (turn.leadership.leaving().isPresent() && !isOutOfHand(turn)) Switchover.stay(turn, "the server stops", "");
        turn.planned = turn.planned.withStop(Stopping.NOTES, turn.now);
        goOn(turn);
    }

    private static void goOn(Turn turn) {
        if (!isOutOfHand(turn) && LastPosition.advance(turn)) return;
        turn.planned = turn.planned.withStop(Stopping.GOES_ON, turn.planned.stopAtMillis());
        turn.act(new Action.GoOnStopping());
    }
}
