package pgreplica.node;

import java.util.List;
import java.util.Optional;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Term;
import pgreplica.base.Timeline;
import pgreplica.instance.DataIdentity;
import pgreplica.instance.InstanceRecord;
import pgreplica.raft.Ballot;
import pgreplica.raft.Entry;

/** Everything the core may ask for. The host carries out a list strictly in its order. */
public sealed interface Action {
    /** Crosses the border as it is; the others become files and messages first. */
    sealed interface Plain extends Action {}

    /**
     * Only clients and operators notice it: neither a later event nor another node depends on it. So the models of a
     * server, in the simulator and in tests, need not know of it.
     */
    sealed interface ForUsers extends Plain {}

    record PersistBallot(Ballot ballot) implements Action {}

    /** The log is cut before the first of them, then they are written behind it. */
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
     * @param source    the primary, whose data the work brings
     * @param standby   the node that a clone tries first to take its copy from; empty: none
     */
    record Restart(boolean immediate, Event.Work work, String source, String standby, DataIdentity identity, String why)
            implements Plain {
        /** The server starts again with the data that it has. */
        public static Restart of(boolean immediate, String why) {
            return new Restart(immediate, Event.Work.NONE, "", "", DataIdentity.NONE, why);
        }
    }

    /** The {@link Restart} that follows brings into force what the files say now, as an operator's would. */
    record ReadSettings() implements Plain {}

    /**
     * The answer to {@link Event.WaitsToStart}: the server may start, after this work on its data. Without work, and
     * with a fork, it starts from there.
     *
     * @param timeline the one that it ended on
     * @param fork     where the cluster's history left that timeline; {@link Lsn#ZERO} if it did not, or that is not
     *                 known
     */
    record StartAfter(Event.Work work, String source, Timeline timeline, Lsn fork, DataIdentity identity, String why)
            implements Plain {}

    record Checkpoint() implements Plain {}

    /**
     * The physical slots that must exist.
     *
     * @param majority of how many voters an election needs one: logical decoding hands out nothing that fewer have
     */
    record EnsureSlots(List<Slot> slots, int majority) implements Plain {}

    /**
     * The physical slots that others than nodes have on the primary. On a standby a copy of each exists from now on,
     * and no copy of another one; what somebody else made there is left alone.
     */
    record CopySlots(List<Slot> slots) implements ForUsers {}

    /** All tables of one page, in place of what it held. */
    record Publish(Page page, List<Table> tables) implements ForUsers {}

    record Reply(long requestId, boolean ok, String text) implements Plain {}

    record Log(Level level, String text) implements Plain {}

    /**
     * What the host waits for.
     *
     * @param atMillis         the next {@link Event.TimePassed} is no later
     * @param restsUntilMillis until then messages of all nodes but {@code leader} may wait until the host wakes up
     *                         anyway
     * @param routine          nothing went on in this step; after one in which something did, no message waits for a
     *                         while
     */
    record WakeAt(long atMillis, long restsUntilMillis, Optional<NodeId> leader, boolean routine) implements Plain {}

    /** The host looks at its server every 5 ms until then, because something should show soon; 0: nothing should. */
    record LookOften(long untilMillis) implements Plain {}

    record WriteIdentity(DataIdentity identity) implements Plain {}

    record AllowReplication(List<String> applicationNames) implements Plain {}

    /**
     * Postgres's {@code synchronous_standby_names}. What its processes have read of it is told by
     * {@link Event.Observed}.
     *
     * @param again it was asked for before, and may have been lost: the file is written even if it should have it
     */
    record SetSync(String setting, boolean again) implements Plain {}

    /** The server reads its configuration files once more. */
    record ReadFiles() implements Plain {}

    /** The operator is told who does not use what was written for {@link SetSync}, and why that may be. */
    record WarnOfSync(String laggard) implements ForUsers {}

    /** Has all WAL flushed that is written by now, and looks often until every standby has confirmed it. */
    record FlushWal() implements Plain {}

    /**
     * Sum up the end of the WAL here, or say whether all WAL that another server has summed up is here, too; answered
     * by {@link Event.WalCompared}.
     */
    record CompareWal(long questionId, String summary) implements Plain {}

    /** Whether ordinary users may read here: not before what is here is known to be on a quorum (B19). */
    record AllowReads(boolean allowed) implements ForUsers {}

    /** Where the nodes are. A host that was told so takes calls of others that know the secret, too. */
    record ListNodes(List<Settings.ListedNode> nodes) implements Plain {}

    record Table(String name, List<String> columns, List<List<String>> rows) {}

    /** What SQL functions show: of every moment, or only of decisions. */
    enum Page { MOVING, SETTLED }

    enum Level { LOG, WARNING, DEBUG }
}
