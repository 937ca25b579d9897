package pgreplica.node.handover;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import pgreplica.base.Division;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.SharedNumbers;
import pgreplica.node.facts.SwitchoverTarget;
import pgreplica.node.facts.Texts;
import pgreplica.node.leader.Leading;
import pgreplica.node.message.Action;
import pgreplica.node.message.Format;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.state.Progress;
import pgreplica.node.state.Progress.Stage;
import pgreplica.node.state.Turn;

/**
 * The first step of a planned handover does, while clients still write, what they would otherwise wait for: a
 * checkpoint shortens that of the shutdown, and the standbys that the next primary needs replay what they have
 * received.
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
        if (ails(turn)) {
            advance(turn);
            return;
        }
        turn.act(new Action.Checkpoint());
        for (var node : awaited(turn, target)) askToCatchUp(turn, node);
    }

    private static void askToCatchUp(Turn turn, NodeId node) {
        if (turn.peer(node).format() >= Format.SECOND) turn.send(node, new PeerMessage.CatchUp());
    }

    /** The leader repeats its request with each status from here, so it lapses soon after the preparation. */
    public static void catchUp(Turn turn, NodeId from) {
        if (!turn.leaderNode().equals(Optional.of(from))) return;
        turn.act(new Action.HurryReplay(turn.now + 2L * turn.settings.electionTimeoutMillis()));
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
        var awaited = awaited(turn, target);
        for (var node : awaited) {
            if (turn.peer(node).heardAtMillis() == turn.now) askToCatchUp(turn, node);
        }
        boolean ready = progress.stage() == Stage.AWAITS_REPLAY && awaited.isEmpty();
        if (!ready && !ails(turn) && turn.now < dueMillis(turn)) return;
        if (!ready && !ails(turn)) {
            turn.log(
                    (progress.stage() == Stage.CHECKPOINTS ? "the checkpoint here" : "replay on " + Texts.list(awaited))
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
        return turn.observed.flags().ails();
    }

    /**
     * The standbys whose replay lag clients would wait for: the target, and the members of the sync set if too few of
     * them could confirm its commits. A standby confirms nothing before it has replayed up to the fork.
     */
    private static List<NodeId> awaited(Turn turn, NodeId target) {
        var late = new ArrayList<NodeId>();
        int missing = turn.cluster.sync().standbys();
        for (var member : turn.cluster.sync().members()) {
            var node = member.node();
            if (node.equals(target) || !streams(turn, node)) continue;
            if (replaysLate(turn, node)) late.add(node);
            else missing--;
        }
        if (missing <= 0) late.clear();
        if (streams(turn, target) && replaysLate(turn, target)) late.add(target);
        return late;
    }

    private static boolean streams(Turn turn, NodeId node) {
        var peer = turn.peer(node);
        return peer.isFresh(turn.now, turn.settings.electionTimeoutMillis()) && peer.status().get().streaming();
    }

    private static boolean replaysLate(Turn turn, NodeId node) {
        return SwitchoverTarget.replaysLate(turn, turn.peer(node).status().get());
    }
}
