package pgreplica.node.facts;

import java.util.Optional;
import pgreplica.cluster.Appointment;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.state.PendingOperation;
import pgreplica.node.state.Turn;

/**
 * This node's attempt to become primary: when Postgres is asked, when the leader gives the attempt up, and when the
 * server is restarted to end it. All limits are in election timeouts.
 */
@OnlyReads
public record PromotionAttempt(Turn turn) {
    /** A first attempt may make no progress for so long. Each further one has twice the time. */
    private static final long DEADLINE = 30;
    private static final int MAX_DOUBLINGS = 5;
    /** Postgres has so long to react to a request, or to finish after it was frozen. */
    private static final long REACTION = 5;
    /** A new leader may need this node's vote, and a server that hangs takes seconds to end. */
    private static final long VOTE = 10;
    /** A leader that has only just been heard, as after a network outage, hands over if this node has the most WAL. */
    private static final long HANDOVER = 3;
    private static final int ATTEMPTS_WAL_BYTES = 1024;

    /** Whether this node is appointed, and its server is no primary yet. */
    public boolean isUnderWay() {
        if (!isAppointedHere() || turn.observed.isPrimaryOrRecoveringPrimary()) return false;
        // A promotion from a former term may still end. Another appointment would then force a restart (A10).
        return turn.leadership.appointing() && isOfThisTerm() || isWanted() && !turn.observed.fails();
    }

    /** The reservation is committed in this leader's own term before the promotion is first asked for (A3). */
    public boolean needsRequest() {
        boolean free = turn.operation.equals(PendingOperation.NONE) || isStalled();
        boolean ready = turn.observed.isStandby() && free && !turn.observed.fails();
        return ready && isAppointedHere() && (isOfThisTerm() || isWanted());
    }

    /** Whether this node, as the leader, lets another one try (rule 50). */
    public boolean isOverdue() {
        // A primary that stops is no primary either, and may have been appointed long ago.
        if (turn.observed.phase() == Phase.STOPPING || !isUnderWay()) return false;
        // A leader may have waited for minutes before it appointed itself.
        long began = Math.max(turn.leadership.sinceMillis(), turn.leadership.appointedMillis());
        // An election does not start the count anew, but leaves a server that was frozen a moment to finish.
        long since = Math.max(isWanted() ? 0 : began, turn.operation.movedMillis());
        return turn.observed.fails() || hasPassed(REACTION, began) && hasPassed(DEADLINE << doublings(), since);
    }

    /** A server that is stuck in its promotion while another node leads could not follow that node. */
    public boolean needsRestart() {
        boolean another = turn.raft.leader().isPresent() && !turn.raft.isLeader();
        if (!turn.operation.isPromotion() || !turn.observed.isStandby() || !another) return false;
        if (!isWanted()) return isStalled();
        if (!hasPassed(HANDOVER, turn.operation.ledMillis())) return false;
        // Past the deadline, the restart has to begin before a leader that lacks commits hands back to this node.
        return hasPassed(DEADLINE, turn.operation.movedMillis())
                || isStalled() && hasPassed(VOTE, turn.operation.sinceMillis());
    }

    /** A standby replays all that it has before its promotion ends. That is waited for unless another is appointed. */
    private boolean isStalled() {
        long since = Math.max(turn.operation.sinceMillis(), isWanted() ? turn.operation.movedMillis() : 0);
        return turn.operation.isPromotion() && (hasPassed(REACTION, since) || turn.observed.fails());
    }

    /** One for each earlier attempt of this node, or a promotion that is slow on every node would never end. */
    private int doublings() {
        var appointments = turn.cluster.appointments();
        int attempts = 0;
        for (int i = appointments.size() - 2; i >= 0; i--) {
            var earlier = appointments.get(i);
            // An attempt that was given up late has a fork, too, but has written only its end-of-recovery record.
            if (earlier.fork().map(turn.observed.replayed()::bytesAfter).orElse(0L) > ATTEMPTS_WAL_BYTES) break;
            if (earlier.node().equals(turn.self())) attempts++;
        }
        return Math.min(attempts, MAX_DOUBLINGS);
    }

    /** Whether Postgres was asked for the promotion of the latest appointment. */
    private boolean isWanted() {
        return turn.cluster.latest().map(Appointment::timeline).equals(Optional.of(turn.operation.promotingTo()));
    }

    private boolean isAppointedHere() {
        return turn.cluster.latest().map(Appointment::node).equals(Optional.of(turn.self()));
    }

    private boolean isOfThisTerm() {
        return turn.cluster.latest().map(Appointment::term).equals(Optional.of(turn.term()));
    }

    private boolean hasPassed(long timeouts, long sinceMillis) {
        return turn.now - sinceMillis > timeouts * turn.settings.electionTimeoutMillis();
    }
}
