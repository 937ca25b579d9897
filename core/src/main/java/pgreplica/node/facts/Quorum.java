package pgreplica.node.facts;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.SortedSet;
import java.util.TreeSet;
import pgreplica.base.Division;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.cluster.Appointment;
import pgreplica.cluster.ChangeCause;
import pgreplica.cluster.SyncSet;
import pgreplica.cluster.SyncSet.Member;
import pgreplica.instance.Observation;
import pgreplica.instance.Observation.Receiver;
import pgreplica.node.message.PeerMessage.NodeStatus;
import pgreplica.node.message.SyncWish;
import pgreplica.node.state.Turn;

/** Answers which standbys commits here wait for, which confirm them, and what the next sync set should be (A8). */
@OnlyReads
public final class Quorum {
    private Quorum() {}

    /**
     * Whether enough members of the sync set have this primary's WAL beyond the point where it took over. Before that
     * it serves nobody, and its timeline is not yet history (A2b).
     */
    public static boolean reached(Turn turn) {
        return !turn.cluster.sync().waits() || turn.syncing.reached();
    }

    /** Whether commits would wait for what {@code sync_mode} demands. Until then this primary accepts no writes. */
    public static boolean isReady(Turn turn) {
        var sync = turn.cluster.sync();
        if (turn.fence.untilMillis() > 0) return true; // An open fence stays open while settings change.
        // A handover that was given up may have left its target as the only member.
        if (!sync.admits(turn.self()) || !turn.syncing.target().orElse(sync).admits(turn.self())) return false;
        if (sync.waits()) return isInForce(turn, sync) || isTargetInForce(turn);
        return wanted(turn) == 0 || !isStrict(turn) && !sync.members().isEmpty();
    }

    /**
     * The set that names this primary alone, if it commits in a synchronous mode, or is about to, and the log does not
     * say yet who has the commits. Without that entry a standby that still catches up could be promoted (B7).
     */
    public static Optional<SyncSet> first(Turn turn) {
        boolean commits = turn.leaving.stage().leavesFenceOpen() && (turn.fence.untilMillis() > 0 || !isStrict(turn));
        boolean unnamed = turn.cluster.sync().members().isEmpty() && wanted(turn) > 0;
        return commits && unnamed ? Optional.of(SyncSet.alone(own(turn))) : Optional.empty();
    }

    private static Member own(Turn turn) {
        return new Member(turn.self(), turn.instance.identity().incarnation());
    }

    /**
     * The mode that this node goes by, which is never {@code auto}. That one is {@code quorum} once commits wait for
     * standbys, if any minority may fail and leave enough of them. Otherwise it is {@code quorum_available}.
     */
    public static SyncWish.Mode inEffect(Turn turn) {
        var mode = turn.settings.sync().mode();
        if (mode != SyncWish.Mode.AUTO) return mode;
        var nodes = nodes(turn);
        int standbys = otherDataNodes(turn, nodes);
        // Beside a witness, a further data node counts once it has caught up: a failover must not wait for its clone.
        if (turn.settings.witness() || standbys < nodes.size() - 1) standbys = turn.cluster.sync().members().size() - 1;
        boolean strict = turn.cluster.sync().waits() && standbys >= 2 * least(nodes);
        return strict ? SyncWish.Mode.QUORUM : SyncWish.Mode.QUORUM_AVAILABLE;
    }

    public static boolean isStrict(Turn turn) {
        return inEffect(turn) == SyncWish.Mode.QUORUM;
    }

    /** Whether the node is the only standby, and no operator has asked that commits wait for it. */
    public static boolean doesWithout(Turn turn, NodeId node) {
        return turn.settings.sync().mode() == SyncWish.Mode.AUTO && !isStrict(turn)
                && Membership.standbys(turn).equals(List.of(node));
    }

    /** A commit may be acknowledged only when a quorum has confirmed it. */
    public static boolean decides(Turn turn) {
        return turn.cluster.sync().waits() || turn.syncing.demanded();
    }

    /** Whether the last primary may have acknowledged commits without the quorum ({@code allow_weaker_commit}). */
    public static boolean mayBeSkipped(Turn turn) {
        var heard = turn.server.commits();
        return turn.observed.flags().weakerCommits() || heard.weaker()
                && turn.cluster.lastServing().filter(last -> last.timeline().equals(heard.timeline())).isPresent();
    }

    private static boolean isTargetInForce(Turn turn) {
        var target = turn.syncing.target();
        return target.isPresent() && isInForce(turn, target.get());
    }

    /** The sync mode as {@code status()} shows it. */
    public static String mode(Turn turn) {
        return isOff(turn) ? "off" : isStrict(turn) ? "quorum" : "quorum_available";
    }

    /** A node with the default, such as a witness, learns from the log that the primary is asynchronous. */
    private static boolean isOff(Turn turn) {
        if (turn.settings.sync().mode() != SyncWish.Mode.AUTO) return turn.settings.sync().mode() == SyncWish.Mode.OFF;
        return turn.cluster.sync().members().isEmpty() && !FollowedCluster.isFollowed(turn)
                && turn.cluster.lastServing().filter(last -> !last.node().equals(turn.self())).isPresent();
    }

    /** For people: that commits of the primary here wait for fewer standbys than they should. */
    public static Optional<String> shortfall(Turn turn) {
        int standbys = turn.cluster.sync().standbys();
        if (standbys >= wanted(turn) || turn.fence.untilMillis() == 0) return Optional.empty();
        return Optional.of(standbys == 0 ? withoutStandbys(turn)
                : "commits wait for only " + standbys + " of " + wanted(turn) + " standbys");
    }

    /** A server whose files have a mistake does not reload them, and so goes on waiting. */
    private static String withoutStandbys(Turn turn) {
        var sync = turn.cluster.sync();
        boolean waits = turn.fence.untilMillis() > 0 && sync.hasNode(turn.self()) && !isInForce(turn, sync);
        return waits ? "synchronous_standby_names has not taken effect yet" : "commits wait for no standby";
    }

    /** Says for {@code status()} which standbys commits wait for, and whether too few answer. */
    public static String state(Turn turn) {
        var sync = turn.cluster.sync();
        if (!sync.waits()) return isOff(turn) ? "" : withoutStandbys(turn);
        var setting = setting(turn, sync);
        if (!turn.observed.isPrimary()) return setting;
        int answering = answering(turn, sync);
        if (answering >= sync.standbys()) return setting;
        return setting + ": " + (answering == 0 ? "none" : "only " + answering) + " of them "
                + (answering > 1 ? "answer" : "answers") + ", commits wait";
    }

    /**
     * For people: the standbys that report a stream, while the primary here gets no confirmation of its WAL. A standby
     * notices dropped packets only after {@code wal_receiver_timeout}.
     */
    public static List<NodeId> stalled(Turn turn) {
        var stalled = new ArrayList<NodeId>();
        if (!turn.raft.isLeader() || !turn.observed.isPrimary()) return stalled;
        for (var node : Membership.standbys(turn)) {
            var peer = turn.peer(node);
            if (!Membership.answers(turn, node) || !peer.status().get().streaming()) continue;
            // Unless commits wait, a short hitch does not count.
            if (hasLongStalled(turn, node) || isStarvedFor(turn, 0) && !confirms(turn, node)) stalled.add(node);
        }
        return stalled;
    }

    /** Whether a standby that is connected to the primary here has long confirmed nothing, although it lacks WAL. */
    public static boolean hasLongStalled(Turn turn, NodeId node) {
        return turn.now - turn.peer(node).confirmedAtMillis() > turn.settings.syncPatienceMillis()
                && !confirms(turn, node) && hasStream(turn, node);
    }

    /** Whether the primary here has a WAL sender for the standby, on which some WAL was confirmed. */
    public static boolean hasStream(Turn turn, NodeId node) {
        return turn.peer(node).status()
                .filter(said -> confirmed(turn, new Member(node, said.incarnation())).isAfter(Lsn.ZERO)).isPresent();
    }

    /** Whether the standby has all WAL of the primary here, or has confirmed some a moment ago. */
    public static boolean confirms(Turn turn, NodeId node) {
        return turn.peer(node).status().filter(said -> answers(turn, new Member(node, said.incarnation()))).isPresent();
    }

    /** The primary's reason while commits wait for stalled streams. The other nodes cannot see those. */
    static Optional<String> stall(Turn turn) {
        if (!isStarvedFor(turn, 0) || stalled(turn).isEmpty()) return Optional.empty();
        return Optional.of("no WAL is confirmed by " + Texts.list(stalled(turn)));
    }

    public static boolean isStarvedFor(Turn turn, long millis) {
        return hasLasted(turn, turn.syncing.starvedSinceMillis(), millis);
    }

    /**
     * Counts from when another node could take over: one that has just come back first gets time to stream from here.
     */
    public static boolean awaitsReliefFor(Turn turn, long millis) {
        return hasLasted(turn, turn.syncing.reliefSinceMillis(), millis);
    }

    private static boolean hasLasted(Turn turn, long sinceMillis, long millis) {
        return sinceMillis > 0 && turn.now - sinceMillis >= millis;
    }

    /**
     * The next sync set on the way from the committed one to the wanted one; empty if that is reached, or has to wait.
     */
    public static Optional<SyncSet> next(Turn turn, SyncSet sync) {
        int wanted = wanted(turn);
        if (wanted == 0) return sync.equals(SyncSet.NONE) ? Optional.empty() : Optional.of(SyncSet.NONE);

        var own = own(turn);
        var ready = ready(turn);
        boolean available = !isStrict(turn);
        if (!sync.waits()) {
            if (!sync.admits(turn.self()))
                return Optional.of(SyncSet.alone(own)).filter(_ -> turn.handover().isEmpty());
            if (ready.size() < (available ? 1 : wanted)) return Optional.empty();
            ready.add(own);
            return Optional.of(new SyncSet(ready, Math.min(wanted, ready.size() - 1)));
        }
        int answering = keepingUp(turn, sync);
        boolean shrink = available && isStarvedFor(turn, turn.settings.syncPatienceMillis())
                || needsFailedPredecessor(turn, sync) && isStarvedFor(turn, 0);
        if (sync.standbys() > wanted || shrink) return Optional.of(lowered(sync, own));
        // A member whose data is gone is dropped only while enough of the others answer.
        for (var member : sync.members()) {
            boolean spare = answering >= sync.standbys() && sync.members().size() - 1 > sync.standbys();
            boolean gone = isReplaced(turn, member) || isLeftOut(turn, member.node());
            if (spare && gone) return Optional.of(sync.without(member));
        }
        for (var member : ready) {
            if (!sync.members().contains(member)) return Optional.of(sync.with(member));
        }
        boolean grow = sync.standbys() < wanted && answering > sync.standbys();
        return grow ? Optional.of(sync.withStandbys(sync.standbys() + 1)) : Optional.empty();
    }

    /**
     * With {@code quorum_available}: whether this primary has not served yet, and could have its quorum only with the
     * node that it has replaced. That node has to end and to replay its WAL first, if it returns at all.
     */
    private static boolean needsFailedPredecessor(Turn turn, SyncSet sync) {
        if (inEffect(turn) != SyncWish.Mode.QUORUM_AVAILABLE || isPredecessorBackSoon(turn)
                || turn.cluster.latest().filter(last -> last.fork().isEmpty()).isEmpty())
            return false;
        var former = turn.cluster.appointmentOf(turn.observed.parentTimeline()).map(Appointment::node);
        if (former.isEmpty() || former.get().equals(turn.self())) return false;
        int others = 0;
        for (var member : sync.members()) {
            long heard = turn.peer(member.node()).heardAtMillis();
            boolean longGone = heard > 0 && turn.now - heard > turn.settings.syncPatienceMillis();
            if (!longGone && !member.node().equals(turn.self()) && !member.node().equals(former.get())) others++;
        }
        return others < sync.standbys();
    }

    /** After a switchover on a quiet database, no commit has to be on one node alone. */
    private static boolean isPredecessorBackSoon(Turn turn) {
        return turn.prepared.quiet().equals(turn.observed.parentTimeline())
                && turn.cluster.latest().flatMap(ChangeCause::of)
                        .filter(cause -> cause == ChangeCause.SWITCHOVER || cause == ChangeCause.RESTART).isPresent();
    }

    /** With {@code quorum_available}: whether commits are about to wait for fewer standbys, or for none. */
    public static boolean isBeingLowered(Turn turn) {
        var sync = turn.cluster.sync();
        return sync.waits() ? needsFailedPredecessor(turn, sync)
                : inEffect(turn) == SyncWish.Mode.QUORUM_AVAILABLE && !isInForce(turn, sync);
    }

    /** With nobody to wait for, the primary alone has all commits, and an election needs its report and no other. */
    private static SyncSet lowered(SyncSet sync, Member own) {
        return sync.standbys() > 1 ? sync.withStandbys(sync.standbys() - 1) : SyncSet.alone(own);
    }

    /**
     * How many standbys a commit should wait for: as many nodes as may fail, so that any majority of voters holds a
     * member that has it, and at least one (B7). A node that lost its Raft state is listed but no voter until it is
     * admitted anew. It counts all the same, so that commits become no less safe meanwhile (A11).
     */
    public static int wanted(Turn turn) {
        if (turn.settings.sync().mode() == SyncWish.Mode.OFF) return 0;
        var nodes = nodes(turn);
        return Math.min(Math.max(turn.settings.sync().standbys(), least(nodes)), otherDataNodes(turn, nodes));
    }

    private static int least(SortedSet<NodeId> nodes) {
        return Math.max((int) Division.quotient(nodes.size() - 1, 2), 1);
    }

    private static SortedSet<NodeId> nodes(Turn turn) {
        var nodes = new TreeSet<NodeId>();
        for (var voter : turn.raft.configuration().voters()) nodes.add(voter.node());
        for (var listed : turn.settings.listed()) nodes.add(listed.node());
        nodes.removeAll(turn.cluster.removed());
        return nodes;
    }

    private static int otherDataNodes(Turn turn, SortedSet<NodeId> nodes) {
        int others = 0;
        for (var node : nodes) {
            if (!node.equals(turn.self()) && !turn.peer(node).isWitness()) others++;
        }
        return others;
    }

    /** Standbys that may join: they answer and lag by little. */
    private static SortedSet<Member> ready(Turn turn) {
        var ready = new TreeSet<Member>();
        for (var voter : turn.raft.configuration().voters()) {
            var node = voter.node();
            var status = turn.peer(node).status();
            if (node.equals(turn.self()) || status.isEmpty() || isLeftOut(turn, node)) continue;
            var member = new Member(node, status.get().incarnation());
            var flushed = confirmed(turn, member);
            boolean close = answers(turn, member)
                    && turn.observed.flushed().bytesAfter(flushed) <= turn.settings.nearBytes();
            if (close && !catchesUp(turn, node)) ready.add(member);
        }
        return ready;
    }

    /** Such a node leaves the set, so it must not join it either, even while it streams. */
    private static boolean isLeftOut(Turn turn, NodeId node) {
        return turn.cluster.removed().contains(node) || turn.peer(node).isWitness();
    }

    /** Whether the member's node reports another incarnation, so that the member's data is gone. */
    private static boolean isReplaced(Turn turn, Member member) {
        if (member.node().equals(turn.self())) return member.incarnation() != turn.instance.identity().incarnation();
        var peer = turn.peer(member.node());
        return peer.isFresh(turn.now, turn.settings.syncPatienceMillis())
                && peer.status().map(NodeStatus::incarnation).orElse(0L) != member.incarnation();
    }

    /**
     * Whether a member is away, and commits wait for one that still catches up. While all members answer, their lag
     * comes from the load, and waiting for them is what keeps it small.
     */
    public static boolean awaitsCatchUp(Turn turn, SyncSet sync) {
        return keepingUp(turn, sync) < sync.standbys() && answering(turn, sync) < sync.members().size() - 1;
    }

    private static int keepingUp(Turn turn, SyncSet sync) {
        int count = 0;
        for (var member : sync.members()) {
            if (answers(turn, member) && !catchesUp(turn, member.node())) count++;
        }
        return count;
    }

    /** With {@code quorum_available}: whether a commit may wait longer for this standby than for one that is gone. */
    private static boolean catchesUp(Turn turn, NodeId node) {
        var lag = turn.syncing.lags().get(node);
        return lag != null && turn.now - lag.sinceMillis() > turn.settings.syncPatienceMillis();
    }

    /** How many members of {@code sync} go on confirming. */
    public static int answering(Turn turn, SyncSet sync) {
        int count = 0;
        for (var member : sync.members()) {
            if (!member.node().equals(turn.self()) && answers(turn, member)) count++;
        }
        return count;
    }

    /**
     * Whether the member goes on confirming. Postgres keeps a silent stream for a minute, so it is judged here (B9).
     */
    public static boolean answers(Turn turn, Member member) {
        var flushed = confirmed(turn, member);
        if (flushed.equals(Lsn.ZERO)) return false;
        boolean all = !turn.observed.flushed().isAfter(flushed);
        return all || turn.now - turn.peer(member.node()).confirmedAtMillis() <= turn.settings.livelyMillis();
    }

    /** How many members of {@code sync} stream from here and have flushed everything up to {@code position}. */
    public static int confirming(Turn turn, SyncSet sync, Lsn position) {
        int count = 0;
        for (var member : sync.members()) {
            if (member.node().equals(turn.self())) continue;
            var flushed = confirmed(turn, member);
            if (flushed.isAfter(Lsn.ZERO) && !position.isAfter(flushed)) count++;
        }
        return count;
    }

    /**
     * The position that the member has flushed. It is looked up by its full name, so that a standby of another timeline
     * or incarnation is not counted (A1).
     */
    public static Lsn confirmed(Turn turn, Member member) {
        return confirmed(turn.observed,
                Names.replication(member.node(), member.incarnation(), turn.observed.timeline()));
    }

    public static Lsn confirmed(Observation observed, String name) {
        for (Receiver receiver : observed.receivers()) {
            if (receiver.applicationName().equals(name)) return receiver.flushed();
        }
        return Lsn.ZERO;
    }

    public static boolean isInForce(Turn turn, SyncSet sync) {
        return turn.sync.inForce().equals(setting(turn, sync));
    }

    /** {@code synchronous_standby_names} of the node that may be primary now; the same on every node. */
    public static String setting(Turn turn, SyncSet sync) {
        var latest = turn.cluster.latest();
        if (!sync.waits() || latest.isEmpty()) return "";
        return setting(sync, latest.get().node(), latest.get().timeline());
    }

    public static String setting(SyncSet sync, NodeId primary, Timeline timeline) {
        var text = new StringBuilder("ANY ").append(sync.standbys()).append(" (");
        boolean first = true;
        for (var member : sync.members()) {
            if (member.node().equals(primary)) continue;
            if (!first) text.append(", ");
            first = false;
            text.append('"').append(Names.replication(member.node(), member.incarnation(), timeline)).append('"');
        }
        return text.append(')').toString();
    }
}
