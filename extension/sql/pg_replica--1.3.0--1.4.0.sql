-- What pg_replica 1.4.0 changes in 1.3.0.
\echo Use "ALTER EXTENSION pg_replica UPDATE" to load this file. \quit

-- The owner of the database can put operators and functions into the extension's schema, and a superuser runs this.
SET LOCAL search_path = pg_catalog, pg_temp;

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
REVOKE ALL ON PROCEDURE pg_replica.prepare_settings() FROM PUBLIC;

DO $$
BEGIN
    IF to_regclass('pg_replica.settings') IS NOT NULL THEN
        CALL pg_replica.prepare_settings();
    END IF;
EXCEPTION WHEN object_not_in_prerequisite_state OR duplicate_object THEN
    -- Another role's object must not prevent the update.
    RAISE WARNING '%', SQLERRM;
END
$$;

-- A procedure that commits can have no SET clause, so each of its transactions sets the search path.
CREATE OR REPLACE PROCEDURE pg_replica.set(name text, value text, node text DEFAULT NULL)
LANGUAGE plpgsql
AS $$
#variable_conflict use_variable
DECLARE
    quoted pg_catalog.text;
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
    FOR member IN SELECT * FROM pg_replica.members() m WHERE m.version ~ '^1[.][012][.]' AND m.state <> 'witness' LOOP
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('%s runs pg_replica %s, which cannot apply shared settings', member.node, member.version),
            HINT = 'Upgrade all nodes first.';
    END LOOP;
    COMMIT;

    -- READ WRITE, so that a shared default_transaction_read_only can be taken back.
    SET TRANSACTION ISOLATION LEVEL READ COMMITTED, READ WRITE;
    CALL pg_replica.prepare_settings();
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
    COMMIT;

    SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
    SET LOCAL search_path = pg_catalog, pg_temp;
    FOR member IN SELECT * FROM pg_replica.members() m
        WHERE node IN ('', m.node) AND m.state NOT IN ('removed', 'unlisted') ORDER BY m.node
    LOOP
        IF member.state = 'witness' THEN
            SELECT 'keeps its own settings', 'it is a witness' INTO outcome, cause;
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
        IF outcome IN ('refused', 'overridden', 'will apply it later') THEN
            RAISE WARNING '%', concat_ws(': ', member.node, outcome, cause);
        ELSE
            RAISE NOTICE '%', concat_ws(': ', member.node, outcome, nullif(cause, ''));
        END IF;
    END LOOP;
END
$$;

-- This block comes last, after all routines are made. It takes back what ALTER DEFAULT PRIVILEGES has given on them and
-- on the schema. Only on objects that existed before this command, a privilege that allows no more than reading stays.
--
-- It also corrects pg_init_privs, the extension's own privileges, which pg_dump leaves out. The updates of earlier
-- releases have recorded users' grants on members() and switchover() there. These two began like status() and
-- failover(), which therefore serve as their models.
DO $privileges$
DECLARE
    object record;
    given record;
    present aclitem[];
    set_acl text;
BEGIN
    FOR object IN
        WITH objects AS (
            SELECT objid, classid, initprivs, proname, (pg_identify_object(classid, objid, 0)).*,
                coalesce(proowner, nspowner) AS owner, coalesce(proacl, nspacl) AS acl,
                CASE WHEN proname IS NULL THEN 'nspacl' ELSE 'proacl' END AS acl_column,
                d.xmin = e.xmin AS is_new,
                coalesce(proname IN ('status', 'members', 'history', 'rules', 'check', 'url'), false) AS for_monitors
            FROM pg_extension e
            JOIN pg_depend d ON (refclassid, refobjid, deptype) = (e.tableoid, e.oid, 'e')
            JOIN pg_init_privs ON (classoid, objoid) = (classid, objid)
            LEFT JOIN pg_proc p ON (p.tableoid, p.oid) = (classid, objid)
            LEFT JOIN pg_namespace n ON (n.tableoid, n.oid) = (classid, objid)
            WHERE extname = 'pg_replica' AND (p.oid IS NOT NULL OR n.oid IS NOT NULL))
        SELECT o.*, model.is_new AS quietly,
            -- The update to 1.1.0 made switchover() again, under the same default privileges as restart().
            model.initprivs || (SELECT initprivs FROM objects WHERE proname = 'restart' AND o.proname = 'switchover')
                AS at_creation,
            CASE o.type WHEN 'schema' THEN acldefault('n', o.owner)
                ELSE ARRAY[makeaclitem(o.owner, o.owner, 'EXECUTE', false)] END || ARRAY(
                SELECT makeaclitem(grantee, o.owner, privilege_type, is_grantable) FROM aclexplode(model.initprivs)
                WHERE grantee NOT IN (grantor, o.owner) AND privilege_type <> 'CREATE'
                    AND (grantee = 0 OR o.for_monitors AND grantee = 'pg_monitor'::regrole
                        OR NOT model.is_new AND grantee IN (SELECT oid FROM pg_roles)
                        AND (o.for_monitors OR 0 IN (SELECT grantee FROM aclexplode(model.initprivs))))) AS own
        FROM objects o JOIN objects model ON CASE o.proname WHEN 'members' THEN model.proname = 'status'
            WHEN 'switchover' THEN model.proname = 'failover' ELSE model.identity = o.identity END
    LOOP
        CONTINUE WHEN object.initprivs @> object.own AND object.own @> object.initprivs;
        FOR given IN
            SELECT privilege_type, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS role
            FROM (SELECT grantee, privilege_type FROM aclexplode(object.acl)
                INTERSECT SELECT grantee, privilege_type FROM aclexplode(object.initprivs)
                INTERSECT SELECT grantee, privilege_type FROM aclexplode(object.at_creation) WHERE grantee <> grantor
                EXCEPT SELECT grantee, privilege_type FROM aclexplode(object.own)) AS by_default
        LOOP
            EXECUTE format('REVOKE %s ON %s %s FROM %s CASCADE',
                given.privilege_type, object.type, object.identity, given.role);
            CONTINUE WHEN object.quietly;
            RAISE WARNING 'revoked % on % % from %', given.privilege_type, object.type, object.identity, given.role
                USING DETAIL = 'Default privileges had given it.', HINT = 'Grant it again if the role needs it.';
        END LOOP;

        -- ALTER EXTENSION ADD records the privileges of that moment in pg_init_privs, and since 17 in pg_shdepend.
        EXECUTE format('SELECT %I FROM %s WHERE oid = $1', object.acl_column, object.classid::regclass)
            INTO present USING object.objid;
        set_acl := format('UPDATE %s SET %I = $1 WHERE oid = $2', object.classid::regclass, object.acl_column);
        EXECUTE format('ALTER EXTENSION pg_replica DROP %s %s', object.type, object.identity);
        EXECUTE set_acl USING object.own, object.objid;
        EXECUTE format('ALTER EXTENSION pg_replica ADD %s %s', object.type, object.identity);
        EXECUTE set_acl USING present, object.objid;
    END LOOP;

    FOR object IN SELECT p.oid::regprocedure AS routine, rolname FROM pg_proc p JOIN pg_roles r ON r.oid = proowner
        WHERE pronamespace = 'pg_replica'::regnamespace AND NOT rolsuper
    LOOP
        RAISE WARNING '% belongs to %, who is not a superuser', object.routine, object.rolname
            USING HINT = 'A superuser who calls it runs code of that role. Drop it, or check it and change its owner.';
    END LOOP;
END
$privileges$;
