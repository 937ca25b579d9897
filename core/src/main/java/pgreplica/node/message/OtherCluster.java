package pgreplica.node.message;

import java.util.List;
import pgreplica.base.Lsn;
import pgreplica.base.Timeline;
import pgreplica.cluster.Ancestry;

/**
 * The cluster that {@code pg_replica.other_cluster} names, as the host saw it last. The facts about its primary stay
 * when the primary is gone.
 *
 * @param reached        it has a primary that accepts writes, and that answers
 * @param words          where that primary is; if there is none, why: to be read behind "the other cluster"; empty
 *                       while the host looks for it for the first time
 * @param ancestry       of the timeline that its primary is on
 * @param end            up to where it had flushed WAL
 * @param oldest         where the WAL begins that it still has
 * @param checkpointed   it has had a checkpoint on this timeline, which pg_rewind needs, and the host has compared the
 *                       WAL up to where a rewind would go back
 * @param hasOtherWal    its WAL differs from that here, where the two timelines' histories say that it is the same
 * @param mayHavePrimary it is not reached, but its servers' answers do not rule a primary out, as when a login is
 *                       refused
 * @param stillStreams   the reason for {@code mayHavePrimary} is a standby there that streams
 * @param follows        it has no primary, and its servers say that it follows another cluster
 * @param awaited        it has answered this node at some time, even before a restart, but not in the last look. An
 *                       answer comes from its primary, or from a data node that says that it still follows
 */
public record OtherCluster(boolean reached, String words, long systemIdentifier, Ancestry ancestry, Lsn end, Lsn oldest,
        boolean checkpointed, boolean hasOtherWal, boolean mayHavePrimary, boolean stillStreams, boolean follows,
        boolean awaited) {
    /** This many promotions may have happened unseen, and their timelines may be in an archive (B13). */
    public static final int UNSEEN_TIMELINES = 10;
    public static final OtherCluster UNKNOWN = new OtherCluster(false,
            "was not looked for yet: see that pg_replica.other_cluster names it", 0, new Ancestry(List.of()),
            Lsn.ZERO, Lsn.ZERO, false, false, false, false, false, false);

    public boolean isSought() {
        return words.isEmpty();
    }

    /** This state after a look that has found no primary. A refused login counts until the next look has ended. */
    public OtherCluster silent(OtherCluster look) {
        var why = look.isSought() ? "is being looked for" : look.words;
        var lastEnded = look.isSought() ? this : look;
        return new OtherCluster(false, why, systemIdentifier, ancestry, end, oldest, checkpointed, false,
                lastEnded.mayHavePrimary, lastEnded.stillStreams, look.follows, look.awaited);
    }

    /**
     * The timeline on which it last took over from another cluster, and left out {@link #UNSEEN_TIMELINES} numbers;
     * {@link Timeline#NONE} if it never did.
     */
    public Timeline takeover() {
        var steps = ancestry.steps();
        for (int i = steps.size() - 1; i > 0; i--) {
            var timeline = steps.get(i).timeline();
            if (timeline.number() - steps.get(i - 1).timeline().number() > UNSEEN_TIMELINES) return timeline;
        }
        return Timeline.NONE;
    }

    public Timeline timeline() {
        return ancestry.steps().isEmpty() ? Timeline.NONE : ancestry.steps().getLast().timeline();
    }
}
