package pgreplica.node.leader;

import java.util.Optional;
import java.util.SortedMap;
import pgreplica.base.NodeId;
import pgreplica.cluster.ChangeCause;
import pgreplica.instance.WalReport;
import pgreplica.node.facts.Collations;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.NextQuorum;
import pgreplica.node.facts.OldData;
import pgreplica.node.facts.OnlyReads;
import pgreplica.node.facts.OwnData;
import pgreplica.node.facts.OwnHealth;
import pgreplica.node.facts.Reports;
import pgreplica.node.state.Turn;

/**
 * Chooses the next primary. This node leads, no primary serves, and the nodes have stopped receiving WAL and have
 * reported where theirs ends ({@link Reports}).
 *
 * <p>First, nodes with an obstacle are left out. That may leave none, so an obstacle must protect data, be an
 * operator's order, or mean that the node could not commit. Then {@link Candidate} orders the rest. The rules decide by
 * this node's mandate whether the winner's loss of commits is acceptable.
 */
@OnlyReads
final class Candidates {
    private Candidates() {}

    static Optional<String> selfObstacle(Turn turn, WalReport own) {
        if (turn.settings.beforeStart()) return Optional.of("Postgres is down here for a rewind or clone");
        if (turn.settings.priority() == 0 && !LastResort.isNeeded(turn, turn.self()))
            return Optional.of("its priority is 0: it is never primary");
        if (turn.operation.restarting()) return Optional.of("its Postgres is being restarted");
        if (!turn.observed.isPrimary() && OwnHealth.fails(turn)) return Optional.of(turn.observed.failure());
        if (!own.isValid()) return Optional.of(own.voidReason());
        var collation = Collations.obstacle(turn);
        if (collation.isPresent()) return collation;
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
            var candidate = Candidate.of(turn, node, entry.getValue());
            if (best.isEmpty() || candidate.goesBefore(Candidate.of(turn, best.get(), reports.get(best.get())), 0))
                best = Optional.of(node);
        }
        return best;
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
        boolean handedOver = report.primary() && turn.mandate().isApproved();
        // A primary that crashed chose among standbys that still received WAL, so it could not see a tie.
        boolean unseenTie = progress == 0 && Predecessor.whyItLeft(turn) == ChangeCause.CRASH;
        if (turn.mandate().isHandover() && !unseenTie) return progress > 0 && !handedOver;
        if (turn.cluster.paused()) return progress > 0; // With equal WAL the primary keeps its place.
        return Candidate.of(turn, node, report).goesBefore(Candidate.of(turn, turn.self(), own),
                turn.settings.nearBytes());
    }
}
