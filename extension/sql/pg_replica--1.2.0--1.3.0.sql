-- What pg_replica 1.3.0 adds to 1.2.0.
\echo Use "ALTER EXTENSION pg_replica UPDATE" to load this file. \quit

-- The owner of the database can put operators and functions into the extension's schema, and a superuser runs this.
SET LOCAL search_path = pg_catalog, pg_temp;

-- Whoever owns the schema that CREATE EXTENSION chose, usually public, could drop the extension with it. None of its
-- objects is there. "schema" in the control file would refuse the WITH SCHEMA public of existing dumps.
WITH moved AS (
    UPDATE pg_extension SET extnamespace = 'pg_catalog'::regnamespace WHERE extname = 'pg_replica' RETURNING oid)
DELETE FROM pg_depend USING moved
WHERE classid = 'pg_extension'::regclass AND objid = moved.oid AND refclassid = 'pg_namespace'::regclass;

-- PostgreSQL lets no function change its result. Whoever may call the former one may call the new one.
DO $upgrade$
DECLARE
    grants text[] := ARRAY(
        SELECT format('GRANT EXECUTE ON FUNCTION pg_replica.members() TO %s%s',
            CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END,
            CASE WHEN is_grantable THEN ' WITH GRANT OPTION' ELSE '' END)
        FROM pg_proc, aclexplode(proacl)
        WHERE pg_proc.oid = 'pg_replica.members()'::regprocedure AND grantee <> proowner);
    granted text;
BEGIN
    DROP FUNCTION pg_replica.members();
    CREATE FUNCTION pg_replica.members(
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
        OUT pending_restart text,
        OUT replay_lag_bytes bigint)
    RETURNS SETOF record
    LANGUAGE C VOLATILE PARALLEL RESTRICTED ROWS 5
    AS 'MODULE_PATHNAME', 'pgr_sql_members';
    REVOKE ALL ON FUNCTION pg_replica.members() FROM PUBLIC;

    FOREACH granted IN ARRAY grants LOOP
        EXECUTE granted;
    END LOOP;
EXCEPTION WHEN dependent_objects_still_exist THEN
    RAISE WARNING 'pg_replica.members() does not get the column replay_lag_bytes here, because other objects depend on it'
        USING HINT = 'received_lsn - replayed_lsn gives the same number.';
END
$upgrade$;
COMMENT ON FUNCTION pg_replica.members() IS 'all nodes of the cluster as this node sees them';
