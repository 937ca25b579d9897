-- One row: how this server gets the inventory's settings for TLS, and what it would then run with.
WITH files AS (
    SELECT lower(name) AS name, setting, seqno, sourcefile ~ '/postgresql[.]auto[.]conf$' AS is_auto
    FROM pg_file_settings),
inventory AS (
    -- The node's own value is the later one. Quotes from postgresql.conf are removed, as by set().
    SELECT DISTINCT ON (name) item ->> 'key' AS name,
        coalesce(replace(substring(item ->> 'value' FROM '^''(.*)''$'), '''''', ''''), item ->> 'value') AS value
    FROM json_array_elements(%(settings)s) WITH ORDINALITY items (item, number)
    -- An absent node may lack the certificate that new options demand.
    WHERE %(all_answer)s OR item ->> 'key' <> 'pg_replica.conninfo_options'
    ORDER BY name, item ->> 'value' IS NULL, number DESC),
next AS (
    SELECT max(value) FILTER (WHERE name = 'ssl_cert_file') AS certificate,
        max(value) FILTER (WHERE name = 'ssl_key_file') AS key,
        max(substring(value FROM '\msslmode *= *''?([a-z-]+)')) AS sslmode,
        max(btrim(substring(value FROM '\msslrootcert *= *(''[^'']*''|\S+)'), '''')) AS authority
    FROM (
        SELECT name, coalesce(value, (
            SELECT setting FROM files WHERE files.name = names.name AND (inventory.name IS NULL OR NOT is_auto)
            ORDER BY seqno DESC LIMIT 1), boot_val) AS value
        FROM unnest('{ssl_cert_file, ssl_key_file, pg_replica.conninfo_options}'::text[]) names (name)
            LEFT JOIN inventory USING (name) LEFT JOIN pg_settings USING (name)) settings),
demand AS (
    SELECT EXISTS (SELECT FROM inventory WHERE value ~ '\msslmode *= *''?(require|verify)') AS is_required),
changed AS (
    SELECT * FROM inventory
    WHERE value IS DISTINCT FROM (SELECT max(setting) FROM files WHERE is_auto AND files.name = inventory.name)
        -- ALTER SYSTEM refuses a setting that is shared already, so that one is left to set().
        AND name NOT IN (SELECT string_to_table(setting, ' ') FROM files WHERE files.name = 'pg_replica_shared.names')
    UNION ALL
    SELECT 'ssl', 'on' FROM demand WHERE is_required AND NOT current_setting('ssl')::boolean)
-- A node for which no file names a certificate makes its own.
SELECT is_required, is_required OR current_setting('ssl')::boolean AND certificate <> 'server.crt' AS has_certificate,
    ARRAY(SELECT name FROM changed
        UNION ALL SELECT 'the content of ' || certificate
        WHERE CASE WHEN certificate = current_setting('ssl_cert_file')
            THEN (pg_stat_file(certificate, true)).change > pg_conf_load_time() END) AS changes,
    -- Until the library is loaded, ALTER SYSTEM takes its settings only in a session that has set them.
    ARRAY(SELECT format('SET %%I = ''''', name) FROM changed
            WHERE name ~ '^pg_replica' AND 'pg_replica.nodes' NOT IN (SELECT name FROM pg_settings))
        || ARRAY(SELECT format('ALTER SYSTEM SET %%I = %%s', name, coalesce(quote_literal(value), 'DEFAULT'))
            FROM changed) AS statements,
    -- The arguments of check-certificate.
    ARRAY[current_setting('data_directory'), certificate, key,
        CASE WHEN sslmode ~ 'require|verify' AND authority <> 'system' THEN authority ELSE '' END,
        CASE WHEN sslmode = 'verify-full' THEN coalesce(btrim(substring(current_setting('pg_replica.nodes', true)
            FROM '\m' || current_setting('pg_replica.node_name', true) || '=(\[[^]]+|[^:/, ]+)'), '['), %(address)s)
            ELSE '' END] AS to_check,
    current_setting('hba_file') AS hba_file, current_setting('pg_replica.replication_user', true) AS replication_user
FROM next, demand
