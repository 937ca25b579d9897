package pgreplica.node.state;

import java.util.Optional;
import java.util.SortedMap;
import pgreplica.base.FrozenMap;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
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
 * @param lags               with {@code quorum_available}: the standbys that have not confirmed all WAL
 */
public record Syncing(Optional<SyncSet> target, boolean demanded, boolean proposed, Lsn appliedAt, Lsn mustReach,
        boolean reached, long starvedSinceMillis, long reliefSinceMillis, SortedMap<NodeId, Lag> lags) {
    public static final Syncing NONE = new Syncing(Optional.empty(), false, false, Lsn.ZERO, Lsn.ZERO, false, 0, 0,
            FrozenMap.empty());

    /**
     * A standby's lag in time. It has what the primary had at {@code sinceMillis}, and lacks {@code mark}, which the
     * primary had at {@code markedMillis}.
     */
    public record Lag(long sinceMillis, Lsn mark, long markedMillis) {}

    public Syncing withLags(SortedMap<NodeId, Lag> next) {
        return new Syncing(target, demanded, proposed, appliedAt, mustReach, reached, starvedSinceMillis,
                reliefSinceMillis, next);
    }

    public Syncing withTarget(Optional<SyncSet> next) {
        return new Syncing(next, false, false, Lsn.ZERO, mustReach, reached, starvedSinceMillis, reliefSinceMillis,
                lags);
    }

    public Syncing withDemanded() {
        return new Syncing(target, true, proposed, appliedAt, mustReach, reached, starvedSinceMillis,
                reliefSinceMillis, lags);
    }

    public Syncing withProposed() {
        return new Syncing(target, demanded, true, appliedAt, mustReach, reached, starvedSinceMillis,
                reliefSinceMillis, lags);
    }

    public Syncing withAppliedAt(Lsn mark) {
        return new Syncing(target, demanded, proposed, mark, mustReach, reached, starvedSinceMillis,
                reliefSinceMillis, lags);
    }

    public Syncing withReached(Lsn mark, boolean now) {
        return new Syncing(target, demanded, proposed, appliedAt, mark, now, starvedSinceMillis, reliefSinceMillis,
                lags);
    }

    public Syncing withStarvedSince(long millis, long relievedMillis) {
        return new Syncing(target, demanded, proposed, appliedAt, mustReach, reached, millis, relievedMillis, lags);
    }
}
