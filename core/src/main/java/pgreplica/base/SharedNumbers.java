package pgreplica.base;

/**
 * The numbers that the host and the core both use. The header runtime/shared_numbers.h is made from this file by
 * {@code ./dev goldens}. Those of {@link Step}, {@link Method} and {@link Phase} are stored or sent, and never change.
 */
public final class SharedNumbers {
    private SharedNumbers() {}

    /** What a function of the core returns instead of a length. */
    public interface Core {
        int OK = 0;
        int REPLY_TOO_LARGE = -1;
        int INVARIANT_BROKEN = -2;
        int STATE_CHANGED = -3;
        int MALFORMED_EVENT = -4;
    }

    /** The state of the server. */
    public interface Phase {
        int DOWN = 0;
        /** Not consistent yet. */
        int STARTING = 1;
        int STANDBY = 2;
        int PRIMARY = 3;
        int STOPPING = 4;
        /** Of a primary, in a running postmaster. */
        int CRASH_RECOVERY = 5;
    }

    /** The bits of an observation's flags. */
    public interface Flag {
        /** Recovery began from a backup_label. */
        int REBUILT_STANDBY = 1;
        /** The minimum recovery point is not reached. */
        int NOT_CONSISTENT = 2;
        int FSYNC_OFF = 4;
        /** A rewind or clone is unfinished. */
        int WORK_PENDING = 8;
        /** A write to disk failed or hangs. */
        int PROBE_FAILED = 16;
        /** The postmaster answers no new connection. */
        int NO_SESSIONS = 32;
        /** The server log takes no messages. */
        int LOG_BLOCKED = 64;
        /** A commit has skipped the quorum since the server started. */
        int WEAKER_COMMITS = 128;
        /** The server recovers a restored backup from the archive. */
        int RESTORED = 256;
        /** The server has started with data that pg_replica_upgrade has just made. */
        int UPGRADED = 512;
        /** The server is a standby whose data was in use, and join() was called on it without discard. */
        int KEEPS_DATA = 1024;
        /** The recovery of restored or copied data has run out of WAL, has failed, or has stalled. */
        int ARCHIVE_ENDS = 2048;
        /** The standby streams, and PostgreSQL accepts no connections yet. */
        int AWAITS_SNAPSHOT = 4096;
        int ONLY_SESSIONS_FAIL = 8192;
    }

    /** What the event TaskDone is about. */
    public interface Task {
        int NONE = 0;
        int CHECKPOINT = 1;
        int SLOTS = 2;
        int PROMOTE = 3;
        int RESTART = 4;
        int IDENTITY = 5;
        int SYNC = 6;
        int SHUTDOWN = 7;
        int LOGIN = 8;
        int START_TRIAL = 9;
    }

    /** The values of {@code pg_replica.sync_mode}. */
    public interface SyncMode {
        int OFF = 0;
        int QUORUM = 1;
        int QUORUM_AVAILABLE = 2;
        int AUTO = 3;
    }

    /** The shutdown mode with which a restart begins. */
    public interface RestartMode {
        int NONE = 0;
        int FAST = 1;
        int IMMEDIATE = 2;
    }

    /** What is done to the data directory before the server starts. */
    public interface Work {
        int NONE = 0;
        int REWIND = 1;
        int CLONE = 2;
    }

    /** The progress of a rewind or clone, as operators see it. */
    public interface WorkPhase {
        int NONE = 0;
        /** For the next attempt, after a failure. */
        int WAITING = 1;
        /** Settings and WAL are put aside. */
        int SAVING = 2;
        int REWINDING = 3;
        int COPYING = 4;
        int SWAPPING = 5;
        int FINISHING = 6;
        int RESTORE_COMMAND = 7;
        int CLONE_COMMAND = 8;
    }

    /** The progress of a rewind or clone, as the job file has it. */
    public interface Step {
        /** Nothing was touched. */
        int ORDERED = 0;
        /** Rewind: the data moves into the other directory. */
        int STAGING = 1;
        /** Rewind: the data is in the other directory, and as it was. Clone in place: its tables are removed. */
        int STAGED = 2;
        /** Clone: the copy is complete, the old data is removed. */
        int REMOVING = 3;
        /** The new data moves into the data directory. */
        int RETURNING = 4;
        /** The new data is in the data directory. */
        int FINISHING = 5;
        /** Between STAGED and RETURNING: pg_rewind changes the data. */
        int REWINDING = 6;
    }

    /** What a clone does with the old data. */
    public interface Method {
        int BESIDE = 0;
        int IN_PLACE = 1;
        int ARCHIVE_FIRST = 2;
    }

    /** What a failed rewind or clone has left of the data. */
    public interface Reached {
        int NOTHING = 0;
        int ASIDE = 1;
        int HALF_REWOUND = 2;
        int COPIED = 3;
    }

    /** Whether another node's server was the reason for a failure. */
    public interface Refusal {
        /** It accepted the connection, or was not asked. */
        int NONE = 0;
        /** There is no server, or it is no primary. */
        int LOST = 1;
        /** An operator has to mend something, or clients to leave room. */
        int DENIED = 2;
    }

    /** Why a server does not go on. A restart in place passes the number on, perhaps to a later release. */
    public interface Failure {
        int NONE = 0;
        int START = 1;
        int REPLAY = 2;
        int PROMOTION = 3;
        /** The host watches this cause and the next one, until they are CORRECTED. */
        int NO_ROOM = 4;
        int NO_DIRECTORY = 5;
        int CORRECTED = 6;
        /** A setting is higher on the primary. The next start takes that value. */
        int LOW_SETTING = 7;
    }

    /** Timeouts of the core that the host allows for. */
    public interface Millis {
        /** The first pause of the backoff, and the only one that the host makes by itself. */
        int PAUSE_AFTER_FAILURE = 10_000;
        /** How long the nodes allow for a primary that was overloaded. */
        int OVERLOAD_REMEMBERED = 600_000;
    }

    /** Limits of the lists that keep a standby warm. */
    public interface Warm {
        int LIST_BYTES = 16_777_216;
        /** The pages of one file, unless PostgreSQL was built with larger segments. Further ones are not listed. */
        int FILE_PAGES = 131_072;
    }
}
