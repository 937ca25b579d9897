package pgreplica.node.handover;

import java.util.Optional;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.node.consensus.Consensus;
import pgreplica.node.facts.Collations;
import pgreplica.node.facts.Logins;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.OldData;
import pgreplica.node.facts.OwnStatus;
import pgreplica.node.facts.Primary;
import pgreplica.node.leader.SyncSetChange;
import pgreplica.node.message.PeerMessage.CommitsEnd;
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
        if (turn.cluster.paused() || turn.syncing.target().isPresent()) return;
        Optional<NodeId> best = Optional.empty();
        int priority = 0;
        for (var node : Membership.standbys(turn)) {
            if (!canTakeOver(turn, node, turn.observed.replayed()) || turn.vacancy.tried().contains(node)) continue;
            if (OwnStatus.of(turn, node).priority() <= priority || !Logins.isReached(turn, node)) continue;
            best = Optional.of(node);
            priority = OwnStatus.of(turn, node).priority();
        }
        if (best.isEmpty()) return;
        turn.log("no node reaches the PostgreSQL port here; handing over to " + best.get() + ", which has all commits");
        Stages.begin(turn, Cause.UNREACHABLE, best.get(), Sending.holding(0));
    }

    /**
     * A local client may have committed until the fence closed, so the target is judged again.
     *
     * @param written     the end of the WAL since then; zero until that is known
     * @param awaitsEntry the Raft log does not yet keep other standbys, which lack commits, from being promoted
     */
    static void leave(Turn turn, NodeId target, Lsn written, boolean awaitsEntry) {
        boolean known = written.isAfter(Lsn.ZERO);
        if (Stages.isOverdue(turn, turn.leaving) || known && !canTakeOver(turn, target, written))
            Stages.stay(turn, target + " cannot take over with all commits", "");
        else if (known && !awaitsEntry && SyncSetChange.passTo(turn, target))
            Consensus.feed(turn, new Input.Transfer(Membership.voterOf(turn, target).get(), true));
    }

    private static boolean canTakeOver(Turn turn, NodeId node, Lsn written) {
        if (!Membership.answers(turn, node) || Membership.voterOf(turn, node).isEmpty()) return false;
        if (turn.cluster.sync().waits() || Collations.isHeldBack(turn, node)) return false;
        var commits = new CommitsEnd(turn.observed.timeline(), OldData.commitsWithin(turn, written));
        return OwnStatus.of(turn, node).report()
                .filter(its -> its.isValid() && OldData.includes(turn, its.timeline(), its.end(), commits)).isPresent();
    }
}
