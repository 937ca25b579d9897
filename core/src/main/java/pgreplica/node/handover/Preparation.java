package pgreplica.node.handover;

import pgreplica.base.Division;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.SharedNumbers;
import pgreplica.node.facts.SwitchoverTarget;
import pgreplica.node.leader.Leading;
import pgreplica.node.message.Action;
import pgreplica.node.state.Progress;
import pgreplica.node.state.Progress.Stage;
import pgreplica.node.state.Turn;

/**
 * The first step of a planned handover does, while clients still write, what they would otherwise wait for: a
 * checkpoint shortens that of the shutdown, and the target replays what it has received.
 */
public final class Preparation {
    /** The handover goes on after this, ready or not. The host's PGR_PREPARATION_MS is the same. */
    public static final long WITHIN_MILLIS = SharedNumbers.Millis.PREPARATION;
    /** During a longer checkpoint clients may have changed enough for another long one. */
    private static final long SHORT_CHECKPOINT_MILLIS = 300;

    private Preparation() {}

    static void begin(Turn turn, NodeId target) {
        Leading.leave(turn, target);
        turn.planned = turn.planned.with(Progress.of(Stage.CHECKPOINTS, turn.now));
        if (ails(turn)) advance(turn);
        else turn.act(new Action.Checkpoint());
    }

    /** Another checkpoint follows as long as they are long, and get shorter. */
    public static void checkpointed(Turn turn) {
        var progress = turn.planned.progress();
        if (progress.stage() != Stage.CHECKPOINTS) return;
        long took = turn.now - progress.sinceMillis();
        if (took > SHORT_CHECKPOINT_MILLIS && took + Division.quotient(took, 2) < progress.checkpointMillis()) {
            turn.planned = turn.planned.with(new Progress(Stage.CHECKPOINTS, turn.now, took, Lsn.ZERO));
            turn.act(new Action.Checkpoint());
        } else {
            turn.planned = turn.planned.with(Progress.of(Stage.AWAITS_REPLAY, turn.now));
        }
    }

    static void advance(Turn turn) {
        var progress = turn.planned.progress();
        if (turn.leadership.leaving().isEmpty()) {
            if (!progress.shutsDown()) turn.planned = turn.planned.with(Progress.NONE);
            return;
        }
        if (!progress.prepares()) return;
        var target = turn.leadership.leaving().get().target();
        boolean ready = progress.stage() == Stage.AWAITS_REPLAY && !replaysLate(turn, target);
        if (!ready && !ails(turn) && turn.now < dueMillis(turn)) return;
        if (!ready && !ails(turn)) {
            turn.log((progress.stage() == Stage.CHECKPOINTS ? "the checkpoint here" : "replay on " + target)
                    + " takes long; the handover goes on, and writes may pause for longer than usual");
        }
        turn.planned = turn.planned.with(ails(turn) ? Progress.NONE : Progress.of(Stage.PREPARED, turn.now));
        turn.planned = turn.planned.gotOnAt(turn.now);
        Drain.begin(turn, target);
    }

    static long dueMillis(Turn turn) {
        if (!turn.planned.progress().prepares() || turn.leadership.leaving().isEmpty()) return Long.MAX_VALUE;
        return turn.leadership.leaving().get().sinceMillis() + WITHIN_MILLIS;
    }

    /** A server that ails may never end a checkpoint. It hands over without one, and ends afterwards. */
    private static boolean ails(Turn turn) {
        return !turn.observed.flags().ailment().isEmpty();
    }

    private static boolean replaysLate(Turn turn, NodeId target) {
        return SwitchoverTarget.obstacle(turn, target).isEmpty()
                && SwitchoverTarget.replaysLate(turn, turn.peer(target).status().get());
    }
}
