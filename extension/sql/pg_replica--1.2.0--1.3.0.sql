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
    former oid := 'pg_replica.members()'::regprocedure;
    made oid;
BEGIN
    CREATE FUNCTION pg_replica.new_members(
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
    made := 'pg_replica.new_members()'::regprocedure;

    -- The privileges move in the catalogs: a GRANT in this script would count as the extension's, and not be dumped.
    UPDATE pg_proc SET (proowner, proacl) = (SELECT proowner, proacl FROM pg_proc WHERE oid = former) WHERE oid = made;
    UPDATE pg_init_privs SET objoid = made WHERE classoid = 'pg_proc'::regclass AND objoid = former;
    UPDATE pg_shdepend SET objid = CASE objid WHEN former THEN made ELSE former END
    WHERE classid = 'pg_proc'::regclass AND objid IN (former, made)
        AND dbid = (SELECT oid FROM pg_database WHERE datname = current_database());
    DROP FUNCTION pg_replica.members();
    ALTER FUNCTION pg_replica.new_members() RENAME TO members;
EXCEPTION WHEN dependent_objects_still_exist THEN
    RAISE WARNING 'pg_replica.members() does not get the column replay_lag_bytes here, because other objects depend on it'
        USING HINT = 'received_lsn - replayed_lsn gives the same number.';
END
$upgrade$;
COMMENT ON FUNCTION pg_replica.members() IS 'all nodes of the cluster as this node sees them';

-- For set(), which has every node call it. It refuses all roles but superusers and the replication user.
CREATE FUNCTION pg_replica.apply_setting(name text, node text DEFAULT '', OUT outcome text, OUT cause text)
LANGUAGE C VOLATILE STRICT PARALLEL UNSAFE SECURITY DEFINER
SET search_path = pg_catalog, pg_temp
AS 'MODULE_PATHNAME', 'pgr_sql_apply_setting';
COMMENT ON FUNCTION pg_replica.apply_setting(text, text) IS
    'has a node apply the shared settings now, and says what has become of this one there';
GRANT EXECUTE ON FUNCTION pg_replica.apply_setting(text, text) TO PUBLIC;

-- A procedure that commits can have no SET clause, so each of its transactions sets the search path.
CREATE PROCEDURE pg_replica.set(name text, value text, node text DEFAULT NULL)
LANGUAGE plpgsql
AS $$
#variable_conflict use_variable
DECLARE
    other pg_catalog.text;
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
    ELSIF name IS NULL OR name COLLATE "C" !~ '^[a-z_][a-z0-9_]*([.][a-z_][a-z0-9_]*)?$' THEN
        RAISE invalid_parameter_value USING MESSAGE = format('%L is not the name of a setting', name);
    ELSIF name <> 'pg_hba.conf' AND value ~ E'[\r\n]' OR octet_length(value) > 500000 THEN
        RAISE invalid_parameter_value USING MESSAGE = 'a value must be one line, and rules must fit into 500 kB';
    ELSIF node <> '' AND value IS NOT NULL
        AND node NOT IN (SELECT m.node FROM pg_replica.members() m WHERE m.state <> 'witness') THEN
        RAISE undefined_object USING MESSAGE = format('there is no node "%s" that holds data', node);
    END IF;
    FOR member IN SELECT * FROM pg_replica.members() m WHERE m.version ~ '^1[.][012][.]' AND m.state <> 'witness' LOOP
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('%s runs pg_replica %s, which cannot apply shared settings', member.node, member.version),
            HINT = 'Upgrade all nodes first.';
    END LOOP;

    -- The first call makes the table: in other databases it would be a part of each publication FOR ALL TABLES.
    IF to_regclass('pg_replica.settings') IS NULL THEN
        -- Whoever can write a row can run programs, so pg_write_all_data and default privileges must not count.
        CREATE TABLE pg_replica.settings (name text, node text, value text NOT NULL, PRIMARY KEY (name, node),
            CONSTRAINT only_superusers_write CHECK (current_setting('is_superuser')::boolean));
        ALTER TABLE pg_replica.settings ENABLE ROW LEVEL SECURITY;
        FOR other IN SELECT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END
            FROM pg_class c, aclexplode(c.relacl) WHERE c.oid = to_regclass('pg_replica.settings') AND grantee <> relowner
        LOOP
            EXECUTE 'REVOKE ALL ON pg_replica.settings FROM ' || other;
        END LOOP;
        ALTER EXTENSION pg_replica ADD TABLE pg_replica.settings;
    END IF;
    COMMIT;

    SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
    SET LOCAL search_path = pg_catalog, pg_temp;
    LOCK pg_replica.settings IN EXCLUSIVE MODE;
    DELETE FROM pg_replica.settings s WHERE s.name = name AND s.node = node;
    INSERT INTO pg_replica.settings SELECT name, node, value WHERE value IS NOT NULL;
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
COMMENT ON PROCEDURE pg_replica.set(text, text, text) IS
    'changes a setting, or the shared rules of pg_hba.conf, on all nodes or on one; NULL takes the value back';
REVOKE ALL ON PROCEDURE pg_replica.set(text, text, text) FROM PUBLIC;

CREATE FUNCTION pg_replica.adopt(consent text DEFAULT NULL)
RETURNS text
LANGUAGE C VOLATILE PARALLEL UNSAFE
AS 'MODULE_PATHNAME', 'pgr_sql_adopt';
COMMENT ON FUNCTION pg_replica.adopt(text) IS
    'makes the restored or copied data of this server the cluster''s; says what would be lost, and with the consent that it shows does it';
REVOKE ALL ON FUNCTION pg_replica.adopt(text) FROM PUBLIC;

-- A function of its own, so that a grant on reinit(text) does not allow it.
CREATE FUNCTION pg_replica.reinit(node text, in_place boolean)
RETURNS text
LANGUAGE C VOLATILE PARALLEL UNSAFE
AS 'MODULE_PATHNAME', 'pgr_sql_reinit';
COMMENT ON FUNCTION pg_replica.reinit(text, boolean) IS
    'has a standby take a new copy of the data; in place, it removes its old data first';
REVOKE ALL ON FUNCTION pg_replica.reinit(text, boolean) FROM PUBLIC;
