package pgreplica.node.state;

/**
 * The state of planned handovers: those that an operator requests, or causes by stopping the primary.
 *
 * @param patienceMillis   {@code pg_replica.handover_patience}; 0 until the host has told it
 * @param holdsUntilMillis new transactions wait at their first write, until then at the latest; 0: they do not wait
 * @param drains           the fence is still open, for the transactions that were open when the handover began
 * @param stopAtMillis     when an operator told the server here to stop, or when its handover last got on
 */
public record Planned(int patienceMillis, long holdsUntilMillis, boolean drains, Stopping stopping, long stopAtMillis,
        Progress progress) {
    public static final Planned NONE = new Planned(0, 0, false, Stopping.NO, 0, Progress.NONE);

    /** How far an operator's stop of the server here has come. */
    public enum Stopping {
        NO,
        /** The postmaster holds the stop back until the core lets it go on. */
        WAITS,
        /** The stop still waits, and a handover has begun. */
        HANDS_OVER,
        /** There is no handover. The fence is closed, and the stop waits until the end of the WAL is noted. */
        NOTES,
        GOES_ON
    }

    public Planned withPatience(int millis) {
        return new Planned(millis, holdsUntilMillis, drains, stopping, stopAtMillis, progress);
    }

    public Planned withHold(long untilMillis, boolean draining) {
        return new Planned(patienceMillis, untilMillis, draining, stopping, stopAtMillis, progress);
    }

    public Planned withStop(Stopping next, long atMillis) {
        return new Planned(patienceMillis, holdsUntilMillis, drains, next, atMillis, progress);
    }

    public Planned with(Progress next) {
        return new Planned(patienceMillis, holdsUntilMillis, drains, stopping, stopAtMillis, next);
    }

    /** The time limit of a stop counts from the last progress of its handover. */
    public Planned gotOnAt(long nowMillis) {
        return stopWaits() ? withStop(stopping, nowMillis) : this;
    }

    /** Whether the handover that is under way still leaves the fence open. */
    public boolean leavesFenceOpen() {
        return drains || progress.prepares();
    }

    public boolean stopWaits() {
        return stopping != Stopping.NO && stopping != Stopping.GOES_ON;
    }

    public boolean stopsWithoutHandover() {
        return stopping == Stopping.NOTES || stopping == Stopping.GOES_ON;
    }
}
