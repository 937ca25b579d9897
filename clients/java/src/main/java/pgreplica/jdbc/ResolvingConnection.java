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

/** Passes all calls to a connection of pgjdbc, and finds out how a commit ended during which that was lost. */
final class ResolvingConnection implements InvocationHandler {
    /** The server reports this in place of a token while a transaction has written nothing. */
    private static final String NOTHING_WRITTEN = "none";
    /**
     * Pools and frameworks call these, and rollback(), after a commit. On a lost connection they do nothing: an error
     * would be taken for that of the commit, and a retry would then repeat a committed transaction.
     */
    private static final Set<String> TIDYING = Set.of("setAutoCommit", "setReadOnly", "setHoldability", "setCatalog",
            "setSchema", "setTransactionIsolation", "setNetworkTimeout", "clearWarnings", "getWarnings");

    private final BaseConnection real;
    private final CommitQuestion question;
    private volatile boolean closedByApplication;
    /** The application has been told how the transaction of the lost connection ended, or has rolled it back. */
    private volatile boolean settled;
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
        if (name.equals("close")) closedByApplication = true;
        if (name.equals("commit")) {
            commit();
            return null;
        }
        // Turning autocommit on commits the open transaction.
        if (name.equals("setAutoCommit") && (boolean) arguments[0] && !autoCommit && hasTransaction()) commit();
        var result = pass(method, arguments);
        if (name.equals("setAutoCommit")) autoCommit = (boolean) arguments[0];
        if (name.equals("setReadOnly")) readOnly = (boolean) arguments[0];
        return result;
    }

    private Object pass(Method method, Object[] arguments) throws Throwable {
        try {
            return method.invoke(real, arguments);
        } catch (InvocationTargetException failure) {
            if (closedByApplication || !real.isClosed()) throw failure.getCause();
            var name = method.getName();
            if (name.equals("getAutoCommit")) return autoCommit;
            if (name.equals("isReadOnly")) return readOnly;
            if (name.equals("rollback") && arguments == null) settled = true;
            else if (hasTransaction() || !TIDYING.contains(name)) throw failure.getCause();
            return null;
        }
    }

    private boolean hasTransaction() {
        return !closedByApplication && !settled && real.getTransactionState() != TransactionState.IDLE;
    }

    private void commit() throws SQLException {
        boolean hadTransaction = hasTransaction();
        boolean lostEarlier = real.isClosed();
        // The answer to COMMIT clears the token, and may arrive in part.
        var token = Objects.requireNonNullElse(real.getParameterStatus("pg_replica.commit_token"), "");
        boolean cannotCommit = token.equals(NOTHING_WRITTEN) || real.getTransactionState() == TransactionState.FAILED;
        try {
            real.commit();
        } catch (SQLException lost) {
            if (!hadTransaction || !real.isClosed()) throw lost;
            settled = true;
            if (!cannotCommit && token.isEmpty())
                throw CommitQuestion.unknown(token, "the server has given no commit token", lost);
            if (cannotCommit || !question.wasCommitted(token)) {
                throw new SQLTransactionRollbackException(
                        "the connection was lost, and the transaction was not committed", "40001", lost);
            }
            // An earlier statement has committed and got no answer. What it did after its COMMIT is not known.
            if (lostEarlier) throw lost;
        }
    }
}
