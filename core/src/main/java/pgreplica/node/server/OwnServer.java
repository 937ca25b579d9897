package pgreplica.node.server;

import java.util.Optional;
import java.util.SortedSet;
import java.util.TreeSet;
import pgreplica.base.Division;
import pgreplica.base.Invariant;
import pgreplica.base.NodeId;
import pgreplica.base.SharedNumbers.Failure;
import pgreplica.base.Term;
import pgreplica.base.Timeline;
import pgreplica.cluster.Ancestry;
import pgreplica.cluster.Following;
import pgreplica.cluster.Founding;
import pgreplica.instance.CloneMethod;
import pgreplica.instance.DataCondition;
import pgreplica.instance.DataIdentity;
import pgreplica.instance.InstanceRecord;
import pgreplica.instance.Observation;
import pgreplica.instance.Observation.Phase;
import pgreplica.instance.SyncReading;
import pgreplica.node.consensus.Consensus;
import pgreplica.node.consensus.Lease;
import pgreplica.node.consensus.Overloads;
import pgreplica.node.consensus.OwnWal;
import pgreplica.node.consensus.Peers;
import pgreplica.node.facts.Collations;
import pgreplica.node.facts.FollowedCluster;
import pgreplica.node.facts.Names;
import pgreplica.node.facts.OldData;
import pgreplica.node.facts.OwnData;
import pgreplica.node.facts.UnhealthyPrimary;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.PeerMessage.Directive;
import pgreplica.node.state.Leaving.Cause;
import pgreplica.node.state.PendingOperation;
import pgreplica.node.state.Turn;
import pgreplica.node.state.Watch;

/** This node's own Postgres: sealing it, letting it follow, giving it up when another node was appointed. */
public final class OwnServer {
    private OwnServer() {}

    public static void observe(Turn turn, Observation observation, Optional<SyncReading> sync) {
        var before = turn.observed;
        turn.observed = observation;
        SyncSetting.learn(turn, sync, before.isPrimary());
        Lease.noteObservation(turn);
        Peers.noteConfirmed(turn, before);
        long ailingSince = turn.server.ailingSinceMillis() == 0 ? turn.now : turn.server.ailingSinceMillis();
        turn.server = turn.server.observed(observation.endOfWalProven() || observation.isPrimary(),
                observation.flags().ails() || observation.flags().onlySessionsFail() ? ailingSince : 0);
        boolean getsOn = turn.operation.isPromotion() && observation.replayed().isAfter(before.replayed());
        if (getsOn) turn.operation = turn.operation.movedAt(turn.now);
        if (turn.operation.isPromotion() && observation.isPrimary()) {
            turn.log("promoted to timeline " + observation.timeline() + " in "
                    + (turn.now - turn.operation.sinceMillis()) + " ms");
            turn.operation = PendingOperation.NONE;
            hold(turn, "");
        }
        // A worker that died over a running primary comes back and campaigns at once, so that its death does not cost
        // the primary its place (B3).
        boolean firstLook = before.equals(Observation.NOTHING) && turn.raft.leader().isEmpty();
        if (firstLook && observation.isPrimaryOrRecoveringPrimary()) {
            Consensus.feed(turn, new pgreplica.raft.Input.Campaign());
        }
    }

    public static void writesSeen(Turn turn, Event.WritesSeen writes) {
        turn.server = turn.server.with(writes, turn.server.commits());
        if (turn.observed.isPrimary() && writes.diskLoaded()) Overloads.here(turn, 0);
    }

    public static void sealed(Turn turn, Term term, boolean closed, Observation observation) {
        observe(turn, observation, Optional.empty());
        if (!term.equals(turn.term())) return; // An answer to an older term's Seal; the newer one is on its way.
        OwnWal.sealed(turn, closed);
        if (closed) raiseFloor(turn);
        Consensus.grant(turn);
    }

    /**
     * Makes the reported position the floor, which the data may never fall below. It is stored before the report is
     * sent.
     */
    private static void raiseFloor(Turn turn) {
        var report = OwnData.report(turn);
        if (!report.isValid()) return;
        turn.remember(turn.instance.withFloor(report.timeline(), report.end()));
    }

    public static void taskDone(Turn turn, Event.Task task, boolean ok, String detail) {
        String who = turn.prepared.login().filter(_ -> task == Event.Task.LOGIN).map(it -> it.node() + " ").orElse("");
        if (!ok) turn.log(Action.Level.WARNING, failure(task) + ": " + who + detail);
        switch (task) {
            case PROMOTE -> {} // Tried again when it is overdue, so that a lasting failure does not flood the log.
            case RESTART -> {
                if (!ok) turn.operation = PendingOperation.NONE;
            }
            case SLOTS -> {
                if (!ok) SlotsOfNodes.failed(turn);
            }
            case SHUTDOWN -> {} // The handover goes on either way.
            case LOGIN -> {} // That standby is passed over.
            case START_TRIAL -> {} // Its verdict is an event of its own.
            case CHECKPOINT, IDENTITY, SYNC -> {} // Asked again after a while, as long as it is not seen to be so.
        }
    }

    private static String failure(Event.Task task) {
        return switch (task) {
            case PROMOTE -> "promotion failed";
            case RESTART -> "restart in place failed";
            case CHECKPOINT -> "checkpoint failed";
            case SLOTS -> "replication slots could not be brought into order";
            case IDENTITY -> "the data directory's identity could not be written";
            case SYNC -> "synchronous_standby_names could not be set";
            case SHUTDOWN -> "the last WAL did not reach the next primary";
            case LOGIN -> "a trial login failed";
            case START_TRIAL -> "the trial of the next start failed";
        };
    }

    public static void workProgress(Turn turn, Event.Work work, String phase, long doneBytes, long totalBytes) {
        String text = (work == Event.Work.REWIND ? "rewind: " : "clone: ") + phase
                + (totalBytes > 0 ? ", " + doneBytes + " of " + totalBytes + " bytes ("
                        + Division.quotient(doneBytes * 100, totalBytes) + " %)" : "");
        turn.operation = PendingOperation.work(work, text, turn.now);
    }

    public static void reconcile(Turn turn) {
        boolean asked = turn.gate.requested().isPresent() && turn.gate.requested().get().equals(turn.term());
        // A gate that could not be closed in time is asked again: its node's reports are void until it is.
        boolean left = turn.gate.following().isAfter(Timeline.NONE) && turn.cluster.removed().contains(turn.self())
                || FollowedCluster.hasWrongUpstream(turn);
        if (!turn.raft.sealsLast() && (!asked || turn.gate.stuck() || left)) OwnWal.seal(turn);
        if (!turn.server.seen() || turn.settings.beforeStart()) return;
        giveUpOverdueOperation(turn);
        adoptFoundingData(turn);
        finishWork(turn);
        giveUpIfDeposed(turn);
        noteFloor(turn);
        // When all storage has paused, a standby's disk may only be the first to answer again.
        boolean hangs = turn.observed.flags().probeFailed() && turn.server.writes().diskWaits();
        if (hangs && UnhealthyPrimary.heir(turn).isEmpty()) turn.server = turn.server.observed(false, turn.now);
    }

    /** Once a second: data that later ends before this position was exchanged for older data (A9). */
    private static void noteFloor(Turn turn) {
        var told = turn.server.told();
        if (turn.now - told.floorAtMillis() < turn.settings.electionTimeoutMillis()) return;
        var position = turn.observed.isPrimary() ? turn.observed.flushed() : turn.observed.replayed();
        if (position.equals(told.floor()) || OwnData.condition(turn) != DataCondition.OURS) return;
        turn.server = turn.server.with(new Watch.Told(position, turn.now, told.identity(), told.collation()));
        turn.act(new Action.NoteFloor(turn.instance.identity(), turn.observed.timeline(), position));
    }

    /** An overdue restart is forgotten, so that it is asked for again. */
    private static void giveUpOverdueOperation(Turn turn) {
        if (turn.operation.isPromotion() && turn.leaderChanged()) turn.operation = turn.operation.ledSince(turn.now);
        long waited = turn.now - turn.operation.sinceMillis();
        if (turn.operation.restarting() && waited > turn.settings.electionTimeoutMillis() * 60L) {
            turn.operation = PendingOperation.NONE;
        } else if (new Attempt(turn).needsRestart()) {
            restart(turn, true, "its promotion to timeline " + turn.operation.promotingTo() + " did not end");
        }
    }

    public static void replayStopped(Turn turn, Event.ReplayStopped stop) {
        var attempt = new Attempt(turn);
        boolean causeIsUnknown = stop.kind() == Failure.REPLAY || stop.kind() == Failure.PROMOTION;
        if (attempt.needsRestart(stop)) {
            restart(turn, stop.kind() != Failure.LOW_SETTING, stop.why());
        } else if (attempt.isOver(stop)) {
            turn.act(new Action.ForgetFailure());
        } else if (causeIsUnknown && !stop.restarted() && stop.waitedMillis() == 0) {
            turn.log("the server tries again in " + Division.quotient(Attempt.pauseMillis(stop), 1000) + " s");
        }
    }

    /** The founding primary's data becomes the cluster's; every other node's is cloned from it. */
    private static void adoptFoundingData(Turn turn) {
        if (!turn.isMember() || !turn.cluster.appointments().isEmpty() || FollowedCluster.isFollowed(turn)) return;
        var founding = turn.cluster.founding().get();
        boolean mine = founding.primary().equals(turn.self())
                && founding.systemIdentifier() == turn.observed.systemIdentifier()
                && founding.timeline().equals(turn.observed.timeline());
        if (!mine) return;
        var told = turn.server.told();
        // After force_new_cluster() the data has an identity already, but that of the former cluster.
        if (!turn.instance.identity().clusterId().equals(founding.clusterId())) {
            turn.remember(turn.instance.withIdentity(new DataIdentity(founding.clusterId(), turn.drawn()))
                    .explaining(only(founding.timeline())));
            turn.act(new Action.WriteIdentity(turn.instance.identity()));
        } else if (!turn.observed.identity().clusterId().equals(founding.clusterId()) && !told.identity()) {
            // The state directory was written and the data directory was not: a crash came between the two.
            turn.server = turn.server.with(new Watch.Told(told.floor(), told.floorAtMillis(), true, told.collation()));
            turn.act(new Action.WriteIdentity(turn.instance.identity()));
        }
    }

    private static void finishWork(Turn turn) {
        if (!turn.instance.working() || turn.operation.restarting() || !OwnData.isReadable(turn)) return;
        // If the host sees no unfinished job, the job is done or was never begun.
        if (turn.observed.flags().workUnfinished()) return;
        var timeline = turn.observed.timeline();
        var settled = turn.instance.settled(turn.observed.identity());
        boolean replaced = turn.observed.identity().equals(turn.instance.identity());
        if (replaced && !settled.explained().contains(timeline)) {
            // The source was lost during the job, and the data is from the next primary: no deposed one admits a copy
            // (B18).
            if (!turn.knowsWhatWasDecided()) return;
            boolean later = turn.cluster.appointmentOf(timeline).isPresent()
                    || OwnData.isOnTimelineOfFollowedCluster(turn);
            if (later) settled = settled.explaining(only(timeline));
        }
        turn.remember(settled);
    }

    private static SortedSet<Timeline> only(Timeline timeline) {
        var set = new TreeSet<Timeline>();
        set.add(timeline);
        return set;
    }

    /** A running primary whose place was given to another, or which nobody appointed, stops at once. */
    private static void giveUpIfDeposed(Turn turn) {
        if (!turn.observed.isPrimary() || turn.operation.restarting() || !turn.isMember()) return;
        var timeline = turn.observed.timeline();
        // Promoted by hand, but behind a closed fence: it took no writes, so its data is unexplained, and is cloned.
        var data = OwnData.condition(turn);
        boolean notOurs = data == DataCondition.UNCLAIMED || data == DataCondition.UNEXPLAINED;
        if (notOurs && OwnData.wasPromotedByHand(turn)) turn.remember(InstanceRecord.EMPTY);
        var latest = turn.cluster.latest();
        boolean superseded = latest.isPresent() && latest.get().timeline().isAfter(timeline);
        boolean never = latest.isPresent() && !superseded && !turn.cluster.isAppointed(turn.self(), timeline)
                && turn.knowsWhatWasDecided();
        if (FollowedCluster.isFollowed(turn)) {
            // A planned switchover between sites ends with a clean shutdown, if the server is fit for one.
            boolean planned = turn.raft.isLeader() && !turn.observed.flags().ails()
                    && turn.handover().filter(begun -> begun.cause() == Cause.OTHER_SITE).isPresent();
            if (!planned) restart(turn, true, "the cluster follows another one");
        } else if (superseded) {
            restart(turn, true, latest.get().node() + " takes over on timeline " + latest.get().timeline()
                    + ", and this node was the primary on timeline " + timeline);
        } else if (never) {
            restart(turn, true, "Postgres was promoted to timeline " + timeline + " without being elected");
        } else if (turn.cluster.following() == Following.ENDS && turn.knowsWhatWasDecided()) {
            restart(turn, true,
                    "an operator called promote_cluster(), and the next primary needs a timeline of its own");
        }
    }

    public static void restart(Turn turn, boolean immediate, String why) {
        turn.log((turn.leaving.stopWaits() ? "stopping PostgreSQL: " : "restarting as a standby: ") + why);
        Lease.close(turn, why);
        turn.operation = PendingOperation.restart(Event.Work.NONE, turn.now);
        turn.act(Action.Restart.of(immediate, why));
    }

    public static void promote(Turn turn, Timeline timeline) {
        Invariant.check(turn.raft.isLeader() && turn.cluster.isAppointed(turn.self(), timeline),
                "only a leader is promoted, and to a timeline whose reservation is committed (A3)");
        turn.remember(turn.instance.explaining(only(timeline)));
        long moved = turn.operation.promotingTo().equals(timeline) ? turn.operation.movedMillis() : turn.now;
        turn.operation = PendingOperation.promotion(timeline, turn.now).movedAt(moved);
        turn.act(new Action.Promote(timeline));
    }

    /**
     * Obeys the leader's instruction for this node's data, only in the leader's own term and after sealing in it (A1,
     * A7).
     */
    public static void obey(Turn turn, NodeId leader, Term term, Directive directive) {
        boolean current = term.equals(turn.term()) && turn.leaderNode().isPresent()
                && turn.leaderNode().get().equals(leader);
        boolean free = turn.server.seen() && !turn.settings.beforeStart() && !turn.operation.restarting()
                && !turn.operation.isPromotion();
        if (!current || !free || turn.gate.sealed().isEmpty()) return;
        switch (directive) {
            case Directive.Hold(var why) -> hold(turn, why);
            case Directive.Follow(var upstream, var timeline, var ancestry) ->
                follow(turn, upstream, timeline, ancestry);
            case Directive.Rewind(var source, _, var ancestry) -> {
                if (OwnData.condition(turn) != DataCondition.OURS) return;
                String why = "its WAL went past the point where timeline " + ancestry.steps().getLast().timeline()
                        + " began";
                // A primary only restarts: before it starts, it learns where to cut its WAL, and mostly needs no
                // rewind.
                if (turn.observed.isPrimary()) restart(turn, true, why);
                else replaceData(turn, Event.Work.REWIND, source, Optional.empty(), ancestry, why, CloneMethod.BESIDE);
            }
            case Directive.Clone(var source, var timeline, var ancestry, var why, var method) -> {
                boolean allowed = switch (OwnData.condition(turn)) {
                    case OURS, PRISTINE, UNEXPLAINED, RESTORED -> true;
                    // Its WAL cannot be read yet, or is gone, but the identity file says whose data it is.
                    case UNKNOWN ->
                        turn.observed.phase() == Phase.STARTING && turn.observed.identity().incarnation() != 0
                                && turn.observed.identity().equals(turn.instance.identity());
                    case STRANGER, UNCLAIMED, WORKING, WITNESS, REMOVED -> false;
                };
                if (!allowed) return;
                // A backup tool restores a standby without any WAL, so the server cannot begin its recovery.
                boolean lacksWal = turn.observed.flags().rebuiltStandby() && turn.observed.phase() == Phase.STARTING
                        && OwnData.condition(turn) == DataCondition.UNEXPLAINED;
                replaceData(turn, Event.Work.CLONE, source, CopySource.standby(turn, source, timeline), ancestry, why,
                        lacksWal ? CloneMethod.ARCHIVE_FIRST : method);
            }
        }
    }

    private static void follow(Turn turn, NodeId upstream, Timeline timeline, Ancestry ancestry) {
        hold(turn, "");
        if (turn.observed.isPrimary()) {
            restart(turn, true, upstream + " is the primary now, on timeline " + timeline);
            return;
        }
        if (turn.gate.isOpenTo(upstream, timeline, turn.term())) return;
        // The leader compared the same position; a second look costs nothing and a wrong one costs data (A1).
        var relation = ancestry.relationOf(turn.observed.timeline(), OwnData.end(turn));
        if (relation != Ancestry.Relation.PREFIX) return;
        var condition = OwnData.condition(turn);
        boolean rebuilt = condition == DataCondition.RESTORED && turn.observed.flags().rebuiltStandby()
                && turn.observed.systemIdentifier() == turn.cluster.founding().map(Founding::systemIdentifier)
                        .orElse(0L);
        if (rebuilt) disownData(turn); // Positions that this node has reported were those of other data (A9).
        if (rebuilt || condition == DataCondition.UNCLAIMED || condition == DataCondition.PRISTINE) {
            adopt(turn, upstream, ancestry); // The leader repeats the instruction for the new incarnation.
            return;
        }
        if (condition != DataCondition.OURS) return;
        var own = turn.observed;
        if (ancestry.contradicts(own.timeline(), own.parentTimeline(), own.fork())) {
            turn.log(Action.Level.WARNING, upstream + " has another timeline " + own.timeline() + " than this node");
            turn.remember(InstanceRecord.EMPTY); // The data is unexplained now, so it is cloned (B21).
            return;
        }

        openGate(turn, upstream, timeline, ancestry);
        turn.log("following " + upstream + " on timeline " + timeline);
        stream(turn, upstream, timeline);
    }

    /** This does not count as having followed the primary of that timeline (B22). */
    public static void streamFromStandby(Turn turn, NodeId standby, Timeline timeline, Ancestry ancestry) {
        turn.remember(turn.instance.explaining(ancestry.timelines()));
        OwnWal.openTo(turn, standby, timeline);
        stream(turn, standby, timeline);
    }

    private static void stream(Turn turn, NodeId upstream, Timeline timeline) {
        turn.act(new Action.Follow(upstream, timeline, turn.term(),
                Names.replication(turn.self(), turn.instance.identity().incarnation(), timeline),
                Names.slot(turn.self())));
    }

    public static void openGate(Turn turn, NodeId upstream, Timeline timeline, Ancestry ancestry) {
        turn.remember(turn.instance.explaining(ancestry.timelines()));
        turn.server = turn.server.following(timeline);
        turn.act(OldData.memory(turn));
        OwnWal.openTo(turn, upstream, timeline);
    }

    /** Nothing explains the data here any more, so it is cloned. */
    public static void disownData(Turn turn) {
        turn.remember(InstanceRecord.EMPTY);
    }

    /** The node stays as it is, for this reason; empty: for none. */
    public static void hold(Turn turn, String why) {
        turn.server = turn.server.hindered(why, turn.server.streamFailure());
    }

    public static void streamFailed(Turn turn, String why) {
        turn.server = turn.server.hindered(turn.server.hold(), why);
    }

    public static void zoneConfigured(Turn turn, String zone) {
        turn.server = turn.server.inZone(zone);
    }

    public static void failoverSlotsSeen(Turn turn, int count) {
        turn.server = turn.server.withFailoverSlots(count);
    }

    /** The leader has found all WAL of this node on its own server, so the data is kept, as a new incarnation. */
    private static void adopt(Turn turn, NodeId upstream, Ancestry ancestry) {
        turn.log("the data here is kept: " + upstream + " has all of it, up to " + OwnData.end(turn) + " on timeline "
                + turn.observed.timeline());
        giveIdentity(turn, ancestry.timelines());
    }

    public static void adoptUpgradedData(Turn turn) {
        turn.log("the upgraded data here becomes the cluster's: the primary was lost before it took writes");
        giveIdentity(turn, only(turn.observed.timeline()));
    }

    private static void giveIdentity(Turn turn, SortedSet<Timeline> explained) {
        var identity = new DataIdentity(turn.clusterId(), turn.drawn());
        turn.act(new Action.WriteIdentity(identity));
        turn.remember(turn.instance.withIdentity(identity).explaining(explained));
        // The host has written the identity before any other node hears of this step.
        turn.observed = turn.observed.with(identity);
    }

    public static void replaceData(Turn turn, Event.Work work, NodeId source, Optional<NodeId> standby,
            Ancestry ancestry, String why, CloneMethod method) {
        var renewed = new DataIdentity(turn.clusterId(), turn.drawn());
        turn.log((work == Event.Work.REWIND ? "rewinding to " : "cloning from ") + source + ": " + why
                + standby.map(node -> "; " + node + " gives the copy").orElse(""));
        // The old incarnation is gone from the state directory before anything of its data is (A9).
        turn.remember(turn.instance.replacedBy(renewed, ancestry.timelines()));
        Lease.close(turn, why);
        turn.operation = PendingOperation.restart(work, turn.now);
        turn.act(new Action.Restart(turn.observed.isPrimary(), work, source.name(),
                standby.map(NodeId::name).orElse(""), renewed, why, method));
    }

    /** Warns that collations keep this node from being promoted: once, and again when the difference changes. */
    public static void warnOfCollation(Turn turn) {
        // A node that starts applies old appointments before it hears of a leader, and they may name old collations.
        if (turn.raft.leader().isEmpty()) return;
        String obstacle = Collations.obstacle(turn).orElse("");
        var told = turn.server.told();
        if (told.collation().equals(obstacle)) return;
        turn.server = turn.server.with(new Watch.Told(told.floor(), told.floorAtMillis(), told.identity(), obstacle));
        if (!obstacle.isEmpty()) turn.log(Action.Level.WARNING, "this node is not promoted: " + obstacle);
    }
}
