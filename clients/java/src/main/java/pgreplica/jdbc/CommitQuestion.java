package pgreplica.jdbc;

import java.sql.SQLException;
import java.util.Properties;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;

import org.postgresql.Driver;

/** Asks the primary whether a transaction was committed. It logs in anew, since the application's pool may be full. */
final class CommitQuestion {
    static final String NEEDS = "that needs pg_replica 1.8.0 or later on the server, and in this database "
            + "CREATE EXTENSION pg_replica or ALTER EXTENSION pg_replica UPDATE";
    /** The server answers within 4 s, unless its own commit waits. */
    private static final String OPTIONS = "ApplicationName=pg-replica-jdbc&socketTimeout=5&readOnly=false";
    /** This asks as the login role, which may end the lost session also after ALTER ROLE ... SET role. */
    private static final String QUESTION = "SELECT pg_replica.was_committed(?::text) "
            + "FROM pg_catalog.set_config('role', 'none', true)";
    private static final long FIRST_PAUSE_MILLIS = 50;
    private static final long LONGEST_PAUSE_MILLIS = 800;

    private final String url;
    private final Properties login;
    private final long patienceMillis;

    /** The properties are those of the login together with those of the URL. */
    CommitQuestion(String url, Properties login, Properties properties) throws SQLException {
        boolean listsNodes = properties.getProperty("PGHOST", "").contains(",");
        this.url = url + (url.contains("?") ? "&" : "?") + OPTIONS + (listsNodes ? "&targetServerType=primary" : "");
        this.login = login;
        var seconds = properties.getProperty("resolveTimeout", properties.getProperty("resolve_timeout", "30")).strip();
        if (!seconds.matches("0*[1-9][0-9]{0,8}"))
            throw new SQLException("resolveTimeout must be a positive number of seconds, not " + seconds, "22023");
        patienceMillis = TimeUnit.SECONDS.toMillis(Long.parseLong(seconds));
    }

    /** Throws SQLSTATE 08007 if there is no answer. */
    boolean wasCommitted(String token) throws SQLException {
        long deadline = Clock.now() + patienceMillis;
        for (long pause = FIRST_PAUSE_MILLIS;; pause = Math.min(2 * pause, LONGEST_PAUSE_MILLIS)) {
            try {
                // All clients of a failed primary ask at the same moment, so each waits a random time.
                TimeUnit.MILLISECONDS.sleep(ThreadLocalRandom.current().nextLong(pause));
                return ask(token);
            } catch (SQLException failure) {
                var state = String.valueOf(failure.getSQLState());
                if (state.matches("3F000|42883")) throw unknown(token, NEEDS, failure);
                if (state.matches("22...|42...|25001") || Clock.now() >= deadline)
                    throw unknown(token, failure.getMessage(), failure);
            } catch (InterruptedException interrupt) {
                Thread.currentThread().interrupt();
                throw unknown(token, "the thread was interrupted", interrupt);
            } catch (RuntimeException failure) {
                throw unknown(token, failure.toString(), failure);
            }
        }
    }

    private boolean ask(String token) throws SQLException {
        try (var connection = new Driver().connect(url, login); var question = connection.prepareStatement(QUESTION)) {
            question.setString(1, token);
            try (var answer = question.executeQuery()) {
                answer.next();
                return answer.getBoolean(1);
            }
        }
    }

    /**
     * The failure is also logged, because a framework may report the rollback that fails after it instead. In the log
     * the token stands between blanks, so that it can be copied. Programs look for the brackets in the error.
     */
    static SQLException unknown(String token, String reason, Exception cause) {
        var message = "the connection was lost, and it is not known whether the transaction%s was committed%s: %s";
        var named = token.isEmpty() ? "" : " with the commit token " + token;
        var bracketed = token.isEmpty() ? "" : " (commit token " + token + ")";
        FollowPrimary.LOG.warning(String.format(message, named, "", reason));
        return new SQLException(String.format(message, "", bracketed, reason), "08007", cause);
    }
}
