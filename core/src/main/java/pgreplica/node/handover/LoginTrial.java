package pgreplica.node.handover;

import java.util.Optional;
import java.util.TreeMap;

import pgreplica.base.FrozenMap;
import pgreplica.base.NodeId;
import pgreplica.base.Secrets;
import pgreplica.instance.DataCondition;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.consensus.Requests;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.Primary;
import pgreplica.node.message.Action;
import pgreplica.node.message.Format;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.state.Prepared.Login;
import pgreplica.node.state.Stage;
import pgreplica.node.state.Turn;

/**
 * Logs in to a standby, as this node will have to if that one is promoted. Open streams say nothing about that: they
 * outlast a change of pg_hba.conf, a password or a certificate. A planned handover waits for a trial of its own. A
 * failover has no time for one, so every data node tries every standby now and then.
 */
public final class LoginTrial {
    private static final long AFTER_SUCCESS_MILLIS = 60_000;
    private static final long AFTER_FAILURE_MILLIS = 5000;
    private static final long WITHOUT_PRIMARY_MILLIS = 1000;

    private LoginTrial() {}

    /** With each status that is sent: forgets nodes that are no standbys any more, and tries the one that is due. */
    public static void repeat(Turn turn) {
        // The assistant makes the trials, and is known to run when it has told the start of the server.
        if (turn.reported.statusAtMillis() != turn.now || !turn.restarts.servers().containsKey(turn.self())) return;
        if (turn.settings.witness() || turn.leaving.stage() != Stage.STAYING) return;
        var results = new TreeMap<NodeId, String>();
        Optional<NodeId> next = Optional.empty();
        long earliest = turn.now;
        for (var node : Membership.standbys(turn)) {
            if (!Membership.answers(turn, node) || turn.peer(node).status().get().phase() != Phase.STANDBY) continue;
            String result = turn.prepared.logins().get(node);
            if (result != null) results.put(node, result);
            long due = result == null ? 0 : turn.prepared.nextTry().get(node);
            if (due > earliest || !isWorthTrying(turn, node)) continue;
            earliest = due;
            next = Optional.of(node);
        }
        turn.prepared = turn.prepared.withLogins(results);
        if (next.isPresent() && !runs(turn)) begin(turn, next.get());
    }

    /** A failover is not slowed by trials that are likely to pass, or that come too late for its choice. */
    private static boolean isWorthTrying(Turn turn, NodeId node) {
        var status = turn.peer(node).status().get();
        if (Primary.takingWrites(turn).isPresent()) return status.streaming();
        boolean undecided = turn.cluster.latest().filter(last -> !last.term().equals(turn.term())).isPresent()
                || turn.raft.leader().isEmpty();
        return undecided && status.data() == DataCondition.OURS && !"".equals(turn.prepared.logins().get(node));
    }

    /** The server here may admit others than before: it has read its files, or has begun a smart shutdown. */
    public static void invite(Turn turn) {
        for (var node : Membership.standbys(turn)) {
            if (turn.peer(node).connected() && turn.peer(node).format() >= Format.THIRD)
                turn.send(node, new PeerMessage.LogInAgain());
        }
    }

    /** A failover reloads the servers, too, and comes first. */
    public static void invited(Turn turn, NodeId by) {
        long pause = Primary.takingWrites(turn).isPresent() ? 1 : WITHOUT_PRIMARY_MILLIS;
        turn.prepared = turn.prepared.tryingAt(by, turn.now + pause);
    }

    /** Replaces a trial that runs; the host answers only the last one. */
    static void begin(Turn turn, NodeId node) {
        turn.prepared = turn.prepared.with(new Login(node, turn.now, true, Optional.empty())).tryingAt(node, turn.now);
        turn.act(new Action.TryLogin(node));
    }

    /** Returns whether the same node has given the same answer before. */
    public static boolean answered(Turn turn, boolean ok, String detail) {
        if (turn.prepared.login().isEmpty()) return false;
        var asked = turn.prepared.login().get();
        Optional<String> failure = ok ? Optional.empty() : Optional.of(Secrets.removedFrom(detail));
        var before = turn.prepared.logins();
        turn.prepared = turn.prepared.with(new Login(asked.node(), asked.askedMillis(), false, failure))
                .withLogins(FrozenMap.with(before, asked.node(), failure.orElse("")));
        long pause = ok ? AFTER_SUCCESS_MILLIS
                : Primary.node(turn).isPresent() ? AFTER_FAILURE_MILLIS : WITHOUT_PRIMARY_MILLIS;
        boolean invitedSince = turn.prepared.nextTry().getOrDefault(asked.node(), 0L) > asked.askedMillis();
        if (!invitedSince) turn.prepared = turn.prepared.tryingAt(asked.node(), turn.now + pause);
        return before.equals(turn.prepared.logins());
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
        var recent = turn.prepared.login().filter(login -> login.askedMillis() >= request.sinceMillis());
        if (recent.isPresent() && runs(turn)) return false;
        var tried = recent.filter(login -> login.node().equals(node));
        if (tried.isEmpty()) begin(turn, node);
        else obstacle(turn, node).ifPresent(why -> Requests.answer(turn, key, false, why));
        return tried.isPresent() && tried.get().failure().isEmpty();
    }
}
