package pgreplica.harness.chaos;

import java.io.IOException;
import java.util.BitSet;
import java.util.TreeMap;
import java.util.regex.Pattern;

import pgreplica.checker.Read;
import pgreplica.harness.Blueprint;
import pgreplica.harness.Node;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/**
 * A logical reader of one node while that is the primary. Its slots are temporary, because a planned change of the
 * primary refuses to leave a slot behind. It uses the Unix socket, so it stays with a primary that is cut off.
 */
final class Decoder implements Runnable {
    private static final long PACE_MILLIS = 100;
    /** A session that stayed would hold up a smart shutdown. */
    private static final int READS_OF_A_SESSION = 30;
    private static final Pattern APPEND = Pattern.compile("list\\[integer]:(\\d+) id\\[integer]:(\\d+)");

    private final Board board;
    private final Node node;

    Decoder(Board board, Node node) {
        this.board = board;
        this.node = node;
    }

    @Override
    public void run() {
        while (!board.isStopping()) {
            try {
                decode(Session.open(node.superuser(Blueprint.APPLICATION), Board.CONNECT_LIMIT));
            } catch (SqlFailure | IOException failure) {
                board.count("failed reads of a logical slot");
            }
            board.pause(2 * PACE_MILLIS);
        }
    }

    private void decode(Session session) throws IOException, SqlFailure {
        try {
            if (!session.acceptsWrites()) return;
            var slot = "'decoder_" + session.backendPid() + "'";
            session.query("set statement_timeout = '1500ms'; set log_min_messages = fatal", Board.STATEMENT_LIMIT);
            session.query("select pg_create_logical_replication_slot(" + slot + ", 'test_decoding', temporary => true)",
                    Board.STATEMENT_LIMIT);
            for (int i = 0; i < READS_OF_A_SESSION && !board.isStopping(); i++) {
                board.pause(PACE_MILLIS);
                read(session, slot);
            }
        } finally {
            session.abandon();
        }
    }

    private void read(Session session, String slot) throws IOException, SqlFailure {
        long began = System.nanoTime();
        var changes = session.query("select data from pg_logical_slot_get_changes(" + slot + ", null, null)"
                + " where data like 'table public.appends: INSERT%'", Board.STATEMENT_LIMIT);
        var lists = new TreeMap<Integer, BitSet>();
        for (var change : changes.column(0)) {
            var append = APPEND.matcher(change).results().findFirst().orElseThrow();
            lists.computeIfAbsent(Integer.parseInt(append.group(1)), _ -> new BitSet())
                    .set(Integer.parseInt(append.group(2)));
        }
        if (!lists.isEmpty())
            board.noteOutside(new Read("logical_reader", node.name(), false, began, System.nanoTime(), lists));
    }
}
