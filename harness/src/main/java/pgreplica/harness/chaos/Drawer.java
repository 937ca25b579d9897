package pgreplica.harness.chaos;

import java.io.IOException;

import pgreplica.checker.Draw;
import pgreplica.harness.Node;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** A client without privileges that takes numbers from a sequence on one node, and commits nothing. */
final class Drawer implements Runnable {
    static final String SEQUENCE = "create sequence numbers; alter sequence numbers owner to app";
    private static final long PACE_MILLIS = 40;
    private static final long RETRY_MILLIS = 200;
    /** A session that stayed would hold up a smart shutdown. */
    private static final int QUERIES_OF_A_SESSION = 50;

    private final Board board;
    private final Node node;

    Drawer(Board board, Node node) {
        this.board = board;
        this.node = node;
    }

    @Override
    public void run() {
        while (!board.isStopping()) {
            try {
                draw(Session.open(node.application(), Board.CONNECT_LIMIT));
            } catch (SqlFailure | IOException failure) {
                board.count("failed queries of a sequence");
            }
            board.pause(RETRY_MILLIS);
        }
    }

    /** Every third query needs a new WAL record. */
    private void draw(Session session) throws IOException, SqlFailure {
        try {
            for (int i = 0; i < QUERIES_OF_A_SESSION && !board.isStopping() && session.acceptsWrites(); i++) {
                long sent = System.nanoTime();
                var numbers = session.query("begin; select nextval('numbers') from generate_series(1, 11)",
                        Board.STATEMENT_LIMIT);
                for (var number : numbers.column(0))
                    board.note(new Draw(node.name(), Long.parseLong(number), sent, System.nanoTime()));
                session.query("rollback", Board.STATEMENT_LIMIT);
                board.pause(PACE_MILLIS);
            }
        } finally {
            session.abandon();
        }
    }
}
