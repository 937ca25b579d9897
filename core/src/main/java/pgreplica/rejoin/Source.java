package pgreplica.rejoin;

import pgreplica.base.Lsn;
import pgreplica.base.SharedNumbers.Refusal;

/**
 * The server that the data is to come from.
 *
 * <p>It is asked before anything is touched, and again when one of PostgreSQL's programs got no connection: what an
 * operator can mend is waited for, and is no reason to replace data.
 */
record Source(Job job, String name) {
    private static final int CHECKPOINT_LOOKS = 600;
    private static final int CHECKPOINT_LOOK_MILLIS = 100;

    private static final String MISSING_PRIVILEGES = "select name from unnest(array['pg_ls_dir(text,boolean,boolean)', "
            + "'pg_stat_file(text,boolean)', 'pg_read_binary_file(text)', "
            + "'pg_read_binary_file(text,bigint,bigint,boolean)']) as name "
            + "where not has_function_privilege('pg_catalog.' || name, 'execute')";
    /** Reads one byte of each file outside of the directories that only PostgreSQL writes to. */
    private static final String READ_FILES = "with recursive f(path) as (select name from pg_ls_dir('.', true, false) "
            + "as name where name !~ '^(base|global|pg_(?!log$)[a-z_]+|pgsql_tmp.*|backup_(label|manifest))$' "
            + "union all select path || '/' || name from f, "
            + "pg_ls_dir(case when (pg_stat_file(path, true)).isdir then path end, true, false) as name) "
            + "select count(pg_read_binary_file(path, 0, 1, true)) from f, pg_stat_file(path, true) "
            + "where not isdir and size > 0";

    enum Kind {
        /** As pg_rewind's. */
        SESSION("postgres", "pg_replica_rewind", ""),
        /** Clients may hold all sessions (max_connections), but not these (max_wal_senders). */
        SQL_IN_WAL_SENDER("postgres", "pg_replica_clone", " replication='database'"),
        /** As pg_basebackup's. The name of the database is what password files have for it. */
        WAL_SENDER("", "pg_replica_clone", " replication='true' dbname='replication'");

        private final String database;
        private final String application;
        private final String options;

        Kind(String database, String application, String options) {
            this.database = database;
            this.application = application;
            this.options = options;
        }
    }

    /** No node has this name. */
    boolean isOtherCluster() {
        return name.equals("other cluster");
    }

    /** For a program, which adds the options for replication itself. "hasWal" is for a rewind, or empty. */
    String conninfo(Kind kind, String hasWal) {
        var reply = job.host.call(Call.CONNINFO, name, kind.database, kind.application, hasWal);
        if (!reply.isGood()) throw failed("is not in pg_replica.nodes", Refusal.NONE);
        return reply.first();
    }

    /** The host has one connection at a time. It ends with the next one, and with the attempt. */
    void connect(Kind kind) {
        checked(job.host.call(Call.CONNECT, conninfo(kind, "") + kind.options, name));
    }

    void disconnect() {
        job.host.call(Call.DISCONNECT);
    }

    /** The values of the first columns, row after row. */
    Host.Reply ask(String sql, int columns) {
        return checked(job.host.call(Call.ASK, sql, Integer.toString(columns)));
    }

    Host.Reply askOnce(Kind kind, String sql, int columns) {
        connect(kind);
        var rows = ask(sql, columns);
        disconnect();
        return rows;
    }

    Host.Reply checked(Host.Reply reply) {
        if (reply.isGood()) return reply;
        var words = reply.iterator();
        int refusal = (int) new Scan(words.next()).number();
        disconnect();
        throw failed(words.next(), refusal);
    }

    Failed failed(String problem, int refusal) {
        return new Failed("node \"" + name + "\" " + problem, refusal);
    }

    /** A program that got no connection does not say why, so the source is asked. */
    Failed failureOf(Program program, Kind kind) {
        if (program.gotNoConnection) {
            try {
                connect(kind);
            } catch (Failed refused) {
                return refused;
            }
            disconnect();
        }
        // One that would be let in now was refused for a moment, which is no reason to do anything else.
        return new Failed(program.name + " from node \"" + name + "\" failed: " + program.lastLine,
                program.gotNoConnection ? Refusal.DENIED : Refusal.NONE);
    }

    /** pg_rewind sees that the source has left a timeline only after its first checkpoint, which takes a while. */
    void awaitLeaving(long timeline) {
        connect(Kind.SESSION);
        for (int looks = 0; checkpointTimeline() <= timeline; looks++) {
            if (looks == CHECKPOINT_LOOKS) throw failed("has had no checkpoint since it was promoted", Refusal.DENIED);
            job.host.call(Call.SLEEP, Integer.toString(CHECKPOINT_LOOK_MILLIS));
        }
        disconnect();
    }

    private long checkpointTimeline() {
        return new Scan(ask("select timeline_id from pg_catalog.pg_control_checkpoint()", 1).first()).number();
    }

    /** Where it has left this timeline; {@link Lsn#ZERO} if that is not in its history. */
    Lsn fork(long timeline) {
        awaitLeaving(timeline);
        var sql = "select split_part(line, E'\\t', 2) from pg_control_checkpoint(), regexp_split_to_table("
                + "convert_from(pg_read_binary_file('pg_wal/' || lpad(upper(to_hex(timeline_id)), 8, '0') || "
                + "'.history'), 'UTF8'), E'\\n') as line where split_part(line, E'\\t', 1) = '" + timeline + "'";
        var scan = new Scan(askOnce(Kind.SESSION, sql, 1).first());
        var fork = scan.lsn();
        return scan.fits() ? fork : Lsn.ZERO;
    }

    /** pg_rewind would fail half-way at a file that the source cannot read, such as a copy that root has made. */
    void demandReadableFiles() {
        connect(Kind.SESSION);
        try {
            ask(READ_FILES, 1);
        } catch (Failed failed) {
            throw new Failed(failed.getMessage() + "; the rewind waits until the server there can read all files in "
                    + "its data directory", Refusal.DENIED);
        }
        disconnect();
    }

    /** It must let this node in, and allow what pg_rewind does. */
    void demandRewindAllowed() {
        var missing = String.join(", ", askOnce(Kind.SESSION, MISSING_PRIVILEGES, 1));
        if (missing.isEmpty()) return;
        throw new Failed("on node \"" + name + "\" GRANT EXECUTE ON FUNCTION " + missing + " TO \""
                + job.setting("pg_replica.replication_user") + "\", in database postgres", Refusal.DENIED);
    }
}
