package pgreplica.node.server;

import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Predicate;
import pgreplica.base.FrozenMap;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.instance.WalReport;
import pgreplica.node.consensus.Requests;
import pgreplica.node.facts.OldData;
import pgreplica.node.facts.OwnStatus;
import pgreplica.node.message.Action;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.PeerMessage.NodeStatus;
import pgreplica.node.message.WalFinding;
import pgreplica.node.message.WalFinding.Summary;
import pgreplica.node.state.Turn;
import pgreplica.node.state.WalQuestion;

/**
 * Whether one server has all the WAL of another one: what lets a server that was in use before it became a node keep
 * its data (decision 33). Its host sums up the end of its WAL, and the other server's host compares that summary with
 * the WAL on its own disk. Without an answer nothing is shown, and nothing is replaced.
 */
public final class WalComparison {
    /** The question that asks a server to sum up its own WAL. Every other one is such a summary, to be compared. */
    private static final Optional<Summary> SUM_UP = Optional.empty();
    private static final int MOST = 64;

    private WalComparison() {}

    /** @param why what stands against it, in words; empty while the comparison is under way */
    public record Result(boolean contained, String why) {
        public boolean isOpen() {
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
    public static Result of(Turn turn, NodeId holder, NodeId node, Timeline timeline, Lsn end) {
        var said = sumUp(turn, node);
        if (said.isEmpty()) return unanswered(turn, node, SUM_UP);
        if (said.get() instanceof WalFinding.Refused(var why)) return new Result(false, node + " " + why);
        var summary = summary(turn, node);
        var found = ask(turn, holder, summary);
        if (found.isEmpty()) return unanswered(turn, holder, summary);
        if (found.get() instanceof WalFinding.Refused(var why)) return new Result(false, holder + " " + why);
        var facts = OwnStatus.of(turn, node);
        boolean equal = facts.timeline().equals(timeline) && facts.replayed().equals(end);
        return equal || !wasPrimary(turn, node) ? new Result(true, "")
                : new Result(false, holder + " went on after " + facts.replayed()
                        + " on timeline " + facts.timeline() + ", where " + node + " ends, which was a primary itself");
    }

    /** Asks the awaited last primary whether it has commits that the others lack; {@link OldData} reads the answer. */
    public static void askForCommits(Turn turn, NodeId primary) {
        var question = OldData.questionAboutCommits(turn, primary);
        if (question.isPresent()) ask(turn, primary, question);
    }

    /**
     * Asks the primary here whether that WAL of its parent timeline lacks commits; {@link OldData} reads the answer.
     */
    public static void askAboutParent(Turn turn, WalReport wal) {
        var question = OldData.questionAboutParent(turn, wal);
        if (question.isPresent()) ask(turn, turn.self(), question);
    }

    /** Whether the server was a primary before it became a node, as far as that is known. */
    public static boolean wasPrimary(Turn turn, NodeId node) {
        return summary(turn, node).filter(Summary::wasPrimary).isPresent();
    }

    /** Whether the operator who had this server join expects the cluster to have its data, and has given none up. */
    public static boolean isToBeKept(Turn turn, NodeId node) {
        return summary(turn, node).filter(Summary::keepsData).isPresent();
    }

    /** Whether the node has said that its data need not be kept. Without its summary that is not known. */
    public static boolean isGivenUp(Turn turn, NodeId node) {
        return summary(turn, node).isPresent() && !isToBeKept(turn, node);
    }

    /** Whether the node's summary of its WAL is missing, and still waited for. */
    public static boolean isAwaited(Turn turn, NodeId node) {
        return sumUp(turn, node).isEmpty() && unanswered(turn, node, SUM_UP).isOpen();
    }

    /** The time of the node's last checkpoint, for people; empty if that is not known. */
    public static String lastCheckpoint(Turn turn, NodeId node) {
        return summary(turn, node).map(Summary::checkpointTime).orElse("");
    }

    private static Optional<Summary> summary(Turn turn, NodeId node) {
        var said = sumUp(turn, node);
        return said.isPresent() && said.get() instanceof Summary summary ? Optional.of(summary) : Optional.empty();
    }

    /** The node's last summary of its WAL, or why it has none. It is asked again if its WAL ends elsewhere by now. */
    private static Optional<WalFinding> sumUp(Turn turn, NodeId node) {
        var said = ask(turn, node, SUM_UP);
        boolean holds = said.isEmpty() || said.get() instanceof WalFinding.Refused
                || said.get() instanceof Summary summary && endsAs(summary, OwnStatus.of(turn, node));
        if (holds) return said;
        forget(turn, node, SUM_UP);
        return ask(turn, node, SUM_UP);
    }

    private static boolean endsAs(Summary summary, NodeStatus facts) {
        return summary.timeline().equals(facts.timeline()) && summary.end().equals(facts.replayed());
    }

    private static Result unanswered(Turn turn, NodeId node, Optional<Summary> summary) {
        var question = find(turn, node, summary);
        boolean silent = question.isPresent()
                && turn.now - question.get().firstAskedMillis() > turn.settings.electionTimeoutMillis() * 10L;
        return new Result(false,
                silent ? node + " does not answer what WAL it has; see its server log"
                        : "");
    }

    /** The answer of the node's host; while there is none, the question is repeated. */
    private static Optional<WalFinding> ask(Turn turn, NodeId node, Optional<Summary> summary) {
        var known = find(turn, node, summary);
        if (known.isPresent() && known.get().answer().isPresent()) return known.get().answer();
        boolean due = known.isEmpty() || turn.now - known.get().askedMillis() >= turn.settings.electionTimeoutMillis();
        if (!due) return Optional.empty();
        var question = known.isPresent() ? known.get().askedAt(turn.now)
                : new WalQuestion(node, summary, Requests.freshKey(turn), turn.now, turn.now, Optional.empty());
        put(turn, question);
        if (node.equals(turn.self())) {
            turn.act(new Action.CompareWal(question.questionId(), summary));
        } else {
            turn.send(node, new PeerMessage.CompareWal(question.questionId(), summary));
        }
        return Optional.empty();
    }

    /** Answers another node's question. That node asks again until the host here has answered. */
    public static void asked(Turn turn, NodeId from, long questionId, Optional<Summary> summary) {
        if (!turn.server.seen() || turn.settings.beforeStart()) return;
        var answer = summary.equals(SUM_UP) ? sumUp(turn, turn.self()) : ask(turn, turn.self(), summary);
        if (answer.isPresent()) turn.send(from, new PeerMessage.WalCompared(questionId, answer.get()));
    }

    /** Takes in an answer from another node, or from the host here. */
    public static void answered(Turn turn, NodeId node, long questionId, WalFinding answer) {
        var question = turn.questions.get(questionId);
        if (question != null && question.node().equals(node)) put(turn, question.answered(answer));
    }

    /** Forgets a node's answers: its server may come back with other data. */
    public static void forget(Turn turn, NodeId node) {
        retain(turn, question -> !question.node().equals(node));
    }

    private static void forget(Turn turn, NodeId node, Optional<Summary> summary) {
        retain(turn, question -> !question.node().equals(node) || !question.summary().equals(summary));
    }

    private static void retain(Turn turn, Predicate<WalQuestion> wanted) {
        var rest = new TreeMap<Long, WalQuestion>();
        for (var entry : turn.questions.entrySet()) {
            if (wanted.test(entry.getValue())) rest.put(entry.getKey(), entry.getValue());
        }
        if (rest.size() != turn.questions.size()) turn.questions = FrozenMap.of(rest);
    }

    private static void put(Turn turn, WalQuestion question) {
        SortedMap<Long, WalQuestion> changed = new TreeMap<>(turn.questions);
        changed.put(question.questionId(), question);
        // Drop the oldest questions, which have the highest keys.
        while (changed.size() > MOST) changed.remove(changed.lastKey());
        turn.questions = FrozenMap.of(changed);
    }

    private static Optional<WalQuestion> find(Turn turn, NodeId node, Optional<Summary> summary) {
        for (var question : turn.questions.values()) {
            if (question.node().equals(node) && question.summary().equals(summary)) return Optional.of(question);
        }
        return Optional.empty();
    }
}
