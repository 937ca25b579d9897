package pgreplica.raft;

import java.util.Optional;
import pgreplica.base.Term;
import pgreplica.base.VoterId;

/**
 * The state that a voter must remember for ever: the newest term it knows, and whom it voted for in it.
 *
 * @param promisedMillis how long the longest promise to a leader lasts that may still run: a node that starts does not
 *                       know when it gave one, and may have other settings by now (A4)
 */
public record Ballot(Term term, Optional<VoterId> votedFor, long promisedMillis) {
    /** The ballot of a node that nobody has admitted yet. */
    public static final Ballot START = new Ballot(Term.ZERO, Optional.empty(), 0);

    Ballot inTerm(Term next) {
        return new Ballot(next, Optional.empty(), promisedMillis);
    }

    Ballot votingFor(VoterId candidate) {
        return new Ballot(term, Optional.of(candidate), promisedMillis);
    }

    Ballot promising(long millis) {
        return new Ballot(term, votedFor, millis);
    }
}
