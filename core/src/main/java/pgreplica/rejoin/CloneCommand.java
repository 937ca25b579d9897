package pgreplica.rejoin;

import static pgreplica.rejoin.Layout.CLONE;
import static pgreplica.rejoin.Layout.WAL;

import java.util.ArrayList;
import java.util.List;
import pgreplica.base.Lsn;

/**
 * A copy of the data that an operator's command makes: pg_replica.clone_command.
 *
 * <p>It often restores a backup, which is older than the WAL that the primary has. The WAL between the two is fetched
 * with the restore_command that backup tools leave in the postgresql.auto.conf of what they restore. A copy that cannot
 * follow the cluster is refused here, while the old data is there (P8).
 */
record CloneCommand(Job job, Source primary) {
    private static final String COPY_WAL = CLONE + "/" + WAL;
    private static final String LABEL = CLONE + "/backup_label";
    /** At most, of the record. */
    private static final int CHECKPOINT_SIZE = 256;

    /** The position from which the copy needs WAL. A server that lacks its checkpoint finds nobody to follow. */
    private record Begin(long timeline, Lsn redo, Lsn checkpoint) {}

    /** A timeline of the primary's history, and where the next one left it. The last one is never left. */
    private record Branch(long timeline, Lsn end) {}

    void run(String command) {
        job.disk.removeTree(CLONE);
        job.disk.removeTree(WAL + "/" + CLONE);
        job.disk.must(Call.MAKE_PRIVATE_DIRECTORY, "make directory", CLONE);
        setVariables();
        job.show(Job.Phase.COPYING);
        job.log("pg_replica takes the copy from pg_replica.clone_command");
        var shell = Program.shell(job, command);
        if (!shell.run()) throw failed("failed" + (shell.lastLine.isEmpty() ? "" : ": " + shell.lastLine));
        demandAbleToFollow();
    }

    private static Failed failed(String what) {
        return new Failed("pg_replica.clone_command " + what);
    }

    private void setVariables() {
        var address = job.host.call(Call.ADDRESS, job.source);
        var words = (address.isGood() ? address : List.of("", "")).iterator();
        job.host.call(Call.SET_VARIABLE, "PGREPLICA_DIRECTORY", job.dataDirectory + "/" + CLONE);
        job.host.call(Call.SET_VARIABLE, "PGREPLICA_NODE", job.node);
        job.host.call(Call.SET_VARIABLE, "PGREPLICA_REASON", job.why);
        job.host.call(Call.SET_VARIABLE, "PGREPLICA_PRIMARY", job.source);
        job.host.call(Call.SET_VARIABLE, "PGREPLICA_PRIMARY_HOST", words.next());
        job.host.call(Call.SET_VARIABLE, "PGREPLICA_PRIMARY_PORT", words.next());
    }

    private void demandAbleToFollow() {
        var control = Control.ifReadable(job.disk, CLONE).orElse(null);
        if (control == null) throw failed("brought no data of this version of PostgreSQL");
        primary.connect(Source.Kind.SQL_IN_WAL_SENDER);
        var system = primary.ask("IDENTIFY_SYSTEM", 2).iterator();
        var identifier = system.next();
        var history = history(new Scan(system.next()).number());
        var oldest = primary.ask("select min(substr(name, 9)) from pg_ls_dir('" + WAL
                + "', true, false) as name where name ~ '^[0-9A-F]{24}$'", 1).first();
        primary.disconnect();
        if (!control.systemIdentifier().equals(identifier)) {
            throw failed("brought data of system identifier " + control.systemIdentifier() + ", this cluster's is "
                    + identifier);
        }
        if (job.disk.tried(Call.IS_OWN_LABEL, LABEL)) {
            throw failed("brought the backup that this node was cloned from before");
        }
        placeWal();
        var begin = begin(control);
        completeWal(begin, wayFrom(begin, history), oldest, control.segmentSize());
    }

    private List<Branch> history(long timeline) {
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

    /** A copy without a label was taken at one moment, and begins with its last checkpoint. */
    private Begin begin(Control control) {
        var label = new Scan(String.join(" ", job.disk.ifAny(Call.READ, LABEL)));
        var redo = label.past("START WAL LOCATION:").lsn();
        long timeline = label.past("(file").hex(8);
        label.hex(16);
        var checkpoint = label.past(") CHECKPOINT LOCATION:").lsn();
        return label.fits() ? new Begin(timeline, redo, checkpoint)
                : new Begin(control.timeline(), control.redo(), control.checkpoint());
    }

    /** The part of the history that begins with the copy's timeline. */
    private static List<Branch> wayFrom(Begin begin, List<Branch> history) {
        var way = new ArrayList<Branch>();
        for (var branch : history) {
            if (!way.isEmpty() || branch.timeline() == begin.timeline()) way.add(branch);
        }
        if (!way.isEmpty() && way.get(0).end().isAfter(begin.redo())) return way;
        throw failed("brought data of timeline " + begin.timeline() + ", which the cluster had left before "
                + begin.redo());
    }

    /** The copy's pg_wal has to be where it can be renamed from, as pg_basebackup's (--waldir). */
    private void placeWal() {
        var disk = job.disk;
        disk.makeDirectory(COPY_WAL);
        if (disk.status(WAL).filter(here -> here.device() != disk.examine(COPY_WAL).device()).isEmpty()) return;
        var inner = disk.resolve(WAL) + "/" + CLONE;
        disk.removeTree(inner);
        disk.must(Call.COPY_TREE, "move", COPY_WAL, inner);
        disk.removeTree(COPY_WAL);
        disk.link(COPY_WAL, inner);
    }

    /**
     * Fetches WAL up to a segment that the primary has, too: it has all later ones, and sends this one once more if
     * only its beginning is here.
     */
    private void completeWal(Begin begin, List<Branch> way, String oldest, long segmentSize) {
        var command = restoreCommand();
        long ofCheckpoint = Layout.segmentAt(new Lsn(begin.checkpoint().value() + CHECKPOINT_SIZE), segmentSize);
        int fetched = 0;
        int branch = 0;
        for (long segment = Layout.segmentAt(begin.redo(), segmentSize);; segment++) {
            // Where one timeline left another, the segment is of the newer one.
            while (segment >= Layout.segmentAt(way.get(branch).end(), segmentSize)) branch++;
            var name = Layout.segmentName(way.get(branch).timeline(), segment, segmentSize);
            if (Layout.withoutTimeline(name).compareTo(oldest) >= 0 && segment > ofCheckpoint) break;
            if (job.disk.exists(COPY_WAL + "/" + name)) continue;
            if (command.isEmpty() || !fetch(command, name, segmentSize)) {
                throw failed("brought data that lacks WAL file " + name + ", and "
                        + (command.isEmpty() ? "there is no restore_command in its postgresql.auto.conf"
                                : "its restore_command does not get it"));
            }
            fetched++;
        }
        if (fetched > 0) job.log("pg_replica fetched " + fetched + " WAL files with the restore_command of the copy");
    }

    /** As the backup tool wrote it: the last line counts, and quotes are doubled. Empty if there is none. */
    private String restoreCommand() {
        var name = "restore_command";
        var command = "";
        for (var line : job.disk.ifAny(Call.READ, CLONE + "/postgresql.auto.conf")) {
            int quote = Scan.span(line, name.length(), " =");
            if (!line.startsWith(name) || !line.startsWith("'", quote)) continue;
            int end = Scan.until(line, quote + 1, "'");
            while (line.startsWith("''", end)) end = Scan.until(line, end + 2, "'");
            command = line.substring(quote + 1, end).replace("''", "'");
        }
        return command;
    }

    private boolean fetch(String command, String name, long segmentSize) {
        var path = job.dataDirectory + "/" + COPY_WAL + "/" + name;
        var filled = new StringBuilder();
        for (int i = 0; i < command.length(); i++) {
            boolean isPlaceholder = command.charAt(i) == '%' && Scan.span(command, i + 1, "%pfr") > i + 1;
            char letter = command.charAt(isPlaceholder ? ++i : i);
            if (!isPlaceholder || letter == '%') filled.append(letter);
            else filled.append(letter == 'p' ? path : name);
        }
        if (Program.shell(job, filled.toString()).quietly().run() && job.disk.size(path) == segmentSize) return true;
        job.disk.tried(Call.UNLINK, path);
        return false;
    }
}
