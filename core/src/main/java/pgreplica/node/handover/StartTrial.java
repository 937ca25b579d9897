package pgreplica.node.handover;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import pgreplica.base.NodeId;
import pgreplica.node.facts.Primary;
import pgreplica.node.facts.Texts;
import pgreplica.node.message.Action;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.ServerStart;
import pgreplica.node.state.Restarts.Trials;
import pgreplica.node.state.Turn;

/**
 * Has servers try their next start now, for {@code restart()}: files change without a reload, and an open stream says
 * nothing about a new login. The primary asks with the question for pending restarts.
 */
public final class StartTrial {
    /** The host ends each step of a trial after 10 s. */
    private static final long LIMIT_MILLIS = 60_000;
    /** The leader repeats its instruction to restart sooner than this. */
    private static final long GOOD_FOR_TIMEOUTS = 2;

    private StartTrial() {}

    static void ask(Turn turn, List<NodeId> nodes) {
        turn.restarts = turn.restarts.with(new Trials(nodes, turn.now, turn.restarts.trials().triedMillis()));
        for (var node : nodes) {
            if (node.equals(turn.self())) beginHere(turn);
            else turn.send(node, new PeerMessage.ServerWaitsQuestion());
        }
    }

    /** Other nodes ask when they have just started, and a failover has no time for a trial. */
    public static void asked(Turn turn, NodeId by) {
        boolean runs = turn.restarts.servers().containsKey(turn.self()) && !turn.settings.beforeStart();
        if (runs && Primary.takingWrites(turn).equals(Optional.of(by))) beginHere(turn);
        else PendingRestarts.tell(turn, by);
    }

    static void beginHere(Turn turn) {
        turn.act(new Action.TryStart(turn.leaderNode().orElse(turn.self())));
    }

    /** The host has told the verdict just before. */
    public static void ended(Turn turn) {
        var trials = turn.restarts.trials();
        turn.restarts = turn.restarts.with(new Trials(trials.awaited(), trials.askedMillis(), turn.now));
        answered(turn, turn.self());
        turn.leaderNode().filter(node -> !node.equals(turn.self())).ifPresent(node -> PendingRestarts.tell(turn, node));
    }

    /**
     * A node tells each change at once, as after a reload, and that may cross the question. So only a message that
     * repeats what is known is an answer.
     */
    public static void heard(Turn turn, NodeId node, ServerStart server) {
        if (turn.restarts.server(node).equals(server)) answered(turn, node);
        else PendingRestarts.learn(turn, node, server);
    }

    private static void answered(Turn turn, NodeId node) {
        var trials = turn.restarts.trials();
        var rest = new ArrayList<>(trials.awaited());
        if (rest.remove(node))
            turn.restarts = turn.restarts
                    .with(new Trials(List.copyOf(rest), trials.askedMillis(), trials.triedMillis()));
    }

    static boolean runs(Turn turn) {
        return !turn.restarts.trials().awaited().isEmpty();
    }

    static boolean hasJustEndedHere(Turn turn) {
        long tried = turn.restarts.trials().triedMillis();
        return tried != 0 && turn.now - tried <= GOOD_FOR_TIMEOUTS * turn.settings.electionTimeoutMillis();
    }

    /** Says which of these nodes has failed its trial, or that one takes too long; empty if none. */
    static Optional<String> obstacle(Turn turn, List<NodeId> nodes) {
        for (var node : nodes) {
            var failure = failure(turn, node);
            if (failure.isPresent()) return Optional.of(node + " " + failure.get());
        }
        var trials = turn.restarts.trials();
        return runs(turn) && turn.now - trials.askedMillis() > LIMIT_MILLIS
                ? Optional.of("the trial of the next start has not ended on " + Texts.list(trials.awaited())
                        + "; see the server log there")
                : Optional.empty();
    }

    static Optional<String> failure(Turn turn, NodeId node) {
        String obstacle = turn.restarts.server(node).obstacle();
        return obstacle.isEmpty() ? Optional.empty() : Optional.of("would not come back as wanted: " + obstacle);
    }
}
