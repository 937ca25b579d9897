-- The schema of pg_replica 2.1.0. CREATE EXTENSION runs only this script; the update scripts lead to the same objects.
\echo Use "CREATE EXTENSION pg_replica" to load this file. \quit

-- The owner of the database can put operators and functions into the extension's schema, and a superuser runs this.
SET LOCAL search_path = pg_catalog, pg_temp;

-- Whoever owns the schema that CREATE EXTENSION chose, usually public, could drop the extension with it. None of its
-- objects is there. "schema" in the control file would refuse the WITH SCHEMA public of existing dumps.
WITH moved AS (
    UPDATE pg_extension SET extnamespace = 'pg_catalog'::regnamespace WHERE extname = 'pg_replica' RETURNING oid)
DELETE FROM pg_depend USING moved
WHERE classid = 'pg_extension'::regclass AND objid = moved.oid AND refclassid = 'pg_namespace'::regclass;

-- Names that begin with pg_ are the server's own, unless one insists.
SET LOCAL allow_system_table_mods = on;
CREATE SCHEMA pg_replica;
RESET allow_system_table_mods;
COMMENT ON SCHEMA pg_replica IS 'state and operation of the cluster this server belongs to';

-- ---- the state of the cluster ----------------------------------------------

CREATE FUNCTION pg_replica.status(
    OUT node text,
    OUT role text,
    OUT raft_role text,
    OUT term bigint,
    OUT leader text,
    OUT "primary" text,
    OUT lease_left_ms bigint,
    OUT timeline int,
    OUT received_lsn pg_lsn,
    OUT replayed_lsn pg_lsn,
    OUT flushed_lsn pg_lsn,
    OUT fenced bool,
    OUT fence_reason text,
    OUT state text,
    OUT reason text,
    OUT cluster_id text,
    OUT system_identifier text,
    OUT version text,
    OUT sync_mode text,
    OUT sync_state text,
    OUT weaker_commits bigint,
    OUT paused bool)
RETURNS record
LANGUAGE C VOLATILE PARALLEL RESTRICTED
AS 'MODULE_PATHNAME', 'pgr_sql_status';
COMMENT ON FUNCTION pg_replica.status() IS 'this node as it sees itself, in one row';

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
    OUT replay_lag_bytes bigint,
    OUT attention text,
    OUT warm_percent int)
RETURNS SETOF record
LANGUAGE C VOLATILE PARALLEL RESTRICTED ROWS 5
AS 'MODULE_PATHNAME', 'pgr_sql_members';
COMMENT ON FUNCTION pg_replica.members() IS 'all nodes of the cluster as this node sees them';

CREATE FUNCTION pg_replica.history(
    OUT at timestamptz,
    OUT term bigint,
    OUT node text,
    OUT timeline int,
    OUT fork_lsn pg_lsn,
    OUT reason text,
    OUT cause text)
RETURNS SETOF record
LANGUAGE C VOLATILE PARALLEL RESTRICTED ROWS 20
AS 'MODULE_PATHNAME', 'pgr_sql_history';
COMMENT ON FUNCTION pg_replica.history() IS 'who was appointed primary, when, and why';

CREATE FUNCTION pg_replica.rules(
    OUT id int,
    OUT condition text,
    OUT decision text,
    OUT why text,
    OUT current bool)
RETURNS SETOF record
LANGUAGE C VOLATILE PARALLEL RESTRICTED ROWS 20
AS 'MODULE_PATHNAME', 'pgr_sql_rules';
COMMENT ON FUNCTION pg_replica.rules() IS 'the rules by which a leader decides, and which one holds now';

CREATE FUNCTION pg_replica.check(
    OUT setting text,
    OUT value text,
    OUT ok bool,
    OUT problem text,
    OUT fix text)
RETURNS SETOF record
LANGUAGE C VOLATILE PARALLEL RESTRICTED ROWS 20
AS 'MODULE_PATHNAME', 'pgr_sql_check';
COMMENT ON FUNCTION pg_replica.check() IS 'what is wrong with this node''s settings and surroundings, and how to mend it';

-- A word that is longer than a line, such as the name of a setting, stays whole.
CREATE VIEW pg_replica.overview AS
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
COMMENT ON VIEW pg_replica.overview IS 'the cluster at a glance; it needs the right to call members()';

-- ---- founding and joining --------------------------------------------------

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

-- ---- operation -------------------------------------------------------------

CREATE FUNCTION pg_replica.failover(allow_loss boolean DEFAULT false)
RETURNS text
LANGUAGE C VOLATILE PARALLEL UNSAFE
AS 'MODULE_PATHNAME', 'pgr_sql_failover';
COMMENT ON FUNCTION pg_replica.failover(boolean) IS
    'makes another node primary that has everything; with allow_loss also one that lacks acknowledged commits, or may lack them';

CREATE FUNCTION pg_replica.switchover(node text, allow_loss boolean DEFAULT false, dry_run boolean DEFAULT false)
RETURNS text
LANGUAGE C VOLATILE PARALLEL UNSAFE
AS 'MODULE_PATHNAME', 'pgr_sql_switchover';
COMMENT ON FUNCTION pg_replica.switchover(text, boolean, boolean) IS
    'makes this node primary, which gets everything first; with allow_loss also if it lacks acknowledged commits; with dry_run says whether it could';

CREATE FUNCTION pg_replica.restart(dry_run boolean DEFAULT false, all_servers boolean DEFAULT false)
RETURNS text
LANGUAGE C VOLATILE PARALLEL UNSAFE
AS 'MODULE_PATHNAME', 'pgr_sql_restart';
COMMENT ON FUNCTION pg_replica.restart(boolean, boolean) IS
    'restarts every server that has settings pending, the primary last, which hands over first; with dry_run says which and in what order';

CREATE FUNCTION pg_replica.pause()
RETURNS text
LANGUAGE C VOLATILE PARALLEL UNSAFE
AS 'MODULE_PATHNAME', 'pgr_sql_pause';
COMMENT ON FUNCTION pg_replica.pause() IS
    'from now on nobody takes over from the primary by itself; a lost one is waited for';

CREATE FUNCTION pg_replica.resume()
RETURNS text
LANGUAGE C VOLATILE PARALLEL UNSAFE
AS 'MODULE_PATHNAME', 'pgr_sql_resume';
COMMENT ON FUNCTION pg_replica.resume() IS 'ends pause()';

CREATE FUNCTION pg_replica.reinit(node text)
RETURNS text
LANGUAGE C VOLATILE PARALLEL UNSAFE
AS 'MODULE_PATHNAME', 'pgr_sql_reinit';
COMMENT ON FUNCTION pg_replica.reinit(text) IS
    'has this standby take a new copy of the data; what it holds goes when the copy is complete';

-- A function of its own, so that a grant on reinit(text) does not allow it.
CREATE FUNCTION pg_replica.reinit(node text, in_place boolean)
RETURNS text
LANGUAGE C VOLATILE PARALLEL UNSAFE
AS 'MODULE_PATHNAME', 'pgr_sql_reinit';
COMMENT ON FUNCTION pg_replica.reinit(text, boolean) IS
    'has a standby take a new copy of the data; in place, it removes its old data first';

CREATE FUNCTION pg_replica.remove_node(node text)
RETURNS text
LANGUAGE C VOLATILE PARALLEL UNSAFE
AS 'MODULE_PATHNAME', 'pgr_sql_remove_node';
COMMENT ON FUNCTION pg_replica.remove_node(text) IS
    'takes a node out of the cluster, though pg_replica.nodes may list it still: it neither votes nor streams';

CREATE FUNCTION pg_replica.add_node(node text)
RETURNS text
LANGUAGE C VOLATILE PARALLEL UNSAFE
AS 'MODULE_PATHNAME', 'pgr_sql_add_node';
COMMENT ON FUNCTION pg_replica.add_node(text) IS 'takes a removed node back';

CREATE FUNCTION pg_replica.force_new_cluster(carry_out boolean DEFAULT false)
RETURNS text
LANGUAGE C VOLATILE PARALLEL UNSAFE
AS 'MODULE_PATHNAME', 'pgr_sql_force_new_cluster';
COMMENT ON FUNCTION pg_replica.force_new_cluster(boolean) IS
    'when a majority is lost for good: this server goes on alone; says what would be given up, and with true does it';

CREATE FUNCTION pg_replica.adopt(consent text DEFAULT NULL)
RETURNS text
LANGUAGE C VOLATILE PARALLEL UNSAFE
AS 'MODULE_PATHNAME', 'pgr_sql_adopt';
COMMENT ON FUNCTION pg_replica.adopt(text) IS
    'makes the restored or copied data of this server the cluster''s; says what would be lost, and with the consent that it shows does it';

-- ---- a second site ---------------------------------------------------------

CREATE FUNCTION pg_replica.follow_cluster(allow_loss boolean DEFAULT false)
RETURNS text
LANGUAGE C VOLATILE PARALLEL UNSAFE
AS 'MODULE_PATHNAME', 'pgr_sql_follow_cluster';
COMMENT ON FUNCTION pg_replica.follow_cluster(boolean) IS
    'this cluster follows the one that pg_replica.other_cluster names, and has no primary; with allow_loss also if that one lacks what is here';

CREATE FUNCTION pg_replica.discard_and_follow(cluster_id text)
RETURNS text
LANGUAGE C VOLATILE PARALLEL UNSAFE
AS 'MODULE_PATHNAME', 'pgr_sql_discard_and_follow';
COMMENT ON FUNCTION pg_replica.discard_and_follow(text) IS
    'as follow_cluster(), and deletes what only this cluster has; takes the cluster_id that status() shows here';

CREATE FUNCTION pg_replica.promote_cluster(allow_loss boolean DEFAULT false, other_site_lost boolean DEFAULT false)
RETURNS text
LANGUAGE C VOLATILE PARALLEL UNSAFE
AS 'MODULE_PATHNAME', 'pgr_sql_promote_cluster';
COMMENT ON FUNCTION pg_replica.promote_cluster(boolean, boolean) IS
    'makes the best node of this standby cluster primary, after the other site has handed over or is declared lost; with allow_loss also while its primary answers';

-- ---- shared settings -------------------------------------------------------

-- For set(), which has every node call it. It refuses all roles but superusers and the replication user.
CREATE FUNCTION pg_replica.apply_setting(name text, node text DEFAULT '', OUT outcome text, OUT cause text)
LANGUAGE C VOLATILE STRICT PARALLEL UNSAFE SECURITY DEFINER
SET search_path = pg_catalog, pg_temp
AS 'MODULE_PATHNAME', 'pgr_sql_apply_setting';
COMMENT ON FUNCTION pg_replica.apply_setting(text, text) IS
    'has a node apply the shared settings now, and says what has become of this one there';

-- Creates pg_replica.settings, and moves the rows of the table that release 1.3.0 had under this name.
--
-- A table is a part of each publication FOR ALL TABLES, logical decoding shows its rows, and pg_write_all_data can
-- change them. None of that holds for a system catalog. So the rows are an option of a user mapping, where PostgreSQL
-- keeps the passwords of foreign servers, and pg_replica.settings is a view. sql/mapping_access.c keeps pg_read_all_data
-- from reading the option. It is padded to over 64 kB, so that ANALYZE does not copy it into pg_statistic.
CREATE PROCEDURE pg_replica.prepare_settings()
LANGUAGE plpgsql
SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    present record;
    kept jsonb := '[]';
    item text;
BEGIN
    IF NOT current_setting('is_superuser')::boolean THEN
        RAISE insufficient_privilege USING MESSAGE = 'must be superuser to call prepare_settings()';
    END IF;
    LOCK pg_user_mapping IN SHARE UPDATE EXCLUSIVE MODE;
    SELECT c.oid, relkind, EXISTS (SELECT FROM aclexplode(relacl) WHERE grantee <> relowner) AS has_grants,
        rolsuper AND EXISTS (SELECT FROM pg_depend WHERE classid = c.tableoid AND objid = c.oid AND deptype = 'e')
            AS is_trusted
    INTO present FROM pg_class c JOIN pg_roles r ON r.oid = relowner WHERE c.oid = to_regclass('pg_replica.settings');
    IF NOT present.is_trusted THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = 'pg_replica.settings was not made by set(), or its owner is not a superuser',
            HINT = 'If set() has made it, check its rows and give it to a superuser. Otherwise drop it.';
    ELSIF present.relkind = 'r' THEN
        LOCK pg_replica.settings;
        -- DROP TABLE would silently take along what users have added: triggers, policies, indexes, columns and the like.
        IF present.has_grants
            OR EXISTS (SELECT FROM pg_attribute WHERE attrelid = present.oid AND NOT attisdropped
                AND (attnum > 3 OR attacl <> '{}'))
            OR EXISTS (SELECT classid, objid FROM pg_depend
                WHERE refclassid = 'pg_class'::regclass AND refobjid = present.oid AND deptype = 'a'
                EXCEPT SELECT tableoid, oid FROM pg_constraint
                WHERE contype IN ('p', 'n') OR conname = 'only_superusers_write') THEN
            RAISE dependent_objects_still_exist;
        END IF;
        SELECT coalesce(jsonb_agg(s), '[]') INTO kept FROM pg_replica.settings s;
        ALTER EXTENSION pg_replica DROP TABLE pg_replica.settings;
        DROP TABLE pg_replica.settings;
    END IF;
    IF present.relkind IS DISTINCT FROM 'v' THEN
        CREATE FOREIGN DATA WRAPPER pg_replica_settings;
        -- The files of the nodes name the OID of the table that their lines came from.
        EXECUTE format('CREATE SERVER pg_replica_settings VERSION %L FOREIGN DATA WRAPPER pg_replica_settings',
            present.oid);
        -- pg_user_mappings shows the options only to superusers and to the server's owner, whoever owns this view.
        CREATE VIEW pg_replica.settings AS SELECT s.*
        FROM jsonb_to_recordset((SELECT substr(umoptions[1], length('rows=') + 1)::jsonb FROM pg_user_mappings
            WHERE srvname = 'pg_replica_settings' AND umuser = 0)) s(name text, node text, value text);
        FOR item IN SELECT DISTINCT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END
            FROM pg_class c, aclexplode(c.relacl) WHERE c.oid = to_regclass('pg_replica.settings') AND grantee <> relowner
        LOOP
            EXECUTE 'REVOKE ALL ON pg_replica.settings FROM ' || item;
        END LOOP;
        FOREACH item IN ARRAY
            '{FOREIGN DATA WRAPPER pg_replica_settings, SERVER pg_replica_settings, VIEW pg_replica.settings}'::text[]
        LOOP
            -- Within an update script it is a member already, and pg_init_privs would keep its first owner.
            BEGIN
                EXECUTE 'ALTER EXTENSION pg_replica DROP ' || item;
            EXCEPTION WHEN object_not_in_prerequisite_state THEN
                NULL;
            END;
            -- The bootstrap superuser, because the caller may be demoted or dropped one day.
            EXECUTE format('ALTER %s OWNER TO %s', item, 10::regrole);
            EXECUTE 'ALTER EXTENSION pg_replica ADD ' || item;
        END LOOP;
    END IF;
    IF NOT EXISTS (SELECT FROM pg_user_mappings WHERE srvname = 'pg_replica_settings' AND umuser = 0) THEN
        CREATE USER MAPPING FOR PUBLIC SERVER pg_replica_settings;
        -- Not in the statement above, whose text can reach the log.
        UPDATE pg_user_mapping SET umoptions = ARRAY['rows=' || kept::text || repeat(' ', 65536)]
        WHERE umuser = 0 AND umserver = (SELECT oid FROM pg_foreign_server WHERE srvname = 'pg_replica_settings');
    END IF;
    -- A user mapping cannot be a member of an extension, and DROP EXTENSION would need CASCADE.
    UPDATE pg_depend SET deptype = 'a' FROM pg_user_mappings
    WHERE classid = 'pg_user_mapping'::regclass AND objid = umid AND srvname = 'pg_replica_settings' AND deptype = 'n';
EXCEPTION WHEN dependent_objects_still_exist THEN
    RAISE WARNING 'pg_replica.settings stays a table, which logical replication publishes'
        USING DETAIL = 'It has grants, added columns, or dependent objects such as views, triggers or policies.',
            HINT = 'Remove them. The next set() then makes it a view.';
END
$$;
COMMENT ON PROCEDURE pg_replica.prepare_settings() IS 'creates pg_replica.settings for set()';

-- A procedure that commits can have no SET clause, so each of its transactions sets the search path.
CREATE PROCEDURE pg_replica.set(name text, value text, node text DEFAULT NULL)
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
COMMENT ON PROCEDURE pg_replica.set(text, text, text) IS
    'changes a setting, or the shared rules of pg_hba.conf, on all nodes or on one; NULL takes the value back';

-- ---- for applications ------------------------------------------------------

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

CREATE FUNCTION pg_replica.connection_string(driver text DEFAULT 'libpq')
RETURNS text
LANGUAGE plpgsql VOLATILE PARALLEL RESTRICTED
SET search_path = pg_catalog, pg_temp
SET client_min_messages = notice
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
COMMENT ON FUNCTION pg_replica.connection_string(text) IS
    'as url(), in the syntax of a driver and with its timeouts for a lost host; it needs the right to call url()';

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

-- ---- privileges ------------------------------------------------------------

-- This part comes last, after all objects are made. First it takes back what PostgreSQL and ALTER DEFAULT PRIVILEGES have
-- given to others than the owner.
REVOKE ALL ON ALL ROUTINES IN SCHEMA pg_replica FROM PUBLIC;
DO $$
DECLARE
    other text;
BEGIN
    FOR other IN SELECT DISTINCT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END
        FROM pg_default_acl, aclexplode(defaclacl) WHERE grantee <> defaclrole
            AND defaclrole = (SELECT nspowner FROM pg_namespace WHERE nspname = 'pg_replica')
    LOOP
        EXECUTE format('REVOKE ALL ON SCHEMA pg_replica FROM %1$s; REVOKE ALL ON pg_replica.overview FROM %1$s; '
            'REVOKE ALL ON ALL ROUTINES IN SCHEMA pg_replica FROM %1$s', other);
    END LOOP;
END
$$;

-- The schema's name says nothing that is secret; what is in it is for monitoring.
GRANT USAGE ON SCHEMA pg_replica TO PUBLIC;
GRANT EXECUTE ON FUNCTION pg_replica.status, pg_replica.members, pg_replica.history, pg_replica.rules, pg_replica.check,
    pg_replica.url TO pg_monitor;

-- PostgreSQL checks the right to call members() and url() for whoever uses these two.
GRANT SELECT ON pg_replica.overview TO PUBLIC;
GRANT EXECUTE ON FUNCTION pg_replica.connection_string TO PUBLIC;

-- Every role may call these, like pg_current_wal_lsn() and pg_xact_status(). apply_setting() checks its caller.
GRANT EXECUTE ON ROUTINE pg_replica.last_commit, pg_replica.wait_for, pg_replica.commit_token, pg_replica.was_committed,
    pg_replica.apply_setting TO PUBLIC;
