-- One row about a server that may not have the extension yet. query_to_xml() looks status() up only when it is called.
SELECT %(host)s AS host, pg_is_in_recovery() AS is_standby, has_extension,
    -- apt is to replace the server's program, or has done so since its start.
    %(is_outdated)s OR pg_read_file('/proc/self/maps') ~ '/bin/postgres \(deleted\)' AS is_outdated,
    CASE WHEN current_setting('shared_preload_libraries') !~ '\mpg_replica\M' THEN false
        -- Data that a cluster has marked counts even while status() knows nothing, as just after a start.
        WHEN (pg_stat_file('pg_replica.identity', true)).size > 0 THEN true
        WHEN NOT has_extension THEN false
        ELSE query_to_xml('SELECT 1 FROM pg_replica.status() WHERE cluster_id IS NOT NULL', false, true, '')::text <> ''
    END AS is_member
FROM (SELECT EXISTS (SELECT FROM pg_extension WHERE extname = 'pg_replica') AS has_extension) server
