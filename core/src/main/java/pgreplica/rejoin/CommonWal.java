package pgreplica.rejoin;

import java.util.List;
import pgreplica.base.Lsn;

/**
 * The unbroken run of WAL segments before the fork, from "first" up to, not including, "end". They are the same here
 * and at the source, and a rewind does not fetch them again. Recovery needs the last of them, a slot perhaps more.
 *
 * <p>pg_rewind removes what its source does not list (fence/listed_files.c). So each of these segments has a second
 * name meanwhile, outside of the directory that pg_rewind sees. If the work goes no further, it is removed there with
 * all other old WAL.
 */
record CommonWal(Disk disk, long timeline, long segmentSize, long first, long end) {
    private static final String STAGED = Layout.REWIND + "/" + Layout.WAL + "/";
    private static final String ASIDE = Layout.WAL + "/";

    static CommonWal keep(Disk disk, long timeline, Lsn fork, long segmentSize) {
        long end = Layout.segmentAt(fork, segmentSize);
        long first = end;
        for (; first > 0; first--) {
            var name = Layout.segmentName(timeline, first - 1, segmentSize);
            if (disk.size(STAGED + name) != segmentSize) break;
            int error = disk.host().call(Call.HARD_LINK, STAGED + name, ASIDE + name).error();
            if (error != 0 && error != Disk.EXISTS) break;
        }
        return new CommonWal(disk, timeline, segmentSize, first, end);
    }

    /** As the source is told of them. */
    String told() {
        return Layout.segmentName(timeline, first, segmentSize) + "/" + (end - first);
    }

    void putBack() {
        for (long segment = first; segment < end; segment++) {
            var name = Layout.segmentName(timeline, segment, segmentSize);
            disk.rename(ASIDE + name, STAGED + name);
            // rename() leaves both names if they are links to the same file.
            disk.change(Call.UNLINK, "remove", List.of(Disk.NO_SUCH_FILE), ASIDE + name);
        }
    }
}
