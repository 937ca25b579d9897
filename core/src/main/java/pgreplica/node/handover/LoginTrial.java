package pgreplica.node.handover;

import java.util.Optional;

import pgreplica.base.NodeId;
import pgreplica.base.Secrets;
import pgreplica.node.consensus.Requests;
import pgreplica.node.message.Action;
import pgreplica.node.state.Prepared.Login;
import pgreplica.node.state.Turn;

/**
 * Before a planned handover the primary logs in to the target, as it will have to as a standby. Open streams say
 * nothing about that: they outlast a change of pg_hba.conf, a password or a certificate.
 */
public final class LoginTrial {
    private LoginTrial() {}

    /** Replaces a trial that runs; the host answers only the last one. */
    static void begin(Turn turn, NodeId node) {
        turn.prepared = turn.prepared.with(new Login(node, turn.now, true, Optional.empty()));
        turn.act(new Action.TryLogin(node));
    }

    public static void answered(Turn turn, boolean ok, String detail) {
        if (turn.prepared.login().isEmpty()) return;
        var asked = turn.prepared.login().get();
        Optional<String> failure = ok ? Optional.empty() : Optional.of(Secrets.removedFrom(detail));
        turn.prepared = turn.prepared.with(new Login(asked.node(), asked.askedMillis(), false, failure));
    }

    static boolean runs(Turn turn) {
        return turn.prepared.login().filter(Login::runs).isPresent();
    }

    static Optional<String> obstacle(Turn turn, NodeId node) {
        return turn.prepared.login().filter(login -> login.node().equals(node)).flatMap(Login::failure)
                .map(why -> node + " cannot take over: " + turn.self() + " could not follow it, because it " + why);
    }

    /**
     * Whether a dry run has passed its trial. Begins the trial, and refuses the request if it fails.
     *
     * @param obstacle what else keeps the handover from beginning now
     */
    public static boolean passes(Turn turn, long key, Optional<String> obstacle) {
        var request = turn.requests.get(key);
        var node = request.target().get();
        if (node.equals(turn.self()) || turn.observed.flags().ails()) return true;
        if (obstacle.isPresent()) {
            Requests.keep(turn, key, request.refused(obstacle));
            return false;
        }
        if (runs(turn)) return false;
        var tried = turn.prepared.login()
                .filter(login -> login.node().equals(node) && login.askedMillis() >= request.sinceMillis());
        if (tried.isEmpty()) begin(turn, node);
        else obstacle(turn, node).ifPresent(why -> Requests.answer(turn, key, false, why));
        return tried.isPresent() && tried.get().failure().isEmpty();
    }
}
