-- What pg_replica 1.5.0 changes in 1.4.0.
\echo Use "ALTER EXTENSION pg_replica UPDATE" to load this file. \quit

-- The owner of the database can put operators and functions into the extension's schema, and a superuser runs this.
SET LOCAL search_path = pg_catalog, pg_temp;

-- Appends columns to the results of functions. No command does that, and a function that a view uses cannot be dropped.
-- Changed in the catalog, it keeps its grants and views. A view remembers how many columns the function had, and
-- ignores later ones, as it does when a function's composite type grows.
DO $columns$
DECLARE
    added record;
BEGIN
    FOR added IN SELECT routine::regprocedure, name, type::regtype FROM (VALUES
        ('pg_replica.members()', 'replay_lag_bytes', 'bigint'), -- the update to 1.3.0 leaves it out if there is a view
        ('pg_replica.members()', 'attention', 'text'),
        ('pg_replica.history()', 'cause', 'text')) AS columns (routine, name, type)
    LOOP
        UPDATE pg_proc SET proargnames = proargnames || added.name, proargmodes = proargmodes || 'o'::"char",
            proallargtypes = proallargtypes || added.type::oid
        WHERE oid = added.routine AND added.name <> ALL (proargnames);
    END LOOP;
END
$columns$;

CREATE VIEW pg_replica.overview AS
WITH nodes AS (
    SELECT node, state, timeline,
        CASE WHEN state = 'witness' THEN state WHEN state <> 'unreachable' OR role = 'primary' THEN role END AS role,
        pg_size_pretty(lag_bytes + replay_lag_bytes) AS lag,
        coalesce(attention, reason) AS attention -- the library of an older release has only the reason
    FROM pg_replica.members()
), room AS (
    -- What is left of 80 columns in psql, after 32 for role, timeline and the borders.
    SELECT greatest(9, 48 - greatest(4, max(length(node))) - greatest(5, max(length(state)))
        - greatest(3, max(length(lag)))) AS width
    FROM nodes
)
SELECT node, role, state, timeline, lag,
    (SELECT string_agg(rtrim(line[1]), chr(10))
        FROM regexp_matches(attention, format('.{1,%s}(?: |$)|[^ ]{%1$s}', width), 'gn') AS line) AS attention
FROM nodes, room
ORDER BY node;
COMMENT ON VIEW pg_replica.overview IS 'the cluster at a glance; it needs the right to call members()';

-- Takes back what default privileges gave. PostgreSQL checks the right to call members() for whoever reads the view.
DO $$
DECLARE
    other text;
BEGIN
    FOR other IN SELECT DISTINCT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END
        FROM pg_class c, aclexplode(relacl) WHERE c.oid = 'pg_replica.overview'::regclass AND grantee <> relowner
    LOOP
        EXECUTE 'REVOKE ALL ON pg_replica.overview FROM ' || other;
    END LOOP;
END
$$;
GRANT SELECT ON pg_replica.overview TO PUBLIC;
