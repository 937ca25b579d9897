package pgreplica.rejoin;

import java.util.ArrayList;
import java.util.List;
import java.util.TreeSet;
import pgreplica.base.Lsn;

/** Sees to it that the archive gets each WAL segment once, whatever a rewind or clone does to pg_wal. */
record Archive(Job job) {
    private static final long KEPT_BYTES = 1024 * 1024 * 1024;
    private static final String READY = ".ready";
    private static final String INHERITED = ".inherited";

    /**
     * How many bytes of WAL a directory in the state directory may hold, which has "used" of them (P10). Half of the
     * free space stays for this node's vote and for the job file.
     */
    static long room(Disk disk, String directory, long used) {
        return Math.min(KEPT_BYTES, used + disk.bytes(Call.FREE_SPACE, directory) / 2);
    }

    /** The assistant hands these copies in (assistant/archive/archive_backlog.c). */
    private String backlog() {
        return job.stateDirectory + "/unarchived";
    }

    private static String statusIn(String data) {
        return data + "/" + Layout.WAL + "/archive_status";
    }

    /** Copies the segments before "end" that this node's archiver had not come to while it was the primary. */
    void keepUnarchived(String data, Lsn end, long segmentSize) {
        if (job.setting("archive_mode").equals("off")) return;
        job.disk.tried(Call.MAKE_PRIVATE_DIRECTORY, backlog());
        long before = job.disk.bytes(Call.TREE_SIZE, backlog());
        long room = room(job.disk, backlog(), before);
        long kept = 0;
        var leftOut = new ArrayList<String>();
        var statuses = new TreeSet<String>();
        for (var status : job.disk.ifAny(Call.LIST, statusIn(data))) statuses.add(status);
        for (var status : statuses) {
            var name = waitingFile(status);
            var copy = backlog() + "/" + name;
            // The new primary archives the segment of the fork. An earlier attempt may have made the copy.
            if (!Layout.isSegment(name) || Layout.segmentNumber(name, segmentSize) >= Layout.segmentAt(end, segmentSize)
                    || job.disk.exists(copy)) {
                continue;
            }
            if (before + kept + segmentSize <= room && copyWhole(data + "/" + Layout.WAL + "/" + name, copy)) {
                kept += segmentSize;
            } else {
                leftOut.add(status);
            }
        }
        job.disk.tried(Call.SYNC, backlog());
        if (kept == 0 && leftOut.isEmpty()) return;
        int lost = leftOut.isEmpty() ? 0 : archiveNow(data, leftOut, segmentSize);
        job.log("pg_replica kept " + kept + " bytes of WAL in \"" + backlog() + "\", which this node had not archived",
                lost == 0 ? ""
                        : lost + " segments more could be neither copied nor archived. They may be missing in the "
                                + "archive, which check() on the primary then reports.");
    }

    /** The file that waits by this status file, or an empty name. */
    private static String waitingFile(String status) {
        boolean waits = status.endsWith(READY) || status.endsWith(INHERITED);
        return waits ? status.substring(0, status.lastIndexOf('.')) : "";
    }

    /** Archives the segments that the source lacks, and so cannot archive. Returns how many of those are left. */
    private int archiveNow(String data, List<String> statuses, long segmentSize) {
        var command = job.setting("archive_command");
        var oldest = oldestOfSource();
        int left = 0;
        for (var status : statuses) {
            var name = waitingFile(status);
            if (!oldest.isEmpty() && Layout.withoutTimeline(name).compareTo(oldest) >= 0) continue;
            // In its asynchronous mode pgBackRest would go on with other files after the command has ended.
            boolean isArchived = left == 0 && !command.isEmpty() && Program.forSegment(job,
                    "export PGBACKREST_ARCHIVE_ASYNC=n; " + command, data, Layout.WAL, name, segmentSize).run();
            if (isArchived) mark(Call.RENAME, statusIn(data) + "/" + status, statusIn(data) + "/" + name + ".done");
            else left++;
        }
        return left;
    }

    private String oldestOfSource() {
        try {
            return MissingWal.askOf(new Source(job, job.source)).oldest();
        } catch (Failed failed) {
            return "";
        }
    }

    /** The copy gets its name when it is whole, so that no half of a segment is archived. */
    private boolean copyWhole(String from, String to) {
        var half = to + ".half";
        if (job.disk.tried(Call.COPY, from, half) && job.disk.tried(Call.RENAME, half, to)) return true;
        job.disk.tried(Call.UNLINK, half);
        return false;
    }

    /**
     * A clone receives its WAL beside the old one. Where room is short, this removes what a start of the old data would
     * not read, and has it archived from copies.
     */
    void makeRoomForClone() {
        var control = Control.ifReadable(job.disk, ".").orElse(null);
        if (control == null || !job.disk.tried(Call.IS_SHORT_OF_ROOM)) return;
        var first = job.knowsFork() && control.redo().isAfter(job.fork) ? job.fork : control.redo();
        keepUnarchived(".", first, control.segmentSize());
        var files = job.host.call(Call.REMOVE_ARCHIVED_WAL, Long.toString(first.value()), backlog()).first();
        if (!files.equals("0")) job.log("pg_replica removed " + files + " files of old WAL to have room for a clone");
    }

    /**
     * All WAL that came with this data is the source's to archive. pg_basebackup does not mark the last segment that it
     * copies, and the source does not mark one that became full while pg_rewind copied it. As a primary this node would
     * hand them in again, and most archive commands refuse a file that is there.
     */
    void leaveToSource(String data) {
        var control = Control.ifReadable(job.disk, data).orElse(null);
        if (control == null || !job.setting("archive_mode").equals("on")) return;
        // A rewind has read the source up to the minimum recovery point. Later segments are received anew.
        long end = data.equals(Layout.REWIND) && control.minRecoveryPoint().isAfter(Lsn.ZERO)
                ? Layout.segmentAt(control.minRecoveryPoint(), control.segmentSize())
                : Long.MAX_VALUE;
        var status = statusIn(data) + "/";
        for (var name : job.disk.ifAny(Call.LIST, status)) {
            if (!waitingFile(name).isEmpty()) mark(Call.RENAME, status + name, status + waitingFile(name) + ".done");
        }
        for (var name : job.disk.ifAny(Call.LIST, data + "/" + Layout.WAL)) {
            if (Layout.isSegment(name) && Layout.segmentNumber(name, control.segmentSize()) < end) {
                mark(Call.CREATE, status + name + ".done");
            }
        }
        job.disk.tried(Call.SYNC, status);
    }

    private void mark(Call call, String... paths) {
        var reply = job.host.call(call, paths);
        if (!reply.isGood()) job.log("pg_replica could not mark \"" + paths[0] + "\" as archived: " + reply.first());
    }
}
