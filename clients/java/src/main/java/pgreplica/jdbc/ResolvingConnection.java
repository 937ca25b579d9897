package pgreplica.jdbc;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.sql.SQLException;
import java.sql.SQLTransactionRollbackException;
import java.util.Objects;
import java.util.Set;

import org.postgresql.core.BaseConnection;
import org.postgresql.core.TransactionState;

/**
 * Passes all calls to a connection of pgjdbc, and finds out how a commit ended during which that was lost.
 *
 * <p> Pools and frameworks tidy up after a commit. An error there would be taken for that of the commit, and a retry
 * could repeat a committed transaction. But they also learn from such errors that the connection is dead, and that the
 * outcome is unknown. So {@link State} says which of these calls fail on a lost connection.
 */
final class ResolvingConnection implements InvocationHandler {
    /** The server reports this in place of a token while a transaction has written nothing. */
    private static final String NOTHING_WRITTEN = "none";
    /** HikariCP calls this last when it gets a connection back, and drops the connection if it fails with class 08. */
    private static final String CLEAR_WARNINGS = "clearWarnings";
    private static final String ROLLBACK = "rollback";
    private static final Set<String> TIDYING = Set.of(ROLLBACK, CLEAR_WARNINGS, "getWarnings", "setAutoCommit",
            "getAutoCommit", "setReadOnly", "isReadOnly", "setHoldability", "setCatalog", "setSchema",
            "setTransactionIsolation", "setNetworkTimeout");

    /** What the application knows of the last transaction, and the tidying calls that fail on a lost connection. */
    private enum State {
        /**
         * The connection works, or a statement has failed with it. While a transaction is open, the setters fail too.
         */
        IN_USE(Set.of(CLEAR_WARNINGS)),
        /** Any error, also one of the pool's close(), would spoil the success. The next user has to find the loss. */
        COMMITTED(Set.of()),
        /** The transaction was committed, and the pool may have lent the connection again. */
        RETURNED(Set.of(ROLLBACK)),
        /** Spring would report a rollback() that fails in place of the 40001. */
        NOT_COMMITTED(Set.of(CLEAR_WARNINGS)),
        /** Spring would tell its listeners of a rollback() that returns. */
        UNKNOWN(Set.of(ROLLBACK, CLEAR_WARNINGS)),
        /** The connection was closed, or was used for further work after its loss. All is as with pgjdbc alone. */
        SPENT(TIDYING);

        @SuppressWarnings("ImmutableEnumChecker") // Set.of() makes them.
        final Set<String> failing;

        State(Set<String> failing) {
            this.failing = failing;
        }
    }

    private final BaseConnection real;
    private final CommitQuestion question;
    private volatile State state = State.IN_USE;
    /** The 40001 or 08007 with which commit() has failed, or null. */
    private volatile SQLException outcome;
    /** A commit has succeeded, and the pool has not got the connection back. A loss now must not spoil that either. */
    private volatile boolean justCommitted;
    /** A closed connection of pgjdbc no longer tells these two. */
    private volatile boolean autoCommit;
    private volatile boolean readOnly;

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
        if (name.equals(CLEAR_WARNINGS)) justCommitted = false;
        if (name.equals("setReadOnly")) readOnly = (boolean) arguments[0];
        return result;
    }

    private Object pass(Method method, Object[] arguments) throws Throwable {
        boolean lostEarlier = real.isClosed();
        try {
            return method.invoke(real, arguments);
        } catch (InvocationTargetException thrown) {
            var failure = thrown.getCause();
            if (state == State.SPENT || !real.isClosed()) throw failure;
            if (isTidying(method.getName(), arguments)) return tidyUp(method.getName(), failure);
            if (lostEarlier && !hasTransaction()) state = State.SPENT;
            throw failure;
        }
    }

    private boolean isTidying(String name, Object[] arguments) {
        if (name.equals(ROLLBACK)) return arguments == null;
        // The next user turns autocommit off to begin a transaction. Before the return, that is the pool's reset.
        if (name.equals("setAutoCommit") && state == State.RETURNED) return (boolean) arguments[0];
        return TIDYING.contains(name);
    }

    /** Answers a tidying call that has failed, because the connection is lost. */
    private Object tidyUp(String name, Throwable closed) throws Throwable {
        if (name.equals("getAutoCommit")) return autoCommit;
        if (name.equals("isReadOnly")) return readOnly;
        if (state == State.IN_USE && justCommitted && !hasTransaction()) state = State.COMMITTED;
        if (state == State.IN_USE && name.equals(ROLLBACK)) state = State.NOT_COMMITTED;
        if (hasTransaction()) throw closed;
        if (state.failing.contains(name)) throw outcome == null ? closed : outcomeAgain();
        if (state == State.COMMITTED && name.equals(CLEAR_WARNINGS)) state = State.RETURNED;
        return null;
    }

    /** The application may see this error in place of the first. A pool also looks at the next exception. */
    private SQLException outcomeAgain() {
        var again = state == State.UNKNOWN
                ? new SQLException(outcome.getMessage(), outcome.getSQLState(), outcome.getCause())
                : notCommitted(outcome.getCause());
        again.setNextException(new SQLException("the connection is closed", "08003"));
        return again;
    }

    private static SQLException notCommitted(Throwable lost) {
        return new SQLTransactionRollbackException("the connection was lost, and the transaction was not committed",
                "40001", lost);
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
            justCommitted = true;
        } catch (SQLException lost) {
            if (!real.isClosed()) throw lost;
            state = State.SPENT;
            // An earlier statement without an answer may have both written and committed.
            if (!hadTransaction || (lostEarlier && token.equals(NOTHING_WRITTEN))) throw lost;
            resolve(token, lost);
            // An earlier statement has committed and got no answer. What it did after its COMMIT is not known.
            if (lostEarlier) throw lost;
            state = State.COMMITTED;
        }
    }

    /** Returns if the transaction was committed. */
    private void resolve(String token, SQLException lost) throws SQLException {
        try {
            if (token.isEmpty()) throw CommitQuestion.unknown(token, "the server has given no commit token", lost);
            if (!token.equals(NOTHING_WRITTEN) && question.wasCommitted(token)) return;
            outcome = notCommitted(lost);
            state = State.NOT_COMMITTED;
        } catch (SQLException unknown) {
            outcome = unknown;
            state = State.UNKNOWN;
        }
        throw outcome;
    }
}
