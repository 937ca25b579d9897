package pgreplica.node.consensus;

import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.node.message.Action;
import pgreplica.node.state.Turn;

/** Asks the host to stop the WAL here from growing, or to make it durable. */
public final class OwnWal {
    private OwnWal() {}

    public static void seal(Turn turn) {
        if (turn.gate.requested().isPresent() && turn.gate.requested().get().equals(turn.term())
                && turn.gate.sealed().isEmpty())
            return; // Asked already; the answer is on its way.
        turn.gate = turn.gate.closing(turn.term());
        turn.act(new Action.Seal(turn.term()));
    }

    public static void sealed(Turn turn, boolean inTime) {
        turn.gate = turn.gate.closed(turn.term(), inTime);
    }

    public static void openTo(Turn turn, NodeId upstream, Timeline timeline) {
        turn.gate = turn.gate.openTo(upstream, timeline, turn.term());
    }

    /** Flushes WAL, unless the disk takes no writes: a failed flush of WAL would end the server. */
    public static void flushWal(Turn turn) {
        if (!turn.observed.flags().probeFailed()) turn.act(new Action.FlushWal());
    }
}
