package pgreplica.node.report;

import pgreplica.base.Lsn;
import pgreplica.instance.DataCondition;
import pgreplica.node.facts.FollowedCluster;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.OldData;
import pgreplica.node.facts.OwnData;
import pgreplica.node.facts.Primary;
import pgreplica.node.message.Action;
import pgreplica.node.message.PeerMessage.State;
import pgreplica.node.state.Turn;

/**
 * Keeps a standby in the load balancers' read pools while it has no primary to stream from. The health port gets a
 * deadline, which is renewed ahead: a stream ends before the core hears of it, and a stuck worker renews nothing.
 */
public final class Readers {
    /** In election timeouts: enough to elect a leader, or to connect to a new primary. */
    private static final long GRACE = 5;

    private Readers() {}

    public static void keep(Turn turn) {
        long until = turn.reported.readersUntilMillis();
        long timeout = turn.settings.electionTimeoutMillis();
        if (until > turn.now + (GRACE - 1) * timeout) return;
        boolean isPromoted = until > turn.now && Primary.servesHere(turn) && !Primary.takesWritesHere(turn);
        boolean isFit = (turn.observed.isStandby() || isPromoted) && OwnData.condition(turn) == DataCondition.OURS
                && hearsMajority(turn);
        if (!isFit) {
            if (until > turn.now) tell(turn, 0);
        } else if (turn.observed.streaming() || hasNoPrimary(turn) && isCurrent(turn, until > turn.now)) {
            tell(turn, turn.now + GRACE * timeout);
        }
    }

    private static boolean hearsMajority(Turn turn) {
        var voters = turn.raft.configuration().voters();
        int heard = 0;
        for (var voter : voters) {
            if (Membership.answers(turn, voter.node())) heard++;
        }
        return 2 * heard > voters.size();
    }

    /** Only the leader can take writes. Whether a primary at another site does is not known here. */
    private static boolean hasNoPrimary(Turn turn) {
        if (FollowedCluster.isFollowed(turn) || FollowedCluster.replacedBy(turn).isPresent()) return false;
        return turn.raft.isLeader() || turn.leaderNode().flatMap(leader -> turn.peer(leader).status())
                .filter(said -> said.state() != State.PRIMARY).isPresent();
    }

    /** A standby that has left the pools, as by a restart, returns only with all commits that are known. */
    private static boolean isCurrent(Turn turn, boolean isInPools) {
        var own = OwnData.report(turn);
        var commits = turn.server.commits();
        boolean areOfLast = turn.cluster.lastServing().filter(it -> it.timeline().equals(commits.timeline()))
                .isPresent();
        boolean hasAll = areOfLast && OldData.includes(turn, own.timeline(), own.end(), commits);
        return (isInPools || hasAll) && !OldData.isOld(turn, own);
    }

    private static void tell(Turn turn, long untilMillis) {
        turn.reported = turn.reported.withReadersUntil(untilMillis);
        turn.act(new Action.KeepReaders(untilMillis, knownEnd(turn)));
    }

    /** The furthest that any node is known to have come on the last primary's timeline. */
    private static Lsn knownEnd(Turn turn) {
        var end = Primary.end(turn);
        var last = turn.cluster.lastServing();
        if (last.isEmpty() || FollowedCluster.isFollowed(turn)) return end;
        for (var peer : turn.peers.values()) end = end.max(peer.reached().on(last.get().timeline()));
        return end;
    }
}
