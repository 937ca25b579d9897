package pgreplica.node.membership;

import java.util.List;
import java.util.Optional;
import java.util.TreeSet;
import pgreplica.base.LogPosition;
import pgreplica.base.NodeId;
import pgreplica.base.Term;
import pgreplica.base.VoterId;
import pgreplica.cluster.ClusterCommand;
import pgreplica.cluster.ClusterState;
import pgreplica.cluster.Founding;
import pgreplica.node.consensus.Consensus;
import pgreplica.node.facts.FollowedCluster;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.OwnStatus;
import pgreplica.node.message.Action;
import pgreplica.node.message.Settings;
import pgreplica.node.server.OwnServer;
import pgreplica.node.state.Turn;
import pgreplica.raft.Configuration;
import pgreplica.raft.Input;
import pgreplica.raft.Log;
import pgreplica.raft.SnapshotImage;

/** The first of the {@link Founders} founds the cluster alone, once all of them are there and have the same list. */
final class ClusterFounding {
    private ClusterFounding() {}

    static void found(Turn turn) {
        var obstacle = obstacle(turn);
        // Before there is a cluster there is no extension, so the log is all that an operator has.
        if (obstacle.isPresent() && !obstacle.get().equals(turn.server.hold()))
            turn.log("the cluster is not founded yet: " + obstacle.get());
        OwnServer.hold(turn, obstacle.orElse(""));
        if (obstacle.isPresent()) return;

        var primary = FoundingData.owner(turn);
        var founders = Founders.of(turn);
        var nodes = new TreeSet<NodeId>();
        for (var listed : founders) nodes.add(listed.node());
        var source = OwnStatus.of(turn, primary);
        var founding = new Founding(clusterId(turn), source.systemIdentifier(), primary, source.timeline(),
                FoundingData.highestTimeline(turn), nodes);

        foundAlone(turn, founding);
        turn.log("founding cluster " + founding.clusterId() + " of " + Settings.listText(founders)
                + " with the data of " + primary + ", system identifier " + founding.systemIdentifier());
        Consensus.feed(turn, new Input.Campaign());
    }

    /** This node becomes the only voter of a cluster that nobody else has seen yet. */
    static void foundAlone(Turn turn, Founding founding) {
        var alone = new TreeSet<VoterId>();
        alone.add(turn.raft.self());
        // The founding is part of the first snapshot, so a node that has any of the log knows its cluster. A survivor
        // of a cluster that followed another one stops following, whatever timeline the other one is on.
        var cluster = ClusterState.founded(founding);
        var first = new LogPosition(Term.ZERO, 1);
        if (FollowedCluster.isFollowed(turn)) {
            cluster = cluster.apply(first, new ClusterCommand.StandAlone(founding.highestTimeline()));
        }
        var log = new Log(new SnapshotImage(first, new Configuration(alone, new TreeSet<>()), cluster), List.of());
        turn.act(new Action.PersistLog(log));
        Consensus.beginAnew(turn, turn.raft.self(), log);
    }

    /** Why the cluster cannot be founded now, naming what to do; empty if it can. */
    private static Optional<String> obstacle(Turn turn) {
        String left = OwnStatus.leftBehind(turn);
        if (!left.isEmpty()) return Optional.of(left);
        for (var listed : Founders.of(turn)) {
            if (listed.node().equals(turn.self())) continue;
            var peer = turn.peer(listed.node());
            if (!peer.isFresh(turn.now, turn.settings.electionTimeoutMillis() * 2L)) {
                String unheard = Membership.whyUnheard(turn, listed.node());
                return Optional.of("founding waits for node " + listed.node() + " (" + listed.address() + "): "
                        + (unheard.isEmpty() ? "not reachable" : unheard));
            }
            if (!peer.clusterId().isEmpty()) {
                return Optional.of("node " + listed.node() + " belongs to cluster " + peer.clusterId()
                        + " already; this node waits to be admitted by its leader");
            }
            if (!peer.status().get().listed().equals(turn.settings.listed())) {
                return Optional
                        .of("pg_replica.nodes differs: here " + Settings.listText(turn.settings.listed()) + ", on "
                                + listed.node() + " "
                                + Settings.listText(peer.status().get().listed()) + "; make them equal");
            }
        }
        return FoundingData.obstacle(turn);
    }

    static String clusterId(Turn turn) {
        var id = new StringBuilder();
        for (int i = 0; i < 16; i++) id.append(Integer.toHexString(turn.drawnBelow(16)));
        return id.toString();
    }
}
