package pgreplica.node.membership;

import java.util.ArrayList;
import java.util.List;
import pgreplica.base.NodeId;
import pgreplica.instance.DataCondition;
import pgreplica.instance.DataIdentity;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.OwnData;
import pgreplica.node.facts.OwnStatus;
import pgreplica.node.message.Settings.ListedNode;
import pgreplica.node.message.SyncWish;
import pgreplica.node.state.Turn;

/**
 * The nodes that a new cluster waits for (B13). These are all listed nodes, since a missing one may have the best data.
 * After {@code pg_replica_upgrade} all have the same data, so a majority is enough. A node votes in one cluster only,
 * so no second majority can complete another founding.
 */
final class Founders {
    /** For so many election timeouts a majority waits for the others. */
    private static final long PATIENCE = 10;

    private Founders() {}

    /** The nodes to found the cluster with, in the order of the list. The first of them does it. */
    static List<ListedNode> of(Turn turn) {
        var all = turn.settings.listed();
        if (!turn.observed.flags().upgraded()) return all;
        var present = new ArrayList<ListedNode>();
        for (var listed : all) {
            if (isLost(turn, listed.node())) continue;
            if (!hasDataWithoutCluster(turn, listed.node())) return all;
            present.add(listed);
        }
        return isMajority(turn, present.size()) ? present : all;
    }

    /** Whether enough of the founding nodes vote for the cluster to begin. */
    static boolean haveJoined(Turn turn) {
        if (Membership.missingFounders(turn).isEmpty()) return true;
        if (!turn.observed.flags().upgraded()) return false;
        for (var listed : turn.settings.listed()) {
            if (Membership.voterOf(turn, listed.node()).isEmpty() && !isLost(turn, listed.node())) return false;
        }
        return isMajority(turn, turn.raft.configuration().voters().size());
    }

    /**
     * Whether the data here may become the cluster's, because the node that the cluster was to begin with is lost. The
     * WAL of the two was compared before the founding.
     */
    static boolean mayReplacePrimary(Turn turn) {
        var own = turn.observed;
        if (!own.flags().upgraded() || !own.identity().equals(DataIdentity.NONE) || !turn.isMember()) return false;
        var founding = turn.cluster.founding().get();
        boolean unchanged = OwnData.condition(turn) == DataCondition.UNCLAIMED && own.endOfWalProven()
                && founding.nodes().contains(turn.self()) && own.timeline().equals(founding.timeline());
        if (!unchanged || !isLost(turn, founding.primary()) || !turn.knowsWhatWasDecided()) return false;
        var last = turn.peer(founding.primary()).status();
        boolean behind = last.isPresent() && last.get().timeline().equals(own.timeline())
                && last.get().replayed().isAfter(own.replayed());
        return !behind && !mayHaveCommits(turn);
    }

    /** A primary takes no writes before its fork is recorded (A2), nor in quorum mode before there is a sync set. */
    private static boolean mayHaveCommits(Turn turn) {
        if (turn.settings.sync().mode() == SyncWish.Mode.QUORUM) return !turn.cluster.sync().members().isEmpty();
        return turn.cluster.lastServing().isPresent();
    }

    private static boolean isMajority(Turn turn, int nodes) {
        return nodes * 2 > turn.settings.listed().size();
    }

    /** A node with a fresh data directory does not count: it may have voted in a cluster that has newer data. */
    private static boolean hasDataWithoutCluster(Turn turn, NodeId node) {
        boolean known = node.equals(turn.self()) || turn.peer(node).status().isPresent();
        return known && OwnStatus.of(turn, node).data() == DataCondition.UNCLAIMED;
    }

    /** Whether the node has been silent for long, or still runs the cluster from before the upgrade. */
    private static boolean isLost(Turn turn, NodeId node) {
        if (node.equals(turn.self())) return false;
        var peer = turn.peer(node);
        boolean old = !peer.clusterId().isEmpty() && peer.status().isPresent()
                && peer.status().get().systemIdentifier() != turn.observed.systemIdentifier();
        // This promise is made when the node starts, and lasts for about one election timeout.
        long started = turn.raft.promises().toEveryoneUntilMillis();
        long since = old ? started : Math.max(started, peer.heardAtMillis());
        return turn.now - since > turn.settings.electionTimeoutMillis() * PATIENCE;
    }
}
