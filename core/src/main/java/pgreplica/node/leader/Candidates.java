package pgreplica.node.leader;

import java.util.Optional;
import java.util.SortedMap;
import pgreplica.base.NodeId;
import pgreplica.cluster.ChangeCause;
import pgreplica.instance.WalReport;
import pgreplica.node.facts.Collations;
import pgreplica.node.facts.LastResort;
import pgreplica.node.facts.Logins;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.NextQuorum;
import pgreplica.node.facts.OldData;
import pgreplica.node.facts.OnlyReads;
import pgreplica.node.facts.OwnData;
import pgreplica.node.facts.Primary;
import pgreplica.node.facts.Reports;
import pgreplica.node.state.Turn;

/** Answers which nodes may be promoted, and which of them is the best. */
@OnlyReads
final class Candidates {
    private Candidates() {}

    static Optional<String> selfObstacle(Turn turn, WalReport own) {
        if (turn.settings.beforeStart()) return Optional.of("Postgres is down here for a rewind or clone");
        if (turn.settings.priority() == 0 && !LastResort.isNeeded(turn, turn.self()))
            return Optional.of("its priority is 0: it is never primary");
        if (turn.operation.restarting()) return Optional.of("its Postgres is being restarted");
        if (!turn.observed.isPrimary() && turn.observed.fails()) return Optional.of(turn.observed.failure());
        if (!own.isValid()) return Optional.of(own.voidReason());
        var collation = Collations.obstacle(turn);
        if (collation.isPresent()) return collation;
        if (Logins.barsPromotion(turn, turn.self())) return Logins.obstacle(turn, turn.self());
        if (OldData.isOld(turn, own)) return Optional.of("it lacks WAL that the last primary is known to have had");
        return Reports.isOutside(turn, turn.self(), own)
                ? Optional.of("its data is not in the sync set (" + turn.cluster.sync() + ")")
                : Optional.empty();
    }

    static boolean mayLead(Turn turn, NodeId node, WalReport report) {
        if (!report.isValid() || Reports.isOutside(turn, node, report)) return false;
        // The successor would take this for a switchover, and expect this node back as its standby.
        if (turn.leaving.isToldToStop() && NextQuorum.needsThisNode(turn)) return false;
        if (turn.vacancy.tried().contains(node)) return false;
        if (Membership.voterOf(turn, node).isEmpty() || !turn.peer(node).connected()) return false;
        if (Collations.isHeldBack(turn, node) || isTooOld(turn, node, report)) return false;
        if (Logins.barsPromotion(turn, node)) return false;
        var status = turn.peer(node).status();
        return status.isEmpty() || status.get().priority() > 0 || LastResort.isNeeded(turn, node);
    }

    private static boolean isTooOld(Turn turn, NodeId node, WalReport report) {
        // A better node may have a max_failover_lag that allows what it lacks, and judges that itself.
        return OldData.isOld(turn, report) && !OldData.isJudgedBySuccessor(turn)
                && (turn.cluster.required().get().stopped() || !isBetter(turn, node, report, OwnData.report(turn)))
                && OldData.isOld(turn, WalSource.afterFetch(turn, node, report));
    }

    /** The node that would lead if this one did not, even if it has less WAL. */
    static Optional<NodeId> bestOther(Turn turn) {
        return best(turn, Reports.of(turn), OwnData.report(turn), false);
    }

    /** The node with the most WAL; with {@code betterOnly}, only if it is better than this one. */
    static Optional<NodeId> best(Turn turn, SortedMap<NodeId, WalReport> reports, WalReport own,
            boolean betterOnly) {
        Optional<NodeId> best = Optional.empty();
        for (var entry : reports.entrySet()) {
            var node = entry.getKey();
            if (!mayLead(turn, node, entry.getValue())) continue;
            if (betterOnly && !isBetter(turn, node, entry.getValue(), own)) continue;
            if (best.isEmpty() || goesBefore(turn, reports, node, best.get())) best = Optional.of(node);
        }
        return best;
    }

    /** Compares two other nodes in the order in which {@link #isBetter} compares one with this node. */
    private static boolean goesBefore(Turn turn, SortedMap<NodeId, WalReport> reports, NodeId node, NodeId other) {
        int further = reports.get(node).compareProgress(reports.get(other));
        if (further != 0) return further > 0;
        if (reports.get(node).primary() != reports.get(other).primary()) return reports.get(node).primary();
        boolean otherHangs = Primary.isPromotedInVain(turn, other);
        if (Primary.isPromotedInVain(turn, node) != otherHangs) return otherHangs;
        boolean admits = Logins.obstacle(turn, node).isEmpty();
        if (admits != Logins.obstacle(turn, other).isEmpty()) return admits;
        var its = turn.peer(node).status();
        var others = turn.peer(other).status();
        if (its.isEmpty() || others.isEmpty()) return its.isPresent();
        if (its.get().priority() != others.get().priority()) return its.get().priority() > others.get().priority();
        return its.get().replayed().isAfter(others.get().replayed());
    }

    /**
     * Only a strictly better node is worth another election, or leadership would go round in circles. A node that was
     * told to take over keeps leadership, unless a standby has more WAL (B8, P4).
     */
    static boolean isBetter(Turn turn, NodeId node, WalReport report, WalReport own) {
        if (!own.isValid()) return false;
        int progress = report.compareProgress(own);
        // A primary that handed over may have more, written behind its closed fence. A standby with more WAL was passed
        // over only because it could not lead for a moment.
        boolean handedOver = report.primary() && turn.leadership.lossAccepted();
        // A primary that crashed chose among standbys that still received WAL, so it could not see a tie.
        boolean unseenTie = progress == 0 && Predecessor.whyItLeft(turn) == ChangeCause.CRASH;
        if (turn.leadership.toldToLead() && !unseenTie) return progress > 0 && !handedOver;
        if (progress != 0) return progress > 0;
        if (turn.cluster.paused()) return false; // With equal WAL the primary keeps its place.
        if (report.primary() != own.primary()) return report.primary();
        // A server whose promotion hangs would be asked again for its priority at each election.
        if (Primary.isPromotedInVain(turn, node)) return false;
        boolean admits = Logins.obstacle(turn, node).isEmpty();
        if (admits != Logins.obstacle(turn, turn.self()).isEmpty()) return admits;
        var status = turn.peer(node).status();
        if (status.isEmpty()) return false;
        int priority = status.get().priority();
        if (priority != turn.settings.priority()) return priority > turn.settings.priority();
        // A promotion waits for the replay of all WAL.
        return status.get().replayed().bytesAfter(turn.observed.replayed()) > turn.settings.nearBytes();
    }
}
