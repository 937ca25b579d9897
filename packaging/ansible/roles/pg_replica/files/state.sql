-- One row about this node, and about the nodes of the inventory as it sees them.
WITH problems AS (SELECT * FROM pg_replica.check() WHERE NOT ok)
SELECT bool_and((voter AND state IN ('primary', 'streaming', 'witness')) IS TRUE)
        AND count(*) FILTER (WHERE state = 'primary') = 1 AS is_ready,
    EXISTS (SELECT FROM pg_replica.members() WHERE state = 'primary') AS has_primary,
    current_setting('pg_replica.witness')::boolean AS is_witness,
    current_setting('server_version_num')::int / 10000 AS major_version,
    ARRAY(SELECT lower(name) FROM pg_file_settings WHERE sourcefile ~ '/postgresql[.]auto[.]conf$' AND setting <> '')
        AS own_settings,
    ARRAY(SELECT node FROM pg_replica.members() WHERE voter EXCEPT SELECT string_to_table(%(nodes)s, ','))
        AS other_nodes,
    array_agg(concat_ws(': ', node, coalesce(state, 'not in the cluster'), reason)) AS members,
    min(state) FILTER (WHERE node = current_setting('pg_replica.node_name')) AS state,
    min(address) FILTER (WHERE node = current_setting('pg_replica.node_name')) AS address,
    count(pending_restart) > 0 AS has_pending_settings,
    -- A package has replaced the server or a preloaded library, perhaps in a run that was interrupted.
    pg_read_file('/proc/self/maps') ~ '/usr/lib/postgresql/\S+ \(deleted\)' AS runs_old_files,
    (SELECT installed_version <> default_version FROM pg_available_extensions WHERE name = 'pg_replica')
        AS has_old_extension,
    to_regclass('pg_replica.settings') IS NOT NULL AS has_shared_settings,
    -- Only the names: the reason for a refusal can quote the value.
    ARRAY(SELECT value FROM problems WHERE setting = 'shared settings') AS refused_settings,
    ARRAY(SELECT setting || ': ' || problem FROM problems WHERE setting <> 'shared settings') AS problems
FROM string_to_table(%(nodes)s, ',') node LEFT JOIN pg_replica.members() USING (node)
