package pgreplica.harness.chaos;

import java.io.IOException;

import pgreplica.checker.Read;
import pgreplica.harness.Node;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** A client without privileges that reads the newest lists on one node, whenever that node accepts no writes. */
final class StandbyReader implements Runnable {
    private static final long PACE_MILLIS = 100;
    /** A session that stayed would hold up a smart shutdown. */
    private static final int READS_OF_A_SESSION = 20;

    private final Board board;
    private final Node node;

    StandbyReader(Board board, Node node) {
        this.board = board;
        this.node = node;
    }

    @Override
    public void run() {
        while (!board.isStopping()) {
            try {
                read(Session.open(node.application(), Board.CONNECT_LIMIT));
            } catch (SqlFailure | IOException failure) {
                board.count("failed reads of a standby");
            }
            board.pause(PACE_MILLIS);
        }
    }

    private void read(Session session) throws IOException, SqlFailure {
        try {
            for (int i = 0; i < READS_OF_A_SESSION && !board.isStopping(); i++) {
                if (!session.acceptsWrites()) {
                    long began = System.nanoTime();
                    var lists = Reader.recentLists(board, session);
                    board.note(new Read("standby", node.name(), false, began, System.nanoTime(), lists));
                }
                board.pause(PACE_MILLIS);
            }
        } finally {
            session.abandon();
        }
    }
}
