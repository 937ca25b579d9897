package pgreplica.node.message;

import java.util.List;
import java.util.Optional;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Term;
import pgreplica.base.Timeline;
import pgreplica.instance.CloneMethod;
import pgreplica.instance.DataIdentity;
import pgreplica.instance.InstanceRecord;
import pgreplica.raft.Ballot;
import pgreplica.raft.Entry;

/** Everything the core may ask for. The host carries out a list strictly in its order. */
public sealed interface Action {
    /** An action that crosses the border as it is; the others become files and messages first. */
    sealed interface Plain extends Action {}

    /**
     * An action that only clients and operators notice: neither a later event nor another node depends on it. So the
     * models of a server, in the simulator and in tests, need not know of it.
     */
    sealed interface ForUsers extends Plain {}

    record PersistBallot(Ballot ballot) implements Action {}

    /** Cuts the log before the first of these entries, then appends them. */
    record PersistEntries(List<Entry> entries) implements Action {}

    record PersistLog(pgreplica.raft.Log log) implements Action {}

    record PersistInstance(InstanceRecord record) implements Action {}

    /**
     * The position this node's data has reached, written down in the assistant's own time. It may be lost in a crash
     * and is never waited for: no heartbeat path touches a disk.
     */
    record NoteFloor(DataIdentity identity, Timeline timeline, Lsn position) implements Action {}

    record Send(NodeId to, Envelope envelope) implements Action {}

    /**
     * @param untilMillis 0 closes the fence
     * @param quorum      a commit may be acknowledged only when standbys have confirmed it (P3)
     */
    record SetLease(long untilMillis, Term term, String why, boolean quorum) implements Plain {}

    /** Close the WAL receiver's gate, then answer with {@link Event.Sealed}. */
    record Seal(Term term) implements Plain {}

    record Follow(NodeId upstream, Timeline timeline, Term term, String applicationName, String slot)
            implements Plain {}

    record Promote(Timeline timeline) implements Plain {}

    /**
     * @param immediate stop without writing anything out; the host does so before every clone, whatever this says
     * @param source    the primary, whose data the job brings
     * @param standby   the node that a clone tries first to take its copy from; empty: none
     */
    record Restart(boolean immediate, Event.Work work, String source, String standby, DataIdentity identity, String why,
            CloneMethod method) implements Plain {
        /** The server starts again with the data that it has. */
        public static Restart of(boolean immediate, String why) {
            return new Restart(immediate, Event.Work.NONE, "", "", DataIdentity.NONE, why, CloneMethod.BESIDE);
        }
    }

    /**
     * The answer to {@link Event.WaitsToStart}: the server may start, after this job. With a fork and no job, its WAL
     * is cut off at the fork.
     *
     * @param timeline the timeline that the server ended on
     * @param fork     where the cluster's history left that timeline; {@link Lsn#ZERO} if it did not, or that is not
     *                 known
     */
    record StartAfter(Event.Work work, String source, Timeline timeline, Lsn fork, DataIdentity identity, String why)
            implements Plain {}

    /**
     * The answer to {@link Event.AttemptFailed}. No standby is asked for a copy again. The host keeps the two counts,
     * and tells them with the next failure.
     *
     * @param work {@link Event.Work#NONE}: the work is given up, and the server starts with the data that it has
     */
    record TryAgain(long attemptId, Event.Work work, String source, int failures, int refusals, long afterMillis)
            implements Plain {}

    record Checkpoint() implements Plain {}

    /**
     * The physical slots that must exist.
     *
     * @param majority how many voters are a majority: logical decoding hands out nothing that fewer have
     */
    record EnsureSlots(List<Slot> slots, int majority) implements Plain {}

    /** No node with less of this primary's WAL is promoted, so logical decoding may hand it out without a majority. */
    record AllowDecoding(Lsn end) implements ForUsers {}

    /**
     * The physical slots on the primary that do not belong to nodes. A standby keeps a copy of each and drops its other
     * copies; it leaves alone the slots that somebody else made there.
     */
    record CopySlots(List<Slot> slots) implements ForUsers {}

    /** The primary's {@link Event.LogicalSlotsSeen}, for the host to write down. */
    record NoteLogicalSlots(String list) implements ForUsers {}

    /**
     * The answer to {@link Event.WalKept}.
     *
     * @param slots   to be given up, whoever reads from them: ours are dropped, and others invalidated
     * @param atOnce  their WAL cannot wait for the next ordinary checkpoint
     * @param warning for {@code check()}; empty if there is none
     */
    record MakeRoom(long lookId, List<String> slots, boolean atOnce, String warning) implements ForUsers {}

    /** Replaces all tables of one page. */
    record Publish(Page page, List<Table> tables) implements ForUsers {}

    /** Where the primary's WAL ended when this node last heard of it; {@link Lsn#ZERO} without a primary. */
    record PrimaryIsAt(Lsn position) implements ForUsers {}

    /** Until then the standby stays in the read pools without a stream, and its lag counts from {@code end}. */
    record KeepReaders(long untilMillis, Lsn end) implements ForUsers {}

    /** This node is about to be promoted, so the logins of clients wait a moment for its fence to open. */
    record HoldLogins() implements ForUsers {}

    /** Tells the client of a request what it waits for. */
    record Notice(long requestId, String text) implements ForUsers {}

    /** Kept in memory through a crash of the server, and given back as {@link Event.Recalled}. */
    record Remember(Timeline followed, Timeline timeline, Lsn commitsEnd) implements Plain {}

    record Reply(long requestId, boolean ok, String text) implements Plain {}

    record Log(Level level, String text) implements Plain {}

    /**
     * When the host has to wake up next.
     *
     * @param atMillis         the next {@link Event.TimePassed} is no later
     * @param restsUntilMillis until then messages of all nodes but {@code leader} may wait until the host wakes up
     *                         anyway
     * @param routine          this step was routine; after one that was not, the host reads all messages at once for a
     *                         while
     */
    record WakeAt(long atMillis, long restsUntilMillis, Optional<NodeId> leader, boolean routine) implements Plain {}

    /** The host looks at its server every 5 ms until then, because a change is expected; 0: none is. */
    record LookOften(long untilMillis) implements Plain {}

    record WriteIdentity(DataIdentity identity) implements Plain {}

    record AllowReplication(List<String> applicationNames) implements Plain {}

    /**
     * Sets {@code synchronous_standby_names}. {@link Event.Observed} tells which processes have read it.
     *
     * @param again it was asked for before, and may have been lost: the file is written even if it should have it
     */
    record SetSync(String setting, boolean again) implements Plain {}

    /** The server reads its configuration files once more. */
    record ReadFiles() implements Plain {}

    /** If a mistake in the configuration files stops their reading, the last good settings stand in. */
    record BypassMistakenFiles() implements Plain {}

    /** Tells the operator which process does not use the setting that {@link SetSync} wrote, and why that may be. */
    record WarnOfSync(String laggard) implements ForUsers {}

    /**
     * New transactions wait at their first write, until then at the latest; 0: they go on. {@link Event.HandoverSeen}
     * tells when the open ones have ended.
     */
    record HoldWrites(long untilMillis) implements Plain {}

    /** Until then replay waits for no query: those that conflict with it are canceled. */
    record HurryReplay(long untilMillis) implements Plain {}

    /** Log in to the node's Postgres for replication, and leave. Answered by {@link Event.Task#LOGIN}. */
    record TryLogin(NodeId node, boolean portOnly, boolean afterRestart) implements Plain {}

    /**
     * Try the next start now, and the login to the primary that would follow it. Answered by {@link Event.ServerWaits},
     * and then by {@link Event.Task#START_TRIAL}.
     */
    record TryStart(NodeId primary) implements Plain {}

    /** The postmaster carries out the operator's stop that it has held back. */
    record GoOnStopping() implements Plain {}

    /** The failure from before the last restart is no longer reported. */
    record ForgetFailure() implements Plain {}

    /**
     * PostgreSQL's fast shutdown begins, while this node goes on voting and its server counts as a primary, until
     * {@link Restart} or {@link GoOnStopping}. {@link Event.TaskDone} tells whether this receiver has got all WAL.
     * Afterwards the server starts again, unless an operator has stopped it.
     *
     * @param whole that WAL includes the shutdown checkpoint. Otherwise the checkpoint waits for the end of the
     *              handover, and the next start takes it back.
     */
    record ShutDown(String receiver, boolean whole) implements Plain {}

    /** The host has all written WAL flushed, and looks often until every standby has confirmed it. */
    record FlushWal() implements Plain {}

    /**
     * Sum up the end of the WAL here, or say whether all WAL that another server has summed up is here, too; answered
     * by {@link Event.WalCompared}.
     */
    record CompareWal(long questionId, Optional<WalFinding.Summary> summary) implements Plain {}

    /** Whether ordinary users may read here. They may not before the data here is known to be on a quorum (B19). */
    record AllowReads(boolean allowed) implements ForUsers {}

    /**
     * Which commits standbys may show (P19).
     *
     * @param forStandbys no failover discards what standbys confirm to the primary here, and it may tell them so
     * @param forOwnWal   the standby here may show all its WAL, without a word of a primary; or the primary here may
     *                    send all its WAL to the other site
     * @param hasPrimary  a broken stream can be replaced, for which replay must hold no commit back
     * @param confirmed   the standby here may show the commits up to here, without a word of a primary
     */
    record Vouch(boolean forStandbys, boolean forOwnWal, boolean hasPrimary, Lsn confirmed) implements ForUsers {
        public static final Vouch NONE = new Vouch(false, false, false, Lsn.ZERO);
    }

    /** The addresses of the nodes. After this action the host also accepts unlisted nodes that know the secret. */
    record ListNodes(List<Settings.ListedNode> nodes) implements Plain {}

    /**
     * What the host does for the WAL archive, until the next such action. All numbers are those of segments.
     *
     * @param primary        as in the {@link Event.ArchiveSeen} that this answers; the action is void in another role
     * @param note           is written down. With the first one of its timeline, a primary inherits what follows it
     * @param own            the status files here go on with that note
     * @param gap            {@code check()} asks for a base backup when this server is the primary
     * @param archivedFrom   the archive has the segments from here and before {@code archivedTo}: they wait no longer
     * @param keepsFrom      a standby keeps its copies of the WAL from here on; 0: none
     * @param archivesBefore the waiting files before this segment may be archived here, by the archiver if one runs
     * @param sample         a segment of {@code sampleTimeline} that {@code restore_command} should find here; 0: none
     * @param historiesTo    no history file up to this timeline is inherited, because the archive has them
     */
    record TendArchive(Timeline primary, Frontier note, boolean own, boolean gap, long archivedFrom, long archivedTo,
            long keepsFrom, long archivesBefore, Verdict verdict, String file, Timeline sampleTimeline, long sample,
            Timeline historiesTo) implements Plain {
        /** What becomes of the file at which the archiver is stuck, or of all inherited segments with it. */
        public enum Verdict {
            NONE, SET_ASIDE, SET_ALL_ASIDE, GIVE_UP
        }
    }

    record Table(String name, List<String> columns, List<List<String>> rows) {}

    /** The two groups of tables behind the SQL functions: one changes all the time, the other with decisions. */
    enum Page {
        MOVING, SETTLED
    }

    enum Level { LOG, WARNING, DEBUG }
}
