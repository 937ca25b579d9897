package pgreplica.node;

import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Predicate;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.node.PeerMessage.NodeStatus;

/**
 * Whether one server has all the WAL of another one: what lets a server that was in use before it became a node keep
 * its data (decision 33). Its host sums up the end of its WAL in a line of text, and the other server's host compares
 * that line with the WAL on its own disk. No node of an older release answers; then nothing is shown, and nothing is
 * replaced.
 */
final class WalComparison {
    /** Questions travel as operators' requests do, whose format every release reads. */
    private static final String VERB = "compare_wal";
    /**
     * The question that asks a server to sum up its own WAL. Every other question is such a summary, to be compared.
     */
    private static final String SUM_UP = "";
    private static final int TIME_LENGTH = "2026-01-31T12:00:00Z".length();
    /** Stands behind the time in the summary of a server that was a primary. */
    private static final String PRIMARY = " primary";
    /** Stands in the summary of a standby on which {@code join()} was called without {@code discard}. */
    private static final String KEPT = ",kept ";
    private static final int MOST = 64;

    private WalComparison() {}

    /** @param why what stands against it, in words; empty while the comparison is under way */
    record Result(boolean contained, String why) {
        boolean isOpen() {
            return !contained && why.isEmpty();
        }
    }

    /**
     * Whether {@code node} may go on with the data of {@code holder}, whose WAL has all of its own; asks them until it
     * is known. A server that was a primary itself may only if the holder has no more WAL than it: the holder's further
     * WAL may be a trial on a copy, and the former primary the server that people work with.
     *
     * @param end where the holder's WAL ended on {@code timeline} when it last ran without a cluster
     */
    static Result of(Turn turn, NodeId holder, NodeId node, Timeline timeline, Lsn end) {
        var summary = summary(turn, node);
        if (summary.isEmpty()) return unanswered(turn, node, SUM_UP);
        if (!isYes(summary.get())) return new Result(false, node + " " + reason(summary.get()));
        var found = ask(turn, holder, reason(summary.get()));
        if (found.isEmpty()) return unanswered(turn, holder, reason(summary.get()));
        if (!isYes(found.get())) return new Result(false, holder + " " + reason(found.get()));
        var facts = OwnStatus.of(turn, node);
        boolean equal = facts.timeline().equals(timeline) && facts.replayed().equals(end);
        return equal || !wasPrimary(turn, node) ? new Result(true, "")
                : new Result(false, holder + " went on after " + facts.replayed()
                        + " on timeline " + facts.timeline() + ", where " + node + " ends, which was a primary itself");
    }

    /** Whether the server was a primary before it became a node, as far as that is known. */
    static boolean wasPrimary(Turn turn, NodeId node) {
        var summary = summary(turn, node);
        if (summary.isEmpty() || !isYes(summary.get())) return false;
        return reason(summary.get()).startsWith(PRIMARY, end(OwnStatus.of(turn, node)).length() + TIME_LENGTH);
    }

    /** Whether the operator who had this server join expects the cluster to have its data, and has given none up. */
    static boolean isToBeKept(Turn turn, NodeId node) {
        return summary(turn, node).orElse("").contains(KEPT);
    }

    /** Whether the node's summary of its WAL is missing, and still waited for. */
    static boolean isAwaited(Turn turn, NodeId node) {
        return summary(turn, node).isEmpty() && unanswered(turn, node, SUM_UP).isOpen();
    }

    /** The time of the node's last checkpoint, for people; empty if that is not known. */
    static String lastCheckpoint(Turn turn, NodeId node) {
        var summary = summary(turn, node);
        if (summary.isEmpty() || !isYes(summary.get())) return "";
        String text = reason(summary.get());
        int begin = end(OwnStatus.of(turn, node)).length();
        return text.length() >= begin + TIME_LENGTH ? text.substring(begin, begin + TIME_LENGTH) : "";
    }

    /** The node's last summary of its WAL. It is asked again if its WAL ends elsewhere by now. */
    private static Optional<String> summary(Turn turn, NodeId node) {
        var said = ask(turn, node, SUM_UP);
        boolean holds = said.isEmpty() || !isYes(said.get())
                || reason(said.get()).startsWith(end(OwnStatus.of(turn, node)));
        if (holds) return said;
        forget(turn, node, SUM_UP);
        return ask(turn, node, SUM_UP);
    }

    private static String end(NodeStatus facts) {
        return facts.timeline() + " " + facts.replayed() + " ";
    }

    private static Result unanswered(Turn turn, NodeId node, String text) {
        var question = find(turn, node, text);
        boolean silent = question.isPresent()
                && turn.now - question.get().firstAskedMillis() > turn.settings.electionTimeoutMillis() * 10L;
        return new Result(false,
                silent ? node + " does not answer what WAL it has; see that it runs the same release of pg_replica"
                        : "");
    }

    /** The answer of the node's host; while there is none, the question is repeated. */
    private static Optional<String> ask(Turn turn, NodeId node, String text) {
        var known = find(turn, node, text);
        if (known.isPresent() && !known.get().answer().isEmpty()) return Optional.of(known.get().answer());
        boolean due = known.isEmpty() || turn.now - known.get().askedMillis() >= turn.settings.electionTimeoutMillis();
        if (!due) return Optional.empty();
        if (known.isEmpty()) turn.nextRequestId = turn.nextRequestId + 1;
        var question = known.isPresent() ? known.get().askedAt(turn.now)
                : new WalQuestion(node, text, -turn.nextRequestId, turn.now, turn.now, "");
        put(turn, question);
        if (node.equals(turn.self())) {
            turn.act(new Action.CompareWal(question.questionId(), text));
        } else {
            turn.send(node, new PeerMessage.ForwardedRequest(question.questionId(), VERB, List.of(text)));
        }
        return Optional.empty();
    }

    static boolean isAsked(String verb) {
        return verb.equals(VERB);
    }

    /** Answers another node's question. That node asks again until the host here has answered. */
    static void asked(Turn turn, NodeId from, long questionId, List<String> arguments) {
        if (arguments.size() != 1 || !turn.seen || turn.settings.beforeStart()) return;
        String text = arguments.getFirst();
        var answer = text.equals(SUM_UP) ? summary(turn, turn.self()) : ask(turn, turn.self(), text);
        if (answer.isPresent()) turn.send(from, new PeerMessage.RequestReply(questionId, true, answer.get()));
    }

    /** Takes in an answer from another node, or from the host here. */
    static void answered(Turn turn, NodeId node, long questionId, String answer) {
        var question = turn.questions.get(questionId);
        if (question != null && question.node().equals(node)) put(turn, question.answered(answer));
    }

    /** Forgets a node's answers: its server may come back with other data. */
    static void forget(Turn turn, NodeId node) {
        retain(turn, question -> !question.node().equals(node));
    }

    private static void forget(Turn turn, NodeId node, String text) {
        retain(turn, question -> !question.node().equals(node) || !question.text().equals(text));
    }

    private static void retain(Turn turn, Predicate<WalQuestion> wanted) {
        var rest = new TreeMap<Long, WalQuestion>();
        for (var entry : turn.questions.entrySet()) {
            if (wanted.test(entry.getValue())) rest.put(entry.getKey(), entry.getValue());
        }
        if (rest.size() != turn.questions.size()) turn.questions = rest;
    }

    private static void put(Turn turn, WalQuestion question) {
        SortedMap<Long, WalQuestion> changed = new TreeMap<>(turn.questions);
        changed.put(question.questionId(), question);
        // Drop the oldest questions, which have the highest keys.
        while (changed.size() > MOST) changed.remove(changed.lastKey());
        turn.questions = changed;
    }

    private static Optional<WalQuestion> find(Turn turn, NodeId node, String text) {
        for (var question : turn.questions.values()) {
            if (question.node().equals(node) && question.text().equals(text)) return Optional.of(question);
        }
        return Optional.empty();
    }

    /** How a host's answer is passed on: whether it could say yes, and then its words. */
    static String answer(boolean yes, String words) {
        return (yes ? "+" : "-") + words;
    }

    private static boolean isYes(String answer) {
        return answer.startsWith("+");
    }

    private static String reason(String answer) {
        return answer.substring(1);
    }
}
