package pgreplica.raft;

import java.util.Optional;
import pgreplica.base.VoterId;

/**
 * How long a leader may count on being the only one. The lease counts from the sending of what a majority answered;
 * each of those voters promises longer, counted from the receipt. So the promise covers the lease.
 */
final class Lease {
    private Lease() {}

    /** The time at which the newest round was sent that a majority of the newest configuration has answered. */
    static long majoritySentAt(Turn turn, Role.Leader leader) {
        var configuration = turn.state.configuration();
        var sent = new long[configuration.voters().size()];
        int n = 0;
        for (var voter : configuration.voters()) {
            var progress = leader.progress().get(voter);
            long answered = progress == null ? Progress.NEVER : progress.answeredSentAtMillis();
            sent[n++] = voter.equals(turn.state.self()) ? turn.nowMillis : answered;
        }
        return configuration.reachedByMajority(sent);
    }

    /** Check quorum (B5): whether a majority has answered within an election timeout. */
    static boolean hearsMajority(Turn turn, Role.Leader leader) {
        long heardAt = Math.max(leader.sinceMillis(), majoritySentAt(turn, leader));
        return turn.nowMillis < heardAt + turn.state.settings().electionTimeoutMillis();
    }

    /** A lease only grows within a term, and never comes back once it was released (A6). */
    static void renew(Turn turn) {
        if (!(turn.state.role() instanceof Role.Leader leader) || leader.released()) return;
        long until = majoritySentAt(turn, leader) + turn.state.settings().leaseMillis();
        if (until > leader.leaseUntilMillis()) turn.state = turn.state.withRole(leader.withLease(until));
    }

    /**
     * A voter that answers its leader lets nobody else lead, itself included, for as long as that leader's lease needs
     * it.
     */
    static void promise(Turn turn, VoterId leader, long millis) {
        remember(turn, leader, millis);
        long until = turn.nowMillis + millis;
        turn.state = turn.state.withPromises(turn.state.promises().extended(leader.node(), until, turn.state.term()));
        turn.state = turn.state.withDeadline(Math.max(turn.state.nextDeadlineMillis(), until));
    }

    /**
     * Stores the length of the longest running promise, for a restart. It changes only if leaders have other settings.
     */
    private static void remember(Turn turn, VoterId leader, long millis) {
        var ballot = turn.state.ballot();
        boolean othersRun = turn.state.promises().toOthersUntilMillis(leader.node(), Optional.empty()) > turn.nowMillis;
        long longest = othersRun ? Math.max(millis, ballot.promisedMillis()) : millis;
        if (longest != ballot.promisedMillis()) {
            turn.state = turn.state.withBallot(ballot.promising(longest), turn.state.role());
        }
    }

    /**
     * A leader shortens its stored promise itself, as no other node will; a long one would delay elections after a
     * start.
     */
    static void forgetLongPromise(Turn turn) {
        var state = turn.state;
        boolean over = state.promises().toOthersUntilMillis(state.self().node(), Optional.empty()) <= turn.nowMillis;
        if (over && state.ballot().promisedMillis() > state.settings().promiseMillis()) {
            turn.state = state.withBallot(state.ballot().promising(state.settings().promiseMillis()), state.role());
        }
    }
}
