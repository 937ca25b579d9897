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

    /** Check quorum (B5): whether a majority has answered lately. */
    static boolean hearsMajority(Turn turn, Role.Leader leader) {
        long heardAt = Math.max(leader.sinceMillis(), majoritySentAt(turn, leader));
        return turn.nowMillis < heardAt + turn.state.settings().silenceMillis();
    }

    /** A lease only grows within a term, and never comes back once it was released (A6). */
    static void renew(Turn turn) {
        if (!(turn.state.role() instanceof Role.Leader leader) || leader.released()) return;
        long sentAt = majoritySentAt(turn, leader);
        long until = sentAt + leader.pace().at(sentAt, turn.state.settings()).leaseMillis();
        if (until > leader.leaseUntilMillis()) turn.state = turn.state.withRole(leader.withLease(until));
    }

    /**
     * Asks for short promises for two election timeouts. The first round of a term always asks for long ones: they
     * cover late answers to what this node sent in an earlier term. Of fewer than three voters none can take over.
     */
    static void shorten(Turn turn) {
        if (!(turn.state.role() instanceof Role.Leader leader) || !turn.state.committedOwnTerm()) return;
        if (turn.state.configuration().voters().size() < 3) return;
        var pace = leader.pace().shortened(turn.nowMillis, 2 * turn.state.settings().electionTimeoutMillis());
        turn.state = turn.state.withRole(leader.withPace(pace));
    }

    /**
     * Goes back to the long lease where the short one would run out again and again: between far sites, or on an
     * overloaded machine. Called for each answer, before it renews the lease.
     *
     * @param before the leader before it noted the answer
     */
    static void lengthenIfLate(Turn turn, Role.Leader before) {
        if (!(turn.state.role() instanceof Role.Leader leader)) return;
        var settings = turn.state.settings();
        long sentAt = majoritySentAt(turn, leader);
        boolean slow = sentAt > majoritySentAt(turn, before)
                && 2 * (turn.nowMillis - sentAt) > settings.shortened().leaseMillis();
        boolean ranOut = leader.leaseUntilMillis() > 0 && leader.leaseUntilMillis() <= turn.nowMillis;
        if (!slow && !ranOut) return;
        var pace = leader.pace().lengthened(turn.nowMillis, (ranOut ? 10 : 1) * settings.electionTimeoutMillis());
        turn.state = turn.state.withRole(leader.withPace(pace));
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
     * Stores the length of the longest running promise, for a restart. It is never less than this voter's own setting
     * asks for, so it changes only if leaders have other settings, and not with the length of their lease.
     */
    private static void remember(Turn turn, VoterId leader, long millis) {
        var ballot = turn.state.ballot();
        var promises = turn.state.promises();
        long least = Math.max(millis, turn.state.settings().promiseMillis());
        boolean longerRuns = promises.toOthersUntilMillis(leader.node(), Optional.empty()) > turn.nowMillis
                || promises.toUntilMillis(leader.node()) > turn.nowMillis + least;
        long longest = longerRuns ? Math.max(least, ballot.promisedMillis()) : least;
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
