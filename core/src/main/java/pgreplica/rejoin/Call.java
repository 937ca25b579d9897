package pgreplica.rejoin;

/** What the host does for a rewind or clone. Each comment names the arguments, and behind a colon the reply. */
public enum Call {
    // rejoin/attempt.c

    /** : the words that {@link Job} reads. */
    JOB,
    /** Number. Writes the job file durably. */
    STEP,
    /** Number. */
    PHASE,
    /** Bytes done, bytes in all. */
    PROGRESS,
    /** Message, detail. */
    LOG,
    /** Message, refusal. Shows it to the cluster. */
    FAILED,
    /** Milliseconds. */
    SLEEP,

    // rejoin/file_calls.c. The first argument is a path; a relative one begins at the data directory.

    /** Does not follow a link. */
    EXISTS,
    /** Whether the server's user may remove the entries of a directory, if need be after a chmod. */
    MAY_EMPTY,
    /** Absolute path: the mount points below it, as relative paths. */
    MOUNT_POINTS,
    /** : mode, size, device, inode and time of change in one word. Follows links. */
    EXAMINE,
    /** : names. */
    LIST,
    /** : lines. */
    READ,
    /** Path, text. Durable. */
    WRITE,
    /** Makes an empty file unless there is one. */
    CREATE,
    /** : target. */
    READ_LINK,
    /** : the absolute path without links. */
    RESOLVE,
    /** From, to. */
    RENAME,
    /** Two paths, which change places in one step. */
    EXCHANGE,
    UNLINK,
    /** It must be empty. */
    REMOVE_DIRECTORY,
    /** With its parents, and as readable as the data directory. It may exist. */
    MAKE_DIRECTORY,
    /** It may exist. */
    MAKE_PRIVATE_DIRECTORY,
    /** Path, mode. */
    SET_MODE,
    /** Link, target. */
    SYMLINK,
    /** File, new name. */
    HARD_LINK,
    SYNC,
    /** From, to. Syncs the copy. */
    COPY,
    /** What is absent counts as removed. No call for a tree follows links. */
    REMOVE_TREE,
    /** From, to. */
    COPY_TREE,
    SYNC_TREE,
    /** As readable as the data directory. */
    SET_TREE_MODES,
    /** : bytes. */
    TREE_SIZE,
    /** : bytes that are free on its disk. */
    FREE_SPACE,

    // rejoin/server_calls.c

    /** Name: value. For restore_command the operator's, which the server does not get. */
    SETTING,
    /** Name of a setting. */
    IS_ON_COMMAND_LINE,
    /** Name, value. */
    ALTER_SYSTEM,
    /** Directory: the words that {@link Control} reads. */
    CONTROL,
    /** Directory, whether checksums may be on. Also moves the minimum recovery point to the end of a record. */
    CORRECT_CONTROL,
    /** Directory, timeline, fork: where the WAL in pg_wal ends behind the fork. */
    WAL_END,
    IS_SHORT_OF_ROOM,
    /** First position to keep, directory of copies: how many files. */
    REMOVE_ARCHIVED_WAL,
    /** Path of a backup_label: is it that of the work that made this node's data? */
    IS_OWN_LABEL,
    REMOVE_IDENTITY,
    REMOVE_CONSENT,
    /** Node: host, port. */
    ADDRESS,
    /** Node, database, application name, WAL that is here: connection string. */
    CONNINFO,
    /** Connection string, node. If this or the next two fail: refusal, problem. */
    CONNECT,
    /** SQL, number of columns: the values, row after row. */
    ASK,
    /** SQL, path, offset: how many bytes of the hexadecimal answer were written there, or why none were. */
    FETCH,
    DISCONNECT,
    /** Name, value. For the environment of programs. */
    SET_VARIABLE,
    /** Time limit in seconds (0: it runs for as long as it works), program, arguments. */
    START,
    /** : the next line of the program. Fails behind the last one. */
    LINE,
    /** Why the program is to end now, or nothing: why it was ended. Succeeds if the program did. */
    FINISH
}
