package pgreplica.jdbc;

import java.lang.reflect.Proxy;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.Properties;
import java.util.concurrent.atomic.AtomicBoolean;

import org.postgresql.Driver;
import org.postgresql.core.BaseConnection;

/**
 * pgjdbc, whose {@code commit()} asks the primary of pg_replica for the outcome if the connection is lost meanwhile.
 * Name it as the driver class of a pool. It takes the URLs of pgjdbc, and so does not register with the DriverManager.
 *
 * <p> Such a commit returns normally if the transaction was committed, and fails with SQLSTATE 40001 if it was not. It
 * fails with 08007 if the server gives no commit token, or if no primary answers within the seconds of the property
 * {@code resolveTimeout}, by default 30. Nothing is repeated, and the connection stays closed.
 */
public final class ResolvingDriver extends Driver {
    /** This is no option of the login, because PgBouncer would refuse that. */
    private static final String REPORT_TOKENS = "SELECT pg_catalog.to_regprocedure('pg_replica.was_committed(text)'), "
            + "pg_catalog.set_config('pg_replica.report_commit_token', 'on', false) "
            + "WHERE pg_catalog.current_setting('pg_replica.report_commit_token', true) IS NOT NULL";

    private final AtomicBoolean warned = new AtomicBoolean();

    /** A pool calls this. */
    public ResolvingDriver() {}

    @Override
    public Connection connect(String url, Properties info) throws SQLException {
        var given = new Properties();
        if (info != null) for (var name : info.stringPropertyNames()) given.setProperty(name, info.getProperty(name));
        var properties = parseURL(url, given);
        if (properties == null) return super.connect(url, given);
        var question = new CommitQuestion(url, given, properties);
        var connection = (BaseConnection) super.connect(url, given);
        turnOnTokens(connection);
        return (Connection) Proxy.newProxyInstance(BaseConnection.class.getClassLoader(),
                new Class<?>[] {BaseConnection.class}, new ResolvingConnection(connection, question));
    }

    /** A server that cannot resolve commits is still used, as during an upgrade. */
    private void turnOnTokens(Connection connection) throws SQLException {
        try (var statement = connection.createStatement(); var row = statement.executeQuery(REPORT_TOKENS)) {
            if (!row.next() || row.getString(1) == null) warn(CommitQuestion.NEEDS);
        } catch (SQLException failure) {
            if (connection.isClosed()) throw failure;
            warn(failure.getMessage());
        }
    }

    private void warn(String reason) {
        if (!warned.getAndSet(true)) FollowPrimary.LOG.warning("commits in doubt cannot be resolved: " + reason);
    }
}
