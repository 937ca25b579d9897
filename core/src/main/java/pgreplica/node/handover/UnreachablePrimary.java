package pgreplica.node.handover;

import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.node.consensus.Consensus;
import pgreplica.node.facts.Candidates;
import pgreplica.node.facts.Candidates.Obstacle;
import pgreplica.node.facts.Candidates.Purpose;
import pgreplica.node.facts.Logins;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.OldData;
import pgreplica.node.facts.Primary;
import pgreplica.node.leader.RequiredWalChange;
import pgreplica.node.leader.SyncSetChange;
import pgreplica.node.server.WalComparison;
import pgreplica.node.state.Leaving.Cause;
import pgreplica.node.state.Leaving.Sending;
import pgreplica.node.state.Turn;
import pgreplica.raft.Input;

/**
 * A primary can have its votes while nobody reaches its PostgreSQL port: behind a firewall, or if the host got its
 * address after the server started. It cannot send WAL, so it hands over only to a standby that has every commit
 * already. While commits wait for standbys, rule 28 does this instead.
 */
final class UnreachablePrimary {
    private UnreachablePrimary() {}

    static void beginIfDue(Turn turn) {
        if (!Logins.isPrimaryUnreachable(turn) || !Primary.takesWritesHere(turn) || !Stages.mayBegin(turn)) return;
        if (turn.now - turn.prepared.noStreamSinceMillis() < 2 * turn.settings.syncPatienceMillis()) return;
        if (turn.cluster.paused() || turn.syncing.target().isPresent() || !RequiredWalChange.canRequire(turn)) return;
        for (var standby : Candidates.others(turn, Purpose.UNREACHABLE)) {
            if (standby.obstacle() == Obstacle.LACKS_COMMITS) WalComparison.askAboutParent(turn, standby.wal());
        }
        var best = Candidates.first(turn, Purpose.UNREACHABLE);
        if (best.isEmpty()) return;
        turn.log("no node reaches the PostgreSQL port here; switching over to " + best.get()
                + ", which has all commits");
        Stages.begin(turn, Cause.UNREACHABLE, best.get(), Sending.holding(0));
    }

    /**
     * A local client may have committed until the fence closed, so the target is judged again. The Raft log then keeps
     * standbys with less from being promoted.
     *
     * @param written the end of the WAL since the fence closed; zero until that is known
     */
    static void leave(Turn turn, NodeId target, Lsn written) {
        boolean known = written.isAfter(Lsn.ZERO);
        var candidate = Candidates.other(turn, Purpose.UNREACHABLE, target);
        var commits = OldData.commitsIn(turn, candidate.wal());
        if (Stages.isOverdue(turn, turn.leaving) || known && !candidate.isFit())
            Stages.stay(turn, target + " cannot take over with all commits", "");
        else if (known && !LastPosition.note(turn, commits.get().timeline(), commits.get().end())
                && SyncSetChange.passTo(turn, target))
            Consensus.feed(turn, new Input.Transfer(Membership.voterOf(turn, target).get(), true));
    }
}
