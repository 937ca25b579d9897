-- What pg_replica 2.1.0 changes in 2.0.0.
\echo Use "ALTER EXTENSION pg_replica UPDATE" to load this file. \quit

-- The owner of the database can put operators and functions into the extension's schema, and a superuser runs this.
SET LOCAL search_path = pg_catalog, pg_temp;

-- Its notices and warnings are a part of its answer.
ALTER FUNCTION pg_replica.connection_string(text) SET client_min_messages = notice;
