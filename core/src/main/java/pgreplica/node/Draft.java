package pgreplica.node;

import java.util.List;
import java.util.Optional;
import java.util.SortedSet;
import pgreplica.base.FrozenSet;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Term;
import pgreplica.base.Timeline;
import pgreplica.node.NodeState.LastSent;
import pgreplica.node.NodeState.Leadership;
import pgreplica.node.NodeState.Leaving;
import pgreplica.node.NodeState.Syncing;

/** The records with many independent facts, open to change while a step is being made. */
final class Draft {
    private Draft() {}

    /** {@link LastSent} in the making. */
    static final class Sending {
        long leaseUntilMillis;
        String leaseWhy = "";
        boolean leaseQuorum;
        boolean closedSeen;
        long statusAtMillis;
        String statusKey = "";
        long publishAtMillis;
        String publishedKey = "";
        String settledKey = "";
        long instructedAtMillis;
        String instructionsKey = "";
        String slots = "";
        long slotsAtMillis;
        List<String> admitted = List.of();
        Timeline checkpointed = Timeline.NONE;
        long identityToldAtMillis;
        long floorAtMillis;
        Lsn floor = Lsn.ZERO;
        String sync = SyncUse.UNKNOWN;
        long syncAtMillis;
        boolean reads;
        String collation = "";
        long looksOftenUntilMillis;

        /** A node that has just started has sent nothing. */
        Sending() {}

        Sending(LastSent before) {
            leaseUntilMillis = before.leaseUntilMillis();
            leaseWhy = before.leaseWhy();
            leaseQuorum = before.leaseQuorum();
            closedSeen = before.closedSeen();
            statusAtMillis = before.statusAtMillis();
            statusKey = before.statusKey();
            publishAtMillis = before.publishAtMillis();
            publishedKey = before.publishedKey();
            settledKey = before.settledKey();
            instructedAtMillis = before.instructedAtMillis();
            instructionsKey = before.instructionsKey();
            slots = before.slots();
            slotsAtMillis = before.slotsAtMillis();
            admitted = before.admitted();
            checkpointed = before.checkpointed();
            identityToldAtMillis = before.identityToldAtMillis();
            floorAtMillis = before.floorAtMillis();
            floor = before.floor();
            sync = before.sync();
            syncAtMillis = before.syncAtMillis();
            reads = before.reads();
            collation = before.collation();
            looksOftenUntilMillis = before.looksOftenUntilMillis();
        }

        LastSent done() {
            return new LastSent(leaseUntilMillis, leaseWhy, leaseQuorum, closedSeen, statusAtMillis, statusKey,
                    publishAtMillis,
                    publishedKey, settledKey, instructedAtMillis, instructionsKey, slots, slotsAtMillis, admitted,
                    checkpointed,
                    identityToldAtMillis, floorAtMillis, floor, sync, syncAtMillis, reads, collation,
                    looksOftenUntilMillis);
        }
    }

    /** {@link Leadership} in the making. */
    static final class Leading {
        Term term = Term.ZERO;
        long sinceMillis;
        boolean toldToLead;
        long vacancy = -1;
        SortedSet<NodeId> tried = FrozenSet.empty();
        long triedAtMillis;
        long graceSinceMillis;
        int rule;
        String ruleText = "";
        boolean appointing;
        boolean recordingFork;
        Optional<Leaving> leaving = Optional.empty();
        boolean lossAllowed;
        Syncing syncing = Syncing.NONE;
        long ailingSinceMillis;

        /** A node that has just started has never led. */
        Leading(long nowMillis) {
            sinceMillis = nowMillis;
        }

        Leading(Leadership before) {
            term = before.term();
            sinceMillis = before.sinceMillis();
            toldToLead = before.toldToLead();
            vacancy = before.vacancy();
            tried = before.tried();
            triedAtMillis = before.triedAtMillis();
            graceSinceMillis = before.graceSinceMillis();
            rule = before.rule();
            ruleText = before.ruleText();
            appointing = before.appointing();
            recordingFork = before.recordingFork();
            leaving = before.leaving();
            lossAllowed = before.lossAllowed();
            syncing = before.syncing();
            ailingSinceMillis = before.ailingSinceMillis();
        }

        /** A new term begins. Proposals and requests of the old one are void; what is known of the vacancy stays. */
        void begin(Term begun) {
            term = begun;
            sinceMillis = 0;
            toldToLead = false;
            rule = 0;
            ruleText = "";
            appointing = false;
            recordingFork = false;
            leaving = Optional.empty();
            lossAllowed = false;
            syncing = Syncing.NONE;
        }

        /** The leader of the term before asked this node to take over. */
        void tellToLead(Term next) {
            begin(next);
            toldToLead = true;
        }

        Leadership done() {
            return new Leadership(term, sinceMillis, toldToLead, vacancy,
                    FrozenSet.of(tried), triedAtMillis, graceSinceMillis, rule, ruleText,
                    appointing, recordingFork, leaving, lossAllowed, syncing,
                    ailingSinceMillis);
        }
    }
}
