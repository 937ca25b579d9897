package pgreplica.rejoin;

import java.util.ArrayList;
import java.util.List;
import pgreplica.base.Lsn;

/**
 * The WAL that lies between older data and what the primary still has. Only segments of the primary's history count: an
 * archive also holds those of abandoned timelines.
 *
 * @param oldest the name of the primary's oldest segment, without its timeline
 */
record MissingWal(String systemIdentifier, List<Branch> history, String oldest) {
    /** At most, of the record. */
    private static final int CHECKPOINT_SIZE = 256;

    /** A timeline of the primary's history, and where the next one left it. The last one is never left. */
    record Branch(long timeline, Lsn end) {}

    static MissingWal askOf(Source primary) {
        primary.connect(Source.Kind.SQL_IN_WAL_SENDER);
        var system = primary.ask("IDENTIFY_SYSTEM", 2).iterator();
        var identifier = system.next();
        var history = history(primary, new Scan(system.next()).number());
        var oldest = primary.ask("select min(substr(name, 9)) from pg_ls_dir('" + Layout.WAL
                + "', true, false) as name where name ~ '^[0-9A-F]{24}$'", 1).first();
        primary.disconnect();
        return new MissingWal(identifier, history, oldest);
    }

    private static List<Branch> history(Source primary, long timeline) {
        var history = new ArrayList<Branch>();
        if (timeline > 1) {
            var file = primary.ask("TIMELINE_HISTORY " + timeline, 2).iterator();
            file.next();
            for (var line : Scan.words(file.next(), "\n")) {
                var scan = new Scan(line);
                var branch = new Branch(scan.number(), scan.lsn());
                if (scan.fits()) history.add(branch);
            }
        }
        history.add(new Branch(timeline, new Lsn(Long.MAX_VALUE)));
        return history;
    }

    /** Whether the primary's history was still on this timeline at this position. */
    boolean leadsThrough(long timeline, Lsn position) {
        for (var branch : history) {
            if (branch.timeline() == timeline) return branch.end().isAfter(position);
        }
        return false;
    }

    /**
     * The segments from "redo" up to one that the primary has, too: it has all later ones, and sends this one once more
     * if only its beginning is here.
     */
    List<String> segments(Lsn redo, Lsn checkpoint, long segmentSize) {
        var names = new ArrayList<String>();
        long ofCheckpoint = Layout.segmentAt(new Lsn(checkpoint.value() + CHECKPOINT_SIZE), segmentSize);
        int branch = 0;
        for (long segment = Layout.segmentAt(redo, segmentSize);; segment++) {
            // Where one timeline left another, the segment is of the newer one.
            while (segment >= Layout.segmentAt(history.get(branch).end(), segmentSize)) branch++;
            var name = Layout.segmentName(history.get(branch).timeline(), segment, segmentSize);
            if (Layout.withoutTimeline(name).compareTo(oldest) >= 0 && segment > ofCheckpoint) return names;
            names.add(name);
        }
    }

    /**
     * Runs a restore_command for one segment as PostgreSQL does: in the directory "data", with %p relative to it.
     * False, and no file, if it does not bring a whole segment in time.
     */
    static boolean fetch(Job job, String command, String data, String directory, String name, long segmentSize) {
        var path = directory + "/" + name;
        var shell = Program.forSegment(job, command, data, directory, name, segmentSize);
        if (shell.quietly().run() && job.disk.size(data + "/" + path) == segmentSize) return true;
        if (!shell.lastLine.isEmpty()) job.log("pg_replica: restore_command for " + name + ": " + shell.lastLine);
        job.disk.tried(Call.UNLINK, data + "/" + path);
        return false;
    }
}
