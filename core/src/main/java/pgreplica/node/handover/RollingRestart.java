package pgreplica.node.handover;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import pgreplica.base.NodeId;
import pgreplica.node.consensus.Requests;
import pgreplica.node.facts.Logins;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.OwnStatus;
import pgreplica.node.facts.Primary;
import pgreplica.node.facts.SwitchoverTarget;
import pgreplica.node.facts.Texts;
import pgreplica.node.message.Action;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.Request;
import pgreplica.node.message.ServerStart;
import pgreplica.node.server.OwnServer;
import pgreplica.node.state.Leaving.Cause;
import pgreplica.node.state.Restarts.Round;
import pgreplica.node.state.Turn;
import pgreplica.node.state.Waiting;

/**
 * The rolling restart that {@code restart()} requests. The primary has one standby after the other restart, and then
 * hands over; its own restart is the one that makes it a standby.
 */
public final class RollingRestart {
    public static final String RUNS = "servers are being restarted; see pg_replica.members()";
    private static final long LONGEST_PAUSE_MILLIS = 10_000;

    private RollingRestart() {}

    /**
     * Restarts on the leader's instruction. The instruction names the server's start time, so a late one is ignored.
     */
    public static void obey(Turn turn, NodeId from, long startedMillis) {
        boolean free = turn.observed.isStandby() && !turn.operation.restarting() && !turn.operation.isPromotion();
        boolean meant = turn.leaderNode().equals(Optional.of(from))
                && startedMillis == turn.restarts.server(turn.self()).startedMillis();
        if (!free || !meant || turn.settings.beforeStart()) return;
        // The leader repeats the instruction, and hears the verdict of the trial.
        if (!StartTrial.hasJustEndedHere(turn)) StartTrial.beginHere(turn);
        if (!StartTrial.hasJustEndedHere(turn) || StartTrial.failure(turn, turn.self()).isPresent()) return;
        // The restart would end the caller's session before it has its answer. The leader repeats the instruction.
        int waiting = turn.requests.size();
        Requests.answerAll(turn, it -> it.asked() instanceof Request.Restart asked && !asked.dryRun(), true, RUNS);
        if (turn.requests.size() == waiting) OwnServer.restart(turn, false, "an operator has called restart()");
    }

    /** Begins the restarts. Returns why they cannot begin now; empty if they have begun, or nothing is to be done. */
    public static Optional<String> begin(Turn turn, Request.Restart request) {
        var obstacle = obstacle(turn, request);
        var plan = plan(turn, request);
        if (obstacle.isPresent() || plan.isEmpty()) return obstacle;
        StartTrial.ask(turn, plan);
        if (request.dryRun()) return Optional.empty();
        turn.log("restart on request: " + words(turn, plan));
        turn.restarts = turn.restarts.with(Optional.of(new Round(plan, turn.now, 0, 0, List.of())));
        return Optional.empty();
    }

    private static Optional<String> obstacle(Turn turn, Request.Restart request) {
        var round = turn.restarts.round();
        if (round.isPresent())
            return Optional.of("servers are being restarted already; it is the turn of " + round.get().current());
        if (!Primary.servesHere(turn)) return Optional.of("no primary serves on the leader; see pg_replica.status()");
        for (var node : plan(turn, request)) {
            var obstacle = obstacle(turn, node);
            if (obstacle.isPresent()) return Optional.of(node + " " + obstacle.get());
        }
        return Optional.empty();
    }

    /** The answer to a dry run, or if nothing is to be done; empty while servers restart. */
    public static Optional<String> outcome(Turn turn, Request.Restart request) {
        var plan = plan(turn, request);
        if (turn.restarts.round().isPresent() || !plan.isEmpty() && StartTrial.runs(turn)) return Optional.empty();
        return Optional.of(plan.isEmpty()
                ? "no server has settings that wait for a restart; what is new in a file is found by pg_reload_conf()"
                : words(turn, plan));
    }

    /**
     * The servers to restart. The primary comes last, so its successor has the new limits already, and one handover
     * does.
     */
    private static List<NodeId> plan(Turn turn, Request.Restart request) {
        var plan = new ArrayList<NodeId>();
        for (var listed : turn.settings.listed()) {
            var node = listed.node();
            if (!node.equals(turn.self()) && isMeant(turn, request, node)) plan.add(node);
        }
        if (isMeant(turn, request, turn.self())) plan.add(turn.self());
        return List.copyOf(plan);
    }

    private static boolean isMeant(Turn turn, Request.Restart request, NodeId node) {
        return Membership.isMember(turn, node)
                && (request.all() || !turn.restarts.server(node).waiting().isEmpty());
    }

    private static String words(Turn turn, List<NodeId> plan) {
        var standbys = new ArrayList<>(plan);
        boolean primary = standbys.remove(turn.self());
        String first = standbys.isEmpty() ? ""
                : Texts.list(standbys) + (standbys.size() == 1 ? " restarts" : " restart one after the other");
        return !primary ? first
                : (first.isEmpty() ? "" : first + ", then ") + turn.self() + " switches over and restarts";
    }

    /** Why the node cannot be restarted now; empty if it can. */
    private static Optional<String> obstacle(Turn turn, NodeId node) {
        var server = turn.restarts.server(node);
        var failure = StartTrial.failure(turn, node);
        if (failure.isPresent()) return failure;
        for (var standby : Membership.standbys(turn)) {
            var awaited = OwnStatus.awaitedSnapshot(turn, standby);
            if (awaited.isPresent()) return Optional.of("has to wait: " + awaited.get());
        }
        if (node.equals(turn.self())) {
            var target = SwitchoverTarget.best(turn);
            if (target.isEmpty()) return Optional.of("is the primary, and no standby can take over from it");
            return SwitchoverTarget.leavesSlotsBehind(turn, target.get()).map(why -> "is the primary, and " + why)
                    .or(() -> refusedLogin(turn));
        }
        if (!isWell(turn, node)) return Optional.of("does not stream from the primary; see pg_replica.members()");
        if (server.equals(ServerStart.UNKNOWN))
            return Optional.of("has not said when it started; see its server log");
        return Membership.isMajorityWithout(turn, node) ? Optional.empty()
                : Optional.of("is needed: without it no majority of the cluster answers");
    }

    /** Present if all standbys that could take over have refused this node, and their restart will not change that. */
    private static Optional<String> refusedLogin(Turn turn) {
        Optional<String> refusal = Optional.empty();
        for (var node : Membership.standbys(turn)) {
            if (SwitchoverTarget.obstacle(turn, node).isPresent()) continue;
            refusal = Logins.failure(turn, turn.self(), node)
                    .filter(_ -> !mayLogInAfterRestart(turn, node))
                    .map(why -> "is the primary, and " + node + " cannot take over: " + why);
            if (refusal.isEmpty()) break;
        }
        return refusal;
    }

    /** The trials that are known were made with the settings in force. That of the handover has the next ones. */
    private static boolean mayLogInAfterRestart(Turn turn, NodeId node) {
        var own = turn.restarts.server(turn.self()).waiting();
        return turn.restarts.server(node).waiting().contains("listen_addresses")
                || own.contains("pg_replica.conninfo_options") || own.contains("pg_replica.passfile")
                || own.contains("pg_replica.replication_user");
    }

    private static boolean isWell(Turn turn, NodeId node) {
        var peer = turn.peer(node);
        if (!peer.isFresh(turn.now, turn.settings.electionTimeoutMillis())) return false;
        var status = peer.status().get();
        return peer.isWitness() || status.streaming() && status.following().equals(turn.observed.timeline());
    }

    public static void advance(Turn turn) {
        for (var key : turn.requests.keySet()) refuseDryRunIfDue(turn, key);
        if (turn.restarts.round().isEmpty()) return;
        var round = turn.restarts.round().get();
        boolean own = round.current().equals(turn.self());
        if (!Primary.servesHere(turn)) {
            // A primary that has handed over in its own turn keeps the round: it restarts to become a standby.
            if (!own || round.toldMillis() == 0) end(turn, false, turn.self() + " is not the primary any more");
        } else if (turn.now < round.sinceMillis()) {
            return;
        } else if (failedTrial(turn, round).isPresent()) {
            end(turn, false, failedTrial(turn, round).get());
        } else if (round.toldMillis() == 0 && StartTrial.runs(turn)) {
            turn.restarts = turn.restarts.with(Optional.of(new Round(round.left(), turn.now, 0, 0, round.done())));
        } else if (own) {
            handOverInOwnTurn(turn, round);
        } else if (round.toldMillis() > 0 && isBack(turn, round)) {
            next(turn, round);
        } else if (isOverdue(turn, round)) {
            end(turn, false, OwnStatus.awaitedSnapshot(turn, round.current()).orElse(
                    round.current() + (round.toldMillis() == 0 ? " " + obstacle(turn, round.current()).orElse("")
                            : " was told to restart and has not come back; see its log")));
        } else if (turn.now - round.toldMillis() >= turn.settings.electionTimeoutMillis()) {
            instruct(turn, round);
        }
    }

    private static void refuseDryRunIfDue(Turn turn, long key) {
        var request = turn.requests.get(key);
        if (!isBegun(request) || !(request.asked() instanceof Request.Restart asked) || !asked.dryRun()) return;
        var obstacle = Primary.servesHere(turn) ? StartTrial.obstacle(turn, plan(turn, asked))
                : Optional.of(turn.self() + " is not the primary any more");
        obstacle.ifPresent(why -> Requests.answer(turn, key, false, why));
    }

    /** The round ends for a failed trial only while all servers run: between two restarts, or when one declines. */
    private static Optional<String> failedTrial(Turn turn, Round round) {
        if (round.toldMillis() == 0) return StartTrial.obstacle(turn, round.left());
        var node = round.current();
        boolean stays = !node.equals(turn.self()) && isWell(turn, node)
                && turn.restarts.server(node).startedMillis() == round.startedMillis();
        return stays ? StartTrial.obstacle(turn, List.of(node)) : Optional.empty();
    }

    private static boolean isBack(Turn turn, Round round) {
        boolean another = turn.restarts.server(round.current()).startedMillis() != round.startedMillis();
        return another && isWell(turn, round.current()) && OwnStatus.awaitedSnapshot(turn, round.current()).isEmpty();
    }

    /**
     * The time limit for a server that has started counts from the last progress of its replay. More replay does not
     * help one that waits for a transaction on the primary to end.
     */
    public static void hasReplayed(Turn turn, NodeId node) {
        var round = turn.restarts.round().filter(it -> it.current().equals(node) && it.toldMillis() > 0
                && turn.restarts.server(node).startedMillis() != it.startedMillis());
        if (round.isEmpty() || OwnStatus.awaitedSnapshot(turn, node).isPresent()) return;
        // The pause before the next server is measured from the same moment.
        turn.restarts = turn.restarts.with(round.map(it -> new Round(it.left(),
                Math.max(it.sinceMillis(), turn.now - LONGEST_PAUSE_MILLIS), it.toldMillis(), it.startedMillis(),
                it.done())));
    }

    /** A server that has started and is heard gets more time: it may have much to replay, or is being cloned. */
    private static boolean isOverdue(Turn turn, Round round) {
        long timeout = turn.settings.electionTimeoutMillis();
        boolean started = turn.restarts.server(round.current()).startedMillis() != round.startedMillis();
        boolean heard = turn.now - turn.peer(round.current()).heardAtMillis() <= timeout * 60;
        long patience = round.toldMillis() == 0 ? 10 : started && heard ? 600 : 60;
        return turn.now - round.sinceMillis() > timeout * patience;
    }

    private static void instruct(Turn turn, Round round) {
        var node = round.current();
        boolean free = round.toldMillis() > 0 ? turn.peer(node).connected() : obstacle(turn, node).isEmpty();
        if (!free) return;
        var told = round.told(turn.now, turn.restarts.server(node).startedMillis());
        turn.restarts = turn.restarts.with(Optional.of(told));
        turn.send(node, new PeerMessage.RestartServer(told.startedMillis()));
    }

    private static void next(Turn turn, Round round) {
        turn.log("restart on request: " + round.current() + " has restarted");
        var done = new ArrayList<>(round.done());
        done.add(round.current());
        var left = round.left().subList(1, round.left().size());
        // A load balancer takes a server back after fewer checks than it needs to drop it. So if it has dropped this
        // standby, it has taken it back after as long a time again, and then the next one can go.
        long pause = turn.peer(round.current()).isWitness() ? 0
                : Math.min(turn.now - round.sinceMillis(), LONGEST_PAUSE_MILLIS);
        if (left.isEmpty()) end(turn, true, Texts.list(done) + (done.size() == 1 ? " has" : " have") + " restarted");
        else turn.restarts = turn.restarts
                .with(Optional.of(new Round(List.copyOf(left), turn.now + pause, 0, 0, List.copyOf(done))));
    }

    /** The primary's own turn is a failover on request, which answers the operator and may be given up as any other. */
    private static void handOverInOwnTurn(Turn turn, Round round) {
        if (!Stages.mayBegin(turn)) return;
        var target = SwitchoverTarget.best(turn);
        if (round.toldMillis() > 0) {
            end(turn, false, turn.self() + " could not switch over");
        } else if (target.isPresent() && !StartTrial.hasJustEndedHere(turn)) {
            StartTrial.ask(turn, List.of(turn.self()));
        } else if (target.isPresent()) {
            for (var key : turn.requests.keySet()) {
                var request = turn.requests.get(key);
                if (isBegun(request)) Requests.keep(turn, key, request.handingOver(turn.now));
            }
            turn.restarts = turn.restarts.with(Optional.of(round.told(turn.now, 0)));
            turn.log("restart on request: handing over to " + target.get() + " in a switchover");
            Preparation.begin(turn, Cause.RESTART, target.get(), false);
        } else if (isOverdue(turn, round)) {
            end(turn, false, turn.self() + " " + obstacle(turn, turn.self()).orElse(""));
        }
    }

    private static boolean isBegun(Waiting request) {
        return request.asked() instanceof Request.Restart && request.refusal().isEmpty();
    }

    private static void end(Turn turn, boolean ok, String text) {
        var done = turn.restarts.round().get().done();
        String said = ok ? text
                : text + (done.isEmpty() ? "" : "; restarted before: " + Texts.list(done))
                        + "; call restart() again for the rest";
        if (!ok) turn.log(Action.Level.WARNING, "restart on request given up: " + said);
        turn.restarts = turn.restarts.with(Optional.<Round>empty());
        for (var key : turn.requests.keySet()) {
            if (isBegun(turn.requests.get(key))) Requests.answer(turn, key, ok, said);
        }
    }
}
