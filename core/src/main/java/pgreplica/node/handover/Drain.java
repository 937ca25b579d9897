package pgreplica.node.handover;

import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.node.leader.Leading;
import pgreplica.node.message.Action;
import pgreplica.node.state.Leaving;
import pgreplica.node.state.Turn;

/**
 * The second step of a planned handover: open transactions may end, while new ones wait at their first write. The fence
 * stays open meanwhile, so no guarantee depends on which sessions the host holds back.
 */
public final class Drain {
    /** A handover is given up three election timeouts after the fence has closed, so the hold outlasts it. */
    private static final long HOLD_TIMEOUTS = 4;

    private Drain() {}

    static void begin(Turn turn, NodeId target) {
        Leading.leave(turn, target);
        int patience = turn.planned.patienceMillis();
        if (patience == 0) return;
        long until = turn.now + patience + HOLD_TIMEOUTS * turn.settings.electionTimeoutMillis();
        turn.planned = turn.planned.withHold(until, true);
    }

    public static void told(Turn turn, int patienceMillis, boolean drained) {
        turn.planned = turn.planned.withPatience(patienceMillis);
        if (drained && isUnderWay(turn)) end(turn);
    }

    static void endIfDue(Turn turn) {
        if (turn.now < dueMillis(turn)) return;
        turn.log("transactions are still open after pg_replica.handover_patience; the handover goes on without them");
        end(turn);
    }

    static long dueMillis(Turn turn) {
        if (!isUnderWay(turn)) return Long.MAX_VALUE;
        return turn.leadership.leaving().get().sinceMillis() + turn.planned.patienceMillis();
    }

    private static boolean isUnderWay(Turn turn) {
        return turn.planned.drains() && turn.leadership.leaving().isPresent();
    }

    /** The fence closes in this step, and the time limits of the handover count from now. */
    private static void end(Turn turn) {
        turn.planned = turn.planned.withHold(turn.planned.holdsUntilMillis(), false);
        Leading.goOnLeaving(turn, new Leaving(turn.leadership.leaving().get().target(), turn.now, Lsn.ZERO));
    }

    /**
     * Sessions wait for as long as the handover can still be given up, and then meet the fence. This comes after
     * {@link Lease#openOrClose}: if the primary goes on, they must find the fence open again.
     */
    public static void holdOrRelease(Turn turn) {
        boolean undecided = turn.leadership.leaving().isPresent() && turn.raft.isLeader() && !turn.raft.released()
                && !turn.planned.progress().shutsDown();
        if (!undecided && turn.planned.holdsUntilMillis() != 0) turn.planned = turn.planned.withHold(0, false);
        if (turn.holdChanged()) turn.act(new Action.HoldWrites(turn.planned.holdsUntilMillis()));
    }
}
