package pgreplica.node.site;

import java.util.List;
import java.util.Optional;
import pgreplica.base.Lsn;
import pgreplica.cluster.Ancestry;
import pgreplica.instance.CloneMethod;
import pgreplica.node.facts.FollowedCluster;
import pgreplica.node.facts.Names;
import pgreplica.node.facts.OwnData;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.OtherCluster;
import pgreplica.node.server.OwnServer;
import pgreplica.node.state.NodeState;
import pgreplica.node.state.PendingOperation;
import pgreplica.node.state.Turn;

/**
 * A node of a cluster that follows another one. There is no primary here. The Raft log says when following begins and
 * ends; each node streams from the other cluster's primary by itself, and judges its own data by that primary's history
 * (decision 38).
 */
public final class Follower {
    private Follower() {}

    public static void seen(Turn turn, OtherCluster cluster) {
        boolean level = cluster.reached() && !cluster.end().isAfter(turn.observed.flushed());
        // If the other cluster does not answer, keep what was known of it: that it has taken over stays true.
        boolean saysNothing = cluster.systemIdentifier() == 0;
        var known = saysNothing ? turn.other.cluster().silent(cluster) : cluster;
        boolean firstLook = cluster.isSought() && turn.other.seenAtMillis() == 0;
        turn.other = new NodeState.Other(known, firstLook ? 0 : turn.now,
                level ? turn.now : turn.other.levelAtMillis(), turn.other.givenUp());
    }

    public static void followOtherCluster(Turn turn) {
        boolean concerned = FollowedCluster.isFollowed(turn) && !turn.settings.witness() && !turn.settings.beforeStart()
                && turn.server.seen();
        boolean free = turn.operation.equals(PendingOperation.NONE) && !turn.observed.isPrimary()
                && turn.gate.sealed().isPresent();
        // With an entry of the current term applied, all earlier decisions are known, such as that following ends.
        boolean knows = turn.raft.leader().isPresent() && turn.applied.term().equals(turn.term());
        if (concerned && free && knows && FollowedCluster.isReached(turn) && FollowedCluster.obstacle(turn).isEmpty())
            judge(turn);
    }

    private static void judge(Turn turn) {
        switch (OwnData.condition(turn)) {
            case PRISTINE, STRANGER -> replace(turn, Event.Work.CLONE, "its data is not that of the other cluster");
            case UNEXPLAINED ->
                replace(turn, Event.Work.CLONE, "its data is not known to be on the other cluster's history");
            case OURS -> judgePosition(turn);
            case RESTORED -> {
                // It cannot be kept as in a cluster with a primary: the other cluster compares no WAL with this one.
                boolean isCovered = turn.observed.systemIdentifier() == turn.other.cluster().systemIdentifier()
                        && turn.observed.endOfWalProven() && !isPast(turn, OwnData.end(turn));
                if (isCovered && turn.observed.flags().rebuiltStandby())
                    replace(turn, Event.Work.CLONE, "it was rebuilt from a base backup");
            }
            case UNKNOWN, UNCLAIMED, WORKING, WITNESS, REMOVED -> {}
        }
    }

    private static void judgePosition(Turn turn) {
        var other = turn.other.cluster();
        boolean lostItsWal = !turn.observed.streaming() && other.oldest().isAfter(turn.observed.flushed());
        if (isPast(turn, OwnData.end(turn))) {
            // Without proof of where complete records end, only replayed WAL shows that it is past the fork (B17).
            boolean proven = turn.observed.endOfWalProven() || isPast(turn, turn.observed.replayed());
            if (proven && other.checkpointed()) {
                replace(turn, Event.Work.REWIND,
                        "its WAL went past the point where the other cluster went on without it");
            }
        } else if (lostItsWal) {
            replace(turn, Event.Work.CLONE,
                    "the WAL it needs next, from " + turn.observed.flushed() + ", is gone there");
        } else {
            follow(turn);
        }
    }

    private static boolean isPast(Turn turn, Lsn end) {
        return turn.other.cluster().ancestry().relationOf(turn.observed.timeline(), end) != Ancestry.Relation.PREFIX;
    }

    private static void replace(Turn turn, Event.Work work, String why) {
        OwnServer.replaceData(turn, work, FollowedCluster.PRIMARY, Optional.empty(), turn.other.cluster().ancestry(),
                why, CloneMethod.BESIDE);
    }

    private static void follow(Turn turn) {
        var other = turn.other.cluster();
        if (turn.gate.isOpenTo(FollowedCluster.PRIMARY, other.timeline(), turn.term())) return;
        OwnServer.openGate(turn, FollowedCluster.PRIMARY, other.timeline(), other.ancestry());
        turn.log("following the other cluster on timeline " + other.timeline() + ", " + other.words());
        // No client reads WAL from this cluster any more, so the copies of their slots go.
        turn.act(new Action.CopySlots(List.of()));
        var name = Names.follower(turn.self());
        turn.act(new Action.Follow(FollowedCluster.PRIMARY, other.timeline(), turn.term(), name, name));
    }
}
