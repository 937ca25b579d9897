package pgreplica.node.server;

import java.util.ArrayList;
import java.util.Optional;
import pgreplica.base.Lsn;
import pgreplica.base.Timeline;
import pgreplica.instance.Observation.Phase;
import pgreplica.instance.SyncReading;
import pgreplica.instance.WalReport;
import pgreplica.node.facts.Candidates;
import pgreplica.node.facts.FollowedCluster;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.OwnData;
import pgreplica.node.facts.Primary;
import pgreplica.node.facts.Reports;
import pgreplica.node.message.Action;
import pgreplica.node.message.SyncWish;
import pgreplica.node.state.Leaving.Cause;
import pgreplica.node.state.NodeState.SyncAsked;
import pgreplica.node.state.Turn;

/**
 * Has {@code synchronous_standby_names} written here, and read until every process that acts on it uses it (A13).
 * Decision 13 proves that looking at them is enough.
 */
public final class SyncSetting {
    private static final long WARN_AFTER_MILLIS = 2000;
    private static final long WARN_EVERY_MILLIS = 30_000;

    private SyncSetting() {}

    /**
     * Runs after each observation; {@code news} is present if the server's processes have read something since the
     * last.
     */
    static void learn(Turn turn, Optional<SyncReading> news, boolean wasPrimary) {
        boolean primary = turn.observed.isPrimary();
        if (news.isEmpty() && wasPrimary == primary) return;
        turn.sync = turn.sync.told(news.orElse(turn.sync.reading()), primary, turn.now);
    }

    public static void want(Turn turn, String text) {
        boolean another = !turn.syncAsked.text().equals(text);
        long patience = Math.max(turn.settings.electionTimeoutMillis() * 5L, turn.sync.patienceMillis());
        boolean lost = !turn.sync.inForce().equals(text) && turn.now - turn.syncAsked.atMillis() >= patience;
        if (!another && !lost) return;
        turn.syncAsked = new SyncAsked(text, turn.now, turn.syncAsked.reads(), turn.syncAsked.vouched());
        turn.act(new Action.SetSync(text, lost && !another));
        if (another) turn.sync = turn.sync.wanting(text);
    }

    /** Has the server read its files until every process uses the written setting, and warns if that takes long. */
    public static void moveOn(Turn turn) {
        if (turn.sync.isKnown() || !turn.sync.reading().written()) return;
        // Only the primary's setting holds up commits, so the other nodes leave an operator's files alone.
        if (turn.sync.isOverdue(turn.now) && Primary.servesHere(turn)) turn.act(new Action.BypassMistakenFiles());
        if (turn.sync.needsSecondReading() || turn.sync.isOverdue(turn.now)) {
            turn.act(new Action.ReadFiles());
            turn.sync = turn.sync.asked(turn.now);
        }
        boolean warns = turn.now - turn.syncAsked.atMillis() >= WARN_AFTER_MILLIS
                && turn.now - turn.sync.warnedAtMillis() >= WARN_EVERY_MILLIS;
        if (!warns) return;
        turn.act(new Action.WarnOfSync(turn.sync.laggard(turn.observed.isPrimary())));
        turn.sync = turn.sync.warned(turn.now);
    }

    /**
     * A server that has just started, or is just being promoted, may show commits that no quorum has. Ordinary users
     * read from it when the cluster has confirmed what it holds (A2b, B19).
     */
    public static void allowReads(Turn turn) {
        // A cluster that follows another one is asynchronous, and keeps its readers when that one is lost.
        boolean follows = turn.gate.following().isAfter(Timeline.NONE) && !turn.leadership.hasBegunFetch()
                || FollowedCluster.isFollowed(turn) && OwnData.report(turn).isValid();
        boolean known = turn.observed.isPrimary() ? turn.syncAsked.reads() || Primary.takesWritesHere(turn)
                : turn.observed.isStandby() && (turn.syncAsked.reads() || follows || isOnlyStandby(turn));
        // In a sync set of two, all that the standby has is on both members, so its promotion shows nothing unsafe.
        boolean keepsReaders = turn.syncAsked.reads() && turn.cluster.sync().members().size() == 2;
        boolean leaving = turn.operation.isPromotion() && !keepsReaders || turn.operation.restarting();
        boolean allowed = turn.settings.sync().mode() == SyncWish.Mode.OFF || known && !leaving;
        if (turn.syncAsked.reads() == allowed) return;
        turn.syncAsked = new SyncAsked(turn.syncAsked.text(), turn.syncAsked.atMillis(), allowed,
                turn.syncAsked.vouched());
        turn.act(new Action.AllowReads(allowed));
    }

    /**
     * Decides which commits standbys may show (P19). A primary vouches from when it has served (A2b) until it leads no
     * more: its next report lacks the commits that were still on their way to its disk.
     */
    public static void vouch(Turn turn) {
        var asked = turn.syncAsked;
        boolean forStandbys = Primary.servesHere(turn)
                && (asked.vouched().forStandbys() || Primary.takesWritesHere(turn));
        // While WAL arrives, only its sender knows what commits wait for.
        boolean forOwnWal = FollowedCluster.isFollowed(turn) || sendsAllToOtherSite(turn)
                || turn.observed.isStandby() && turn.gate.upstream().isEmpty() && isOnlyStandby(turn);
        boolean hasPrimary = turn.gate.upstream().isPresent()
                && turn.leaderNode().filter(leader -> Membership.answers(turn, leader))
                        .flatMap(leader -> turn.peer(leader).status()).filter(said -> said.phase() == Phase.PRIMARY)
                        .isPresent();
        var vouched = new Action.Vouch(forStandbys, forOwnWal, hasPrimary, reportedEnd(turn));
        if (vouched.equals(asked.vouched())) return;
        turn.syncAsked = new SyncAsked(asked.text(), asked.atMillis(), asked.reads(), vouched);
        turn.act(vouched);
    }

    /** After the last write, the other site gets all WAL, whether or not the standbys here confirm it. */
    private static boolean sendsAllToOtherSite(Turn turn) {
        return turn.handover().filter(handover -> handover.cause() == Cause.OTHER_SITE).isPresent()
                && !turn.leaving.stage().leavesFenceOpen();
    }

    /**
     * How far k standbys have reported the last primary's WAL, while nobody is promoted. That is as safe as a commit
     * that it has acknowledged, if the leader has it too: it may promote itself by reports from before a late flush.
     */
    private static Lsn reportedEnd(Turn turn) {
        var sync = turn.cluster.sync();
        var last = turn.cluster.latest();
        boolean waits = turn.observed.isStandby() && turn.gate.upstream().isEmpty() && sync.waits();
        if (!waits || last.isEmpty() || !turn.knowsWhatWasDecided() || !turn.applied.term().equals(turn.term()))
            return Lsn.ZERO;
        var timeline = last.get().timeline();
        var reports = Reports.withOwn(turn);
        var ends = new ArrayList<Lsn>();
        for (var member : sync.members()) {
            var report = reports.getOrDefault(member.node(), Candidates.NO_REPORT);
            boolean counts = report.incarnation() == member.incarnation() && !member.node().equals(last.get().node());
            ends.add(counts ? endOn(timeline, report) : Lsn.ZERO);
        }
        ends.sort(null);
        var end = ends.get(ends.size() - sync.standbys()).min(endOn(timeline, reports.get(turn.self())));
        var leader = turn.leaderNode().get();
        if (turn.peer(leader).isWitness()) return end;
        return end.min(endOn(timeline, reports.getOrDefault(leader, Candidates.NO_REPORT)));
    }

    private static Lsn endOn(Timeline timeline, WalReport report) {
        return report.isValid() && !report.primary() && report.timeline().equals(timeline) ? report.end() : Lsn.ZERO;
    }

    /** In a sync set of two, all that the standby has received from the last primary is on both members. */
    private static boolean isOnlyStandby(Turn turn) {
        var sync = turn.cluster.sync();
        if (!sync.waits() || sync.members().size() != 2 || !turn.knowsWhatWasDecided()) return false;
        var own = OwnData.report(turn);
        return own.isValid() && sync.has(turn.self(), own.incarnation()) && turn.applied.term().equals(turn.term())
                && turn.cluster.latest()
                        .filter(last -> !last.node().equals(turn.self()) && last.timeline().equals(own.timeline()))
                        .isPresent();
    }
}
