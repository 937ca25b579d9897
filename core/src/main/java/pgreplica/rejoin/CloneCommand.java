package pgreplica.rejoin;

import static pgreplica.rejoin.Layout.CLONE;
import static pgreplica.rejoin.Layout.WAL;

import java.util.List;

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

    void run(String command) {
        job.disk.removeTree(CLONE);
        job.disk.removeTree(WAL + "/" + CLONE);
        job.disk.must(Call.MAKE_PRIVATE_DIRECTORY, "make directory", CLONE);
        setVariables();
        job.show(Job.Phase.CLONE_COMMAND);
        job.log("pg_replica takes the copy from pg_replica.clone_command");
        var shell = Program.shell(job, command);
        if (!shell.run()) throw failed("failed" + (shell.lastLine.isEmpty() ? "" : ": " + shell.lastLine));
        demandAbleToFollow();
        job.show(Job.Phase.COPYING);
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
        var missing = MissingWal.askOf(primary);
        if (!control.systemIdentifier().equals(missing.systemIdentifier())) {
            throw failed("brought data of system identifier " + control.systemIdentifier() + ", this cluster's is "
                    + missing.systemIdentifier());
        }
        if (job.disk.tried(Call.IS_OWN_LABEL, LABEL)) {
            throw failed("brought the backup that this node was cloned from before");
        }
        placeWal();
        var begin = RecoveryStart.of(job.disk, LABEL, control);
        if (!missing.leadsThrough(begin.timeline(), begin.redo())) {
            throw failed("brought data of timeline " + begin.timeline() + ", which the cluster had left before "
                    + begin.redo());
        }
        completeWal(missing.segments(begin.redo(), begin.checkpoint(), control.segmentSize()), control.segmentSize());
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

    private void completeWal(List<String> segments, long segmentSize) {
        var command = restoreCommand();
        int fetched = 0;
        job.show(Job.Phase.RESTORE_COMMAND);
        for (var name : segments) {
            if (job.disk.exists(COPY_WAL + "/" + name)) continue;
            if (command.isEmpty() || !MissingWal.fetch(job, command, CLONE, WAL, name, segmentSize)) {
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
}
