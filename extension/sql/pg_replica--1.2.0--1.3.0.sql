-- What pg_replica 1.3.0 adds to 1.2.0.
\echo Use "ALTER EXTENSION pg_replica UPDATE" to load this file. \quit
