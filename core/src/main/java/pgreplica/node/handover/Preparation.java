package pgreplica.node.handover;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import pgreplica.base.Division;
import pgreplica.base.NodeId;
import pgreplica.node.consensus.Requests;
import pgreplica.node.facts.OwnStatus;
import pgreplica.node.facts.Primary;
import pgreplica.node.facts.SwitchoverTarget;
import pgreplica.node.facts.Texts;
import pgreplica.node.leader.RequiredWalChange;
import pgreplica.node.message.Action;
import pgreplica.node.message.Format;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.state.Leaving;
import pgreplica.node.state.Leaving.AwaitingReplay;
import pgreplica.node.state.Leaving.Cause;
import pgreplica.node.state.Leaving.Checkpointing;
import pgreplica.node.state.Leaving.HandingOver;
import pgreplica.node.state.Stage;
import pgreplica.node.state.Turn;

/**
 * The first step of a planned handover does, while clients still write, what they would otherwise wait for: a
 * checkpoint shortens that of the shutdown, and the standbys that the next primary needs replay what they have
 * received.
 */
public final class Preparation {
    /** During a longer checkpoint clients may have changed enough for another long one. */
    private static final long SHORT_CHECKPOINT_MILLIS = 300;

    private Preparation() {}

    static void begin(Turn turn, Cause cause, NodeId target) {
        Stages.begin(turn, cause, target, new Checkpointing(turn.now, Long.MAX_VALUE));
        if (ails(turn)) {
            advance(turn);
            return;
        }
        if (cause != Cause.OTHER_SITE) LoginTrial.begin(turn, target);
        turn.act(new Action.Checkpoint());
        LastPosition.noteSoFar(turn);
        for (var node : awaited(turn, target)) askToCatchUp(turn, node);
    }

    private static void askToCatchUp(Turn turn, NodeId node) {
        if (turn.peer(node).format() >= Format.SECOND) turn.send(node, new PeerMessage.CatchUp());
    }

    /** The leader repeats its request with each status from here, so it lapses soon after the preparation. */
    public static void catchUp(Turn turn, NodeId from) {
        if (!turn.leaderNode().equals(Optional.of(from))) return;
        turn.act(new Action.HurryReplay(turn.now + 2L * turn.settings.electionTimeoutMillis()));
    }

    /** Another checkpoint follows as long as they are long, and get shorter. */
    public static void checkpointed(Turn turn) {
        if (!(turn.leaving instanceof HandingOver handover && handover.step() instanceof Checkpointing last)) return;
        long took = turn.now - last.askedAtMillis();
        boolean again = took > SHORT_CHECKPOINT_MILLIS && took + Division.quotient(took, 2) < last.formerTookMillis();
        Leaving.Step next = again ? new Checkpointing(turn.now, took) : new AwaitingReplay(Long.MAX_VALUE);
        Stages.enter(turn, handover.at(next, handover.sinceMillis()));
        if (again) turn.act(new Action.Checkpoint());
    }

    static void advance(Turn turn) {
        if (!(turn.leaving instanceof HandingOver handover) || !handover.stage().prepares()) return;
        var awaited = awaited(turn, handover.target());
        for (var node : awaited) {
            if (turn.peer(node).heardAtMillis() == turn.now) askToCatchUp(turn, node);
        }
        boolean checkpoints = handover.stage() == Stage.CHECKPOINTING;
        if (!awaited.isEmpty() && canWait(turn) && (!checkpoints || Stages.isOverdue(turn, handover))) {
            awaitReplay(turn, handover, awaited);
            return;
        }
        boolean logsIn = LoginTrial.runs(turn) && !RequiredWalChange.isLossAccepted(turn);
        if ((checkpoints || logsIn || !awaited.isEmpty()) && !ails(turn)) {
            if (!Stages.isOverdue(turn, handover)) return;
            turn.log((checkpoints ? "the checkpoint here"
                    : logsIn ? "the trial login" : "replay on " + Texts.list(awaited))
                    + " takes long; the switchover goes on, and writes may pause for longer than usual");
        }
        if (!ails(turn)) LastPosition.noteSoFar(turn);
        boolean unhealthy = ails(turn) && !Stages.goesToOtherSite(turn);
        Drain.begin(turn, unhealthy ? handover.with(Cause.ILL_HEALTH, handover.otherwise()) : handover);
    }

    /**
     * Whether the primary may as well stay: it is healthy, is not being stopped, and nobody insists on the handover.
     */
    private static boolean canWait(Turn turn) {
        return !ails(turn) && !turn.leaving.stopWaits() && !RequiredWalChange.isLossAccepted(turn);
    }

    /** Clients write for as long as the lag shrinks. If it does not, they are spared the pause. */
    private static void awaitReplay(Turn turn, HandingOver handover, List<NodeId> awaited) {
        long bytes = 0;
        for (var node : awaited) {
            var status = turn.peer(node).status().get();
            bytes += status.flushed().bytesAfter(status.replayed());
        }
        if (!(handover.step() instanceof AwaitingReplay(var least)) || bytes < least) {
            Stages.getOn(turn, handover, new AwaitingReplay(bytes));
        } else if (Stages.isOverdue(turn, handover)) {
            Stages.stay(turn, "replay on " + Texts.list(awaited) + " lags by " + (bytes >> 20)
                    + " MB and does not catch up", " when members() shows less in replay_lag_bytes");
        }
    }

    /**
     * A request does not expire while its handover waits for replay. A node that has passed it on knows that only from
     * the statuses: the primary takes writes and yet gives a reason, and a standby replays late.
     */
    public static void prolongRequests(Turn turn) {
        if (Primary.takingWrites(turn).filter(node -> !OwnStatus.of(turn, node).reason().isEmpty()).isEmpty()) return;
        boolean late = SwitchoverTarget.replaysLate(turn, OwnStatus.status(turn));
        for (var node : turn.peers.keySet()) late |= streams(turn, node) && replaysLate(turn, node);
        for (var key : turn.requests.keySet()) {
            var request = turn.requests.get(key);
            if (late && request.handsOver() && request.refusal().isEmpty())
                Requests.keep(turn, key, request.renewed(turn.now));
        }
    }

    /** A server that ails may never end a checkpoint. It hands over without one, and ends afterwards. */
    private static boolean ails(Turn turn) {
        return turn.observed.flags().ails();
    }

    /**
     * The standbys whose replay lag clients would wait for: the target, and the members of the sync set if too few of
     * them could confirm its commits. A standby confirms nothing before it has replayed up to the fork.
     */
    private static List<NodeId> awaited(Turn turn, NodeId target) {
        var late = new ArrayList<NodeId>();
        int missing = turn.cluster.sync().standbys();
        for (var member : turn.cluster.sync().members()) {
            var node = member.node();
            if (node.equals(target) || !streams(turn, node)) continue;
            if (replaysLate(turn, node)) late.add(node);
            else missing--;
        }
        if (missing <= 0) late.clear();
        if (Stages.goesToOtherSite(turn)) return List.of();
        if ((canWait(turn) || streams(turn, target)) && replaysLate(turn, target)) late.add(target);
        return late;
    }

    private static boolean streams(Turn turn, NodeId node) {
        var peer = turn.peer(node);
        return peer.isFresh(turn.now, turn.settings.electionTimeoutMillis()) && peer.status().get().streaming();
    }

    private static boolean replaysLate(Turn turn, NodeId node) {
        return turn.peer(node).status().filter(status -> SwitchoverTarget.replaysLate(turn, status)).isPresent();
    }
}
