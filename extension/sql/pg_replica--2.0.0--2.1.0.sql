-- What pg_replica 2.1.0 changes in 2.0.0.
\echo Use "ALTER EXTENSION pg_replica UPDATE" to load this file. \quit

-- The owner of the database can put operators and functions into the extension's schema, and a superuser runs this.
SET LOCAL search_path = pg_catalog, pg_temp;

-- Its notices and warnings are a part of its answer.
ALTER FUNCTION pg_replica.connection_string(text) SET client_min_messages = notice;

-- No command appends a column to the result of a function, and a function that a view uses cannot be dropped. Changed in
-- the catalog, it keeps its grants and views. A view remembers how many columns the function had, and ignores later ones.
DO $column$
DECLARE
    object text;
BEGIN
    UPDATE pg_proc SET proargnames = proargnames || 'warm_percent'::text, proargmodes = proargmodes || 'o'::"char",
        proallargtypes = proallargtypes || 'int'::regtype::oid
    WHERE oid = 'pg_replica.members()'::regprocedure;
    -- A dump names a function's columns by position, so the name of a column that follows them goes to the new one.
    FOR object IN SELECT DISTINCT
            coalesce(pg_describe_object('pg_class'::regclass, ev_class, 0), pg_describe_object(classid, objid, 0))
        FROM pg_depend LEFT JOIN pg_rewrite r ON (r.tableoid, r.oid) = (classid, objid)
        WHERE refclassid = 'pg_proc'::regclass
            AND CASE WHEN refobjid = 'pg_replica.members()'::regprocedure
                THEN coalesce(pg_get_ruledef(r.oid), pg_get_function_sqlbody(objid)) END
                ~ 'members[(][)] WITH ORDINALITY|ROWS FROM[(].*members[(][)]'
    LOOP
        RAISE WARNING '% must be created again, or pg_dump and pg_upgrade will not restore it correctly', object USING
            DETAIL = 'It uses WITH ORDINALITY or ROWS FROM on members(), which has a new column.',
            HINT = 'Use your original statement. If that lists column aliases, add one for the new column.';
    END LOOP;
END
$column$;

-- The same view, so that it knows of the new column as in a new database.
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
