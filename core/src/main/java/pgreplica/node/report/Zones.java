package pgreplica.node.report;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;
import pgreplica.base.NodeId;
import pgreplica.node.facts.Candidates;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.OnlyReads;
import pgreplica.node.facts.Quorum;
import pgreplica.node.facts.Texts;
import pgreplica.node.state.Turn;

/** The row of {@code check()} that says what the loss of one zone would cost. */
@OnlyReads
final class Zones {
    private Zones() {}

    /** Empty if no voter has a zone. */
    static Optional<List<String>> row(Turn turn) {
        var voters = turn.raft.configuration().voters();
        var zones = new TreeMap<String, List<NodeId>>();
        int named = 0;
        for (var voter : voters) {
            var node = voter.node();
            String zone = Candidates.zoneOf(turn, node);
            if (zone.isEmpty()) continue;
            for (var known : zones.keySet()) {
                if (known.equalsIgnoreCase(zone)) zone = known;
            }
            if (!zones.containsKey(zone)) zones.put(zone, new ArrayList<>());
            zones.get(zone).add(node);
            named++;
        }
        if (zones.isEmpty()) return Optional.empty();
        var value = new StringBuilder();
        List<NodeId> largest = List.of();
        for (var zone : zones.entrySet()) {
            value.append(value.isEmpty() ? "" : "; ").append(zone.getKey()).append(": ")
                    .append(Texts.list(zone.getValue()));
            if (zone.getValue().size() >= largest.size()) largest = zone.getValue();
        }
        if (largest.size() > 1 && 2 * largest.size() >= voters.size())
            return Optional
                    .of(withoutQuorum(turn, value.toString(), largest, zones.size() == 2 && named == voters.size()));
        for (var nodes : zones.values()) {
            if (!holdsUpCommits(turn, nodes)) continue;
            return Optional.of(row(value.toString(), false,
                    Texts.list(nodes) + " are in one zone: if it fails, too few standbys are left to confirm a commit",
                    "Move a data node to another zone, or set pg_replica.sync_mode to quorum_available. To accept the "
                            + "risk, reset pg_replica.zone."));
        }
        return Optional.of(row(value.toString(), true, "", ""));
    }

    /** A site with two zones and no witness can do no more than to have each commit in both, so that is enough. */
    private static List<String> withoutQuorum(Turn turn, String value, List<NodeId> zone, boolean isOneOfTwo) {
        String problem = Texts.list(zone) + " are in one zone: if it fails, the other nodes have no quorum";
        String move = "Move a node to another zone. To accept the risk, reset the setting.";
        // A witness does not know the settings of the data nodes.
        if (turn.settings.witness()) return row(value, false, problem, move);
        int all = Membership.standbys(turn).size() + 1;
        int inside = all - dataNodesOutside(turn, zone);
        int confirming = Quorum.wanted(turn);
        if (confirming >= inside && isOneOfTwo && all == turn.raft.configuration().voters().size())
            return row(value, true, problem, "If it is lost, take over by hand as layouts.md says.");
        if (confirming >= inside || inside == all) return row(value, false, problem, move);
        return row(value, false, problem + (confirming == 0 ? "" : ", and they can lack acknowledged commits"),
                "Move a node to another zone. If there is none, set pg_replica.sync_standbys = " + inside
                        + (confirming == 0 ? " and a pg_replica.sync_mode other than off" : "")
                        + ", so that each commit is in two zones: see layouts.md.");
    }

    /** A single data node that commits cannot do without is no matter of zones. */
    private static boolean holdsUpCommits(Turn turn, List<NodeId> zone) {
        if (turn.settings.witness() || !Quorum.isStrict(turn)) return false;
        int left = dataNodesOutside(turn, zone);
        return Membership.standbys(turn).size() > left && left <= Quorum.wanted(turn);
    }

    private static int dataNodesOutside(Turn turn, List<NodeId> zone) {
        var left = new ArrayList<>(Membership.standbys(turn));
        left.add(turn.self());
        left.removeAll(zone);
        return left.size();
    }

    private static List<String> row(String value, boolean ok, String problem, String fix) {
        return List.of("pg_replica.zone", value, Boolean.toString(ok), problem, fix);
    }
}
