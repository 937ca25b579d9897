package pgreplica.rejoin;

import java.util.List;
import pgreplica.base.Division;
import pgreplica.base.Lsn;

/** The names in a data directory. */
final class Layout {
    /** Beside the data, inside the data directory: one mount, one rename. */
    static final String REWIND = "pg_replica.rewind";
    static final String CLONE = "pg_replica.clone";

    static final String WAL = "pg_wal";
    static final String LINKS = "pg_tblspc";
    static final String CONTROL = "global/pg_control";

    /** PostgreSQL makes and manages these, so they are never a node's own. */
    static final List<String> DIRECTORIES = List.of("base", "global", "pg_commit_ts", "pg_dynshmem", "pg_logical",
            "pg_multixact", "pg_notify", "pg_replslot", "pg_serial", "pg_snapshots", "pg_stat", "pg_stat_tmp",
            "pg_subtrans", LINKS, "pg_twophase", WAL, "pg_xact");

    private static final List<String> IN_WAL = List.of("archive_status", "summaries", "RECOVERYXLOG",
            "RECOVERYHISTORY");
    private static final int TIMELINE_DIGITS = 8;
    private static final int SEGMENT_DIGITS = 24;

    private Layout() {}

    /** Whatever else lies in pg_wal is an operator's. */
    static boolean isWalEntry(String name) {
        return isSegment(name) || isHistory(name) || is(name, SEGMENT_DIGITS, ".partial")
                || Scan.span(name, 0, Scan.HEX_DIGITS) == SEGMENT_DIGITS && name.endsWith(".backup")
                || name.startsWith("xlogtemp.") || IN_WAL.contains(name);
    }

    static boolean isSegment(String name) {
        return is(name, SEGMENT_DIGITS, "");
    }

    static boolean isHistory(String name) {
        return is(name, TIMELINE_DIGITS, ".history");
    }

    private static boolean is(String name, int digits, String ending) {
        return Scan.span(name, 0, Scan.HEX_DIGITS) == digits && name.substring(digits).equals(ending);
    }

    /** The number of the segment that holds this position. */
    static long segmentAt(Lsn position, long segmentSize) {
        return Division.quotient(position.value(), segmentSize);
    }

    static long segmentNumber(String name, long segmentSize) {
        var scan = new Scan(withoutTimeline(name));
        return scan.hex(8) * segmentsPerLog(segmentSize) + scan.hex(8);
    }

    static String segmentName(long timeline, long number, long segmentSize) {
        long perLog = segmentsPerLog(segmentSize);
        return hex(timeline) + hex(Division.quotient(number, perLog)) + hex(Division.remainder(number, perLog));
    }

    static String withoutTimeline(String segment) {
        return segment.substring(TIMELINE_DIGITS);
    }

    private static long segmentsPerLog(long segmentSize) {
        return Division.quotient(1L << 32, segmentSize);
    }

    private static String hex(long number) {
        var digits = new StringBuilder();
        for (int shift = 28; shift >= 0; shift -= 4)
            digits.append(Scan.HEX_DIGITS.charAt((int) (number >> shift) & 15));
        return digits.toString();
    }
}
