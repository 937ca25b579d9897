package pgreplica.simulator;

import java.util.HashMap;
import java.util.Map;
import java.util.function.BooleanSupplier;

/** The WAL archive that all hosts share. It may be slow, be down, and refuse a file that it has, whole or in part. */
final class WalArchive {
    /** Small, so that clients fill a few in each second. */
    static final long SEGMENT_BYTES = 16 * 1024;
    private static final long RECOVERY_MILLIS = 400_000;

    /** A segment, by the promotion that wrote it. */
    record File(long branch, int timeline, long segment) {
        /** Where one timeline left another, the segment is of the newer one. */
        static File of(Wal wal, long segment) {
            var branch = wal.pieces().getFirst().branch();
            for (var piece : wal.pieces()) {
                if (piece.start() / SEGMENT_BYTES <= segment) branch = piece.branch();
            }
            return new File(branch.id(), branch.timeline(), segment);
        }

        String name() {
            return timeline + "/" + segment;
        }
    }

    private final World world;
    private final Map<File, Boolean> isWhole = new HashMap<>();
    /** As {@code test ! -f} does. */
    final boolean refusesWhatItHas;
    long millisPerFile = 100;
    boolean isDown;
    /** How long the orderly shutdown of a primary lets its archiver go on. */
    long shutdownMillis;
    /** Where the latest base backup began, and on which WAL. */
    private File backup = new File(0, 0, 0);
    /** The end of a later backup, with which the cluster was restored. No restore needs the segments before it. */
    private long restoredSegment;
    /** How often a command began with a file that another one was busy with, and how many commands were killed. */
    int collisions;
    int killed;

    WalArchive(World world, boolean refusesWhatItHas) {
        this.world = world;
        this.refusesWhatItHas = refusesWhatItHas;
    }

    /** Whether the command goes on to write the file. */
    boolean admits(File file) {
        if (world.hosts.stream().anyMatch(host -> host.archiver.isBusyWith(file))) collisions++;
        return !isDown && !(refusesWhatItHas && isWhole.containsKey(file));
    }

    void store(File file, boolean whole) {
        isWhole.merge(file, whole, Boolean::logicalOr);
    }

    boolean has(File file) {
        return isWhole.getOrDefault(file, false);
    }

    long backupOn(Wal.Branch branch) {
        return backup.branch() == branch.id() ? backup.segment() : 0;
    }

    /** Until then, the archive is down or slow now and then, and standbys drop their copies for lack of room. */
    void troubleUntil(long endMillis, Dice dice) {
        boolean goesOn = world.nowMillis < endMillis;
        isDown = goesOn && dice.chance(0.3);
        millisPerFile = goesOn && dice.chance(0.3) ? 1500 : 100;
        if (goesOn && dice.chance(0.1)) dice.oneOf(world.hosts).archiver.dropSpareCopies();
        if (goesOn) world.in(dice.between(500, 6000), () -> troubleUntil(endMillis, dice));
    }

    void beginsWith(Wal restored) {
        restoredSegment = restored.end() / SEGMENT_BYTES;
    }

    /** Takes a base backup from the primary, and waits until it is archived and no gap is reported. */
    void takeBackup() {
        demand("a base backup does not close the gap", () -> {
            var primary = primary();
            if (primary == null) return false;
            var wal = primary.postgres.wal();
            if (backup.branch() != wal.branch().id()) backup = File.of(wal, wal.end() / SEGMENT_BYTES + 1);
            return has(backup) && !primary.archiver.reportsGap();
        });
    }

    /** The archive catches up. Then it restores all WAL of the primary since the backup, or a gap is reported. */
    boolean checkIsWhole() {
        demand("the archive does not catch up", () -> primary() != null && primary().archiver.hasCaughtUp());
        var primary = primary();
        if (primary.archiver.reportsGap()) return false;
        var wal = primary.postgres.wal();
        long first = Math.max(backup.segment(), restoredSegment);
        for (long segment = first; segment < wal.end() / SEGMENT_BYTES - 2; segment++) {
            var file = File.of(wal, segment);
            if (!has(file)) throw new Promises.Broken("P4: the archive lacks " + file.name() + ", and nobody says so");
        }
        return true;
    }

    private void demand(String otherwise, BooleanSupplier condition) {
        if (!world.runUntil(RECOVERY_MILLIS, condition)) throw new Promises.Broken("P11: " + otherwise);
    }

    private Host primary() {
        return world.hosts.stream().filter(host -> host.postgres.isOpen() && host.postgres.isPrimary()).findFirst()
                .orElse(null);
    }
}
