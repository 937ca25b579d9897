package pgreplica.rejoin;

import pgreplica.base.Lsn;

/** Sees to it that the archive gets each WAL segment once, whatever a rewind or clone does to pg_wal. */
record Archive(Job job) {
    private static final long KEPT_BYTES = 1024 * 1024 * 1024;
    private static final String READY = ".ready";

    /**
     * How many bytes of WAL a directory in the state directory may hold, which has "used" of them (P10). Half of the
     * free space stays for this node's vote and for the job file.
     */
    static long room(Disk disk, String directory, long used) {
        return Math.min(KEPT_BYTES, used + disk.bytes(Call.FREE_SPACE, directory) / 2);
    }

    /** The assistant hands these copies in (assistant/archive_backlog.c). */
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
        int leftOut = 0;
        for (var status : job.disk.ifAny(Call.LIST, statusIn(data))) {
            var name = status.endsWith(READY) ? status.substring(0, status.length() - READY.length()) : "";
            var copy = backlog() + "/" + name;
            // The new primary archives the segment of the fork. An earlier attempt may have made the copy.
            if (!Layout.isSegment(name) || Layout.segmentNumber(name, segmentSize) >= Layout.segmentAt(end, segmentSize)
                    || job.disk.exists(copy)) {
                continue;
            }
            if (before + kept + segmentSize <= room && copyWhole(data + "/" + Layout.WAL + "/" + name, copy)) {
                kept += segmentSize;
            } else {
                leftOut++;
            }
        }
        job.disk.tried(Call.SYNC, backlog());
        if (kept == 0 && leftOut == 0) return;
        job.log("pg_replica kept " + kept + " bytes of WAL in \"" + backlog() + "\", which this node had not archived",
                leftOut == 0 ? ""
                        : leftOut + " segments more could not be copied, or are more than " + room
                                + " bytes. They are missing in the archive.");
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
            if (name.endsWith(READY)) mark(Call.RENAME, status + name, status + name.replace(READY, ".done"));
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
