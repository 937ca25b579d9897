package pgreplica.node.membership;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.instance.DataCondition;
import pgreplica.node.facts.OwnData;
import pgreplica.node.facts.OwnStatus;
import pgreplica.node.server.WalComparison;
import pgreplica.node.state.Turn;

/**
 * Chooses the node whose data a cluster begins with. All other nodes get that data, so if several hold data that was in
 * use, one must have all that the others have. Otherwise it is an operator's choice: neither a position nor a timeline
 * tells which of two copies is the one that people work with (P8).
 *
 * <p>An operator allows that a node's data is replaced by {@code join()} or an initdb, which makes it
 * {@link DataCondition#PRISTINE}. Otherwise data that was in use stays as it is after the founding, too
 * ({@link Standbys}).
 */
final class FoundingData {
    private FoundingData() {}

    /** Why the cluster cannot begin with anybody's data yet, naming what to do; empty if it can. */
    static Optional<String> obstacle(Turn turn) {
        boolean onlyWitnesses = true;
        for (var listed : Founders.of(turn)) {
            var facts = OwnStatus.of(turn, listed.node());
            if (facts.data() == DataCondition.WITNESS) continue;
            onlyWitnesses = false;
            if (facts.data() == DataCondition.STRANGER) return Optional.of(ofAnotherCluster(turn, listed.node()));
            if (facts.data() == DataCondition.RESTORED) {
                return Optional.of(listed.node() + " holds restored data; pg_replica.adopt() there founds a cluster"
                        + " with it");
            }
            boolean ready = facts.data() == DataCondition.PRISTINE
                    || facts.data() == DataCondition.UNCLAIMED && facts.endProven();
            if (!ready)
                return Optional.of("founding waits for node " + listed.node() + ": Postgres is " + facts.state());
        }
        if (onlyWitnesses) return Optional.of("every listed node is a witness: at least one must hold data");
        return copiesObstacle(turn, used(turn));
    }

    private static Optional<String> copiesObstacle(Turn turn, List<NodeId> used) {
        if (used.size() < 2) return Optional.empty();
        var holder = furthest(turn, used);
        var differences = new StringBuilder();
        boolean open = false;
        for (var node : used) {
            open |= WalComparison.isAwaited(turn, node);
            if (node.equals(holder)) continue;
            var most = OwnStatus.of(turn, holder);
            var result = isOfOneSystem(turn, holder, node)
                    ? WalComparison.of(turn, holder, node, most.timeline(), most.replayed())
                    : new WalComparison.Result(false, node + " is of another system than " + holder);
            open |= result.isOpen();
            if (!result.contained()) differences.append(differences.isEmpty() ? "" : "; ").append(result.why());
        }
        if (open) return Optional.of("founding waits until the WAL of the nodes that hold data is compared");
        return differences.isEmpty() ? Optional.empty() : Optional.of(undecided(turn, used, differences.toString()));
    }

    private static boolean isOfOneSystem(Turn turn, NodeId one, NodeId other) {
        return OwnStatus.of(turn, one).systemIdentifier() == OwnStatus.of(turn, other).systemIdentifier();
    }

    /**
     * The only node that can have all the WAL of the others. Among equals, a former primary wins, then the first
     * listed.
     */
    private static NodeId furthest(Turn turn, List<NodeId> used) {
        var furthest = used.getFirst();
        for (var node : used) {
            if (node.equals(furthest)) continue;
            var best = OwnStatus.of(turn, furthest);
            var facts = OwnStatus.of(turn, node);
            int byTimeline = facts.timeline().compareTo(best.timeline());
            int byPosition = byTimeline != 0 ? byTimeline : facts.replayed().compareTo(best.replayed());
            boolean preferred = byPosition == 0 && WalComparison.wasPrimary(turn, node)
                    && !WalComparison.wasPrimary(turn, furthest);
            if (byPosition > 0 || preferred) furthest = node;
        }
        return furthest;
    }

    /** The node whose data becomes the cluster's; asked when there is no obstacle. */
    static NodeId owner(Turn turn) {
        var used = used(turn);
        if (!used.isEmpty()) return furthest(turn, used);
        for (var listed : Founders.of(turn)) {
            if (OwnStatus.of(turn, listed.node()).data() != DataCondition.WITNESS) return listed.node();
        }
        return turn.self();
    }

    static Timeline highestTimeline(Turn turn) {
        var highest = Timeline.NONE;
        for (var listed : Founders.of(turn)) {
            var timeline = OwnStatus.of(turn, listed.node()).timeline();
            if (timeline.isAfter(highest)) highest = timeline;
        }
        return highest;
    }

    private static List<NodeId> used(Turn turn) {
        var used = new ArrayList<NodeId>();
        for (var listed : Founders.of(turn)) {
            if (OwnStatus.of(turn, listed.node()).data() == DataCondition.UNCLAIMED) used.add(listed.node());
        }
        return used;
    }

    private static String ofAnotherCluster(Turn turn, NodeId node) {
        return "the data directory of " + node + " belongs to a cluster already (system identifier "
                + OwnStatus.of(turn, node).systemIdentifier()
                + "): restore its state directory; if every node lost its state directory, remove"
                + " pg_replica.identity where the data is newest, and for each other node " + OwnData.START_ANEW
                + whichIsNewest(turn);
    }

    /** Describes each node's data, but only when all of them are known, so that the server log gets the text once. */
    private static String whichIsNewest(Turn turn) {
        var found = new ArrayList<NodeId>();
        for (var listed : Founders.of(turn)) {
            var data = OwnStatus.of(turn, listed.node()).data();
            boolean isFormer = data == DataCondition.STRANGER;
            if (data == DataCondition.UNKNOWN
                    || isFormer && WalComparison.lastCheckpoint(turn, listed.node()).isEmpty())
                return "";
            if (isFormer) found.add(listed.node());
        }
        return found.size() < 2 ? "" : "; such data is on " + described(turn, found);
    }

    private static String undecided(Turn turn, List<NodeId> used, String differences) {
        return "more than one node holds data that was in use, and none is known to have all of it: "
                + described(turn, used) + " ("
                + differences
                + "); decide whose data the cluster shall have, and for each other node " + OwnData.START_ANEW;
    }

    private static String described(Turn turn, List<NodeId> nodes) {
        var each = new StringBuilder();
        for (var node : nodes) each.append(each.isEmpty() ? "" : "; ").append(described(turn, node));
        return each.toString();
    }

    private static String described(Turn turn, NodeId node) {
        var facts = OwnStatus.of(turn, node);
        String checkpoint = WalComparison.lastCheckpoint(turn, node);
        return node + " with system identifier " + facts.systemIdentifier() + ", timeline " + facts.timeline()
                + ", WAL up to "
                + facts.replayed() + (checkpoint.isEmpty() ? "" : ", last checkpoint " + checkpoint);
    }
}
