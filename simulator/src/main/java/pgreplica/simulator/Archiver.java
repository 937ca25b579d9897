package pgreplica.simulator;

import static pgreplica.simulator.WalArchive.SEGMENT_BYTES;

import java.util.Comparator;
import java.util.Optional;
import java.util.TreeMap;
import pgreplica.base.Lsn;
import pgreplica.base.Timeline;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.message.Action.TendArchive;
import pgreplica.node.message.Action.TendArchive.Verdict;
import pgreplica.node.message.Event;
import pgreplica.node.message.Frontier;
import pgreplica.simulator.WalArchive.File;

/** One host's part in the archive: PostgreSQL's archiver, the status files, and archive_frontier.c. */
final class Archiver {
    private static final long REPEAT_MILLIS = 1000;
    private static final long FAILURE_MILLIS = 2000;
    /** So many waiting segments survive a rewind or clone. */
    private static final int COPIES = 4;

    private enum Mark { READY, INHERITED }

    private record Command(File file, boolean writes, long endsMillis, boolean ofStandby) {}

    private final Host host;
    private final World world;

    // On disk, with the data that this WAL belongs to.
    private Wal wal;
    private final TreeMap<File, Mark> waiting = new TreeMap<>(
            Comparator.comparingLong(File::segment).thenComparingLong(File::branch));
    private Frontier note = Frontier.NONE;
    private boolean own;
    private boolean gapFile;
    /** pg_wal has the segments from here on, and those that wait. */
    private long held;
    /** The last timeline that was written here, and the segment before which its files have a status. */
    private Wal.Branch written;
    private long marked;

    // In the server's memory.
    private boolean isPrimary;
    private Optional<TendArchive> order = Optional.empty();
    private boolean orderIsNew;
    private Optional<Command> command = Optional.empty();
    private long archived;
    private Optional<File> failed = Optional.empty();
    private long refused;
    private Event.ArchiveSeen told;
    private long toldMillis;

    Archiver(Host host) {
        this.host = host;
        world = host.world;
    }

    void take(TendArchive wanted) {
        order = Optional.of(wanted);
        orderIsNew = true;
    }

    boolean reportsGap() {
        return gapFile;
    }

    int waitingFiles() {
        return waiting.size();
    }

    long keptSegments() {
        return end() - held;
    }

    boolean hasCaughtUp() {
        return hasTakenOver() && !orderIsNew && (waiting.isEmpty() || waiting.firstKey().segment() >= end() - 1
                && waiting.firstKey().branch() == wal.branch().id());
    }

    boolean isBusyWith(File file) {
        return command.filter(running -> running.writes() && running.file().equals(file)).isPresent();
    }

    /** What the rule for a disk that is short of room does. */
    void dropSpareCopies() {
        if (wal != null && !isPrimary && waiting.isEmpty()) held = Math.max(held, end());
    }

    long shutdownMillis() {
        return isPrimary ? world.archive.map(archive -> archive.shutdownMillis).orElse(0L) : 0;
    }

    /** A shutdown lets the command end, and the last voter tells the others. */
    void shutsDown() {
        if (world.archive.isEmpty() || wal != host.postgres.wal() || told == null) return;
        command.ifPresent(this::finish);
        look();
    }

    void serverEnds() {
        kill();
        isPrimary = false;
        order = Optional.empty();
        failed = Optional.empty();
        told = null;
        archived = 0;
    }

    void isPromoted() {
        if (command.filter(Command::ofStandby).isPresent()) kill();
    }

    private void kill() {
        if (command.filter(Command::writes).isPresent()) world.archive.ifPresent(archive -> archive.killed++);
        command = Optional.empty();
    }

    /** Ten times a second. */
    void tend() {
        var phase = host.postgres.phase();
        if (host.witness || host.postgres.data().restored || host.postgres.hasUnfinishedWork()) return;
        if (phase == Phase.STOPPING && shutdownMillis() > 0) {
            runCommand();
            look();
        }
        if (phase != Phase.PRIMARY && phase != Phase.STANDBY) return;
        if (wal != host.postgres.wal()) getOtherData();
        // A cut at the fork removes the files behind it.
        waiting.keySet().removeIf(file -> !file.equals(File.of(wal, file.segment())) || file.segment() >= end());
        isPrimary = phase == Phase.PRIMARY;
        if (isPrimary) markFullSegments();
        order = order.filter(wanted -> wanted.primary().equals(primaryTimeline()));
        order.ifPresent(this::carryOut);
        orderIsNew = false;
        runCommand();
        look();
    }

    private long end() {
        return wal.completeEnd() / SEGMENT_BYTES;
    }

    private long fork() {
        return wal.branch().start() / SEGMENT_BYTES;
    }

    private Timeline primaryTimeline() {
        return isPrimary ? new Timeline(wal.timeline()) : Timeline.NONE;
    }

    private boolean hasTakenOver() {
        return isPrimary && own && note.timeline().equals(primaryTimeline());
    }

    private void getOtherData() {
        wal = host.postgres.wal();
        while (waiting.size() > COPIES) waiting.pollLastEntry();
        note = Frontier.NONE;
        own = false;
        gapFile = false;
        held = end();
    }

    private void markFullSegments() {
        if (written != wal.branch()) marked = fork();
        written = wal.branch();
        for (; marked < end(); marked++) waiting.put(File.of(wal, marked), Mark.READY);
    }

    private boolean holds(long segment) {
        return segment >= held || waiting.containsKey(File.of(wal, segment));
    }

    private void carryOut(TendArchive wanted) {
        for (long segment = wanted.note().to(); isPrimary && !hasTakenOver() && segment < fork(); segment++) {
            if (holds(segment)) waiting.putIfAbsent(File.of(wal, segment), Mark.INHERITED);
        }
        note = wanted.note();
        own = wanted.own();
        gapFile = wanted.gap();
        var verdict = orderIsNew ? wanted.verdict() : Verdict.NONE;
        for (var file : waiting.keySet().stream().toList()) {
            boolean isNamed = verdict != Verdict.NONE && file.name().equals(wanted.file());
            boolean isSetAside = verdict == Verdict.SET_ALL_ASIDE && file.timeline() < wal.timeline();
            boolean isOfSuccessor = wanted.archivedTo() != 0 && file.segment() >= wanted.archivesBefore()
                    && file.timeline() < wanted.sampleTimeline().number();
            if (file.segment() >= wanted.archivedFrom() && file.segment() < wanted.archivedTo()) {
                if (!world.archive.orElseThrow().has(file))
                    throw new Promises.Broken("P4: " + host.id + " drops " + file.name() + ", which is not archived");
                waiting.remove(file);
            } else if (isNamed && verdict == Verdict.GIVE_UP) {
                waiting.remove(file);
            } else if (isNamed || isSetAside || isOfSuccessor) {
                waiting.put(file, Mark.INHERITED);
            } else if (isPrimary && wanted.archivesBefore() != 0) {
                waiting.put(file, Mark.READY);
            }
        }
        // Checkpoints remove at once all that nobody keeps.
        long kept = wanted.keepsFrom() == 0 ? end() : Math.min(wanted.keepsFrom(), end());
        held = Math.max(held, waiting.isEmpty() ? kept : Math.min(kept, waiting.firstKey().segment()));
    }

    private void runCommand() {
        command.filter(running -> running.endsMillis() <= world.nowMillis).ifPresent(this::finish);
        if (command.isPresent() || failed.isPresent() || !isPrimary && host.postgres.promotion.isUnderWay()) return;
        long before = order.map(TendArchive::archivesBefore).orElse(0L);
        var next = waiting.entrySet().stream().filter(entry -> isPrimary ? entry.getValue() == Mark.READY
                : entry.getKey().segment() < before && entry.getKey().segment() > refused).findFirst();
        if (next.isEmpty()) {
            refused = 0;
            return;
        }
        var archive = world.archive.orElseThrow();
        var file = next.get().getKey();
        boolean writes = archive.admits(file);
        if (writes) archive.store(file, false);
        long millis = writes ? archive.millisPerFile : isPrimary ? FAILURE_MILLIS : 0;
        command = Optional.of(new Command(file, writes, world.nowMillis + millis, !isPrimary));
    }

    private void finish(Command ended) {
        command = Optional.empty();
        if (ended.writes()) {
            world.archive.orElseThrow().store(ended.file(), true);
            waiting.remove(ended.file());
            archived += ended.ofStandby() ? 0 : 1;
        } else if (ended.ofStandby()) {
            refused = order.filter(wanted -> wanted.sample() != 0).isPresent() ? ended.file().segment() : 0;
        } else if (ended.file().timeline() < wal.timeline() && waiting.get(ended.file()) == Mark.READY) {
            failed = Optional.of(ended.file());
        }
    }

    private void look() {
        if (!host.isRunning() || host.isStuck()) return;
        var noted = note;
        if (own && written != null && written.timeline() == note.timeline().number()) {
            // A cut has taken the status of later files away.
            long first = waiting.keySet().stream().filter(file -> file.branch() == written.id())
                    .mapToLong(File::segment).findFirst().orElse(Math.min(marked, endOf(written)));
            noted = new Frontier(note.timeline(), note.from(), note.to(), Math.max(note.ahead(), first), note.backup());
        }
        long first = isPrimary ? fork() : 0;
        while (isPrimary && !hasTakenOver() && first > 1 && holds(first - 1)) first--;
        var seen = new Event.ArchiveSeen(SEGMENT_BYTES, false, primaryTimeline(),
                new Timeline(isPrimary ? wal.branch().parentTimeline() : 0),
                new Lsn(isPrimary ? wal.branch().start() : 0), noted, own, gapFile,
                isPrimary ? world.archive.orElseThrow().backupOn(wal.branch()) : 0,
                waiting.isEmpty() ? Long.MAX_VALUE : waiting.firstKey().segment(), first, archived,
                failed.map(File::name).orElse(""), failed.map(File::segment).orElse(0L),
                command.filter(Command::ofStandby).isPresent(), false);
        failed = Optional.empty();
        if (seen.equals(told) && world.nowMillis - toldMillis < REPEAT_MILLIS) return;
        told = seen;
        toldMillis = world.nowMillis;
        host.give(seen);
    }

    private long endOf(Wal.Branch branch) {
        return wal.pieces().stream().filter(piece -> piece.branch() == branch).mapToLong(Wal.Piece::end).findFirst()
                .orElse(0) / SEGMENT_BYTES;
    }
}
