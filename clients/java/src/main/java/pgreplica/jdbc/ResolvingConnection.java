package pgreplica.jdbc;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.sql.SQLException;
import java.sql.SQLTransactionRollbackException;
import java.util.List;
import java.util.Objects;
import java.util.Set;

import org.postgresql.core.BaseConnection;
import org.postgresql.core.TransactionState;

/**
 * Passes all calls to a connection of pgjdbc, and finds out how a commit ended during which that was lost.
 *
 * <p> Applications, pools and frameworks tidy up after a commit. An error there would be taken for that of the commit,
 * and a retry could repeat a committed transaction. So these calls do nothing on a lost connection. They fail only for
 * a {@link Caller} that needs the error and does not change the outcome, and once the connection is used again.
 */
final class ResolvingConnection implements InvocationHandler {
    /** The server reports this in place of a token while a transaction has written nothing. */
    private static final String NOTHING_WRITTEN = "none";
    private static final String NOT_COMMITTED = "40001";
    private static final String UNKNOWN = "08007";
    /** HikariCP calls this last when it gets a connection back, and drops the connection if it fails with class 08. */
    private static final String CLEAR_WARNINGS = "clearWarnings";
    private static final String ROLLBACK = "rollback";
    private static final String GET_ISOLATION = "getTransactionIsolation";
    private static final Set<String> TIDYING = Set.of(CLEAR_WARNINGS, "getWarnings", "setAutoCommit",
            "getAutoCommit", "setReadOnly", "isReadOnly", "setHoldability", "setCatalog", "setSchema",
            "setTransactionIsolation", "setNetworkTimeout");

    private enum State {
        /** The connection works, or a statement has failed with it. In an open transaction, the setters fail too. */
        IN_USE,
        /** The connection is lost, and commit() or rollback() has ended its transaction. */
        ENDED,
        /** HikariCP has taken the lost connection back, and may lend it once more. */
        RETURNED,
        /** The connection was closed, or was used for further work after its loss. All is as with pgjdbc alone. */
        SPENT
    }

    private final BaseConnection real;
    private final CommitQuestion question;
    private volatile State state = State.IN_USE;
    /** The 40001 or 08007 with which commit() has failed, or null. */
    private volatile SQLException outcome;
    /** A closed connection of pgjdbc no longer tells these. The isolation level is null until it is set or read. */
    private volatile boolean autoCommit;
    private volatile boolean readOnly;
    private volatile Integer isolation;

    ResolvingConnection(BaseConnection real, CommitQuestion question) throws SQLException {
        this.real = real;
        this.question = question;
        autoCommit = real.getAutoCommit();
        readOnly = real.isReadOnly();
    }

    @Override
    public Object invoke(Object proxy, Method method, Object[] arguments) throws Throwable {
        var name = method.getName();
        if (name.equals("equals")) return proxy == arguments[0];
        if (name.equals("unwrap") && ((Class<?>) arguments[0]).isInstance(proxy)) return proxy;
        if (name.equals("close")) state = State.SPENT;
        if (name.equals("commit")) {
            commit();
            return null;
        }
        // Turning autocommit on commits the open transaction.
        if (name.equals("setAutoCommit") && (boolean) arguments[0] && !autoCommit && hasTransaction()) commit();
        var result = pass(method, arguments);
        if (name.equals("setAutoCommit")) autoCommit = (boolean) arguments[0];
        if (name.equals("setReadOnly")) readOnly = (boolean) arguments[0];
        if (name.equals("setTransactionIsolation")) isolation = (Integer) arguments[0];
        if (name.equals(GET_ISOLATION)) isolation = (Integer) result;
        return result;
    }

    private Object pass(Method method, Object[] arguments) throws Throwable {
        boolean lostEarlier = real.isClosed();
        try {
            return method.invoke(real, arguments);
        } catch (InvocationTargetException thrown) {
            var failure = thrown.getCause();
            // The driver's farewell fails on a connection whose loss it has not noticed yet.
            if (method.getName().equals("close") && real.isClosed()) return null;
            if (state == State.SPENT || !real.isClosed()) throw failure;
            if (isTidying(method.getName(), arguments)) return tidyUp(method.getName(), failure);
            boolean isRetry = state == State.RETURNED && hasFailedWith(NOT_COMMITTED);
            if (lostEarlier && !hasTransaction()) state = State.SPENT;
            throw isRetry && List.of(method.getExceptionTypes()).contains(SQLException.class)
                    ? refusedRetry(failure)
                    : failure;
        }
    }

    private boolean isTidying(String name, Object[] arguments) {
        if (name.equals(ROLLBACK)) return arguments == null && state != State.RETURNED;
        if (name.equals(GET_ISOLATION)) return state == State.ENDED && isolation != null;
        // The next user turns autocommit off to begin a transaction. That is the best call to fail, because HikariCP
        // refuses the rollback() that follows a failed statement. Before the return, it is the pool's reset.
        if (name.equals("setAutoCommit") && state == State.RETURNED) return (boolean) arguments[0];
        return TIDYING.contains(name);
    }

    /** Answers a tidying call that has failed, because the connection is lost. */
    private Object tidyUp(String name, Throwable closed) throws Throwable {
        if (name.equals("getAutoCommit")) return autoCommit;
        if (name.equals("isReadOnly")) return readOnly;
        if (name.equals(GET_ISOLATION)) return isolation;
        if (name.equals(ROLLBACK)) {
            state = State.ENDED;
            if (hasFailedWith(UNKNOWN) && Caller.SPRING_ROLLBACK.isCalling())
                throw new SQLException(outcome.getMessage(), UNKNOWN, outcome.getCause());
        }
        if (hasTransaction()) throw closed;
        if (name.equals(CLEAR_WARNINGS)) {
            if (Caller.SPRING_RELEASE.isCalling() || Caller.HIBERNATE_RELEASE.isCalling()) throw closed;
            if (Caller.HIKARI_CLOSE.isCalling()) state = State.RETURNED;
        }
        return null;
    }

    private boolean hasFailedWith(String sqlState) {
        return outcome != null && sqlState.equals(outcome.getSQLState());
    }

    /** Nothing was sent, so the retry may be retried. HikariCP drops the connection because of the next exception. */
    private static SQLException refusedRetry(Throwable closed) {
        var refused = notCommitted(closed);
        refused.setNextException(new SQLException("the connection is closed", "08003"));
        return refused;
    }

    private static SQLException notCommitted(Throwable lost) {
        return new SQLTransactionRollbackException("the connection was lost, and the transaction was not committed",
                NOT_COMMITTED, lost);
    }

    private boolean hasTransaction() {
        return state == State.IN_USE && real.getTransactionState() != TransactionState.IDLE;
    }

    private void commit() throws SQLException {
        boolean hadTransaction = hasTransaction();
        boolean lostEarlier = real.isClosed();
        // The answer to COMMIT clears the token, and may arrive in part.
        var token = real.getTransactionState() == TransactionState.FAILED
                ? NOTHING_WRITTEN
                : Objects.requireNonNullElse(real.getParameterStatus("pg_replica.commit_token"), "");
        try {
            real.commit();
        } catch (SQLException lost) {
            if (!real.isClosed()) throw lost;
            state = State.SPENT;
            // An earlier statement without an answer may have both written and committed.
            if (!hadTransaction || (lostEarlier && token.equals(NOTHING_WRITTEN))) throw lost;
            resolve(token, lost);
            // An earlier statement has committed and got no answer. What it did after its COMMIT is not known.
            if (lostEarlier) throw lost;
            state = State.ENDED;
        }
    }

    /** Returns if the transaction was committed. */
    private void resolve(String token, SQLException lost) throws SQLException {
        try {
            if (token.isEmpty()) throw CommitQuestion.unknown(token, "the server has given no commit token", lost);
            if (!token.equals(NOTHING_WRITTEN) && question.wasCommitted(token)) return;
            outcome = notCommitted(lost);
        } catch (SQLException unknown) {
            outcome = unknown;
        }
        state = State.ENDED;
        throw outcome;
    }
}
