package pgreplica.raft;

/**
 * Which of the two lengths a leader's lease has (decision 39). A new primary has to sit the lease out, so it is short
 * while clients commit. At other times it is long, so that the nodes wake up less often.
 *
 * @param shortUntilMillis a message that is sent later asks for a long promise. Any other may have asked for a short
 *                         one, so its answer gives a short lease
 * @param longUntilMillis  until then the lease stays long although clients commit, because answers came late
 */
public record Pace(long shortUntilMillis, long longUntilMillis) {
    static final Pace LONG = new Pace(0, 0);

    /** The times that hold for a message that is sent at this moment. */
    RaftSettings at(long sentAtMillis, RaftSettings settings) {
        return sentAtMillis <= shortUntilMillis ? settings.shortened() : settings;
    }

    Pace shortened(long nowMillis, long forMillis) {
        return nowMillis < longUntilMillis ? this : new Pace(nowMillis + forMillis, longUntilMillis);
    }

    /** The present millisecond stays short: a message of it may have left already. */
    Pace lengthened(long nowMillis, long forMillis) {
        return new Pace(Math.min(shortUntilMillis, nowMillis), Math.max(longUntilMillis, nowMillis + forMillis));
    }
}
