-- What pg_replica 1.2.0 adds to 1.1.0.
\echo Use "ALTER EXTENSION pg_replica UPDATE" to load this file. \quit

-- The owner of the database can put operators and functions into the extension's schema, and a superuser runs this.
SET LOCAL search_path = pg_catalog, pg_temp;

CREATE FUNCTION pg_replica.discard_and_follow(cluster_id text)
RETURNS text
LANGUAGE C VOLATILE PARALLEL UNSAFE
AS 'MODULE_PATHNAME', 'pgr_sql_discard_and_follow';
COMMENT ON FUNCTION pg_replica.discard_and_follow(text) IS
    'as follow_cluster(), and deletes what only this cluster has; takes the cluster_id that status() shows here';
REVOKE ALL ON FUNCTION pg_replica.discard_and_follow(text) FROM PUBLIC;

CREATE FUNCTION pg_replica.url()
RETURNS text
LANGUAGE plpgsql VOLATILE PARALLEL RESTRICTED
SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    -- A node that is not heard may be a witness. It comes last, because libpq tries no host after a failed login.
    hosts text := (
        SELECT string_agg(regexp_replace(replace(address, '%', '%25'), '^(.*:.*):', E'[\\1]:'), ','
            ORDER BY state = 'unreachable', node COLLATE "C")
        FROM pg_replica.members()
        WHERE state NOT IN ('witness', 'removed', 'unlisted'));
    database text := (
        SELECT string_agg(CASE WHEN letter COLLATE "C" ~ '[A-Za-z0-9_.~-]' THEN letter
            ELSE regexp_replace(upper(encode(convert_to(letter, getdatabaseencoding()), 'hex')), '..', E'%\\&', 'g')
            END, '' ORDER BY place)
        FROM string_to_table(current_database(), NULL) WITH ORDINALITY AS name (letter, place));
BEGIN
    IF hosts IS NULL THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = 'this server knows no nodes', HINT = 'pg_replica.status() says why.';
    END IF;
    RETURN format('postgresql://%s/%s?target_session_attrs=read-write&connect_timeout=2', hosts, database);
END
$$;
COMMENT ON FUNCTION pg_replica.url() IS 'a connection string for this database that names all servers and finds the primary';
REVOKE ALL ON FUNCTION pg_replica.url() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION pg_replica.url() TO pg_monitor;

-- Every role may call these two, like pg_current_wal_lsn() and pg_sleep().
CREATE FUNCTION pg_replica.last_commit()
RETURNS text
LANGUAGE C VOLATILE PARALLEL UNSAFE
AS 'MODULE_PATHNAME', 'pgr_sql_last_commit';
COMMENT ON FUNCTION pg_replica.last_commit() IS 'a position behind every commit that this server shows, for wait_for()';

-- A procedure, because the query that calls a function keeps its snapshot.
CREATE PROCEDURE pg_replica.wait_for(lsn text, timeout interval DEFAULT '10 s')
LANGUAGE C
AS 'MODULE_PATHNAME', 'pgr_sql_wait_for';
COMMENT ON PROCEDURE pg_replica.wait_for(text, interval) IS
    'waits until this server shows the commits before a position that last_commit() gave';
GRANT EXECUTE ON ROUTINE pg_replica.last_commit(), pg_replica.wait_for(text, interval) TO PUBLIC;
