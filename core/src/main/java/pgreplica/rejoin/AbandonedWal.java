package pgreplica.rejoin;

import pgreplica.base.Lsn;

/**
 * Keeps in the state directory the WAL that the cluster went on without. It may hold commits that clients were told of
 * (P4). A failure here does not stop the rejoin: the cluster has decided against this WAL.
 */
record AbandonedWal(Job job) {
    private static final int KEPT_SETS = 3;

    /** Before a rewind or clone takes it away: the WAL of this data directory, and what is still to be archived. */
    void keepAll(String data, long timeline, Lsn fork) {
        var control = Control.ifReadable(job.disk, data).orElse(null);
        if (control == null) return;
        // The WAL goes on behind the last checkpoint if the server crashed, or was shut down during recovery.
        var found = job.host.call(Call.WAL_END, data, Long.toString(timeline), Long.toString(fork.value()));
        var end = new Lsn(new Scan(found.first()).number()).max(control.checkpoint()).max(control.minRecoveryPoint());
        job.log("pg_replica rewinds this node from " + end + " to " + fork + " on timeline " + timeline,
                Math.max(end.bytesAfter(fork), 0) + " bytes of its WAL are not part of the cluster's history.");
        new Archive(job).keepUnarchived(data, fork, control.segmentSize());
        keep(data, timeline, fork, end);
    }

    /** Copies the WAL between "fork" and "end" into a set of its own, and removes the oldest sets. */
    void keep(String data, long timeline, Lsn fork, Lsn end) {
        var sets = job.stateDirectory + "/rewound";
        var set = sets + "/" + setName(timeline, fork);
        try {
            job.disk.tried(Call.MAKE_PRIVATE_DIRECTORY, sets);
            job.disk.must(Call.MAKE_PRIVATE_DIRECTORY, "make directory", set);
            copy(data + "/" + Layout.WAL, set, timeline, fork, end, Control.of(job.disk, data).segmentSize());
        } catch (Failed failed) {
            job.log("pg_replica could not keep all of the rewound WAL: " + failed.getMessage());
        }
        job.disk.tried(Call.SYNC, set);
        try {
            dropOldSets(sets);
        } catch (Failed failed) {
            job.log("pg_replica could not remove older rewound WAL: " + failed.getMessage());
        }
    }

    private void copy(String wal, String set, long timeline, Lsn fork, Lsn end, long segmentSize) {
        long room = Archive.room(job.disk, set, 0);
        long bytes = 0;
        int leftOut = 0;
        for (var name : job.disk.list(wal)) {
            // A timeline's first segment and its history repeat those of its ancestors.
            if (!Layout.isSegment(name) && !Layout.isHistory(name) || new Scan(name).hex(8) < timeline) continue;
            if (Layout.isSegment(name)) {
                long segment = Layout.segmentNumber(name, segmentSize);
                if (segment < Layout.segmentAt(fork, segmentSize) || segment > Layout.segmentAt(end, segmentSize)) {
                    continue;
                }
                if (bytes + segmentSize > room) {
                    leftOut++;
                    continue;
                }
                bytes += segmentSize;
            }
            try {
                job.disk.must(Call.COPY, "copy", wal + "/" + name, set + "/" + name);
            } catch (Failed failed) {
                job.disk.tried(Call.UNLINK, set + "/" + name);
                throw failed;
            }
        }
        job.log("pg_replica kept the rewound WAL in \"" + set + "\" (" + bytes + " bytes)",
                leftOut == 0 ? "" : leftOut + " segments more were left out: there was room for " + room + " bytes.");
    }

    /** An operator who looks at this WAL may put files beside the sets, or rename one to keep it. */
    private static boolean isSet(String name) {
        var scan = new Scan(name);
        return name.equals(setName(scan.number(), new Lsn(scan.past("-").hex(8) << 32 | scan.past("-").hex(8))));
    }

    private static String setName(long timeline, Lsn fork) {
        return timeline + "-" + fork.toString().replace('/', '-');
    }

    /** Only the newest sets are kept (P10). */
    private void dropOldSets(String sets) {
        while (true) {
            String oldest = "";
            long oldestNanos = Long.MAX_VALUE;
            int count = 0;
            for (var name : job.disk.ifAny(Call.LIST, sets)) {
                var status = job.disk.status(sets + "/" + name);
                if (!isSet(name) || status.isEmpty()) continue;
                if (count++ == 0 || status.get().changedNanos() < oldestNanos) {
                    oldest = name;
                    oldestNanos = status.get().changedNanos();
                }
            }
            if (count <= KEPT_SETS || !job.disk.tried(Call.REMOVE_TREE, sets + "/" + oldest)) return;
        }
    }
}
