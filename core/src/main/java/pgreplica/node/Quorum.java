package pgreplica.node;

import java.util.Optional;
import java.util.SortedSet;
import java.util.TreeSet;
import pgreplica.base.Division;
import pgreplica.base.FrozenSet;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.cluster.SyncSet;
import pgreplica.cluster.SyncSet.Member;
import pgreplica.instance.Observation;
import pgreplica.instance.Observation.Receiver;
import pgreplica.node.PeerMessage.NodeStatus;

/** What commits here wait for, who confirms them, and what the sync set should become next (A8). */
@OnlyReads
final class Quorum {
    private Quorum() {}

    /**
     * Whether enough members of the sync set have this primary's WAL beyond the point where it took over. Before that
     * it serves nobody, and its timeline is not yet history (A2b).
     */
    static boolean reached(Turn turn) {
        return !turn.cluster.sync().waits() || turn.leadership.syncing.reached();
    }

    /** Why this primary may not accept writes yet; empty if it may. */
    static String obstacle(Turn turn) {
        var sync = turn.cluster.sync();
        if (turn.lastSent.leaseUntilMillis > 0) return ""; // What is open stays so while one valid setting replaces
                                                           // another.
        if (!sync.waits()) {
            boolean strict = turn.settings.sync().mode() == SyncWish.Mode.QUORUM && wanted(turn) > 0;
            return strict ? "pg_replica.sync_mode is quorum, and no quorum of standbys streams yet" : "";
        }
        return isInForce(turn, sync) || isTargetInForce(turn) ? "" : "synchronous_standby_names is not in force yet";
    }

    /** A commit may be acknowledged only when a quorum has confirmed it. */
    static boolean decides(Turn turn) {
        return turn.cluster.sync().waits() || turn.leadership.syncing.demanded();
    }

    private static boolean isTargetInForce(Turn turn) {
        var target = turn.leadership.syncing.target();
        return target.isPresent() && isInForce(turn, target.get());
    }

    /** In a word for {@code status()}. */
    static String mode(Turn turn) {
        return switch (turn.settings.sync().mode()) {
            case OFF -> "off";
            case QUORUM -> "quorum";
            case QUORUM_AVAILABLE -> "quorum_available";
        };
    }

    /** What commits wait for, and what is missing. */
    static String state(Turn turn) {
        var sync = turn.cluster.sync();
        if (!sync.waits()) return turn.settings.sync().mode() == SyncWish.Mode.OFF ? "" : "commits wait for no standby";
        var setting = setting(turn, sync);
        if (!turn.observed.isPrimary()) return setting;
        int answering = answering(turn, sync);
        boolean starved = answering < sync.standbys();
        return setting + (starved ? ": only " + answering + " of them answer, commits wait" : "");
    }

    static boolean isStarvedFor(Turn turn, long millis) {
        return hasLasted(turn, turn.leadership.syncing.starvedSinceMillis(), millis);
    }

    /** Who has just come back gets as long as any other to stream from here, before it is asked to take over. */
    static boolean awaitsReliefFor(Turn turn, long millis) {
        return hasLasted(turn, turn.leadership.syncing.reliefSinceMillis(), millis);
    }

    private static boolean hasLasted(Turn turn, long sinceMillis, long millis) {
        return sinceMillis > 0 && turn.now - sinceMillis >= millis;
    }

    /** The next step from what is committed towards what the operator wants; empty when it is reached, or must wait. */
    static Optional<SyncSet> next(Turn turn, SyncSet sync) {
        int wanted = wanted(turn);
        if (wanted == 0) return sync.equals(SyncSet.NONE) ? Optional.empty() : Optional.of(SyncSet.NONE);

        var own = new Member(turn.self(), turn.instance.identity().incarnation());
        var ready = ready(turn);
        boolean available = turn.settings.sync().mode() == SyncWish.Mode.QUORUM_AVAILABLE;
        if (!sync.waits()) {
            if (ready.size() < (available ? 1 : wanted)) return Optional.empty();
            ready.add(own);
            return Optional.of(new SyncSet(ready, Math.min(wanted, ready.size() - 1)));
        }
        int answering = answering(turn, sync);
        boolean shrink = available && isStarvedFor(turn, turn.settings.syncPatienceMillis());
        if (sync.standbys() > wanted || shrink) return Optional.of(lowered(sync, own));
        // Every member that answers is one that stays: while too few do, data that is gone keeps its place.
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

    /** With nobody to wait for, the primary alone has all commits, and an election needs its report and no other. */
    private static SyncSet lowered(SyncSet sync, Member own) {
        if (sync.standbys() > 1) return sync.withStandbys(sync.standbys() - 1);
        var alone = new TreeSet<Member>();
        alone.add(own);
        return new SyncSet(alone, 0);
    }

    /**
     * How many standbys a commit should wait for: as many nodes as may fail, so that any majority of voters holds a
     * member that has it (B7). Who lost its Raft state is listed and no voter until it is admitted anew; what was
     * confirmed becomes no less safe for that (A11).
     */
    private static int wanted(Turn turn) {
        return wanted(turn, turn.cluster.removed());
    }

    /** Whether commits wait for standbys, and would for none any more if this node were taken out. */
    static boolean isLostWithout(Turn turn, NodeId node) {
        return turn.cluster.sync().waits() && wanted(turn, FrozenSet.with(turn.cluster.removed(), node)) == 0;
    }

    private static int wanted(Turn turn, SortedSet<NodeId> removed) {
        if (turn.settings.sync().mode() == SyncWish.Mode.OFF) return 0;
        var nodes = new TreeSet<NodeId>();
        for (var voter : turn.raft.configuration().voters()) nodes.add(voter.node());
        for (var listed : turn.settings.listed()) nodes.add(listed.node());
        nodes.removeAll(removed);
        int others = 0;
        for (var node : nodes) {
            if (!node.equals(turn.self()) && !turn.peer(node).isWitness()) others++;
        }
        int minority = (int) Division.quotient(nodes.size() - 1, 2);
        return Math.min(Math.max(turn.settings.sync().standbys(), minority), others);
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
            if (close) ready.add(member);
        }
        return ready;
    }

    /** Such a node leaves the set, so it must not join it either, even while it streams. */
    private static boolean isLeftOut(Turn turn, NodeId node) {
        return turn.cluster.removed().contains(node) || turn.peer(node).isWitness();
    }

    /** The node says that its data is another one now: what this member had is gone. */
    private static boolean isReplaced(Turn turn, Member member) {
        if (member.node().equals(turn.self())) return member.incarnation() != turn.instance.identity().incarnation();
        var peer = turn.peer(member.node());
        return peer.isFresh(turn.now, turn.settings.syncPatienceMillis())
                && peer.status().map(NodeStatus::incarnation).orElse(0L) != member.incarnation();
    }

    /** Whether commits go on, and stay on enough members, when this node's data is gone. */
    static boolean canSpare(Turn turn, NodeId node) {
        var sync = turn.cluster.sync();
        int others = 0;
        for (var member : sync.members()) {
            boolean another = !member.node().equals(turn.self()) && !member.node().equals(node);
            if (another && answers(turn, member)) others++;
        }
        return others >= sync.standbys();
    }

    /** How many members of {@code sync} go on confirming. */
    static int answering(Turn turn, SyncSet sync) {
        int count = 0;
        for (var member : sync.members()) {
            if (!member.node().equals(turn.self()) && answers(turn, member)) count++;
        }
        return count;
    }

    /**
     * Postgres keeps a stream that brings nothing for {@code wal_sender_timeout}, a minute: silence is judged here
     * (B9).
     */
    private static boolean answers(Turn turn, Member member) {
        var flushed = confirmed(turn, member);
        if (flushed.equals(Lsn.ZERO)) return false;
        boolean all = !turn.observed.flushed().isAfter(flushed);
        return all || turn.now - turn.peer(member.node()).confirmedAtMillis() <= turn.settings.livelyMillis();
    }

    /** How many members of {@code sync} stream from here and have flushed everything up to {@code position}. */
    static int confirming(Turn turn, SyncSet sync, Lsn position) {
        int count = 0;
        for (var member : sync.members()) {
            if (member.node().equals(turn.self())) continue;
            var flushed = confirmed(turn, member);
            if (flushed.isAfter(Lsn.ZERO) && !position.isAfter(flushed)) count++;
        }
        return count;
    }

    /** Under its full name, so that a standby of another timeline or life of its data is not counted (A1). */
    static Lsn confirmed(Turn turn, Member member) {
        return confirmed(turn.observed,
                Names.replication(member.node(), member.incarnation(), turn.observed.timeline()));
    }

    static Lsn confirmed(Observation observed, String name) {
        for (Receiver receiver : observed.receivers()) {
            if (receiver.applicationName().equals(name)) return receiver.flushed();
        }
        return Lsn.ZERO;
    }

    static boolean isInForce(Turn turn, SyncSet sync) {
        return turn.sync.inForce().equals(setting(turn, sync));
    }

    /** {@code synchronous_standby_names} of the node that may be primary now; the same on every node. */
    static String setting(Turn turn, SyncSet sync) {
        var latest = turn.cluster.latest();
        if (!sync.waits() || latest.isEmpty()) return "";
        return setting(sync, latest.get().node(), latest.get().timeline());
    }

    static String setting(SyncSet sync, NodeId primary, Timeline timeline) {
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
