package pgreplica.node.handover;

import pgreplica.node.leader.Leading;
import pgreplica.node.message.Action;
import pgreplica.node.state.Leaving.Draining;
import pgreplica.node.state.Leaving.HandingOver;
import pgreplica.node.state.Leaving.Sending;
import pgreplica.node.state.Stage;
import pgreplica.node.state.Turn;

/**
 * The second step of a planned handover: open transactions may end, while new ones wait at their first write. The fence
 * stays open meanwhile, so no guarantee depends on which sessions the host holds back.
 */
public final class Drain {
    /** A handover is given up three election timeouts after the fence has closed, so the hold outlasts it. */
    private static final long HOLD_TIMEOUTS = 4;

    private Drain() {}

    static void begin(Turn turn, HandingOver handover) {
        Leading.noteTried(turn, handover.target());
        long until = turn.now + turn.patienceMillis + HOLD_TIMEOUTS * turn.settings.electionTimeoutMillis();
        Stages.getOn(turn, handover, turn.patienceMillis == 0 ? Sending.holding(0) : new Draining(until));
    }

    public static void told(Turn turn, int patienceMillis, boolean drained) {
        turn.patienceMillis = patienceMillis;
        if (drained && turn.leaving.stage() == Stage.DRAINING) end(turn);
    }

    static void endIfDue(Turn turn) {
        if (turn.leaving.stage() != Stage.DRAINING || !Stages.isOverdue(turn, turn.leaving)) return;
        turn.log("transactions are still open after pg_replica.handover_patience; the switchover goes on without them");
        end(turn);
    }

    /** The fence closes in this step, and the time limits of the handover count from now. */
    private static void end(Turn turn) {
        Stages.enter(turn, turn.handover().get().at(Sending.holding(turn.leaving.holdsUntilMillis()), turn.now));
    }

    /**
     * Sessions wait for as long as the handover can still be given up, and then meet the fence. This comes after
     * {@link Lease#openOrClose}: if the primary goes on, they must find the fence open again.
     */
    public static void holdOrRelease(Turn turn) {
        boolean decided = !turn.raft.isLeader() || turn.raft.released();
        if (decided && turn.leaving instanceof HandingOver handover && handover.holdsUntilMillis() != 0)
            Stages.enter(turn, handover.at(Sending.holding(0), handover.sinceMillis()));
        if (turn.holdChanged()) turn.act(new Action.HoldWrites(turn.leaving.holdsUntilMillis()));
    }
}
