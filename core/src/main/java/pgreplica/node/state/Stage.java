package pgreplica.node.state;

import java.util.List;

/** What holds in each stage of {@link Leaving}. ARCHITECTURE.md prints this table, and a test compares the two. */
public enum Stage {
    STAYING(Writes.ACCEPTED, false, Limit.NONE),
    CHECKPOINTING(Writes.ACCEPTED, true, Limit.PREPARATION),
    AWAITING_REPLAY(Writes.ACCEPTED, true, Limit.PREPARATION),
    DRAINING(Writes.NEW_ONES_HELD, true, Limit.PATIENCE),
    SENDING(Writes.HELD_OR_REFUSED, true, Limit.THREE_TIMEOUTS),
    SHUTTING_DOWN(Writes.REFUSED, false, Limit.SHUTDOWN),
    TRANSFERRING(Writes.REFUSED, false, Limit.THREE_TIMEOUTS),
    AWAITING_SESSIONS(Writes.ACCEPTED, false, Limit.NONE),
    STOP_WAITING(Writes.REFUSED, false, Limit.STOP),
    NOTING_END(Writes.REFUSED, false, Limit.THREE_TIMEOUTS),
    STOPPING(Writes.REFUSED, false, Limit.NONE);

    private enum Writes {
        ACCEPTED, NEW_ONES_HELD, HELD_OR_REFUSED, REFUSED
    }

    /** The sum of a fixed time, of {@code election_timeout}s and of {@code handover_patience}s. */
    public record Limit(long millis, long timeouts, long patiences) {
        static final Limit NONE = new Limit(0, 0, 0);
        static final Limit PREPARATION = new Limit(15_000, 0, 0);
        static final Limit PATIENCE = new Limit(0, 0, 1);
        static final Limit THREE_TIMEOUTS = new Limit(0, 3, 0);
        static final Limit SHUTDOWN = new Limit(3000, 0, 0);
        static final Limit STOP = new Limit(5000, 0, 1);
    }

    private final Writes writes;
    public final boolean canBeGivenUp;
    @SuppressWarnings("ImmutableEnumChecker") // A record of numbers.
    public final Limit limit;

    Stage(Writes writes, boolean canBeGivenUp, Limit limit) {
        this.writes = writes;
        this.canBeGivenUp = canBeGivenUp;
        this.limit = limit;
    }

    /** The stages that may follow, unless a handover is given up. */
    public List<Stage> next() {
        return switch (this) {
            case STAYING -> List.of(CHECKPOINTING, SENDING, AWAITING_SESSIONS, STOP_WAITING);
            case CHECKPOINTING -> List.of(AWAITING_REPLAY, DRAINING, SENDING);
            case AWAITING_REPLAY -> List.of(CHECKPOINTING, DRAINING, SENDING);
            case DRAINING -> List.of(SENDING);
            case SENDING -> List.of(SHUTTING_DOWN);
            case SHUTTING_DOWN -> List.of(TRANSFERRING);
            case TRANSFERRING, STOPPING -> List.of();
            case AWAITING_SESSIONS -> List.of(CHECKPOINTING, SENDING, STOP_WAITING);
            case STOP_WAITING -> List.of(CHECKPOINTING, SENDING, NOTING_END);
            case NOTING_END -> List.of(STOPPING);
        };
    }

    public boolean leavesFenceOpen() {
        return writes == Writes.ACCEPTED || writes == Writes.NEW_ONES_HELD;
    }

    public boolean holdsWrites() {
        return writes == Writes.NEW_ONES_HELD || writes == Writes.HELD_OR_REFUSED;
    }

    public boolean prepares() {
        return this == CHECKPOINTING || this == AWAITING_REPLAY;
    }

    public boolean shutsDown() {
        return this == SHUTTING_DOWN || this == TRANSFERRING;
    }
}
