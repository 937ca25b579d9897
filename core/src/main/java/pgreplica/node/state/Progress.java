package pgreplica.node.state;

import pgreplica.base.Lsn;

/**
 * How far a planned handover has come that ends with PostgreSQL's own shutdown.
 *
 * @param sinceMillis      when the stage began; for {@link Stage#CHECKPOINTS}, when the last checkpoint was asked for
 * @param checkpointMillis how long the checkpoint before that one took
 * @param confirmed        what the target had confirmed when it was last seen to get on
 */
public record Progress(Stage stage, long sinceMillis, long checkpointMillis, Lsn confirmed) {
    public static final Progress NONE = of(Stage.NONE, 0);

    /** The stages, in their order. */
    public enum Stage {
        NONE,
        /** Clients still write, in this stage and the next. */
        CHECKPOINTS,
        AWAITS_REPLAY,
        /** The drain, and the wait for the target to confirm what was written. */
        PREPARED,
        /** From here on there is no way back: the server ends. */
        SHUTS_DOWN,
        /** The target has the shutdown checkpoint, or is not waited for any longer. */
        TRANSFERS
    }

    public static Progress of(Stage stage, long sinceMillis) {
        return new Progress(stage, sinceMillis, Long.MAX_VALUE, Lsn.ZERO);
    }

    public boolean prepares() {
        return stage == Stage.CHECKPOINTS || stage == Stage.AWAITS_REPLAY;
    }

    public boolean shutsDown() {
        return stage == Stage.SHUTS_DOWN || stage == Stage.TRANSFERS;
    }
}
