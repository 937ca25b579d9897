package pgreplica.node.leader;

import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.instance.WalReport;
import pgreplica.node.facts.Logins;
import pgreplica.node.facts.OnlyReads;
import pgreplica.node.facts.OwnHealth;
import pgreplica.node.facts.Primary;
import pgreplica.node.message.PeerMessage.Health;
import pgreplica.node.message.PeerMessage.NodeStatus;
import pgreplica.node.state.Turn;

/**
 * What the candidates for a promotion are ordered by, the most important first.
 *
 * @param wal            more WAL wins. With equal WAL, a primary that still runs wins, since it needs no promotion
 * @param promotionHangs such a node would otherwise be asked again at each election, for its priority
 * @param admitsLogins   no probe says that logins fail there. A probe can be wrong, so it only breaks a tie
 * @param priority       its {@code pg_replica.priority}; below 0 if the node has sent its vote, but no status yet
 * @param replayed       a promotion waits for the replay of all WAL
 */
@OnlyReads
record Candidate(WalReport wal, boolean promotionHangs, boolean admitsLogins, int priority, Lsn replayed) {
    static Candidate of(Turn turn, NodeId node, WalReport wal) {
        boolean admits = Logins.obstacle(turn, node).isEmpty();
        if (node.equals(turn.self()))
            return new Candidate(wal, false, admits && OwnHealth.of(turn) == Health.SOUND, turn.settings.priority(),
                    turn.observed.replayed());
        var status = turn.peer(node).status();
        admits &= status.map(NodeStatus::health).orElse(Health.SOUND) == Health.SOUND;
        return new Candidate(wal, Primary.isPromotedInVain(turn, node), admits,
                status.map(NodeStatus::priority).orElse(-1), status.map(NodeStatus::replayed).orElse(Lsn.ZERO));
    }

    /** @param replayMarginBytes a lead in replay counts only if it is greater than this */
    boolean goesBefore(Candidate other, long replayMarginBytes) {
        int further = wal.compareProgress(other.wal);
        if (further != 0) return further > 0;
        if (wal.primary() != other.wal.primary()) return wal.primary();
        if (promotionHangs != other.promotionHangs) return other.promotionHangs;
        if (admitsLogins != other.admitsLogins) return admitsLogins;
        if (priority != other.priority) return priority > other.priority;
        return replayed.bytesAfter(other.replayed) > replayMarginBytes;
    }
}
