package pgreplica.raft;

import static pgreplica.base.Invariant.check;

import pgreplica.base.Division;

/**
 * The times Raft works with. A promise outlasts the lease by the stated bound on clock rates, and a lease ends before
 * anybody else campaigns for want of heartbeats.
 *
 * @param silenceMillis how long a follower waits for a silent leader, and a leader for a silent majority: the election
 *                      timeout, or more. No lease or promise depends on it
 * @param votingMillis  how long a node that has voted waits for the result: the election timeout, or more
 */
public record RaftSettings(long electionTimeoutMillis, long heartbeatMillis, long leaseMillis, long promiseMillis,
        long silenceMillis, long votingMillis) {
    public RaftSettings {
        check(heartbeatMillis > 0, "heartbeats have an interval");
        check(leaseMillis > heartbeatMillis, "a lease outlasts the interval between heartbeats");
        check(promiseMillis >= leaseMillis, "a promise lasts at least as long as the lease it protects");
        check(electionTimeoutMillis > leaseMillis, "a lease ends before others campaign for want of heartbeats");
    }

    public RaftSettings(long electionTimeoutMillis, long heartbeatMillis, long leaseMillis, long promiseMillis) {
        this(electionTimeoutMillis, heartbeatMillis, leaseMillis, promiseMillis, electionTimeoutMillis,
                electionTimeoutMillis);
    }

    RaftSettings withSilence(long millis, long voting) {
        return new RaftSettings(electionTimeoutMillis, heartbeatMillis, leaseMillis, promiseMillis,
                Math.max(electionTimeoutMillis, millis), Math.max(electionTimeoutMillis, voting));
    }

    /**
     * The times of the short lease: ten heartbeats in an election timeout, and a lease of three. A lease below 300 ms
     * would gain nothing, because an election and a promotion take about as long.
     */
    RaftSettings shortened() {
        long heartbeat = Math.min(heartbeatMillis, Math.max(100, Division.quotient(electionTimeoutMillis, 10)));
        long lease = Math.min(leaseMillis, 3 * heartbeat);
        return new RaftSettings(electionTimeoutMillis, heartbeat, lease, Math.min(promiseMillis, promiseFor(lease)));
    }

    /** A promise is longer than the lease by 1 %, the stated bound on how much two clocks' rates may differ. */
    public static long promiseFor(long leaseMillis) {
        return leaseMillis + Division.quotient(leaseMillis, 100) + 1;
    }

    /** The time after which a request for a vote or pre-vote is repeated. */
    long askAgainMillis() {
        return Math.max(1, Division.quotient(electionTimeoutMillis, 20));
    }
}
