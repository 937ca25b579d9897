package pgreplica.node.server;

import java.util.Optional;
import pgreplica.base.SharedNumbers.Failure;
import pgreplica.base.SharedNumbers.Millis;
import pgreplica.cluster.Appointment;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.facts.OnlyReads;
import pgreplica.node.facts.OwnHealth;
import pgreplica.node.message.Event.ReplayStopped;
import pgreplica.node.state.PendingOperation;
import pgreplica.node.state.Turn;

/**
 * This node's attempt to become primary, or to replay WAL. A promotion that makes no progress has one deadline. After a
 * failure, which the host reports, there is one backoff.
 */
@OnlyReads
public record Attempt(Turn turn) {
    /** Election timeouts for which a first promotion may make no progress. Each further one has twice the time. */
    private static final long DEADLINE = 30;
    /** Election timeouts for Postgres to react to a request, or to finish after it was cut off or frozen. */
    private static final long REACTION = 5;
    /** The same for a new leader to hand over. It must be less than five, when one that lacks commits hands back. */
    private static final long HANDOVER = 3;
    private static final int MAX_DOUBLINGS = 6;
    private static final int ATTEMPTS_WAL_BYTES = 1024;
    /** The cause of a failure can go away at any time, and commits or a failover may be waiting for this node. */
    private static final long SHORT_PAUSE_MILLIS = 30_000;

    /** Whether this node is appointed, and its server is no primary yet. */
    public boolean isUnderWay() {
        if (!isAppointedHere() || turn.observed.isPrimaryOrRecoveringPrimary()) return false;
        // A promotion from a former term may still end. Another appointment would then force a restart (A10).
        return turn.leadership.appointing() && isOfThisTerm() || isWanted() && !OwnHealth.fails(turn);
    }

    /** The reservation is committed in this leader's own term before the promotion is first asked for (A3). */
    public boolean needsRequest() {
        boolean free = turn.operation.equals(PendingOperation.NONE) || isStalled();
        boolean ready = turn.observed.isStandby() && free && !OwnHealth.fails(turn);
        return ready && isAppointedHere() && (isOfThisTerm() || isWanted());
    }

    /** Whether this node, as the leader, lets another one try (rule 50). */
    public boolean isOverdue() {
        // A primary that stops is no primary either, and may have been appointed long ago.
        if (turn.observed.phase() == Phase.STOPPING || !isUnderWay()) return false;
        // A leader may have waited for minutes before it appointed itself.
        long began = Math.max(turn.leadership.sinceMillis(), turn.leadership.appointedMillis());
        return OwnHealth.fails(turn) || hasPassed(REACTION, began) && isPastDeadline(isWanted() ? 0 : began);
    }

    /** A server that is stuck in its promotion while another node leads could not follow that node. */
    public boolean needsRestart() {
        boolean another = turn.raft.leader().isPresent() && !turn.raft.isLeader();
        if (!turn.operation.isPromotion() || !turn.observed.isStandby() || !another) return false;
        // Until another node is appointed, the leader may need this vote, or hand over to the node with the most WAL.
        return isWanted() ? hasPassed(HANDOVER, turn.operation.ledMillis()) && isPastDeadline(0) : isStalled();
    }

    /** How long a server waits for its restart, and after that for its next promotion. */
    public static long pauseMillis(ReplayStopped stop) {
        long doubled = (long) Millis.PAUSE_AFTER_FAILURE << Math.min(stop.earlierFailures(), MAX_DOUBLINGS);
        return switch (stop.kind()) {
            case Failure.CORRECTED, Failure.LOW_SETTING -> 0;
            case Failure.PROMOTION -> doubled; // Each attempt uses up a timeline.
            // While it waits, a standby confirms commits. After an attempt that fails it does not.
            case Failure.NO_ROOM -> (long) Millis.PAUSE_AFTER_FAILURE << MAX_DOUBLINGS;
            case Failure.NO_DIRECTORY -> Long.MAX_VALUE;
            default -> Math.min(doubled, SHORT_PAUSE_MILLIS);
        };
    }

    /**
     * All standbys stop at the same record, and the primary needs the votes of some. So they restart one after the
     * other, in the order of their names: that of their lists differs once a node was taken out and added again.
     */
    public boolean needsRestart(ReplayStopped stop) {
        boolean lowSetting = stop.kind() == Failure.LOW_SETTING;
        if (stop.restarted() || turn.operation.restarting() || lowSetting && !turn.observed.isStandby()) return false;
        long turnMillis = 0;
        boolean othersAreThrough = true;
        for (var listed : turn.settings.listed()) {
            var peer = turn.peer(listed.node());
            var status = peer.status().filter(_ -> peer.isFresh(turn.now, turn.settings.electionTimeoutMillis()));
            boolean isPrimary = status.isPresent() && status.get().phase() == Phase.PRIMARY;
            if (listed.node().compareTo(turn.self()) >= 0 || isPrimary) continue;
            turnMillis += lowSetting ? 10_000 : 2000;
            othersAreThrough &= status.isPresent() && (peer.isWitness()
                    || status.get().streaming() && status.get().replayed().isAfter(turn.observed.replayed()));
        }
        return stop.waitedMillis() - pauseMillis(stop) >= (othersAreThrough ? 0 : turnMillis);
    }

    /** Whether a failure from before the last restart no longer keeps this node from being promoted. */
    public boolean isOver(ReplayStopped stop) {
        // Promotions that fail again and again may each write a record, and to replay that proves nothing.
        boolean replayWorks = turn.observed.replayed().isAfter(stop.position())
                && (pauseMillis(stop) <= SHORT_PAUSE_MILLIS || turn.observed.streaming());
        return stop.restarted()
                && (replayWorks || turn.observed.isPrimary() || stop.waitedMillis() >= pauseMillis(stop));
    }

    /** It counts from the first request or the last progress: an election does not start the count anew. */
    private boolean isPastDeadline(long earliestMillis) {
        return hasPassed(DEADLINE << doublings(), Math.max(earliestMillis, turn.operation.movedMillis()));
    }

    /** A standby replays all that it has before its promotion ends. That is waited for unless another is appointed. */
    private boolean isStalled() {
        long since = Math.max(turn.operation.sinceMillis(), isWanted() ? turn.operation.movedMillis() : 0);
        return turn.operation.isPromotion() && (hasPassed(REACTION, since) || OwnHealth.fails(turn));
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
