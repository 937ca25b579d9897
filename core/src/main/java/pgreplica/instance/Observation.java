package pgreplica.instance;

import java.util.List;
import java.util.Optional;
import pgreplica.base.Lsn;
import pgreplica.base.Timeline;

/**
 * The host's view of its own Postgres, as docs/internals/border.md defines it. Facts only; what they mean is decided
 * elsewhere.
 *
 * @param replayed up to where the WAL's changes are in effect here: what a standby has replayed; what a primary has
 *                 written, flushed or not
 * @param oldest   start of the oldest WAL still present on this node; {@link Lsn#ZERO} if unknown
 * @param failure  why replay, a promotion or new sessions fail here, in Postgres's words, as long as they do
 */
public record Observation(
        Phase phase,
        long systemIdentifier,
        Timeline timeline,
        Lsn replayed,
        Lsn flushed,
        boolean endOfWalProven,
        boolean streaming,
        String upstream,
        Timeline parentTimeline,
        Lsn fork,
        boolean checkpointOnTimeline,
        boolean pristine,
        Flags flags,
        DataIdentity identity,
        List<String> slots,
        List<Receiver> receivers,
        Lsn oldest,
        String failure) {
    /** Where the server is in its life. */
    public enum Phase {
        DOWN, STARTING, STANDBY, PRIMARY, STOPPING, CRASH_RECOVERY
    }

    /**
     * Conditions under which a position must not be trusted (safety rule A9), or the server is not healthy (P13).
     *
     * @param rebuiltStandby   the data is a base backup that an operator has set up as a standby
     * @param weakerCommits    {@code allow_weaker_commit} is on, or has let a commit skip the quorum since the start
     * @param restored         the server recovers from an archive, as an operator has asked it to
     * @param upgraded         the server has started with data that {@code pg_replica_upgrade} has just made
     * @param keepsData        it is a standby whose data was in use, and {@code join()} was called without discard
     * @param archiveEnds      the recovery of restored or copied data has run out of WAL, has failed, or has stalled
     * @param awaitsSnapshot   it streams, and accepts no connections until it knows all of the primary's transactions
     * @param onlySessionsFail the observation's failure is that of the trial session, and there is no other
     */
    public record Flags(boolean rebuiltStandby, boolean minimumRecoveryPending, boolean fsyncOff,
            boolean workUnfinished, boolean probeFailed, boolean noNewSessions, boolean logBlocked,
            boolean weakerCommits, boolean restored, boolean upgraded, boolean keepsData, boolean archiveEnds,
            boolean awaitsSnapshot, boolean onlySessionsFail) {
        public static final Flags NONE = new Flags(false, false, false, false, false, false);

        /** With a server log that takes messages, and no weaker commits. */
        public Flags(boolean rebuiltStandby, boolean minimumRecoveryPending, boolean fsyncOff, boolean workUnfinished,
                boolean probeFailed, boolean noNewSessions) {
            this(rebuiltStandby, minimumRecoveryPending, fsyncOff, workUnfinished, probeFailed, noNewSessions, false,
                    false, false);
        }

        /** With data that no upgrade has just made, and that {@code join()} has not promised to keep. */
        public Flags(boolean rebuiltStandby, boolean minimumRecoveryPending, boolean fsyncOff, boolean workUnfinished,
                boolean probeFailed, boolean noNewSessions, boolean logBlocked, boolean weakerCommits,
                boolean restored) {
            this(rebuiltStandby, minimumRecoveryPending, fsyncOff, workUnfinished, probeFailed, noNewSessions,
                    logBlocked, weakerCommits, restored, false, false, false, false, false);
        }

        public boolean ails() {
            return probeFailed || logBlocked || noNewSessions;
        }

        /** Why this server could not serve clients although it runs; empty if it could. */
        public Optional<String> ailment() {
            if (probeFailed) return Optional.of("its disk does not take writes");
            if (logBlocked) return Optional.of("its server log takes no messages");
            return noNewSessions ? Optional.of("it lets no new session in") : Optional.empty();
        }
    }

    /** A connected WAL receiver, as the primary sees it. */
    public record Receiver(String applicationName, Lsn flushed) {}

    public static final Observation NOTHING = new Observation(Phase.DOWN, 0, Timeline.NONE, Lsn.ZERO, Lsn.ZERO,
            false, false, "", Timeline.NONE, Lsn.ZERO, false, false, Flags.NONE, DataIdentity.NONE,
            List.of(), List.of(), Lsn.ZERO, "");

    /** This observation after the data directory was given a new identity. */
    public Observation with(DataIdentity written) {
        return new Observation(phase, systemIdentifier, timeline, replayed, flushed, endOfWalProven, streaming,
                upstream,
                parentTimeline, fork, checkpointOnTimeline, pristine, flags, written, slots, receivers, oldest,
                failure);
    }

    public boolean fails() {
        return !failure.isEmpty();
    }

    public boolean isPrimary() {
        return phase == Phase.PRIMARY;
    }

    public boolean isStandby() {
        return phase == Phase.STANDBY;
    }

    /** Whether this server is, or is about to be again, a primary that nobody has stopped. */
    public boolean isPrimaryOrRecoveringPrimary() {
        return phase == Phase.PRIMARY || phase == Phase.CRASH_RECOVERY;
    }
}
