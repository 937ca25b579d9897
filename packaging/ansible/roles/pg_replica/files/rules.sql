-- A hash of the rules of pg_hba.conf that check() compares. It is empty on a node that may differ.
SELECT CASE WHEN current_setting('pg_replica.witness')::boolean OR current_setting('pg_replica.priority') = '0'
        OR current_setting('pg_replica.expected_differences') ~* '(^|,) *pg_hba[.]conf *(,|$)' THEN ''
    ELSE encode(sha256(textsend(ARRAY(
        SELECT (type, database, user_name, address, netmask, auth_method,
            ARRAY(SELECT o FROM unnest(options) o WHERE o !~* 'passw|secret'))::text
        FROM pg_hba_file_rules
        WHERE error IS NULL AND database <> '{replication}'
            AND user_name <> ARRAY[current_setting('pg_replica.replication_user')])::text)), 'hex')
    END AS hash
