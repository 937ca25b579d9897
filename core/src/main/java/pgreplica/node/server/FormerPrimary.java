package pgreplica.node.server;

import pgreplica.base.Lsn;
import pgreplica.base.Timeline;
import pgreplica.cluster.Ancestry;
import pgreplica.cluster.Appointment;
import pgreplica.instance.DataIdentity;
import pgreplica.instance.InstanceRecord;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.state.PendingOperation;
import pgreplica.node.state.Turn;

/**
 * Decides how a server that ended as a primary starts. Its replay could bring changes into the data files that the
 * cluster has gone on without, and only a rewind takes them out again. So the node first learns whether its timeline
 * was left, and where.
 */
public final class FormerPrimary {
    private enum Outlook { STARTS, WAITS_BRIEFLY, WAITS, RETURNS }

    private FormerPrimary() {}

    /** The host repeats this event until it gets a {@link Action.StartAfter}. */
    public static void waitsToStart(Turn turn, Timeline timeline, long waitedMillis, boolean cannotCut) {
        if (!turn.server.seen() || turn.operation.restarting()) return;
        long patience = switch (judge(turn, timeline)) {
            case STARTS -> 0;
            case WAITS_BRIEFLY -> turn.settings.electionTimeoutMillis();
            case WAITS -> turn.settings.electionTimeoutMillis() * 2L;
            case RETURNS -> Long.MAX_VALUE;
        };
        if (patience == Long.MAX_VALUE) goBack(turn, timeline, cannotCut);
        else if (waitedMillis >= patience) startFrom(turn, Timeline.NONE, Lsn.ZERO);
    }

    private static Outlook judge(Turn turn, Timeline timeline) {
        boolean alone = turn.settings.listed().size() == 1 || turn.raft.isLeader();
        if (alone || !turn.isMember() || turn.cluster.removed().contains(turn.self()) || !isOurs(turn, timeline)) {
            return Outlook.STARTS;
        }
        if (turn.leaderNode().isEmpty()) return judgeWithoutLeader(turn, timeline);
        // Until an entry of the current term is applied, earlier decisions may be unknown here.
        if (!turn.applied.term().equals(turn.term())) return Outlook.WAITS_BRIEFLY;
        var latest = turn.cluster.latest();
        if (latest.isEmpty() || !latest.get().timeline().isAfter(timeline)) return Outlook.STARTS;
        // The appointed node leads no more, and the data here may be the best that is left.
        if (!latest.get().node().equals(turn.leaderNode().get())) return Outlook.STARTS;
        return latest.get().fork().isPresent() ? judgePrimary(turn, latest.get()) : judgePromotion(turn, latest.get());
    }

    /** The appointed node may have lost its server since, and may then need this node's report. */
    private static Outlook judgePrimary(Turn turn, Appointment latest) {
        var primary = turn.peer(latest.node());
        // If this node was frozen meanwhile, its last status of the primary is too old to go by.
        boolean isKnown = primary.isFresh(turn.now, turn.settings.electionTimeoutMillis())
                && primary.status().get().term().equals(turn.term());
        if (!isKnown) return Outlook.WAITS_BRIEFLY;
        var status = primary.status().get();
        boolean serves = status.phase() == Phase.PRIMARY && status.timeline().equals(latest.timeline());
        return serves ? Outlook.RETURNS : Outlook.STARTS;
    }

    /** The new fork is recorded only when as many standbys follow as commits wait for (A2): this node may be needed. */
    private static Outlook judgePromotion(Turn turn, Appointment latest) {
        if (!latest.term().equals(turn.term())) return Outlook.STARTS;
        int others = 0;
        for (var member : turn.cluster.sync().members()) {
            boolean another = !member.node().equals(turn.self()) && !member.node().equals(latest.node());
            if (another && turn.peer(member.node()).isFresh(turn.now, turn.settings.livelyMillis())) others++;
        }
        return others >= turn.cluster.sync().standbys() ? Outlook.WAITS : Outlook.STARTS;
    }

    /** After an outage of all nodes the others may wait for this one. */
    private static Outlook judgeWithoutLeader(Turn turn, Timeline timeline) {
        int heard = 1;
        for (var listed : turn.settings.listed()) {
            var peer = turn.peer(listed.node());
            if (!peer.isFresh(turn.now, turn.settings.livelyMillis())) continue;
            var status = peer.status().get();
            // A standby that streams from the new primary may have received nothing of the new timeline yet.
            if (status.timeline().isAfter(timeline) || status.following().isAfter(timeline)) return Outlook.WAITS;
            heard++;
        }
        return 2 * heard > turn.settings.listed().size() ? Outlook.STARTS : Outlook.WAITS_BRIEFLY;
    }

    /** A crash may have come between the decision for a job and its file: the identity says which record holds. */
    private static InstanceRecord record(Turn turn) {
        return turn.instance.working() ? turn.instance.settled(turn.observed.identity()) : turn.instance;
    }

    private static boolean isOurs(Turn turn, Timeline timeline) {
        var identity = turn.observed.identity();
        return identity.incarnation() != 0 && identity.equals(record(turn).identity())
                && record(turn).explained().contains(timeline);
    }

    private static void startFrom(Turn turn, Timeline timeline, Lsn fork) {
        turn.act(new Action.StartAfter(Event.Work.NONE, "", timeline, fork, DataIdentity.NONE, ""));
    }

    private static void goBack(Turn turn, Timeline timeline, boolean cannotCut) {
        var latest = turn.cluster.latest().get();
        var ancestry = Ancestry.of(turn.cluster, latest.timeline(), latest.parent(), latest.fork().get());
        var fork = Lsn.ZERO; // Stays zero if the timeline is no ancestor: then only pg_rewind can find it.
        for (var step : ancestry.steps()) {
            if (step.timeline().equals(timeline)) fork = step.end().get();
        }
        String why = latest.node() + " has taken over on timeline " + latest.timeline()
                + ", and this node was the primary on timeline " + timeline;
        if (!cannotCut && fork.isAfter(Lsn.ZERO)) {
            turn.log("starting from " + fork + ", where the cluster left timeline " + timeline + ": " + why);
            // This incarnation may end at the fork from now on, even if it has reported a later position (A9).
            var record = record(turn);
            turn.remember(record.withFloor(latest.timeline(), record.floor().isAfter(fork) ? fork : record.floor()));
            startFrom(turn, timeline, fork);
            return;
        }
        turn.log("rewinding to " + latest.node() + " before the start: " + why);
        var renewed = new DataIdentity(turn.clusterId(), turn.drawn());
        // The old incarnation is gone from the state directory before anything of its data is (A9).
        turn.remember(record(turn).replacedBy(renewed, ancestry.timelines()));
        turn.operation = PendingOperation.restart(Event.Work.REWIND, turn.now);
        turn.act(new Action.StartAfter(Event.Work.REWIND, latest.node().name(), timeline, fork, renewed, why));
    }
}
