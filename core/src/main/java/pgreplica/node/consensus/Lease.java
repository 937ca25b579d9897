package pgreplica.node.consensus;

import pgreplica.node.facts.Membership;
import pgreplica.node.facts.Primary;
import pgreplica.node.facts.Quorum;
import pgreplica.node.message.Action;
import pgreplica.node.state.NodeState.Fence;
import pgreplica.node.state.Turn;

/** Opens and closes this node's fence: the one place that decides whether writes are possible here (P2). */
public final class Lease {
    private Lease() {}

    public static void openOrClose(Turn turn) {
        var obstacle = Primary.obstacleToWrites(turn);
        // A lease that has run out is not closed while this node leads: backends wait for its renewal, and a closed
        // fence would refuse them.
        boolean late = obstacle == Primary.Obstacle.LEASE_RAN_OUT && turn.fence.untilMillis() > 0;
        if (obstacle == Primary.Obstacle.NONE || late) set(turn, turn.raft.leaseUntilMillis(), "");
        else close(turn, Primary.words(turn, obstacle, true));
    }

    /** This node votes, or leads no more. If its lease had run out by then, that is what people need to know. */
    static void closeForOthers(Turn turn) {
        boolean ranOut = turn.fence.untilMillis() > 0 && turn.fence.untilMillis() <= turn.now;
        close(turn, ranOut ? Membership.NO_MAJORITY : "another node may become primary");
    }

    public static void close(Turn turn, String why) {
        set(turn, 0, why);
    }

    /** The server was observed. If the fence is closed, every acknowledged commit is in that observation. */
    public static void noteObservation(Turn turn) {
        var told = turn.fence;
        turn.fence = new Fence(told.untilMillis(), told.why(), told.quorum(), told.untilMillis() == 0);
    }

    private static void set(Turn turn, long untilMillis, String why) {
        var told = turn.fence;
        boolean quorum = Quorum.decides(turn);
        if (told.untilMillis() == untilMillis && told.why().equals(why) && told.quorum() == quorum) return;
        // A lease expires by itself, but the host also needs the reason, which it shows to refused clients.
        turn.act(new Action.SetLease(untilMillis, turn.term(), why, quorum));
        turn.fence = new Fence(untilMillis, why, quorum, told.closedSeen() && untilMillis == 0);
        boolean wasOpen = told.untilMillis() > 0;
        if (wasOpen && untilMillis == 0) turn.log("writes are refused here: " + why);
        if (!wasOpen && untilMillis > 0) turn.log("writes are accepted here on timeline " + turn.observed.timeline());
    }
}
