package pgreplica.node.handover;

import java.util.Optional;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.cluster.ClusterCommand;
import pgreplica.cluster.SyncSet;
import pgreplica.failover.Rule;
import pgreplica.node.consensus.Consensus;
import pgreplica.node.consensus.OwnWal;
import pgreplica.node.consensus.Requests;
import pgreplica.node.facts.Candidates;
import pgreplica.node.facts.Candidates.Obstacle;
import pgreplica.node.facts.Candidates.Purpose;
import pgreplica.node.facts.Collations;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.Names;
import pgreplica.node.facts.NextQuorum;
import pgreplica.node.facts.Primary;
import pgreplica.node.facts.SwitchoverTarget;
import pgreplica.node.leader.Leading;
import pgreplica.node.leader.RequiredWalChange;
import pgreplica.node.message.Action;
import pgreplica.node.message.Request;
import pgreplica.node.state.Leaving.Cause;
import pgreplica.node.state.Leaving.HandingOver;
import pgreplica.node.state.Leaving.Sending;
import pgreplica.node.state.Turn;
import pgreplica.node.state.Waiting;
import pgreplica.raft.Input;

/** A primary that runs hands over: because an operator requests it, or because it is not healthy (rule 27). */
public final class Switchover {
    /** A target that has all acknowledged commits gets this long for the WAL that was written after them. */
    private static final long CLEAN_WITHIN_MILLIS = 200;

    private Switchover() {}

    public static void advance(Turn turn) {
        giveUpReports(turn);
        LastPosition.takeBack(turn);
        leaveWithPriorityZero(turn);
        UnreachablePrimary.beginIfDue(turn);
        dropUnfitTarget(turn);
        Preparation.advance(turn);
        Drain.endIfDue(turn);
        leave(turn);
        Shutdown.advance(turn);
        if (turn.mandate().allowsAnyLoss() && !isLossAskedFor(turn)) Leading.allowLoss(turn, false);
    }

    /** Begins a handover. Returns why it cannot begin now; empty if it has begun. */
    public static Optional<String> begin(Turn turn, Waiting request) {
        boolean anybody = request.asked() instanceof Request.Failover;
        if (!Primary.servesHere(turn) && anybody && request.lossAllowed()) return allowLoss(turn);
        var obstacle = obstacle(turn, request);
        if (obstacle.isPresent()) return obstacle;
        var target = anybody ? SwitchoverTarget.best(turn) : request.target();
        turn.log(request.asked().name() + " on request: switching over to " + target.get());
        // A primary that fails its health check may not be able to end its transactions.
        if (request.isAutomatic()) beginAtOnce(turn, target.get());
        else Preparation.begin(turn, Cause.REQUEST, target.get(), anybody);
        return Optional.empty();
    }

    /** An unhealthy primary refuses writes from now on, and the target gets the WAL that it lacks. */
    public static void beginAtOnce(Turn turn, NodeId target) {
        if (Stages.mayBegin(turn)) Stages.begin(turn, Cause.ILL_HEALTH, target, Sending.holding(0));
    }

    /** A node with priority 0 was promoted only so that another one could be rewound or cloned from it. */
    private static void leaveWithPriorityZero(Turn turn) {
        if (turn.settings.priority() > 0 || Primary.obstacleToWrites(turn) != Primary.Obstacle.PRIORITY_ZERO) return;
        var target = SwitchoverTarget.best(turn);
        if (target.isEmpty() || !Stages.mayBegin(turn) || turn.syncing.target().isPresent()) return;
        turn.log("the priority here is 0: switching over to " + target.get());
        Preparation.begin(turn, Cause.REQUEST, target.get(), false);
    }

    /** Why a handover could not begin now; empty if it could. */
    public static Optional<String> obstacle(Turn turn, Waiting request) {
        if (turn.handover().isPresent())
            return Optional.of("a switchover to " + turn.handover().get().target() + " runs");
        if (!Stages.mayBegin(turn)) return Optional.of(turn.self() + " shuts down");
        if (!Primary.servesHere(turn)) {
            return Optional
                    .of("no primary serves on the leader, so there is no switchover to make; see pg_replica.status()"
                            + (turn.cluster.paused()
                                    ? "; failover is paused, and pg_replica.resume() lets another node take over"
                                    : ""));
        }
        if (request.isAutomatic() && turn.cluster.paused()) return Optional.of("automatic failover is paused");
        if (wouldStayDown(turn, request)) {
            return Optional.of(
                    turn.self() + " would not come back as a standby: " + turn.restarts.server(turn.self()).obstacle()
                            + "; fix that, or stop the server, which switches over as well");
        }
        if (request.asked() instanceof Request.Failover) {
            return SwitchoverTarget.best(turn).isPresent() ? Optional.empty()
                    : Optional.of("no standby can take over: none streams from the primary and may be primary"
                            + SwitchoverTarget.stalled(turn) + Collations.heldBack(turn)
                            + "; pg_replica.check() on each standby says what to repair, such as a closed port here");
        }
        return cannotTakeOver(turn, request.target().get()).or(() -> request.lossAllowed() ? Optional.empty()
                : SwitchoverTarget.leavesSlotsBehind(turn, request.target().get()));
    }

    static Optional<String> cannotTakeOver(Turn turn, NodeId target) {
        return SwitchoverTarget.obstacle(turn, target).map(why -> target + " cannot take over: " + why);
    }

    /**
     * A target may refuse the trial login, be told to stop, stall or die after it was chosen. Unless the operator has
     * named it, the next best is tried. A primary that is being stopped cannot stay, so it keeps the last one.
     */
    private static void dropUnfitTarget(Turn turn) {
        if (!(turn.leaving instanceof HandingOver handover) || Stages.isOutOfHand(turn)) return;
        if (handover.cause() == Cause.ILL_HEALTH || handover.cause() == Cause.OTHER_SITE) return;
        var target = handover.target();
        boolean prepares = handover.stage().prepares();
        // Targets that were tried would be forgotten during a slow login, and be chosen again.
        if (prepares) Leading.noteTried(turn, target);
        boolean barred = turn.peer(target).status().filter(status -> status.priority() == 0).isPresent();
        boolean gone = prepares && !turn.peer(target).connected();
        boolean stalled = prepares && Candidates.other(turn, Purpose.PLANNED, target).obstacle() == Obstacle.STALLED;
        var obstacle = barred || gone || stalled ? cannotTakeOver(turn, target)
                : LoginTrial.obstacle(turn, target)
                        .filter(_ -> handover.cause() != Cause.UNREACHABLE && !RequiredWalChange.isLossAccepted(turn));
        if (obstacle.isEmpty() && mustKeepSlots(turn, handover))
            obstacle = SwitchoverTarget.leavesSlotsBehind(turn, target);
        if (obstacle.isEmpty()) return;
        var next = SwitchoverTarget.best(turn);
        if (prepares && next.isPresent() && !isNamed(turn, target)) {
            turn.log(obstacle.get() + "; switching over to " + next.get());
            Stages.enter(turn, handover.to(next.get(), handover.stopWaits() ? handover.sinceMillis() : turn.now));
            LoginTrial.begin(turn, next.get());
        } else if (!handover.stopWaits()) {
            Stages.stay(turn, obstacle.get(), " when that is fixed");
        }
    }

    /** A slot may be made while the handover is prepared. */
    private static boolean mustKeepSlots(Turn turn, HandingOver handover) {
        boolean must = handover.cause() == Cause.RESTART;
        for (var request : turn.requests.values())
            must |= request.handsOver() && request.target().isPresent() && request.refusal().isEmpty()
                    && !request.lossAllowed();
        return must && !handover.stopWaits();
    }

    private static boolean isNamed(Turn turn, NodeId target) {
        for (var request : turn.requests.values()) {
            if (request.handsOver() && request.target().equals(Optional.of(target))) return true;
        }
        return false;
    }

    /** A former primary restarts, with its files as they are. That is no reason to keep one that does not work. */
    private static boolean wouldStayDown(Turn turn, Waiting request) {
        boolean isUrgent = request.isAutomatic() || request.lossAllowed() || turn.observed.flags().ails();
        return !isUrgent && turn.restarts.wouldNotStart();
    }

    /** The way out when nodes that may hold acknowledged commits do not come back (B7). */
    private static Optional<String> allowLoss(Turn turn) {
        if (turn.leadership.rule() == 0) return Optional.of("this leader has not looked at the cluster yet");
        if (turn.leadership.rule() == Rule.COULD_NOT_COMMIT && !NextQuorum.awaitsReturningPrimary(turn))
            return Optional.of("allow_loss does not help: " + turn.leadership.ruleText());
        turn.log(Action.Level.WARNING, "an operator allows that acknowledged commits are lost; rule "
                + turn.leadership.rule() + " stood against a promotion: " + turn.leadership.ruleText());
        Leading.allowLoss(turn, true);
        return Optional.empty();
    }

    /**
     * Empties the sync set if missing reports block a promotion and an operator allows the loss. This goes into the
     * Raft log, because another node may be the one that is promoted.
     */
    private static void giveUpReports(Turn turn) {
        boolean settled = turn.raft.lastPosition().index() == turn.raft.commitIndex();
        if (!turn.mandate().allowsAnyLoss() || !turn.raft.isLeader() || turn.leadership.rule() != Rule.REPORTS_MISSING
                || !settled)
            return;
        Consensus.propose(turn, new ClusterCommand.SetSync(SyncSet.NONE));
    }

    /** A loss is allowed only as long as the request that allows it waits for its answer. */
    private static boolean isLossAskedFor(Turn turn) {
        for (var request : turn.requests.values()) {
            if (request.lossAllowed()) return true;
        }
        return false;
    }

    /**
     * Writes are refused after the drain; the target gets what is missing, for a bounded moment. Then the lease is
     * given up for good in this term (A6): a refusal of writes can be taken back, a release cannot.
     */
    private static void leave(Turn turn) {
        if (!(turn.leaving instanceof HandingOver leaving && leaving.step() instanceof Sending begun)) return;
        if (!turn.raft.isLeader() || turn.raft.released() || turn.raft.handover().isPresent()) return;
        var sending = noteWritten(turn, leaving, begun);
        var written = sending.written();
        var target = leaving.target();
        if (leaving.cause() == Cause.UNREACHABLE) {
            UnreachablePrimary.leave(turn, target, written);
            return;
        }
        // An unhealthy primary may hand over to a standby that lacks WAL, which the entry would keep from serving.
        boolean losesNothing = leaving.cause() != Cause.ILL_HEALTH || leaving.stopWaits();
        boolean awaitsEntry = losesNothing && LastPosition.note(turn, written);
        if (leaving.cause() == Cause.OTHER_SITE) {
            OtherSite.leave(turn, leaving, written);
            return;
        }
        var voter = Membership.voterOf(turn, target);
        var confirmed = confirmed(turn, target);
        var missing = confirmed.map(position -> missingBytes(written, position));
        boolean whole = missing.equals(Optional.of(0L));
        if (!whole && confirmed.isPresent()) goOnSending(turn, sending, confirmed.get());
        long since = turn.now - turn.handover().get().sinceMillis();
        boolean waited = since >= turn.settings.electionTimeoutMillis();
        // WAL written after the fence closed was never acknowledged, but if the target lacks it, this node is rewound.
        boolean clean = whole && missingBytes(turn.observed.replayed(), confirmed.get()) == 0;
        boolean allThereWillBe = isAllThereWillBe(turn, confirmed);
        boolean enough = clean || allThereWillBe || whole && since >= CLEAN_WITHIN_MILLIS
                || waited && mayLose(turn, losesNothing, missing);
        if (Stages.isOverdue(turn, turn.leaving)) {
            if (voter.isEmpty()) {
                Stages.stay(turn, target + " is no voter any more", "");
            } else if (enough) {
                Stages.stay(turn, awaitsEntry ? "no majority has stored where the WAL ends"
                        : target + " does not take leadership", "");
            } else {
                Stages.stay(turn, target + (missing.isEmpty() ? " does not stream any more"
                        : " still lacks " + missing.get() + " bytes of WAL"),
                        "; failover(allow_loss => true) does without it");
            }
        } else if (voter.isPresent() && enough) {
            if (awaitsEntry) return;
            boolean shutsDown = whole && leaving.cause() != Cause.ILL_HEALTH;
            // A shutdown cannot be taken back, so it waits until nothing else keeps the target from leading.
            if (shutsDown && !turn.raft.hasWholeLog(voter.get())) return;
            tellOfHandover(turn, target, whole, !whole && allThereWillBe);
            SwitchoverTarget.slotsAtStake(turn, target)
                    .ifPresent(lacks -> turn.log(Action.Level.WARNING, "slots are lost by this handover: " + lacks));
            if (shutsDown) Shutdown.begin(turn, nameOf(turn, target));
            else Consensus.feed(turn, new Input.Transfer(voter.get(), true));
        } else if (turn.observedAnew() || since == 0) {
            OwnWal.flushWal(turn);
        }
    }

    /** A server that stops cannot go on as the primary, so its time limits count from the target's last progress. */
    private static void goOnSending(Turn turn, Sending sent, Lsn confirmed) {
        if (!turn.leaving.stopWaits() || !confirmed.isAfter(sent.confirmed())) return;
        Stages.getOn(turn, turn.handover().get(), new Sending(sent.holdsUntilMillis(), sent.written(), confirmed));
    }

    /**
     * Answers the requests for a handover. If the target may lack commits, a request that does not allow a loss fails
     * (P4): one that came while another handover was under way, and, if the disk keeps WAL back, also the one that
     * began it.
     */
    private static void tellOfHandover(Turn turn, NodeId target, boolean whole, boolean keptBack) {
        for (var key : turn.requests.keySet()) {
            var request = turn.requests.get(key);
            if (!request.handsOver()) continue;
            if (request.target().isPresent() && !request.target().get().equals(target)) {
                Requests.answer(turn, key, false, "a switchover to " + target + " runs; ask again when it has ended");
                continue;
            }
            boolean heeded = request.refusal().isEmpty() && !keptBack;
            boolean ok = whole || heeded || request.lossAllowed();
            if (ok) {
                grant(turn, key, target);
            } else {
                Requests.answer(turn, key, false, target + " becomes the primary, and may lack acknowledged commits: "
                        + "what ails this primary, or another request, wants that at once");
            }
        }
    }

    /** A client of this server cannot wait for the new primary, because the restart here ends its session. */
    private static void grant(Turn turn, long key, NodeId target) {
        if (turn.restarts.isTurnOf(turn.self())) {
            Requests.answer(turn, key, true, Requests.accepted(target) + ", and " + turn.self() + " restarts");
        } else if (turn.requests.get(key).origin().isPresent()) {
            Requests.grant(turn, key, target);
        } else {
            Requests.answer(turn, key, true, Requests.accepted(target) + " in a moment; "
                    + turn.self() + " restarts as a standby, which ends its sessions");
        }
    }

    /**
     * Whether the handover may go on although the target lacks WAL. On request it may only if every request allows a
     * loss (P4), and for a stop never. An unhealthy primary checks {@code max_failover_lag} itself, because its
     * successor does not.
     */
    private static boolean mayLose(Turn turn, boolean losesNothing, Optional<Long> missing) {
        boolean atAnyPrice = false;
        for (var request : turn.requests.values()) {
            if (!request.handsOver() || !request.refusal().isEmpty()) continue;
            if (!request.lossAllowed()) return false;
            atAnyPrice = true;
        }
        if (losesNothing) return atAnyPrice;
        long most = turn.settings.maxFailoverLagBytes();
        boolean little = most < 0 || turn.cluster.sync().waits() || missing.isPresent() && missing.get() <= most;
        return atAnyPrice || little;
    }

    /** When the next time limit of the handover ends. {@link #leave} has two before that of its stage. */
    public static long dueMillis(Turn turn) {
        if (!(turn.leaving instanceof HandingOver handover)) return Long.MAX_VALUE;
        for (long patience : new long[] {CLEAN_WITHIN_MILLIS, turn.settings.electionTimeoutMillis()}) {
            long due = handover.sinceMillis() + patience;
            if (handover.step() instanceof Sending && due > turn.now) return due;
        }
        return Stages.isOverdue(turn, handover) ? Long.MAX_VALUE : Stages.dueMillis(turn, handover);
    }

    /**
     * Notes where the written WAL ends, from an observation taken after the fence closed: an earlier one may lack
     * acknowledged commits. WAL that no session waits for ({@code synchronous_commit = off}) is included.
     */
    private static Sending noteWritten(Turn turn, HandingOver leaving, Sending sending) {
        if (!turn.fence.closedSeen() || sending.written().isAfter(Lsn.ZERO)) return sending;
        var noted = new Sending(sending.holdsUntilMillis(), turn.observed.replayed(), sending.confirmed());
        Stages.enter(turn, leaving.at(noted, leaving.sinceMillis()));
        return noted;
    }

    /**
     * Whether the target has all WAL that it can get. A disk that takes no writes keeps back what is written and not
     * flushed, even if that was acknowledged ({@code synchronous_commit = off}).
     */
    private static boolean isAllThereWillBe(Turn turn, Optional<Lsn> confirmed) {
        return turn.observed.flags().probeFailed() && confirmed.isPresent()
                && missingBytes(turn.observed.flushed(), confirmed.get()) == 0;
    }

    /** The position that the target has flushed; empty if it does not stream, or the fence was not seen closed yet. */
    private static Optional<Lsn> confirmed(Turn turn, NodeId target) {
        var status = turn.peer(target).status();
        if (!turn.fence.closedSeen() || status.isEmpty()) return Optional.empty();
        var name = nameOf(turn, target);
        for (var receiver : turn.observed.receivers()) {
            if (receiver.applicationName().equals(name)) return Optional.of(receiver.flushed());
        }
        return Optional.empty();
    }

    private static String nameOf(Turn turn, NodeId target) {
        return Names.replication(target, turn.peer(target).status().get().incarnation(), turn.observed.timeline());
    }

    private static long missingBytes(Lsn written, Lsn confirmed) {
        return Math.max(0, written.bytesAfter(confirmed));
    }
}
