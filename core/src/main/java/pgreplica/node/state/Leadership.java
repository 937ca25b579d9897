package pgreplica.node.state;

import pgreplica.base.Lsn;
import pgreplica.base.Term;

/**
 * What a node knows of its own leadership in one term. Proposals and requests of an earlier term are void.
 *
 * @param sinceMillis     since when this node leads in it; 0 while it does not
 * @param rule            the rule that decided last, so that a decision is logged once
 * @param appointing      this node proposed a reservation in this term: it appoints once
 * @param appointedMillis when it proposed that reservation; 0 before
 */
public record Leadership(Term term, long sinceMillis, Mandate mandate, int rule, String ruleText, boolean appointing,
        boolean recordingFork, long appointedMillis, Fetch fetch) {
    /** How far this node has come in fetching WAL from a standby, and when it last got on. */
    public record Fetch(Lsn flushed, Lsn replayed, long movedMillis) {
        public static final Fetch NONE = new Fetch(Lsn.ZERO, Lsn.ZERO, 0);
    }

    public static Leadership of(Term term, Mandate mandate) {
        return new Leadership(term, 0, mandate, 0, "", false, false, 0, Fetch.NONE);
    }

    public Leadership leading(long since) {
        return new Leadership(term, since, mandate, rule, ruleText, appointing, recordingFork, appointedMillis, fetch);
    }

    public Leadership withRule(int id, String text) {
        return new Leadership(term, sinceMillis, mandate, id, text, appointing, recordingFork, appointedMillis, fetch);
    }

    public Leadership proposing(boolean appointment, boolean fork) {
        return new Leadership(term, sinceMillis, mandate, rule, ruleText, appointment, fork, appointedMillis, fetch);
    }

    public Leadership appointedAt(long now) {
        return new Leadership(term, sinceMillis, mandate, rule, ruleText, true, false, now, fetch);
    }

    public Leadership with(Mandate next) {
        return new Leadership(term, sinceMillis, next, rule, ruleText, appointing, recordingFork, appointedMillis,
                fetch);
    }

    public Leadership with(Fetch progress) {
        return new Leadership(term, sinceMillis, mandate, rule, ruleText, appointing, recordingFork,
                appointedMillis, progress);
    }

    public boolean hasBegunFetch() {
        return fetch.movedMillis() != 0;
    }
}
