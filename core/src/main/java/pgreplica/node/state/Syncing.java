package pgreplica.node.state;

import java.util.Optional;
import pgreplica.base.Lsn;
import pgreplica.cluster.SyncSet;

/**
 * A serving leader's work on the sync set.
 *
 * @param target             the set that is being changed to
 * @param demanded           Postgres uses the target, so backends may be asked to acknowledge nothing that it does not
 *                           confirm
 * @param proposed           the target is in the log, committed or not
 * @param appliedAt          Postgres's position when it used the target and the backends knew of it; {@link Lsn#ZERO}
 *                           before, and if the log changes first
 * @param mustReach          the position that a quorum must have before this primary serves
 * @param starvedSinceMillis since when fewer members stream than a commit needs; 0 if enough do
 * @param reliefSinceMillis  since when another node could take over meanwhile; 0 if none can
 */
public record Syncing(Optional<SyncSet> target, boolean demanded, boolean proposed, Lsn appliedAt, Lsn mustReach,
        boolean reached, long starvedSinceMillis, long reliefSinceMillis) {
    public static final Syncing NONE = new Syncing(Optional.empty(), false, false, Lsn.ZERO, Lsn.ZERO, false, 0, 0);

    public Syncing withTarget(Optional<SyncSet> next) {
        return new Syncing(next, false, false, Lsn.ZERO, mustReach, reached, starvedSinceMillis, reliefSinceMillis);
    }

    public Syncing withDemanded() {
        return new Syncing(target, true, proposed, appliedAt, mustReach, reached, starvedSinceMillis,
                reliefSinceMillis);
    }

    public Syncing withProposed() {
        return new Syncing(target, demanded, true, appliedAt, mustReach, reached, starvedSinceMillis,
                reliefSinceMillis);
    }

    public Syncing withAppliedAt(Lsn mark) {
        return new Syncing(target, demanded, proposed, mark, mustReach, reached, starvedSinceMillis,
                reliefSinceMillis);
    }

    public Syncing withReached(Lsn mark, boolean now) {
        return new Syncing(target, demanded, proposed, appliedAt, mark, now, starvedSinceMillis, reliefSinceMillis);
    }

    public Syncing withStarvedSince(long millis, long relievedMillis) {
        return new Syncing(target, demanded, proposed, appliedAt, mustReach, reached, millis, relievedMillis);
    }
}
