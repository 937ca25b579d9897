package pgreplica.node.handover;

import java.util.Optional;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.instance.WalReport;
import pgreplica.node.consensus.Consensus;
import pgreplica.node.facts.Collations;
import pgreplica.node.facts.Logins;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.OldData;
import pgreplica.node.facts.OwnStatus;
import pgreplica.node.facts.Primary;
import pgreplica.node.leader.RequiredWalChange;
import pgreplica.node.leader.SyncSetChange;
import pgreplica.node.message.PeerMessage.CommitsEnd;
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
        Optional<NodeId> best = Optional.empty();
        int priority = 0;
        for (var node : Membership.standbys(turn)) {
            if (commitsOn(turn, node, turn.observed.replayed()).isEmpty() || turn.vacancy.tried().contains(node))
                continue;
            if (OwnStatus.of(turn, node).priority() <= priority || !Logins.isReached(turn, node)) continue;
            best = Optional.of(node);
            priority = OwnStatus.of(turn, node).priority();
        }
        if (best.isEmpty()) return;
        turn.log("no node reaches the PostgreSQL port here; handing over to " + best.get() + ", which has all commits");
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
        var commits = known ? commitsOn(turn, target, written) : Optional.<CommitsEnd>empty();
        if (Stages.isOverdue(turn, turn.leaving) || known && commits.isEmpty())
            Stages.stay(turn, target + " cannot take over with all commits", "");
        else if (known && !LastPosition.note(turn, commits.get().timeline(), commits.get().end())
                && SyncSetChange.passTo(turn, target))
            Consensus.feed(turn, new Input.Transfer(Membership.voterOf(turn, target).get(), true));
    }

    /** Where the commits end, if the node has them all and may be promoted. */
    private static Optional<CommitsEnd> commitsOn(Turn turn, NodeId node, Lsn written) {
        if (!Membership.answers(turn, node) || Membership.voterOf(turn, node).isEmpty()) return Optional.empty();
        var report = OwnStatus.of(turn, node).report().filter(WalReport::isValid);
        if (report.isEmpty() || turn.cluster.sync().waits() || Collations.isHeldBack(turn, node))
            return Optional.empty();
        var its = report.get();
        var commits = new CommitsEnd(turn.observed.timeline(), OldData.commitsWithin(turn, written));
        if (OldData.includes(turn, its.timeline(), its.end(), commits)) return Optional.of(commits);
        // Without a commit since the promotion, the standby may lack just the checkpoint of a shutdown before it.
        boolean lacksNone = commits.end().equals(turn.observed.fork()) && its.endProven()
                && its.timeline().equals(turn.observed.parentTimeline())
                && WalComparison.hasNoCommitAfter(turn, its.timeline(), its.end());
        return lacksNone ? Optional.of(new CommitsEnd(its.timeline(), its.end())) : Optional.empty();
    }
}
