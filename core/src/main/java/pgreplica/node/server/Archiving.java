package pgreplica.node.server;

import java.util.Optional;
import java.util.TreeMap;
import pgreplica.base.FrozenMap;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.facts.FollowedCluster;
import pgreplica.node.facts.Primary;
import pgreplica.node.message.Action;
import pgreplica.node.message.Action.TendArchive;
import pgreplica.node.message.Action.TendArchive.Verdict;
import pgreplica.node.message.Event.ArchiveSeen;
import pgreplica.node.message.Frontier;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.state.NodeState.Archived.Refusal;
import pgreplica.node.state.Turn;

/** Which WAL a node keeps for the archive, which it inherits and archives, and when there is a gap (decision 25). */
public final class Archiving {
    private static final int TIMELINES = 8;
    private static final long REPEAT_MILLIS = 3000;
    /** A primary that tells no frontier for so long is gone, or does not archive. */
    private static final long SILENCE_MILLIS = 10_000;
    /** For the archiver of a former primary to end, and until a failed file is tried again without a reason. */
    private static final long PATIENCE_MILLIS = 60_000;
    /** For the command of a standby to end before its promotion. */
    private static final long COMMAND_MILLIS = 3000;

    private Archiving() {}

    public static void seen(Turn turn, ArchiveSeen look) {
        boolean isFirst = turn.archive.seen().isEmpty();
        if (isFirst) turn.archive = turn.archive.heardAt(turn.now);
        turn.archive = turn.archive.with(look, judge(turn, look));
        var noted = look.noted();
        // The status files of a node that has taken over say what is archived. Those of other standbys say nothing.
        if (look.own()) noted = noted.with(noted.to(), Math.min(look.waiting(), noted.ahead()));
        if (turn.archive.refusal().verdict() == Verdict.GIVE_UP) noted = noted.past(look.failedSegment());
        learn(turn, noted.withBackup(look.backup()));
        if (look.isPrimary()) {
            if (!turn.archive.frontiers().containsKey(look.primary())) takeOver(turn, look);
        } else if (Primary.node(turn).isEmpty()) {
            turn.archive = turn.archive.since(turn.now);
        }
        if (hasSilentPrimary(turn, look)) turn.archive = turn.archive.with(FrozenMap.empty());
        if (look.hasHistories() && learnOfHistories(turn, look.primary()))
            for (var node : turn.peers.keySet()) tellOfHistories(turn, node);
        order(turn, look);
        if (!isFirst && !look.isPrimary() && !look.own()) return;
        var word = word(turn, look);
        if (word.equals(turn.archive.told()) && turn.now - turn.archive.toldMillis() < REPEAT_MILLIS) return;
        turn.archive = turn.archive.toldAt(turn.now, word);
        for (var node : turn.peers.keySet()) tell(turn, node);
    }

    public static void heard(Turn turn, NodeId from, PeerMessage.ArchiveIsAt word) {
        boolean isOfPrimary = Primary.node(turn).equals(Optional.of(from));
        if (isOfPrimary) turn.archive = turn.archive.heardAt(turn.now);
        turn.archive = turn.archive.with(from, word.lacksWal());
        learn(turn, word.frontier());
        turn.archive.seen().ifPresent(look -> order(turn, look));
        if (isOfPrimary && turn.observed.isStandby()) tell(turn, from);
    }

    /** A node that has restarted knows only its note, and earlier primaries may have archived ahead of the frontier. */
    public static void greet(Turn turn, NodeId node) {
        for (var frontier : turn.archive.frontiers().values()) {
            if (frontier.ahead() > frontier.to()) turn.send(node, new PeerMessage.ArchiveIsAt(frontier, false));
        }
        tellOfHistories(turn, node);
        tell(turn, node);
    }

    /** Returns whether that is news. */
    public static boolean learnOfHistories(Turn turn, Timeline timeline) {
        if (!timeline.isAfter(turn.archive.histories())) return false;
        turn.archive = turn.archive.withHistoriesTo(timeline);
        return true;
    }

    private static void tellOfHistories(Turn turn, NodeId node) {
        if (turn.archive.histories().isAfter(Timeline.NONE) && turn.peer(node).connected())
            turn.send(node, new PeerMessage.HistoriesArchived(turn.archive.histories()));
    }

    private static void tell(Turn turn, NodeId node) {
        if (turn.archive.seen().isEmpty() || !turn.peer(node).connected() || turn.peer(node).isWitness()) return;
        var look = turn.archive.seen().get();
        var facts = new ArchivedWal(turn, look);
        var word = word(turn, look);
        boolean lacksWal = !look.isPrimary() && facts.segmentOf(turn.observed.oldest()) > facts.known().to();
        if (word.isKnown()) turn.send(node, new PeerMessage.ArchiveIsAt(word, lacksWal));
    }

    /** The archiver begins with the promotion. The host then kills a running command, which may leave half a file. */
    public static boolean holdsPromotion(Turn turn) {
        if (turn.archive.seen().isEmpty() || !turn.archive.seen().get().commandRuns()) return false;
        order(turn, turn.archive.seen().get());
        return turn.now - turn.leadership.appointedMillis() < COMMAND_MILLIS;
    }

    /** A former primary speaks of its own timeline, of which it knows more than others. */
    private static Frontier word(Turn turn, ArchiveSeen look) {
        var known = new ArchivedWal(turn, look).known();
        return look.own() && !look.isPrimary() ? turn.archive.frontiers().getOrDefault(look.noted().timeline(), known)
                : known;
    }

    private static void learn(Turn turn, Frontier frontier) {
        if (!frontier.isKnown()) return;
        var frontiers = new TreeMap<>(turn.archive.frontiers());
        frontiers.put(frontier.timeline(), frontier.merged(frontiers.getOrDefault(frontier.timeline(), frontier)));
        if (frontiers.size() > TIMELINES) frontiers.remove(frontiers.firstKey());
        turn.archive = turn.archive.with(FrozenMap.of(frontiers));
    }

    /** The new primary inherits the segments between the frontier and its fork, as far as it has them. */
    private static void takeOver(Turn turn, ArchiveSeen look) {
        var facts = new ArchivedWal(turn, look);
        long fork = facts.segmentOf(look.fork());
        var known = facts.known();
        boolean lacksBacklog = known.isKnown() && look.held() > known.to();
        if (look.always() || !known.isKnown()) {
            boolean followsAnother = turn.cluster.appointmentOf(look.parent())
                    .filter(before -> !before.node().equals(turn.self())).isPresent();
            // A standby with an archiver may have been cloned, so it has not archived all that it lacks.
            boolean gap = look.asksForBackup() || (look.always() ? lacksBacklog || known.hasGap() : followsAnother);
            long first = gap ? fork : Math.min(look.waiting(), fork);
            known = new Frontier(Timeline.NONE, first, first, 0, gap ? 0 : first);
        } else if (lacksBacklog) {
            known = known.past(look.held() - 1);
        }
        learn(turn, new Frontier(look.primary(), known.from(), known.to(), fork, known.backup()));
        turn.archive = turn.archive.since(turn.now);
    }

    /**
     * An exit status does not tell an outage from a file that the archive has, whole or in part. So the file makes way
     * for others, and is given up only if it fails again after one of them was archived.
     */
    private static Refusal judge(Turn turn, ArchiveSeen look) {
        var last = turn.archive.refusal();
        if (look.failed().isEmpty()) return new Refusal(last.suspect(), last.archived(), last.atMillis(), Verdict.NONE);
        // The count falls when somebody resets the statistics.
        boolean hasWorked = look.archived() > last.archived();
        if (hasWorked && look.failed().equals(last.suspect())) {
            turn.log("giving up \"" + look.failed() + "\": the archive takes other files and refuses this one");
            return new Refusal("", look.archived(), 0, Verdict.GIVE_UP);
        }
        return new Refusal(hasWorked || last.suspect().isEmpty() ? look.failed() : last.suspect(), look.archived(),
                turn.now,
                hasWorked || look.failed().equals(last.suspect()) ? Verdict.SET_ASIDE : Verdict.SET_ALL_ASIDE);
    }

    /** Then the standby keeps nothing for the archive, and asks for a backup if it is promoted. */
    private static boolean hasSilentPrimary(Turn turn, ArchiveSeen look) {
        long since = Math.max(turn.archive.heardMillis(), turn.archive.sinceMillis());
        // A dead primary counts as the primary until the election, and its successor needs the frontier.
        long limit = Math.max(SILENCE_MILLIS, 3L * turn.settings.electionTimeoutMillis());
        return !look.isPrimary() && (FollowedCluster.isFollowed(turn) || turn.now - since > limit);
    }

    private static void order(Turn turn, ArchiveSeen look) {
        var facts = new ArchivedWal(turn, look);
        var known = facts.known();
        boolean hasGap = known.isKnown() ? known.hasGap() : look.asksForBackup() || hasSilentPrimary(turn, look);
        boolean vouches = !look.always() && facts.describesWalHere();
        // A former primary goes on with its own note while files are left, so that it can tell when they are archived.
        boolean own = look.isPrimary() || look.own() && known.isKnown()
                && (look.waiting() != Long.MAX_VALUE || known.timeline().equals(look.noted().timeline()));
        var note = own ? word(turn, look) : known;
        var order = look.isPrimary()
                ? new TendArchive(look.primary(), note, true, hasGap, known.from(), vouches ? known.to() : 0, 0,
                        offers(turn, look) ? Long.MAX_VALUE : 0, turn.archive.refusal().verdict(), look.failed(),
                        Timeline.NONE, 0, turn.archive.histories())
                : new TendArchive(Timeline.NONE, note, own, hasGap, known.from(), vouches ? known.to() : 0, known.to(),
                        archivesBefore(turn, known), Verdict.NONE, "", known.timeline(), facts.sample(known),
                        Timeline.NONE);
        var last = turn.archive.ordered();
        if (last.equals(Optional.of(order)) && look.failed().isEmpty()) return;
        if (look.isPrimary() && hasGap && last.filter(before -> before.gap() && before.own()).isEmpty()) {
            turn.log(Action.Level.WARNING, "a new base backup is needed: the archive may lack WAL that this node "
                    + "could not archive in the place of a former primary");
        }
        turn.archive = turn.archive.with(order);
        turn.act(order);
    }

    /** Whether the archiver gets the inherited files. Two nodes must not archive one of them at the same time. */
    private static boolean offers(Turn turn, ArchiveSeen look) {
        for (var peer : turn.peers.values()) {
            if (!peer.isFresh(turn.now, turn.settings.electionTimeoutMillis())) continue;
            var phase = peer.status().get().phase();
            boolean mayArchive = phase == Phase.PRIMARY || phase == Phase.STOPPING;
            if (mayArchive && turn.now - turn.archive.sinceMillis() < PATIENCE_MILLIS) return false;
        }
        var last = turn.archive.refusal();
        return last.atMillis() == 0 || look.archived() != last.archived()
                || turn.now - last.atMillis() >= PATIENCE_MILLIS;
    }

    /** A standby archives those of its own files that no primary will. Without a primary, a full disk may need that. */
    private static long archivesBefore(Turn turn, Frontier known) {
        boolean isNext = turn.raft.isLeader() && turn.cluster.latest()
                .filter(latest -> latest.node().equals(turn.self()) && latest.term().equals(turn.term())).isPresent();
        if (isNext) return 0;
        return turn.now - turn.archive.heardMillis() > SILENCE_MILLIS ? Long.MAX_VALUE : known.from();
    }
}
