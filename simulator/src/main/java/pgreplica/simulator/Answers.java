package pgreplica.simulator;

import java.util.ArrayList;
import java.util.List;
import pgreplica.base.NodeId;
import pgreplica.instance.Observation.Phase;

/**
 * Checks the answers to operators: each request is answered once, in time, and what the answer says is so (P11, P4,
 * A6).
 */
final class Answers {
    /** After eight election timeouts the node itself gives up; it looks at least twice in one. */
    private static final long LATEST_MILLIS = 9000;

    private static final long PREPARATION_MILLIS = 15_000;
    private static final long RESTARTS_MILLIS = 700_000;
    private static final List<String> HANDOVERS = List.of("failover", "switchover", "follow_cluster", "restart");
    private static final String ACCEPTED = "switchover accepted: ";

    private record Question(Host host, int life, long id) {}

    /** The milliseconds for which the node could have answered since it was asked. */
    private static final class Waiting {
        private final Question question;
        private final String verb;
        private final boolean lossAllowed;
        private long millis;

        Waiting(Question question, String verb, boolean lossAllowed) {
            this.verb = verb;
            this.question = question;
            this.lossAllowed = lossAllowed;
        }
    }

    private final List<Waiting> waiting = new ArrayList<>();
    private long lossAllowedMillis = -LATEST_MILLIS;
    /** The text of the last answer. */
    String last = "";

    void asked(Host host, long id, String verb, List<String> arguments) {
        host.world.history.asked(verb, arguments);
        boolean lossAllowed = arguments.contains("allow_loss");
        if (lossAllowed) lossAllowedMillis = host.world.nowMillis;
        var one = new Waiting(new Question(host, host.life, id), verb, lossAllowed);
        // The time for an answer begins after the preparation.
        if (HANDOVERS.contains(verb)) one.millis = verb.equals("restart") ? -RESTARTS_MILLIS : -PREPARATION_MILLIS;
        waiting.add(one);
    }

    /** A client that hears what its request waits for goes on waiting. */
    void noticed(Host host, long id) {
        for (var one : waiting) {
            if (one.question.equals(new Question(host, host.life, id)))
                one.millis = Math.min(one.millis, -PREPARATION_MILLIS);
        }
    }

    boolean awaits(String verb) {
        return waiting.stream().anyMatch(one -> one.verb.equals(verb));
    }

    boolean awaitsHandover() {
        return !waiting.isEmpty() && waiting.stream().anyMatch(one -> HANDOVERS.contains(one.verb));
    }

    void answered(Host host, long id, boolean ok, String text) {
        var question = new Question(host, host.life, id);
        var answered = waiting.stream().filter(one -> one.question.equals(question)).findFirst()
                .orElseThrow(() -> new Promises.Broken(
                        "P11: " + host.id + " answers request " + id + ", which nobody waits for: " + text));
        waiting.remove(answered);
        last = text;
        if (ok && answered.verb.equals("resume")) host.world.history.resumed();
        // Passed on by another node the answer may come late, when this one is primary again.
        boolean handsOver = text.contains(" " + host.id + " restarts");
        boolean handedOver = ok && handsOver && text.startsWith(ACCEPTED);
        // A request that comes while a handover with allowed loss runs gets the answer of that handover.
        if (handedOver && !answered.lossAllowed && host.world.nowMillis > lossAllowedMillis + LATEST_MILLIS) {
            host.world.promises
                    .hasEverything(host.world.host(new NodeId(text.substring(ACCEPTED.length()).split(" ")[0])), host);
        }
        if (handedOver && host.postgres.isOpen()) {
            throw new Promises.Broken("A6: " + host.id + " says \"" + text + "\" and takes writes");
        }
        boolean promoted = ok && text.startsWith("node " + host.id + " is primary");
        // The core learns of an operator's stop only at its next look at the server.
        boolean unseen = host.postgres.phase() == Phase.STOPPING && host.postgres.observer.lastSawPrimary();
        if (promoted && !host.postgres.isPrimary() && !unseen) {
            throw new Promises.Broken("B7: " + host.id + " says \"" + text + "\" and is no primary");
        }
    }

    /** A worker that ended took its clients' requests with it; one that is stuck cannot answer. */
    void pass(long millis) {
        waiting.removeIf(one -> one.question.life() != one.question.host().life);
        for (var one : waiting) {
            if (!one.question.host().isStuck()) one.millis += millis;
            if (one.millis - one.question.host().planned.patienceMillis > Math.max(LATEST_MILLIS,
                    9L * one.question.host().knownTimeoutMillis)) {
                throw new Promises.Broken("P11: request " + one.question.id() + " to " + one.question.host().id
                        + " has no answer after " + one.millis + " ms");
            }
        }
    }
}
