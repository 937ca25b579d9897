package pgreplica.node.facts;

import java.util.ArrayList;
import java.util.Optional;
import pgreplica.base.NodeId;
import pgreplica.instance.WalReport;
import pgreplica.node.state.Turn;

/** Answers which standby replaces the unhealthy primary here (rule 27), or why none does. */
@OnlyReads
public final class UnhealthyPrimary {
    private UnhealthyPrimary() {}

    public static Optional<NodeId> heir(Turn turn) {
        return SwitchoverTarget.best(turn).filter(node -> !OldData.isOld(turn, positionOf(turn, node)));
    }

    /** How far a standby has come since its report. */
    private static WalReport positionOf(Turn turn, NodeId standby) {
        var said = turn.peer(standby).status().get();
        return new WalReport("", said.incarnation(), said.timeline(), said.replayed(), false, false);
    }

    /** Whether the cause is a load that has overloaded another primary before, and would follow to the next one. */
    public static boolean isOnlyOverloaded(Turn turn) {
        var flags = turn.observed.flags();
        if (flags.probeFailed()) return turn.overload.elsewhere() && hasBusyDisk(turn);
        return !flags.logBlocked() && turn.overload.followsThePrimary(turn.now);
    }

    /** A trial write waits, and a recent one took long but did end. */
    public static boolean hasBusyDisk(Turn turn) {
        var writes = turn.server.writes();
        return writes.diskWaits() && writes.slowWriteMillis() >= turn.settings.electionTimeoutMillis();
    }

    /** A text to append to the ailment; empty unless an unhealthy primary runs here and is not replaced. */
    static String whyItStays(Turn turn) {
        if (!turn.observed.flags().ails() || !Primary.takesWritesHere(turn)) return "";
        String why;
        if (turn.cluster.paused()) why = "failover is paused; call pg_replica.resume()";
        else if (isOnlyOverloaded(turn)) why = "the load would follow; reduce it, or call pg_replica.failover()";
        else if (heir(turn).isPresent()) return "";
        else why = "no standby qualifies; pg_replica.failover(allow_loss => true) promotes one that only lacks WAL";
        var standbys = new ArrayList<String>();
        for (var node : Membership.standbys(turn)) {
            long bytes = Math.max(0, turn.observed.flushed().bytesAfter(turn.peer(node).reached().end()));
            standbys.add(node + SwitchoverTarget.obstacle(turn, node).map(obstacle -> ": " + obstacle)
                    .orElse(" lacks " + bytes + " bytes of WAL"));
        }
        return standbys.isEmpty() ? "" : "; it stays primary because " + why + " (" + Texts.list(standbys) + ")";
    }
}
