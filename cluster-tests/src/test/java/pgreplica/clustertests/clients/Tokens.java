package pgreplica.clustertests.clients;

import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;

import pgreplica.harness.Node;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;
import pgreplica.harness.wire.Target;

/** Takes commit tokens and asks for their outcome, as the ordinary role "app" in the database "postgres". */
public final class Tokens {
    public static final String ASK_AGAIN = "55000";
    public static final String CANNOT_BE_KNOWN = "22023";
    static final String TAKE = "select pg_replica.commit_token()";
    static final String REPORT = "set pg_replica.report_commit_token = on";

    private Tokens() {}

    static Session open(Node node) throws IOException, SqlFailure {
        var app = node.application();
        return Session.open(new Target(app.host(), app.port(), "postgres", app.user(), app.password()), LIMIT);
    }

    /** Begins a transaction, and returns its token. */
    static String begin(Session session) throws IOException, SqlFailure {
        return session.query("begin; " + TAKE, LIMIT).single();
    }

    public static String committedOn(Node node) {
        return endedBy("commit", node);
    }

    static String endedBy(String statement, Node node) {
        try (var session = open(node)) {
            var token = begin(session);
            session.query(statement, LIMIT);
            return token;
        } catch (IOException | SqlFailure failure) {
            throw new AssertionError(failure);
        }
    }

    /** Returns "t", "f", or an SQLSTATE. */
    public static String ask(Node node, String token) {
        try (var session = open(node)) {
            return answer(session, question(token));
        } catch (IOException | SqlFailure failure) {
            throw new AssertionError(failure);
        }
    }

    static String question(String token) {
        return "select pg_replica.was_committed('" + token + "')";
    }

    /** Returns the single value, or the SQLSTATE. */
    static String answer(Session session, String sql) throws IOException {
        try {
            return session.query(sql, LIMIT).single();
        } catch (SqlFailure failure) {
            return failure.sqlState();
        }
    }
}
