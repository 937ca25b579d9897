package pgreplica.node.facts;

import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import pgreplica.base.NodeId;
import pgreplica.cluster.Appointment;
import pgreplica.instance.WalReport;
import pgreplica.node.state.Turn;

/** The reports that the other nodes have given the leader about their WAL. */
@OnlyReads
public final class Reports {
    private Reports() {}

    /**
     * The reports that count: given in this term after sealing, so nobody can acknowledge anything more to an earlier
     * primary behind the leader's back (B20). A report in a node's latest status replaces the one that came with its
     * vote.
     */
    public static SortedMap<NodeId, WalReport> of(Turn turn) {
        var reports = new TreeMap<NodeId, WalReport>();
        for (var grant : turn.raft.grants().entrySet()) {
            var attachment = grant.getValue().attachment();
            if (attachment.isPresent() && attachment.get() instanceof WalReport report) {
                reports.put(grant.getKey().node(), report);
            }
        }
        for (var peer : turn.peers.entrySet()) {
            var status = peer.getValue().status();
            if (status.isEmpty() || status.get().report().isEmpty()) continue;
            boolean ofThisTerm = status.get().sealedTerm().equals(Optional.of(turn.term()));
            if (ofThisTerm) reports.put(peer.getKey(), status.get().report().get());
        }
        reports.remove(turn.self());
        return reports;
    }

    /** The same reports, and that of this node. */
    public static SortedMap<NodeId, WalReport> withOwn(Turn turn) {
        var reports = of(turn);
        reports.put(turn.self(), OwnData.report(turn));
        return reports;
    }

    /**
     * Whether another node has WAL of this primary's timeline that the primary lacks. A primary sends only what is on
     * its disk, so that disk was set back, and acknowledged commits may be gone from it (B12).
     */
    public static boolean wasSetBack(Appointment primary, SortedMap<NodeId, WalReport> reports) {
        var its = reports.get(primary.node());
        // A primary that still runs may have written more since its report.
        if (its == null || its.primary()) return false;
        for (var other : reports.values()) {
            boolean ofItsTimeline = other.isValid() && other.timeline().equals(primary.timeline());
            if (ofItsTimeline && other.compareProgress(its) > 0) return true;
        }
        return false;
    }

    /**
     * Whether the data is outside of the sync set. Only a member may be primary: elections count the primary as one.
     */
    public static boolean isOutside(Turn turn, NodeId node, WalReport report) {
        var sync = turn.cluster.sync();
        return !sync.members().isEmpty() && !sync.has(node, report.incarnation());
    }
}
