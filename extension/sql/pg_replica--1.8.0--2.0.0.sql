-- What pg_replica 2.0.0 changes in 1.8.0.
\echo Use "ALTER EXTENSION pg_replica UPDATE" to load this file. \quit

-- The owner of the database can put operators and functions into the extension's schema, and a superuser runs this.
SET LOCAL search_path = pg_catalog, pg_temp;

-- Appends an argument. No command does that. Changed in the catalog, the function keeps its grants, and the objects that
-- call it. restart() serves as the model, because it has two booleans that default to false.
UPDATE pg_proc SET proargnames = '{allow_loss, other_site_lost}',
    (pronargs, pronargdefaults, proargtypes, proargdefaults) = (SELECT pronargs, pronargdefaults, proargtypes, proargdefaults
        FROM pg_proc WHERE oid = 'pg_replica.restart(boolean, boolean)'::regprocedure)
WHERE oid = 'pg_replica.promote_cluster(boolean)'::regprocedure;
COMMENT ON FUNCTION pg_replica.promote_cluster(boolean, boolean) IS
    'makes the best node of this standby cluster primary, after the other site has handed over or is declared lost; with allow_loss also while its primary answers';

-- Shows only the column attention of members(), which includes the reason.
CREATE OR REPLACE VIEW pg_replica.overview AS
WITH nodes AS (
    SELECT node, state, timeline,
        CASE WHEN state = 'witness' THEN state WHEN state <> 'unreachable' OR role = 'primary' THEN role END AS role,
        pg_size_pretty(lag_bytes + replay_lag_bytes) AS lag, attention
    FROM pg_replica.members()
), room AS (
    -- What is left of 80 columns in psql, after 32 for role, timeline and the borders.
    SELECT greatest(9, 48 - greatest(4, max(length(node))) - greatest(5, max(length(state)))
        - greatest(3, max(length(lag)))) AS width
    FROM nodes
)
SELECT node, role, state, timeline, lag,
    (SELECT string_agg(rtrim(line[1]), chr(10))
        FROM regexp_matches(attention, format('.{1,%s}(?: |$)|[^ ]+ ?', width), 'gn') AS line) AS attention
FROM nodes, room
ORDER BY node;

-- No longer asks which releases the nodes run.
CREATE OR REPLACE PROCEDURE pg_replica.set(name text, value text, node text DEFAULT NULL)
LANGUAGE plpgsql
AS $$
#variable_conflict use_variable
DECLARE
    quoted pg_catalog.text;
    item pg_catalog.text;
    outcome pg_catalog.text;
    cause pg_catalog.text;
    member pg_catalog.record;
BEGIN
    -- Files cannot be rolled back. In a transaction block this fails, before any is written.
    COMMIT;
    SET LOCAL search_path = pg_catalog, pg_temp;
    name := lower(btrim(name));
    node := translate(lower(coalesce(node, '')), '-', '_');
    IF NOT current_setting('is_superuser')::boolean THEN
        RAISE insufficient_privilege USING MESSAGE = 'must be superuser to call set()';
    ELSIF current_database() <> 'postgres' THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = 'set() must be called in the database "postgres", to which the nodes connect';
    ELSIF current_setting('in_hot_standby')::boolean THEN
        RAISE read_only_sql_transaction USING MESSAGE = 'set() must be called on the primary';
    ELSIF name IS NULL OR length(name) > 200 OR name COLLATE "C" !~ '^[a-z_][a-z0-9_]*([.][a-z_][a-z0-9_]*)?$' THEN
        RAISE invalid_parameter_value USING MESSAGE = format('%L is not the name of a setting', name);
    ELSIF name <> 'pg_hba.conf' AND (value ~ E'[\r\n]' OR octet_length(value) > 16000)
        OR octet_length(value) > 500000 THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'a value must be one line of at most 16 kB, and rules must fit into 500 kB';
    END IF;
    -- A value in quotes, as in postgresql.conf, perhaps with the comment that follows it there.
    quoted := substring(value FROM $re$^\s*'((?:[^'\\]|''|\\.)*)'\s*(?:#.*)?\Z$re$);
    -- The quotes of '/my dir/script' are for the shell, and stay. Only the files tell it from '/bin/script argument'.
    IF name ~ '_command$' AND quoted ~ '^[^ ]*/' AND quoted ~ '[^[:alnum:]_./-]' THEN
        BEGIN
            IF NOT (pg_stat_file(quoted, true)).isdir THEN
                quoted := NULL;
            ELSIF quoted !~ '[%''"$;|<>=~]| [-/]'
                AND (pg_stat_file(split_part(quoted, ' ', 1), true)).isdir IS NOT false THEN
                RAISE WARNING 'the primary has no such program, so the whole text in quotes is taken as its path'
                    USING HINT = 'If the text includes arguments, repeat the call without the quotes.';
                quoted := NULL;
            END IF;
        EXCEPTION WHEN insufficient_privilege OR wrong_object_type OR system_error OR internal_error THEN
            NULL; -- not a path that the server could run, such as one that is too long
        END;
    END IF;
    IF strpos(quoted, E'\\') > 0 OR name ~ '_command$' AND value ~ '^ *"[^"]* [-%][^"]*" *$' THEN
        RAISE invalid_parameter_value USING MESSAGE = 'write this value as SHOW prints it, without the quotes around it';
    END IF;
    value := coalesce(replace(quoted, '''''', ''''), value);
    COMMIT;

    -- READ WRITE, so that a shared default_transaction_read_only can be taken back.
    SET TRANSACTION ISOLATION LEVEL READ COMMITTED, READ WRITE;
    SET LOCAL search_path = pg_catalog, pg_temp;
    IF name = 'pg_replica.sync_mode' THEN
        BEGIN
            SET LOCAL lock_timeout = '10s';
            LOCK pg_user_mapping IN SHARE UPDATE EXCLUSIVE MODE;
        EXCEPTION WHEN lock_not_available THEN
            RAISE lock_not_available USING MESSAGE = 'an earlier set() has not ended; its commit may wait for standbys',
                HINT = 'Use ALTER SYSTEM here to set pg_replica.share_settings = off and then pg_replica.sync_mode, '
                    'and reload after each.';
        END;
    END IF;
    LOCK pg_user_mapping IN SHARE UPDATE EXCLUSIVE MODE;
    -- With an empty mapping behind the same view, the nodes would remove every line that came from that view.
    IF EXISTS (SELECT FROM pg_foreign_server f JOIN pg_depend ON (classid, objid, deptype) = (f.tableoid, f.oid, 'e')
        WHERE srvname = 'pg_replica_settings' AND f.oid NOT IN (SELECT umserver FROM pg_user_mapping WHERE umuser = 0))
    THEN
        RAISE WARNING 'the user mapping that held the shared settings was dropped'
            USING DETAIL = 'The nodes keep those values in their files.', HINT = 'Share them again with set().';
        FOREACH item IN ARRAY
            '{VIEW pg_replica.settings, SERVER pg_replica_settings, FOREIGN DATA WRAPPER pg_replica_settings}'::text[]
        LOOP
            EXECUTE format('ALTER EXTENSION pg_replica DROP %1$s; DROP %1$s', item);
        END LOOP;
    END IF;
    CALL pg_replica.prepare_settings();
    -- A change of the mode is the way on when commits hang, so its own commits wait for no standby.
    IF name = 'pg_replica.sync_mode' THEN
        SET LOCAL pg_replica.allow_weaker_commit = on;
        SET LOCAL synchronous_commit = local;
    END IF;
    COMMIT;

    SET TRANSACTION ISOLATION LEVEL READ COMMITTED, READ WRITE;
    SET LOCAL search_path = pg_catalog, pg_temp;
    LOCK pg_user_mapping IN SHARE UPDATE EXCLUSIVE MODE; -- one call at a time
    -- The value of a node that has left can still be removed.
    IF node <> '' AND node NOT IN (SELECT m.node FROM pg_replica.members() m WHERE m.state <> 'witness' OR value IS NULL
        UNION SELECT s.node FROM pg_replica.settings s WHERE value IS NULL) THEN
        RAISE undefined_object USING MESSAGE = format('there is no node "%s" that holds data', node);
    ELSIF (SELECT relkind FROM pg_class c WHERE c.oid = to_regclass('pg_replica.settings')) = 'r' THEN
        DELETE FROM pg_replica.settings s WHERE s.name = name AND s.node = node;
        INSERT INTO pg_replica.settings SELECT name, node, value WHERE value IS NOT NULL;
    ELSE
        -- ANALYZE does not copy an array of over 64 kB into pg_statistic.
        UPDATE pg_user_mapping SET umoptions = ARRAY(
            SELECT 'rows=' || coalesce(jsonb_agg(wanted), '[]')::text || repeat(' ', 65536)
            FROM (SELECT * FROM pg_replica.settings s WHERE (s.name, s.node) <> (name, node)
                UNION ALL SELECT name, node, value WHERE value IS NOT NULL) wanted)
        WHERE umuser = 0 AND umserver = (SELECT f.oid FROM pg_foreign_server f WHERE srvname = 'pg_replica_settings');
    END IF;
    SELECT * INTO outcome, cause FROM pg_replica.apply_setting(name);
    IF outcome = 'refused' AND node IN ('', current_setting('pg_replica.node_name')) THEN
        ROLLBACK;
        SET LOCAL search_path = pg_catalog, pg_temp;
        PERFORM pg_replica.apply_setting(''); -- check() would go on showing the refusal
        RAISE invalid_parameter_value USING
            MESSAGE = format('%s: refused: %s', current_setting('pg_replica.node_name'), cause),
            DETAIL = 'Nothing has changed.';
    END IF;
    IF name = 'pg_replica.sync_mode' THEN
        SET LOCAL pg_replica.allow_weaker_commit = on;
        SET LOCAL synchronous_commit = local;
    END IF;
    COMMIT;

    SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
    SET LOCAL search_path = pg_catalog, pg_temp;
    FOR member IN SELECT * FROM pg_replica.members() m
        WHERE node IN ('', m.node) AND m.state NOT IN ('removed', 'unlisted') ORDER BY m.node
    LOOP
        IF member.state = 'witness' THEN
            SELECT 'keeps its own settings', 'it is a witness' INTO outcome, cause;
            IF name IN ('pg_replica.election_timeout', 'pg_replica.http_listen') THEN
                cause := cause || '; it needs this setting too, so use ALTER SYSTEM there';
            END IF;
        ELSE
            -- Whatever its state: members() can be a second old.
            SELECT * INTO outcome, cause FROM pg_replica.apply_setting(name, member.node);
        END IF;
        -- restart() knows what members() shows, and may be the next statement.
        FOR i IN 1..100 LOOP
            EXIT WHEN outcome <> 'waits for pg_replica.restart()' OR EXISTS (SELECT FROM pg_replica.members() m
                WHERE m.node = member.node AND name = ANY (regexp_split_to_array(lower(m.pending_restart), '[, ]+')));
            PERFORM pg_sleep(0.1);
        END LOOP;
        IF node = '' AND EXISTS (SELECT FROM pg_replica.settings s WHERE s.name = name AND s.node = member.node) THEN
            SELECT 'keeps the value that was set for this node', '' INTO outcome, cause;
        ELSIF outcome = 'overridden' THEN
            cause := 'by the command line or by pg_replica';
        END IF;
        IF outcome IN ('refused', 'overridden', 'needs attention', 'will apply it later') THEN
            RAISE WARNING '%', concat_ws(': ', member.node, outcome, cause);
        ELSE
            RAISE NOTICE '%', concat_ws(': ', member.node, outcome, nullif(cause, ''));
        END IF;
    END LOOP;
END
$$;

-- Returns one URL for all that builds on libpq, in a form that frameworks and Go can parse.
CREATE OR REPLACE FUNCTION pg_replica.connection_string(driver text DEFAULT 'libpq')
RETURNS text
LANGUAGE plpgsql VOLATILE PARALLEL RESTRICTED
SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    url text := pg_replica.url();
    -- tcp_user_timeout also ends a bulk load that the server does not read for that long. So it is as long as a recovery
    -- within 10 s allows: after it, the client spends connect_timeout on the lost host.
    tcp text := '&tcp_user_timeout=6000&keepalives_idle=2&keepalives_interval=1';
    parameters text := split_part(url, '?', 2) || tcp;
    servers text := split_part(url, '/', 3) || ',';
    hosts text := rtrim(translate(replace(regexp_replace(servers, ':[0-9]+,', ',', 'g'), '%25', '%'), '[]', ''), ',');
    ports text := rtrim(regexp_replace(servers, '[^,]*:', '', 'g'), ',');
    jdbc text := format('jdbc:%s?targetServerType=primary&hostRecheckSeconds=1&connectTimeout=2', split_part(url, '?', 1));
    -- The parsers of frameworks and of Go refuse a list with ports or brackets before the path.
    portable text := CASE WHEN servers ~ '^([^:]*:5432,)*$' THEN replace(url, ':5432', '')
        ELSE format('postgresql:///%s&host=%s&port=%s', split_part(url, '/', 4), replace(hosts, '%', '%25'), ports) END;
BEGIN
    IF lower(driver COLLATE "C") IN ('python', 'go') AND current_setting('pg_replica.http_listen', true) = '' THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = 'the libraries for Python and Go need the HTTP port, and pg_replica.http_listen is not set',
            HINT = 'Run CALL pg_replica.set(''pg_replica.http_listen'', ''*:8008'').';
    END IF;
    CASE lower(driver COLLATE "C")
    WHEN 'libpq', 'psql', 'psycopg', 'sqlalchemy', 'django', 'python' THEN
        RETURN portable || tcp;
    WHEN 'node' THEN
        RETURN url;
    WHEN 'go' THEN
        RETURN portable;
    WHEN 'pgx' THEN
        RAISE NOTICE 'pgx takes its TCP timeouts from a dialer' USING HINT = 'See "Go without the library" in clients.md.';
        RETURN portable;
    WHEN 'rails' THEN
        RETURN format(E'database: %s\nhost: %s\nport: %s\n%s', to_json(current_database()), to_json(hosts),
            to_json(ports), replace(replace(parameters, '=', ': '), '&', E'\n'));
    WHEN 'pdo' THEN
        IF current_database() LIKE '%;%' THEN
            RAISE feature_not_supported USING MESSAGE = 'PDO cannot connect to a database with a semicolon in its name';
        END IF;
        RAISE NOTICE 'PDO ignores connect_timeout' USING HINT = 'Pass the option PDO::ATTR_TIMEOUT => 2.';
        RETURN format('pgsql:host=%s;port=%s;dbname=''%s'';%s', hosts, ports,
            regexp_replace(current_database(), E'[''\\\\]', E'\\\\\\&', 'g'),
            replace('target_session_attrs=read-write' || tcp, '&', ';'));
    WHEN 'java' THEN
        RAISE NOTICE 'this URL needs the library pg-replica-jdbc' USING HINT = 'See "JDBC" in clients.md.';
        RETURN jdbc || '&socketFactory=pgreplica.jdbc.FollowPrimary';
    WHEN 'jdbc' THEN
        RAISE WARNING 'the JDBC driver does not notice that the primary''s host is lost' USING HINT =
            'Use connection_string(''java'') with its library, or connect through HAProxy, '
            'or append &socketTimeout=3, which also ends every statement after 3 s.';
        RETURN jdbc;
    ELSE
        RAISE invalid_parameter_value USING
            MESSAGE = format('there is no connection string for the driver "%s"', driver),
            HINT = 'Choose libpq, python, go, java, node, rails, pdo, jdbc or pgx. '
                'Connect other drivers through HAProxy.';
    END CASE;
END
$$;
