-- What pg_replica 1.1.0 adds to 1.0.0. A new installation runs pg_replica--1.0.0.sql first, and then this file.
\echo Use "ALTER EXTENSION pg_replica UPDATE" to load this file. \quit

-- The owner of the database can put operators and functions into the extension's schema, and a superuser runs this.
SET LOCAL search_path = pg_catalog, pg_temp;

CREATE FUNCTION pg_replica.found(
    nodes text,
    node_name text DEFAULT NULL,
    directory text DEFAULT NULL,
    replication_user text DEFAULT NULL,
    write boolean DEFAULT true)
RETURNS text
LANGUAGE C VOLATILE PARALLEL UNSAFE
SET search_path = pg_catalog, pg_temp
AS 'MODULE_PATHNAME', 'pgr_sql_found';
COMMENT ON FUNCTION pg_replica.found(text, text, text, text, boolean) IS
    'prepares this server, whose data is kept, to found a cluster when it restarts; says what comes next';

CREATE FUNCTION pg_replica.join(
    nodes text,
    secret text DEFAULT NULL,
    discard boolean DEFAULT false,
    node_name text DEFAULT NULL,
    directory text DEFAULT NULL,
    replication_user text DEFAULT NULL,
    secret_file text DEFAULT NULL,
    write boolean DEFAULT true,
    witness boolean DEFAULT false)
RETURNS text
LANGUAGE C VOLATILE PARALLEL UNSAFE
SET search_path = pg_catalog, pg_temp
AS 'MODULE_PATHNAME', 'pgr_sql_join';
COMMENT ON FUNCTION pg_replica.join(text, text, boolean, text, text, text, text, boolean, boolean) IS
    'prepares this server to join a cluster when it restarts; its data is replaced, and with discard also that of users';

REVOKE ALL ON FUNCTION pg_replica.found(text, text, text, text, boolean) FROM PUBLIC;
REVOKE ALL ON FUNCTION pg_replica.join(text, text, boolean, text, text, text, text, boolean, boolean) FROM PUBLIC;

CREATE FUNCTION pg_replica.restart(dry_run boolean DEFAULT false, all_servers boolean DEFAULT false)
RETURNS text
LANGUAGE C VOLATILE PARALLEL UNSAFE
AS 'MODULE_PATHNAME', 'pgr_sql_restart';
COMMENT ON FUNCTION pg_replica.restart(boolean, boolean) IS
    'restarts every server that has settings pending, the primary last, which hands over first; with dry_run says which and in what order';
REVOKE ALL ON FUNCTION pg_replica.restart(boolean, boolean) FROM PUBLIC;

CREATE FUNCTION pg_replica.follow_cluster(allow_loss boolean DEFAULT false)
RETURNS text
LANGUAGE C VOLATILE PARALLEL UNSAFE
AS 'MODULE_PATHNAME', 'pgr_sql_follow_cluster';
COMMENT ON FUNCTION pg_replica.follow_cluster(boolean) IS
    'this cluster follows the one that pg_replica.other_cluster names, and has no primary; with allow_loss also if that one lacks what is here';
REVOKE ALL ON FUNCTION pg_replica.follow_cluster(boolean) FROM PUBLIC;

CREATE FUNCTION pg_replica.promote_cluster(allow_loss boolean DEFAULT false)
RETURNS text
LANGUAGE C VOLATILE PARALLEL UNSAFE
AS 'MODULE_PATHNAME', 'pgr_sql_promote_cluster';
COMMENT ON FUNCTION pg_replica.promote_cluster(boolean) IS
    'this cluster follows no other one any more, and its best node becomes primary; with allow_loss also while the other primary answers';
REVOKE ALL ON FUNCTION pg_replica.promote_cluster(boolean) FROM PUBLIC;

-- PostgreSQL lets no function change its result or take more arguments. Whoever may call the former one may call the new one.
DO $upgrade$
DECLARE
    former oid;
    made oid;
BEGIN
    CREATE FUNCTION pg_replica.new_members(
        OUT node text,
        OUT role text,
        OUT state text,
        OUT address text,
        OUT timeline int,
        OUT received_lsn pg_lsn,
        OUT replayed_lsn pg_lsn,
        OUT lag_bytes bigint,
        OUT lag_seconds double precision,
        OUT last_heard_ms bigint,
        OUT version text,
        OUT voter bool,
        OUT priority int,
        OUT reason text,
        OUT can_take_over bool,
        OUT takeover_obstacle text,
        OUT pending_restart text)
    RETURNS SETOF record
    LANGUAGE C VOLATILE PARALLEL RESTRICTED ROWS 5
    AS 'MODULE_PATHNAME', 'pgr_sql_members';

    CREATE FUNCTION pg_replica.switchover(node text, allow_loss boolean DEFAULT false, dry_run boolean DEFAULT false)
    RETURNS text
    LANGUAGE C VOLATILE PARALLEL UNSAFE
    AS 'MODULE_PATHNAME', 'pgr_sql_switchover';

    -- The privileges move in the catalogs: a GRANT in this script would count as the extension's, and not be dumped.
    FOR former, made IN VALUES ('pg_replica.members()'::regprocedure, 'pg_replica.new_members()'::regprocedure),
        ('pg_replica.switchover(text, boolean)', 'pg_replica.switchover(text, boolean, boolean)')
    LOOP
        UPDATE pg_proc SET (proowner, proacl) = (SELECT proowner, proacl FROM pg_proc WHERE oid = former)
        WHERE oid = made;
        UPDATE pg_init_privs SET objoid = made WHERE classoid = 'pg_proc'::regclass AND objoid = former;
        UPDATE pg_shdepend SET objid = CASE objid WHEN former THEN made ELSE former END
        WHERE classid = 'pg_proc'::regclass AND objid IN (former, made)
            AND dbid = (SELECT oid FROM pg_database WHERE datname = current_database());
    END LOOP;
    DROP FUNCTION pg_replica.switchover(text, boolean);
    DROP FUNCTION pg_replica.members();
    ALTER FUNCTION pg_replica.new_members() RENAME TO members;
END
$upgrade$;
COMMENT ON FUNCTION pg_replica.members() IS 'all nodes of the cluster as this node sees them';
COMMENT ON FUNCTION pg_replica.switchover(text, boolean, boolean) IS
    'makes this node primary, which gets everything first; with allow_loss also if it lacks acknowledged commits; with dry_run says whether it could';
