package pgreplica.node.facts;

import java.util.ArrayList;
import java.util.Optional;
import pgreplica.base.NodeId;
import pgreplica.node.facts.Candidates.Obstacle;
import pgreplica.node.facts.Candidates.Purpose;
import pgreplica.node.state.Turn;

/** Answers which standby replaces the unhealthy primary here (rule 27), or why none does. */
@OnlyReads
public final class UnhealthyPrimary {
    private static final String NO_HEIR = "no standby qualifies; pg_replica.failover(allow_loss => true) promotes one "
            + "that only lacks WAL";

    private UnhealthyPrimary() {}

    public static Optional<NodeId> heir(Turn turn) {
        return Candidates.first(turn, Purpose.ILL_HEALTH);
    }

    /** Whether the cause is a load that has overloaded another primary before, and would follow to the next one. */
    public static boolean isOnlyOverloaded(Turn turn) {
        var flags = turn.observed.flags();
        if (flags.probeFailed()) return turn.overload.elsewhere() && turn.server.writes().diskLoaded();
        return !flags.logBlocked() && turn.overload.followsThePrimary(turn.now);
    }

    /** A text to append to the ailment; empty unless an unhealthy primary runs here and is not replaced. */
    static String whyItStays(Turn turn) {
        if (!turn.observed.flags().ails() || !Primary.takesWritesHere(turn)) return "";
        if (isOnlyOverloaded(turn))
            return stays(turn, "the load would follow; reduce it, or call pg_replica.failover()");
        return heir(turn).isPresent() && !turn.cluster.paused() ? "" : stays(turn, NO_HEIR);
    }

    /** Empty unless the primary here has failed the operator's check for longer than the grace period. */
    static String failedCheck(Turn turn) {
        var health = turn.health;
        if (health.failingSinceMillis() == 0 || turn.now - health.failingSinceMillis() <= health.graceMillis())
            return "";
        String why = "no standby has taken over with all WAL yet; pg_replica.failover(allow_loss => true) does without";
        if (health.passedAtMillis() == 0)
            why = "the command has never passed here; fix it, or call pg_replica.failover()";
        else if (heir(turn).isEmpty()) why = NO_HEIR;
        return "pg_replica.health_check_command does not pass" + stays(turn, why);
    }

    private static String stays(Turn turn, String unlessPaused) {
        String why = turn.cluster.paused() ? "failover is paused; call pg_replica.resume()" : unlessPaused;
        var standbys = new ArrayList<String>();
        for (var node : Membership.standbys(turn)) {
            long bytes = Math.max(0, turn.observed.flushed().bytesAfter(turn.peer(node).reached().end()));
            var standby = Candidates.other(turn, Purpose.ILL_HEALTH, node);
            var obstacle = Candidates.words(turn, standby).filter(_ -> standby.obstacle() != Obstacle.OLD_DATA);
            standbys.add(node + obstacle.map(words -> ": " + words).orElse(" lacks " + bytes + " bytes of WAL"));
        }
        return standbys.isEmpty() ? "" : "; it stays primary because " + why + " (" + Texts.list(standbys) + ")";
    }
}
