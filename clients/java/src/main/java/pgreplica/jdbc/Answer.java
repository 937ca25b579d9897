package pgreplica.jdbc;

import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.HashSet;
import java.util.Set;

/** What a node said about itself at one time. A fenced primary is neither in recovery nor writable. */
final class Answer {
    private static final String ROLE = "pg_catalog.pg_is_in_recovery(), pg_catalog.current_setting('in_hot_standby')";
    private static final String CLIENTS = "SELECT pg_catalog.host(client_addr), client_port "
            + "FROM pg_catalog.pg_stat_activity WHERE usename = session_user AND client_port > 0";
    private static final String INSUFFICIENT_PRIVILEGE = "42501";

    final long askedAt = Clock.now();
    final boolean inRecovery;
    final boolean writable;
    /** What identifies the server, which may have several addresses. */
    final String server;
    /** On a writable node, the addresses from which this user is connected. */
    final Set<SocketAddress> clients = new HashSet<>();

    Answer(Statement statement, String server) throws SQLException {
        this.server = server;
        try (var row = select(statement, ROLE)) {
            inRecovery = row.getBoolean(1);
            writable = row.getString(2).equals("off");
        }
        if (!writable) return;
        try (var rows = statement.executeQuery(CLIENTS)) {
            while (rows.next()) clients.add(new InetSocketAddress(rows.getString(1), rows.getInt(2)));
        } catch (SQLException failure) {
            if (!INSUFFICIENT_PRIVILEGE.equals(failure.getSQLState())) throw failure;
        }
    }

    /** The server's start time, which has microseconds. If the user may not read that, the name of the node. */
    static String identify(Statement statement) throws SQLException {
        try (var row = select(statement, "pg_catalog.pg_postmaster_start_time()")) {
            return row.getString(1);
        } catch (SQLException failure) {
            if (!INSUFFICIENT_PRIVILEGE.equals(failure.getSQLState())) throw failure;
        }
        statement.execute("ROLLBACK");
        try (var row = select(statement, "pg_catalog.current_setting('pg_replica.node_name', true)")) {
            return String.valueOf(row.getString(1));
        }
    }

    /** A standby refuses SERIALIZABLE, which may be the user's default. */
    static ResultSet select(Statement statement, String columns) throws SQLException {
        statement.execute("BEGIN ISOLATION LEVEL READ COMMITTED; SELECT " + columns + "; COMMIT");
        statement.getMoreResults();
        var row = statement.getResultSet();
        row.next();
        return row;
    }
}
