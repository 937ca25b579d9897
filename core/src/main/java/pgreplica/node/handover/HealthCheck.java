package pgreplica.node.handover;

import java.util.Optional;
import pgreplica.node.consensus.Requests;
import pgreplica.node.message.Request;
import pgreplica.node.state.NodeState.Health;
import pgreplica.node.state.Turn;

/** The operator's own check of the primary. A check that keeps failing requests a failover, as an operator would. */
public final class HealthCheck {
    private static final int MOST_DOUBLINGS = 6;

    private HealthCheck() {}

    /**
     * Forgets the failovers that were requested before the check last passed, or while this node was primary before.
     */
    public static void told(Turn turn, long passedAtMillis, long failingSinceMillis, int graceMillis) {
        boolean recovered = passedAtMillis == 0 || passedAtMillis > turn.health.requestedAtMillis();
        turn.health = new Health(passedAtMillis, failingSinceMillis, graceMillis,
                recovered ? 0 : turn.health.requestedAtMillis(), recovered ? 0 : turn.health.requests());
    }

    public static Optional<Request> requestIfDue(Turn turn) {
        if (turn.now < dueMillis(turn)) return Optional.empty();
        var health = turn.health;
        turn.log("asks for a failover, because pg_replica.health_check_command has not passed for "
                + (turn.now - health.failingSinceMillis()) + " ms");
        turn.health = new Health(health.passedAtMillis(), health.failingSinceMillis(), health.graceMillis(), turn.now,
                health.requests() + 1);
        return Optional.of(new Request.Failover(false, true));
    }

    /**
     * When the next failover is requested. The check must have passed here before its failure counts, so a command that
     * passes nowhere costs one failover, not many. A failover that does not succeed holds up writes for a moment, so it
     * is requested less and less often (P10).
     */
    public static long dueMillis(Turn turn) {
        var health = turn.health;
        boolean counts = health.passedAtMillis() > 0 && health.failingSinceMillis() > 0;
        if (!counts || turn.requests.containsKey(Requests.OF_HEALTH_CHECK)) return Long.MAX_VALUE;
        long patience = (long) health.graceMillis() << Math.min(health.requests(), MOST_DOUBLINGS);
        return Math.max(health.failingSinceMillis(), health.requestedAtMillis()) + patience;
    }
}
