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
