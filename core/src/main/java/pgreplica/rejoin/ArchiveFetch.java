package pgreplica.rejoin;

import java.util.List;

/**
 * A standby that only lacks WAL which the primary has removed fetches it with the operator's restore_command, and keeps
 * its data. PostgreSQL replays the files from pg_wal, and never runs that command itself.
 */
record ArchiveFetch(Job job) {
    private static final String FETCHED = Layout.WAL + "/" + Layout.CLONE;
    /** The redo point from which WAL was last fetched. If it is still the same, that WAL could not be replayed. */
    private static final String LAST_TIME = "pg_replica.caught_up";

    /** False if the node has to be cloned. Its WAL is untouched then, or complete up to some segment. */
    boolean succeeds() {
        var command = job.setting("restore_command");
        var control = Control.ifReadable(job.disk, ".").orElse(null);
        if (command.isEmpty() || control == null) return false;
        // If the primary does not answer, the attempt fails, and the next one asks again.
        var missing = MissingWal.askOf(new Source(job, job.source));
        var begin = RecoveryStart.of(job.disk, "backup_label", control);
        try {
            if (!control.systemIdentifier().equals(missing.systemIdentifier()))
                throw new Failed("its data has another system identifier");
            if (String.join("", job.disk.ifAny(Call.READ, LAST_TIME)).equals(begin.redo().toString()))
                throw new Failed("the WAL that it fetched before did not help");
            if (!missing.leadsThrough(begin.timeline(), begin.redo()))
                throw new Failed("the primary's history lacks its last checkpoint");
            var segments = missing.segments(begin.redo(), begin.checkpoint(), control.segmentSize());
            fetch(command, segments, control.segmentSize());
            moveIn(segments);
            job.disk.must(Call.WRITE, "write", LAST_TIME, begin.redo().toString());
            job.log("pg_replica fetched " + segments.size() + " WAL files with restore_command, so this node keeps "
                    + "its data and is not cloned");
            return true;
        } catch (Failed failed) {
            job.log("pg_replica cannot let this node catch up from the archive: " + failed.getMessage());
            return false;
        } finally {
            job.disk.removeTree(FETCHED);
        }
    }

    private void fetch(String command, List<String> segments, long segmentSize) {
        job.disk.removeTree(FETCHED);
        // Replay needs room, too.
        if (2L * segments.size() * segmentSize > job.disk.bytes(Call.FREE_SPACE, Layout.WAL + "/."))
            throw new Failed(segments.size() + " WAL files would take more than half of the free space in pg_wal");
        job.disk.makeDirectory(FETCHED);
        job.show(Job.Phase.RESTORE_COMMAND);
        long done = 0;
        for (var name : segments) {
            if (!MissingWal.fetch(job, command, ".", FETCHED, name, segmentSize))
                throw new Failed("restore_command does not get WAL file " + name);
            job.disk.sync(FETCHED + "/" + name);
            done += segmentSize;
            job.host.call(Call.PROGRESS, Long.toString(done), Long.toString(segments.size() * segmentSize));
        }
    }

    /** A file of the same name is incomplete or recycled, or has the same content. */
    private void moveIn(List<String> segments) {
        for (var name : segments) {
            job.disk.tried(Call.CREATE, Layout.WAL + "/archive_status/" + name + ".done");
            job.disk.rename(FETCHED + "/" + name, Layout.WAL + "/" + name);
        }
        job.disk.sync(Layout.WAL + "/.");
    }
}
