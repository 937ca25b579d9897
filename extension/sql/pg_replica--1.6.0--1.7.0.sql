-- What pg_replica 1.7.0 changes in 1.6.0.
\echo Use "ALTER EXTENSION pg_replica UPDATE" to load this file. \quit

-- The owner of the database can put operators and functions into the extension's schema, and a superuser runs this.
SET LOCAL search_path = pg_catalog, pg_temp;

CREATE FUNCTION pg_replica.commit_token()
RETURNS text
LANGUAGE C VOLATILE PARALLEL UNSAFE
AS 'MODULE_PATHNAME', 'pgr_sql_commit_token';
COMMENT ON FUNCTION pg_replica.commit_token() IS 'a token of the current transaction, for was_committed()';

CREATE FUNCTION pg_replica.was_committed(token text)
RETURNS boolean
LANGUAGE C VOLATILE PARALLEL UNSAFE
AS 'MODULE_PATHNAME', 'pgr_sql_was_committed';
COMMENT ON FUNCTION pg_replica.was_committed(text) IS
    'whether the transaction of this token was committed; ends its session if it is still open';

-- Takes back what default privileges gave. Every role may call these two, like pg_current_xact_id() and pg_xact_status().
DO $$
DECLARE
    routine regprocedure;
    other text;
BEGIN
    FOR routine, other IN SELECT DISTINCT oid, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END
        FROM pg_proc, aclexplode(proacl)
        WHERE oid IN ('pg_replica.commit_token()'::regprocedure, 'pg_replica.was_committed(text)'::regprocedure)
            AND grantee <> proowner
    LOOP
        EXECUTE format('REVOKE ALL ON FUNCTION %s FROM %s', routine, other);
    END LOOP;
END
$$;
GRANT EXECUTE ON FUNCTION pg_replica.commit_token(), pg_replica.was_committed(text) TO PUBLIC;
