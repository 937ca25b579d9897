package pgreplica.node.leader;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import pgreplica.cluster.ClusterCommand;
import pgreplica.cluster.RequiredWal;
import pgreplica.failover.Rule;
import pgreplica.instance.DataCondition;
import pgreplica.node.consensus.Consensus;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.Primary;
import pgreplica.node.message.Format;
import pgreplica.node.message.PeerMessage.NodeStatus;
import pgreplica.node.state.Peer;
import pgreplica.node.state.Turn;

/**
 * Notes in the Raft log how much WAL a node needs to be promoted, while a standby is known to lack WAL that it does not
 * receive (B22). A standby that streams always has that much, however far it lags.
 */
public final class RequiredWalChange {
    /** A standby that comes back after a long time is promoted only when it lags by this much at most. */
    private static final long RENEWED_AFTER_BYTES = 256L * 1024 * 1024;

    private RequiredWalChange() {}

    public static void reconcile(Turn turn) {
        if (!mayPropose(turn)) return;
        boolean watches = turn.fence.untilMillis() > 0 && turn.handover().isEmpty()
                && !turn.cluster.sync().waits();
        var next = watches ? forAbsentStandbys(turn) : Optional.<RequiredWal>empty();
        if (next.isPresent()) require(turn, next.get());
        else if (isVoid(turn)) Consensus.propose(turn, new ClusterCommand.RequireWal(Optional.empty()));
    }

    /** One entry at a time. */
    private static boolean mayPropose(Turn turn) {
        return turn.raft.isLeader() && turn.raft.mayPropose() && turn.raft.committedOwnTerm()
                && turn.knowsWhatWasDecided();
    }

    /** A disk that takes no writes would not take the entry, and the node worker would end. */
    public static boolean canRequire(Turn turn) {
        return Membership.allRead(turn, Format.SECOND) && !turn.observed.flags().probeFailed();
    }

    /** Does nothing while another entry is not committed. */
    public static void require(Turn turn, RequiredWal wal) {
        if (mayPropose(turn) && canRequire(turn)) {
            Consensus.propose(turn, new ClusterCommand.RequireWal(Optional.of(wal)));
        }
    }

    /** What the primary and all standbys that stream have; empty if the log excludes the other standbys already. */
    private static Optional<RequiredWal> forAbsentStandbys(Turn turn) {
        var timeline = turn.observed.timeline();
        var end = turn.observed.flushed();
        var standbys = standbys(turn);
        for (var standby : standbys) {
            if (isAbsent(turn, standby)) continue;
            // What a standby has flushed may end within a record, and so beyond what it would report.
            var replayed = standby.status().filter(said -> said.timeline().equals(timeline)).map(NodeStatus::replayed);
            if (replayed.isEmpty()) return Optional.empty();
            if (end.isAfter(replayed.get())) end = replayed.get();
        }
        var next = new RequiredWal(turn.self(), timeline, end, false);
        for (var standby : standbys) {
            boolean excluded = turn.cluster.required().filter(noted -> excludes(noted, standby, next)).isPresent();
            if (isAbsent(turn, standby) && !hasReached(standby, next) && !excluded) return Optional.of(next);
        }
        return Optional.empty();
    }

    /**
     * A standby may have received more than it has last reported, and so have the noted WAL. Therefore the entry is
     * renewed each time that the distance to its reported position has doubled.
     */
    private static boolean excludes(RequiredWal noted, Peer standby, RequiredWal next) {
        long lacked = noted.end().bytesAfter(standby.reached().on(noted.timeline()));
        return !hasReached(standby, noted)
                && next.end().bytesAfter(noted.end()) < Math.min(lacked, RENEWED_AFTER_BYTES);
    }

    private static boolean hasReached(Peer standby, RequiredWal wal) {
        return wal.isMetBy(standby.reached().timeline(), standby.reached().end());
    }

    /** Whether the standby has confirmed nothing for a while, although there is WAL for it. */
    private static boolean isAbsent(Turn turn, Peer standby) {
        long since = Math.max(standby.confirmedAtMillis(), turn.leadership.sinceMillis());
        return turn.now - since > turn.settings.syncPatienceMillis()
                && turn.observed.flushed().isAfter(standby.reached().on(turn.observed.timeline()));
    }

    /** Whether an operator accepts the loss, all standbys have the WAL, or a node cannot read the entry. */
    private static boolean isVoid(Turn turn) {
        var required = turn.cluster.required();
        if (required.isEmpty()) return false;
        if (!Primary.servesHere(turn)) return turn.leadership.lossAllowed() && turn.leadership.rule() == Rule.OLD_DATA;
        for (var request : turn.requests.values()) {
            if (request.handsOver() && request.lossAllowed() && request.refusal().isEmpty()) return true;
        }
        for (var member : turn.raft.configuration().members()) {
            var peer = turn.peer(member.node());
            if (peer.status().isPresent() && peer.format() < Format.SECOND) return true;
        }
        for (var standby : standbys(turn)) {
            var status = standby.status().filter(said -> said.data() == DataCondition.OURS);
            if (status.isEmpty() || !required.get().isMetBy(status.get().timeline(), status.get().replayed())) {
                return false;
            }
        }
        return true;
    }

    private static List<Peer> standbys(Turn turn) {
        var standbys = new ArrayList<Peer>();
        for (var node : Membership.standbys(turn)) standbys.add(turn.peer(node));
        return standbys;
    }
}
