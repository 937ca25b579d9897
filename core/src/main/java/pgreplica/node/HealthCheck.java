package pgreplica.node;

import java.util.List;
import pgreplica.node.NodeState.Health;

/** The operator's own check of the primary. A check that keeps failing requests a failover, as an operator would. */
final class HealthCheck {
    private static final int MOST_DOUBLINGS = 6;

    private HealthCheck() {}

    /**
     * Forgets the failovers that were requested before the check last passed, or while this node was primary before.
     */
    static void told(Turn turn, long passedAtMillis, long failingSinceMillis, int graceMillis) {
        boolean recovered = passedAtMillis == 0 || passedAtMillis > turn.health.requestedAtMillis();
        turn.health = new Health(passedAtMillis, failingSinceMillis, graceMillis,
                recovered ? 0 : turn.health.requestedAtMillis(), recovered ? 0 : turn.health.requests());
    }

    static void requestFailoverIfDue(Turn turn) {
        if (turn.now < dueMillis(turn)) return;
        var health = turn.health;
        turn.log("asks for a failover, because pg_replica.health_check_command has not passed for "
                + (turn.now - health.failingSinceMillis()) + " ms");
        turn.health = new Health(health.passedAtMillis(), health.failingSinceMillis(), health.graceMillis(), turn.now,
                health.requests() + 1);
        OperatorCommands.ask(turn, Requests.OF_HEALTH_CHECK, Verb.FAILOVER.word(), List.of(Verb.AUTOMATIC));
    }

    /**
     * When the next failover is requested. The check must have passed here before its failure counts, so a command that
     * passes nowhere costs one failover, not many. A failover that does not succeed holds up writes for a moment, so it
     * is requested less and less often (P10).
     */
    static long dueMillis(Turn turn) {
        var health = turn.health;
        boolean counts = health.passedAtMillis() > 0 && health.failingSinceMillis() > 0;
        if (!counts || turn.requests.containsKey(Requests.OF_HEALTH_CHECK)) return Long.MAX_VALUE;
        long patience = (long) health.graceMillis() << Math.min(health.requests(), MOST_DOUBLINGS);
        return Math.max(health.failingSinceMillis(), health.requestedAtMillis()) + patience;
    }
}
