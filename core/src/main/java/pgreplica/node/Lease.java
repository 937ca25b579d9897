package pgreplica.node;

/** Opens and closes this node's fence: the one place that decides whether writes are possible here (P2). */
final class Lease {
    private Lease() {}

    static void openOrClose(Turn turn) {
        String obstacle = Primary.obstacleToWrites(turn);
        // A lease that has run out is not closed while this node leads: backends wait for its renewal, and a closed
        // fence would refuse them.
        boolean late = obstacle.equals(Primary.LEASE_RAN_OUT) && turn.lastSent.leaseUntilMillis > 0;
        if (obstacle.isEmpty() || late) set(turn, turn.raft.leaseUntilMillis(), "");
        else close(turn, Membership.forPeople(turn, obstacle));
    }

    /** This node votes, or leads no more. If its lease had run out by then, that is what people need to know. */
    static void closeForOthers(Turn turn) {
        boolean ranOut = turn.lastSent.leaseUntilMillis > 0 && turn.lastSent.leaseUntilMillis <= turn.now;
        close(turn, ranOut ? Primary.LEASE_RAN_OUT : "another node may become primary");
    }

    static void close(Turn turn, String why) {
        set(turn, 0, why);
    }

    private static void set(Turn turn, long untilMillis, String why) {
        var told = turn.lastSent;
        boolean quorum = Quorum.decides(turn);
        if (told.leaseUntilMillis == untilMillis && told.leaseWhy.equals(why) && told.leaseQuorum == quorum) return;
        // A lease expires by itself, but the host also needs the reason, which it shows to refused clients.
        turn.act(new Action.SetLease(untilMillis, turn.term(), why, quorum));
        told.leaseQuorum = quorum;
        told.closedSeen = told.closedSeen && untilMillis == 0;
        boolean wasOpen = told.leaseUntilMillis > 0;
        if (wasOpen && untilMillis == 0) turn.log("writes are refused here: " + why);
        if (!wasOpen && untilMillis > 0) turn.log("writes are accepted here on timeline " + turn.observed.timeline());
        told.leaseUntilMillis = untilMillis;
        told.leaseWhy = why;
    }
}
