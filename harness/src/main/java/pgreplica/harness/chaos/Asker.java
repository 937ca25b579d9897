package pgreplica.harness.chaos;

import java.io.IOException;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;

import pgreplica.checker.Answer;
import pgreplica.checker.Append;
import pgreplica.harness.Await;
import pgreplica.harness.Node;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** A client that asks was_committed() for each commit in doubt. It asks every server, whatever role that one claims. */
final class Asker implements Runnable {
    private static final String CANNOT_BE_KNOWN = "22023";
    private static final long RETRY_MILLIS = 50;

    private record Doubt(Append append, String token) {}

    private final Board board;
    private final Queue<Doubt> open = new ConcurrentLinkedQueue<>();

    Asker(Board board) {
        this.board = board;
    }

    void asksFor(Append append, String token) {
        open.add(new Doubt(append, token));
    }

    @Override
    public void run() {
        while (!board.isStopping()) {
            if (!askNext()) board.pause(RETRY_MILLIS);
        }
    }

    /** Asks what is left, when the clients have stopped and the cluster is whole. */
    void finish() {
        Await.condition("an answer for each commit in doubt", Chaos.LIMIT, () -> !askNext() && open.isEmpty(),
                () -> open + "\n" + board.tally());
    }

    /** Whether a question was answered. One that was not goes to the end of the queue. */
    private boolean askNext() {
        var doubt = open.poll();
        if (doubt == null) return false;
        var answer = board.nodes().stream().flatMap(node -> ask(node, doubt).stream()).findFirst();
        answer.ifPresentOrElse(board::note, () -> open.add(doubt));
        return answer.isPresent();
    }

    private Optional<Answer> ask(Node node, Doubt doubt) {
        try (var session = Session.open(node.application(), Board.CONNECT_LIMIT)) {
            var row = session.query("select pg_replica.was_committed('" + doubt.token() + "'), " + Lists.TIMELINE,
                    Board.STATEMENT_LIMIT).values().getFirst();
            return answer(doubt, row.getFirst().equals("t") ? Answer.Said.COMMITTED : Answer.Said.NOT_COMMITTED,
                    Integer.parseInt(row.getLast()));
        } catch (SqlFailure failure) {
            if (failure.sqlState().equals(CANNOT_BE_KNOWN)) return answer(doubt, Answer.Said.CANNOT_BE_KNOWN, 0);
            board.count("asked again after SQLSTATE " + failure.sqlState());
            return Optional.empty();
        } catch (IOException away) {
            return Optional.empty();
        }
    }

    private static Optional<Answer> answer(Doubt doubt, Answer.Said said, int timeline) {
        return Optional.of(new Answer(doubt.append().list(), doubt.append().id(), said, timeline, System.nanoTime()));
    }
}
