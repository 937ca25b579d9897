package pgreplica.node;

/** Asks the host to stop the WAL here from growing, or to make it durable. */
final class OwnWal {
    private OwnWal() {}

    static void seal(Turn turn) {
        if (turn.gate.requested().isPresent() && turn.gate.requested().get().equals(turn.term())
                && turn.gate.sealed().isEmpty())
            return; // Asked already; the answer is on its way.
        turn.gate = turn.gate.closing(turn.term());
        turn.act(new Action.Seal(turn.term()));
    }

    /** Flushes WAL, unless the disk takes no writes: a failed flush of WAL would end the server. */
    static void flushWal(Turn turn) {
        if (!turn.observed.flags().probeFailed()) turn.act(new Action.FlushWal());
    }
}
