-- What pg_replica 1.8.0 changes in 1.7.0.
\echo Use "ALTER EXTENSION pg_replica UPDATE" to load this file. \quit

-- The owner of the database can put operators and functions into the extension's schema, and a superuser runs this.
SET LOCAL search_path = pg_catalog, pg_temp;

-- Adds the drivers "python" and "go".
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
    http_port text := ltrim(substring(current_setting('pg_replica.http_listen', true) FROM ':([0-9]+)\s*$'), '0');
BEGIN
    CASE lower(driver COLLATE "C")
    WHEN 'libpq', 'psql', 'psycopg', 'sqlalchemy', 'django' THEN
        RETURN url || tcp;
    WHEN 'node' THEN
        RETURN url;
    WHEN 'python', 'go' THEN
        IF http_port IS NULL THEN
            RAISE object_not_in_prerequisite_state USING
                MESSAGE = 'the libraries for Python and Go need the HTTP port, and pg_replica.http_listen is not set',
                HINT = 'Run CALL pg_replica.set(''pg_replica.http_listen'', ''*:8008'').';
        END IF;
        RAISE NOTICE 'this URL needs the client library of pg_replica' USING
            HINT = format('See "%s" in clients.md.', initcap(driver COLLATE "C"));
        RETURN url || CASE WHEN http_port = '8008' THEN '' ELSE '&http_port=' || http_port END;
    WHEN 'pgx' THEN
        RAISE NOTICE 'pgx takes its TCP timeouts from a dialer' USING HINT = 'See "Go without the library" in clients.md.';
        RETURN url;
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
