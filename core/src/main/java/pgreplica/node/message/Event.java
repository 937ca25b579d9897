package pgreplica.node.message;

import java.util.List;
import java.util.Optional;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Term;
import pgreplica.base.Timeline;
import pgreplica.instance.Observation;
import pgreplica.instance.SyncReading;

/** Everything the core may learn, in the words of docs/internals/border.md. It has no clock, no socket, no disk. */
public sealed interface Event {
    record TimePassed() implements Event {}

    record MessageReceived(NodeId from, Envelope envelope) implements Event {}

    /** Clients have committed here since this was last told. A few times a second at most. */
    record CommitsSeen() implements Event {}

    record PeerConnected(NodeId node) implements Event {}

    /**
     * The connection to a node has ended. Repeated while the node's machine refuses new ones.
     *
     * @param refusedMillis for how long its Raft port and its Postgres port have both refused connections; 0: not both
     *                      do
     */
    record PeerLost(NodeId node, long refusedMillis) implements Event {}

    /** @param sync was read before the observation; empty if it has not changed since the last event */
    record Observed(Observation observation, Optional<SyncReading> sync) implements Event {}

    record Sealed(Term term, boolean closed, Observation observation) implements Event {}

    record TaskDone(Task task, boolean ok, String detail) implements Event {}

    /** The answer to {@link Action.CompareWal}. */
    record WalCompared(long questionId, WalFinding finding) implements Event {}

    record Requested(long requestId, Request request) implements Event {}

    record WorkProgress(Work work, String phase, long doneBytes, long totalBytes) implements Event {}

    /** The operator changed settings that may change while the server runs. */
    record Configured(SyncWish sync, boolean collationMismatchAllowed) implements Event {}

    /** The operator changed the settings that say which node takes over, and when. */
    record FailoverConfigured(int priority, int crashRestartGraceMillis, long maxFailoverLagBytes,
            int lastPrimaryWaitMillis) implements Event {}

    /**
     * The physical slots here that do not belong to nodes. A primary's host tells them when they change, and regularly.
     */
    record SlotsSeen(List<Slot> slots) implements Event {}

    /**
     * When the server started, and which settings wait for its next start. Told when a worker begins, at each change,
     * and after each reload.
     *
     * @param wouldNotStart with this obstacle the server would not come back as a standby
     */
    record ServerWaits(ServerStart server, boolean wouldNotStart) implements Event {}

    /**
     * Only in the voter child: the server here ended as a primary on this timeline, and is to start. Repeated until it
     * is answered by {@link Action.StartAfter}.
     *
     * @param cannotCut an earlier answer named a fork, and the WAL cannot be cut off there
     */
    record WaitsToStart(Timeline timeline, long waitedMillis, boolean cannotCut) implements Event {}

    /**
     * The result of {@code pg_replica.health_check_command} on the primary here.
     *
     * @param passedAtMillis     when it last passed since this server is primary; 0: never
     * @param failingSinceMillis 0: it passes, or is not run
     */
    record HealthChecked(long passedAtMillis, long failingSinceMillis, int graceMillis) implements Event {}

    /** The state of the cluster that {@code pg_replica.other_cluster} names. Repeated as long as it names one. */
    record OtherClusterSeen(OtherCluster cluster) implements Event {}

    /** Why the standby here receives nothing from the node that it was told to follow; empty: no reason is known. */
    record StreamFailed(String why) implements Event {}

    /** How many logical slots with {@code failover = true} the server has; on a standby, persistent copies. */
    record FailoverSlotsSeen(int count) implements Event {}

    /** The logical slots of a primary: the host's list, and for people the names of those that are copied, or not. */
    record LogicalSlotsSeen(String list, String copied, String uncopied) implements Event {}

    /** The rows in which {@code check()} finds a problem here, as one text; empty until this is told. */
    record ProblemsFound(String rows) implements Event {}

    /** How many of the primary's pages this standby has in memory; below 0 if that is not known. */
    record WarmthSeen(int percent) implements Event {}

    /** The setting {@code pg_replica.zone}; empty until this is told. */
    record ZoneConfigured(String zone) implements Event {}

    /** The wall clock was set: it is now so far ahead of the clock of the events. */
    record WallClockSet(long offsetMillis) implements Event {}

    /**
     * Only in the voter child: an attempt to rewind or clone this node has failed. Answered by {@link Action.TryAgain}.
     *
     * @param standby  the node that a clone took its copy from in place of the source; empty: none
     * @param failures how many attempts of this kind of work had failed before, without those that were refused
     * @param refusals how many attempts in a row the source had refused before
     */
    record AttemptFailed(long attemptId, Work work, Reached reached, Refusal refusal, String source, String standby,
            int failures, int refusals) implements Event {}

    /**
     * Again and again while a slot or the archive keeps old WAL. Each amount is counted back from the end of the WAL,
     * and is equal for all who need the same oldest segment.
     *
     * @param archiveBytes         back to the first segment that this server has still to archive itself
     * @param sinceCheckpointBytes back to where the last complete checkpoint or restartpoint began
     */
    record WalKept(long lookId, WalDisk disk, long archiveBytes, long sinceCheckpointBytes, List<KeptWal> slots)
            implements Event {}

    /**
     * The file system of {@code pg_wal}, and the settings that say how much of it WAL takes.
     *
     * @param walBytes      all segments that are there, needed or not
     * @param leastBytes    the room that should stay free
     * @param maxWalBytes   {@code max_wal_size}
     * @param keepSizeBytes {@code wal_keep_size}
     * @param limitIsSet    a user has set {@code max_slot_wal_keep_size}
     */
    record WalDisk(long sizeBytes, long availableBytes, long walBytes, long leastBytes, long segmentBytes,
            long maxWalBytes, long keepSizeBytes, boolean limitIsSet) {}

    /**
     * The WAL that a slot keeps.
     *
     * @param ours         pg_replica has made the slot here, and makes it anew
     * @param forNode      its reader is a node, of this cluster or of one that follows it
     * @param unreadMillis for how long nobody has read from it
     */
    record KeptWal(String slot, long bytes, boolean ours, boolean forNode, boolean connected, long unreadMillis) {}

    /**
     * Again and again while replay or a promotion cannot go on here, and after the restart until
     * {@link Action.ForgetFailure}.
     *
     * @param kind         one of {@link pgreplica.base.SharedNumbers.Failure}
     * @param waitedMillis since this kind was first reported; after the restart, since the server opened
     */
    record ReplayStopped(int kind, int earlierFailures, boolean restarted, long waitedMillis, Lsn position, String why)
            implements Event {}

    /**
     * Told when one of its values changes.
     *
     * @param patienceMillis {@code pg_replica.handover_patience}
     * @param drained        the transactions that were open at the last {@link Action.HoldWrites} have just ended
     * @param stopWaits      an operator has told the primary here to stop, and its postmaster holds that back until
     *                       {@link Action.GoOnStopping}, or an {@link Action.Restart}, which then ends the server
     */
    record HandoverSeen(int patienceMillis, boolean drained, boolean stopWaits) implements Event {}

    /** An operator has asked for a smart shutdown, which waits for all sessions to end. */
    record SmartShutdownSeen() implements Event {}

    /** The node has just waited so long for its own writes, such as a vote, and has answered nobody meanwhile. */
    record StoredSlowly(int millis) implements Event {}

    /** A checkpoint or the shutdown has done more of its work. */
    record Progressed() implements Event {}

    /** The client has canceled the statement that made this request. */
    record Canceled(long requestId) implements Event {}

    /**
     * The server here cannot cope with its load. Repeated while that lasts.
     *
     * @param stalledMillis how long the node worker has just waited for a CPU; 0: it has not, but the postmaster works
     *                      and lets no new session in, for lack of time, processes or memory
     */
    record Overloaded(int stalledMillis) implements Event {}

    /**
     * Told before an observation, when one of its values has changed.
     *
     * @param commitsEnd      no commit of the primary here lies beyond it; {@link Lsn#ZERO}: not known
     * @param diskWaits       a trial write is overdue, was so a moment ago, or has met an I/O error
     * @param slowWriteMillis how long a recent trial write took that was slow; 0: none was
     * @param diskLoaded      a load may explain why the last overdue trial write had to wait
     * @param replayMegabytes a primary's WAL since its last checkpoint, rounded down to a multiple of 32
     */
    record WritesSeen(Lsn commitsEnd, boolean diskWaits, int slowWriteMillis, boolean diskLoaded, int replayMegabytes)
            implements Event {
        public static final WritesSeen NONE = new WritesSeen(Lsn.ZERO, false, 0, false, 0);

        public boolean isSlow() {
            return diskWaits || slowWriteMillis > 0;
        }
    }

    /** Right after the start: the last {@link Action.Remember} of an earlier node worker of this postmaster. */
    record Recalled(Timeline followed, Timeline timeline, Lsn commitsEnd) implements Event {}

    /**
     * How the WAL archive stands for this server. Told when a value changes, and every few seconds. Not told without
     * {@code archive_mode}, by a witness, or by a standby that has an archiver.
     *
     * @param always        {@code archive_mode = always}: this server has archived as a standby, too
     * @param primary       this primary's timeline, which has left {@code parent} at {@code fork}; none on a standby
     * @param noted         the last {@link Action.TendArchive#note}, also of an earlier start
     * @param own           that note is of a timeline that this data was written on, and its {@code ahead} is fresh
     * @param asksForBackup the file is there by which {@code check()} reports a gap
     * @param backup        the segment in which the latest base backup began; 0: none is seen
     * @param waiting       the first segment that this server has to archive; {@link Long#MAX_VALUE}: there is none
     * @param held          a primary that has not taken over yet has each segment from this one up to its fork
     * @param archived      how many files the archiver has archived
     * @param failed        the file of an earlier timeline at which the archiver is stuck; empty: there is none
     * @param failedSegment the number of that file, or 0 if it is no whole segment
     * @param commandRuns   this standby runs {@code archive_command}
     * @param hasHistories  this primary has no history file left to archive, neither its own nor an inherited one
     */
    record ArchiveSeen(long segmentBytes, boolean always, Timeline primary, Timeline parent, Lsn fork, Frontier noted,
            boolean own, boolean asksForBackup, long backup, long waiting, long held, long archived, String failed,
            long failedSegment, boolean commandRuns, boolean hasHistories) implements Event {
        public boolean isPrimary() {
            return primary.isAfter(Timeline.NONE);
        }
    }

    /** What a rewind or clone has done to the data so far. */
    enum Reached {
        /** The data is as it was, and the server can start with it. */
        NOTHING,
        /** The data is moved aside for a rewind, and is nobody's any more (A9). */
        ASIDE,
        /** {@code pg_rewind} has begun to change it. */
        HALF_REWOUND,
        /** The new data is complete, and only has to be moved into its place. */
        COPIED
    }

    /** Why a source was of no use. */
    enum Refusal {
        /** It let this node in, or was not asked. */
        NONE,
        /** There is no server, or it is no primary. */
        LOST,
        /** An operator has to mend something there. */
        DENIED
    }

    enum Task { CHECKPOINT, SLOTS, PROMOTE, RESTART, IDENTITY, SYNC, SHUTDOWN, LOGIN, START_TRIAL }

    /** The kind of a job: a change of the data directory that needs Postgres down. */
    enum Work { NONE, REWIND, CLONE }
}
