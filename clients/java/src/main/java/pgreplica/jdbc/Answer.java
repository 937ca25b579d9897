package pgreplica.jdbc;

import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.HashSet;
import java.util.Set;

/** What a node said about itself at one time. A fenced primary is neither in recovery nor writable. */
final class Answer {
    /** A standby refuses SERIALIZABLE, which may be the user's default. */
    private static final String ROLE = "BEGIN ISOLATION LEVEL READ COMMITTED; SELECT pg_catalog.pg_is_in_recovery(), "
            + "pg_catalog.current_setting('in_hot_standby'), pg_catalog.pg_postmaster_start_time(); COMMIT";
    private static final String CLIENTS = "SELECT pg_catalog.host(client_addr), client_port "
            + "FROM pg_catalog.pg_stat_activity WHERE usename = session_user AND client_port > 0";
    private static final String INSUFFICIENT_PRIVILEGE = "42501";

    final long askedAt = Clock.now();
    final boolean inRecovery;
    final boolean writable;
    /** It has microseconds, so it identifies a server that has several addresses. */
    final String startTime;
    /** On a writable node, the addresses from which this user is connected. */
    final Set<SocketAddress> clients = new HashSet<>();

    Answer(Statement statement) throws SQLException {
        statement.execute(ROLE);
        statement.getMoreResults();
        try (var row = statement.getResultSet()) {
            row.next();
            inRecovery = row.getBoolean(1);
            writable = row.getString(2).equals("off");
            startTime = row.getString(3);
        }
        if (!writable) return;
        try (var rows = statement.executeQuery(CLIENTS)) {
            while (rows.next()) clients.add(new InetSocketAddress(rows.getString(1), rows.getInt(2)));
        } catch (SQLException failure) {
            if (!INSUFFICIENT_PRIVILEGE.equals(failure.getSQLState())) throw failure;
        }
    }
}
