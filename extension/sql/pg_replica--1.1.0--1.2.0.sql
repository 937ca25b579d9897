-- What pg_replica 1.2.0 adds to 1.1.0.
\echo Use "ALTER EXTENSION pg_replica UPDATE" to load this file. \quit

CREATE FUNCTION pg_replica.discard_and_follow(cluster_id text)
RETURNS text
LANGUAGE C VOLATILE PARALLEL UNSAFE
AS 'MODULE_PATHNAME', 'pgr_sql_discard_and_follow';
COMMENT ON FUNCTION pg_replica.discard_and_follow(text) IS
    'as follow_cluster(), and deletes what only this cluster has; takes the cluster_id that status() shows here';
REVOKE ALL ON FUNCTION pg_replica.discard_and_follow(text) FROM PUBLIC;
