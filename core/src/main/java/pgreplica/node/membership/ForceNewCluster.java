package pgreplica.node.membership;

import java.util.Optional;
import java.util.TreeSet;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.VoterId;
import pgreplica.cluster.ClusterState;
import pgreplica.cluster.Founding;
import pgreplica.cluster.Lineage;
import pgreplica.instance.DataCondition;
import pgreplica.node.consensus.Consensus;
import pgreplica.node.consensus.Lease;
import pgreplica.node.consensus.OwnWal;
import pgreplica.node.facts.Collations;
import pgreplica.node.facts.FollowedCluster;
import pgreplica.node.facts.OwnData;
import pgreplica.node.facts.OwnStatus;
import pgreplica.node.facts.Primary;
import pgreplica.node.facts.Quorum;
import pgreplica.node.message.Action;
import pgreplica.node.message.SyncWish;
import pgreplica.node.state.Turn;
import pgreplica.raft.Log;

/**
 * A majority is lost for good: an operator lets one survivor found the cluster anew, with its data and itself as the
 * only voter ({@code force_new_cluster()}, B15). The others are admitted as any new node is.
 */
public final class ForceNewCluster {
    private ForceNewCluster() {}

    public static void ask(Turn turn, long requestId, boolean carriesOut) {
        Consensus.decideByWholeLog(turn, knowing -> answer(knowing, requestId, carriesOut));
    }

    /** Answers the request; true if the new cluster was founded. */
    private static boolean answer(Turn turn, long requestId, boolean carriesOut) {
        var obstacle = obstacle(turn);
        if (obstacle.isPresent()) {
            turn.act(new Action.Reply(requestId, false, turn.self() + " does not go on alone: " + obstacle.get()));
            return false;
        }
        String price = turn.self() + (carriesOut ? " goes on alone" : " would go on alone") + ", " + price(turn);
        String steps = remainingSteps(turn);
        if (carriesOut) {
            turn.log(price);
            begin(turn);
        }
        turn.act(new Action.Reply(requestId, true, price + steps));
        return carriesOut;
    }

    /** What the operator still has to do before this node accepts writes. */
    private static String remainingSteps(Turn turn) {
        String steps = turn.settings.priority() > 0 ? ""
                : "; with priority 0 it does not become the primary until you run here: " + change("priority = 100");
        if (turn.settings.sync().mode() == SyncWish.Mode.QUORUM && Quorum.wanted(turn) > 0)
            steps += "; writes wait for standbys, unless you run here: " + change("sync_mode = quorum_available");
        return steps.isEmpty() ? "" : steps + "; undo that when the other nodes are back";
    }

    /** The commands that change a setting without a primary, also if {@code set()} shares it. */
    private static String change(String assignment) {
        String alter = "psql -c 'ALTER SYSTEM SET pg_replica.";
        String reload = "' -c 'SELECT pg_reload_conf()'";
        return alter + "share_settings = off" + reload + " && " + alter + assignment + reload;
    }

    private static Optional<String> obstacle(Turn turn) {
        if (!turn.isMember()) return Optional.of("it belongs to no cluster");
        if (turn.leaderNode().isPresent())
            return Optional.of(turn.leaderNode().get() + " leads the cluster, so a majority is there");
        for (var member : turn.raft.configuration().members()) {
            var node = member.node();
            if (node.equals(turn.self()) || hasLostEverything(turn, member)) continue;
            if (!isSilent(turn, node)) return Optional.of(node + " answers; stop every other server first, for good");
        }
        var other = FollowedCluster.otherPrimary(turn);
        if (FollowedCluster.isFollowed(turn) && other.isPresent()) return other;
        var report = OwnData.report(turn);
        return report.isValid() ? Collations.obstacle(turn) : Optional.of(report.voidReason());
    }

    static boolean isSilent(Turn turn, NodeId node) {
        var peer = turn.peer(node);
        long heardAtMillis = peer.refusal().isPresent() ? peer.refusal().get().atMillis() : peer.heardAtMillis();
        boolean heardLately = turn.now - heardAtMillis < turn.settings.electionTimeoutMillis() * 5L;
        return !(peer.connected() || heardLately);
    }

    /** Whether the server that answers for this member has neither its vote nor any data, as after a new volume. */
    static boolean hasLostEverything(Turn turn, VoterId member) {
        var peer = turn.peer(member.node());
        boolean isAnother = peer.voter().isPresent() && !peer.voter().get().equals(member)
                && peer.clusterId().isEmpty();
        return isAnother && (peer.isWitness() || peer.status().get().data() == DataCondition.PRISTINE);
    }

    /** Says which nodes and how much WAL are given up, as far as this node can know. */
    private static String price(Turn turn) {
        var others = new StringBuilder();
        for (var member : turn.raft.configuration().members()) {
            if (member.node().equals(turn.self())) continue;
            others.append(others.isEmpty() ? "" : ", ").append(member.node());
        }
        return "with its WAL up to " + OwnData.end(turn) + " on timeline " + turn.observed.timeline()
                + "; given up: " + others + loss(turn) + endOfPause(turn);
    }

    /** A new cluster is not paused. */
    static String endOfPause(Turn turn) {
        return turn.cluster.paused() ? "; the pause ends, so automatic failover is on again" : "";
    }

    private static String loss(Turn turn) {
        var last = Primary.last(turn);
        if (last.isEmpty() || last.get().node().equals(turn.self())) return "";
        var primary = last.get().node();
        var known = Primary.lastKnownEndOf(turn, last.get());
        boolean more = known.isAfter(OwnData.end(turn));
        return "; " + primary + ", the last primary, "
                + (known.equals(Lsn.ZERO) ? "was not heard since this node started"
                        : more ? "had " + known.bytesAfter(OwnData.end(turn))
                                + " bytes of WAL more when it was last heard"
                                : "had no more WAL when it was last heard")
                + ", and what it wrote later is lost";
    }

    /**
     * Founds the new cluster. As after every start, its first lease begins when this node's promises have run out (A4).
     */
    private static void begin(Turn turn) {
        var alone = new TreeSet<NodeId>();
        alone.add(turn.self());
        ClusterFounding.foundAlone(turn,
                new Founding(Lineage.successor(turn.clusterId(), Integer.toHexString(turn.drawn())),
                        turn.observed.systemIdentifier(), turn.self(), turn.observed.timeline(),
                        FollowedCluster.highestTimeline(turn), alone));
    }

    /**
     * Another node has forced a new cluster without this one. This node takes no writes, streams nothing and votes no
     * more until the new cluster admits it. Its data stays as it is, for an operator who misses something.
     */
    static void giveWay(Turn turn, NodeId survivor) {
        forgetLog(turn, OwnStatus.leftBehindBy(survivor));
    }

    /** This node belongs to no cluster any more, until a leader admits it. */
    static void forgetLog(Turn turn, String why) {
        turn.log(Action.Level.WARNING, why);
        Lease.close(turn, why);
        // The node gets a new voter number, as after the loss of its state directory: its old vote must not count
        // (A11).
        var renewed = new VoterId(turn.self(), turn.drawn());
        var log = Log.blank(ClusterState.EMPTY);
        Consensus.beginAnew(turn, renewed, log);
        turn.act(new Action.PersistBallot(turn.raft.ballot()));
        turn.act(new Action.PersistLog(log));
        OwnWal.seal(turn);
    }
}
