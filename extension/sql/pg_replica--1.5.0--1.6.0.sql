-- What pg_replica 1.6.0 changes in 1.5.0.
\echo Use "ALTER EXTENSION pg_replica UPDATE" to load this file. \quit

-- The owner of the database can put operators and functions into the extension's schema, and a superuser runs this.
SET LOCAL search_path = pg_catalog, pg_temp;

-- A word that is longer than a line, such as the name of a setting, stays whole.
CREATE OR REPLACE VIEW pg_replica.overview AS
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
        FROM regexp_matches(attention, format('.{1,%s}(?: |$)|[^ ]+ ?', width), 'gn') AS line) AS attention
FROM nodes, room
ORDER BY node;
