package pgreplica.node.state;

import pgreplica.base.Lsn;
import pgreplica.base.Term;

/**
 * What a node knows of its own leadership in one term. Proposals and requests of an earlier term are void.
 *
 * @param sinceMillis     since when this node leads in it; 0 while it does not
 * @param toldToLead      the leader of the term before asked this node to take over
 * @param rule            the rule that decided last, so that a decision is logged once
 * @param appointing      this node proposed a reservation in this term: it appoints once
 * @param lossAllowed     an operator accepts that acknowledged commits may be lost, and waits for the answer
 * @param appointedMillis when it proposed that reservation; 0 before
 * @param lossAccepted    a running primary or an operator has accepted what a handover to this node loses
 */
public record Leadership(Term term, long sinceMillis, boolean toldToLead, int rule, String ruleText, boolean appointing,
        boolean recordingFork, boolean lossAllowed, long appointedMillis, boolean lossAccepted, Fetch fetch) {
    /** How far this node has come in fetching WAL from a standby, and when it last got on. */
    public record Fetch(Lsn flushed, Lsn replayed, long movedMillis) {
        public static final Fetch NONE = new Fetch(Lsn.ZERO, Lsn.ZERO, 0);
    }

    public static Leadership of(Term term, boolean toldToLead) {
        return new Leadership(term, 0, toldToLead, 0, "", false, false, false, 0, false, Fetch.NONE);
    }

    public Leadership leading(long since, boolean told) {
        return new Leadership(term, since, told, rule, ruleText, appointing, recordingFork, lossAllowed,
                appointedMillis, lossAccepted, fetch);
    }

    public Leadership withRule(int id, String text) {
        return new Leadership(term, sinceMillis, toldToLead, id, text, appointing, recordingFork, lossAllowed,
                appointedMillis, lossAccepted, fetch);
    }

    public Leadership proposing(boolean appointment, boolean fork) {
        return new Leadership(term, sinceMillis, toldToLead, rule, ruleText, appointment, fork, lossAllowed,
                appointedMillis, lossAccepted, fetch);
    }

    public Leadership appointedAt(long now) {
        return new Leadership(term, sinceMillis, toldToLead, rule, ruleText, true, false, lossAllowed, now,
                lossAccepted, fetch);
    }

    public Leadership allowing(boolean loss) {
        return new Leadership(term, sinceMillis, toldToLead, rule, ruleText, appointing, recordingFork, loss,
                appointedMillis, lossAccepted, fetch);
    }

    public Leadership accepting(boolean loss) {
        return new Leadership(term, sinceMillis, toldToLead, rule, ruleText, appointing, recordingFork, lossAllowed,
                appointedMillis, loss, fetch);
    }

    public Leadership with(Fetch progress) {
        return new Leadership(term, sinceMillis, toldToLead, rule, ruleText, appointing, recordingFork, lossAllowed,
                appointedMillis, lossAccepted, progress);
    }

    public boolean hasBegunFetch() {
        return fetch.movedMillis() != 0;
    }
}
