package pgreplica.rejoin;

import static pgreplica.rejoin.Layout.CLONE;
import static pgreplica.rejoin.Layout.WAL;

import java.util.ArrayList;
import java.util.List;
import pgreplica.base.Lsn;
import pgreplica.base.SharedNumbers.Step;
import pgreplica.instance.CloneMethod;

/**
 * Replaces this node's data by a copy of the source's. The copy is made beside the old data, which goes only when the
 * copy is complete and on disk (P8), unless an operator wants it removed first.
 */
final class Clone {
    /** kB per second: pg_basebackup takes no less. */
    private static final long LEAST_RATE = 32;
    private static final long MEGABYTE = 1024 * 1024;

    /** pg_replica.clone_command runs only once: what it brings is the same a minute later. */
    private boolean commandWasTried;
    private boolean archiveWasTried;

    /** One attempt, from whatever step the job file says. */
    void attempt(Job job) {
        if (job.step() == Step.ORDERED && job.method == CloneMethod.ARCHIVE_FIRST && !archiveWasTried) {
            if (new ArchiveFetch(job).succeeds()) return;
            archiveWasTried = true;
        }
        var tablespaces = new Tablespaces(job);
        if (job.step() < Step.REMOVING) {
            // A rewind that failed may have left them aside.
            tablespaces.putBack(Layout.REWIND);
            makeCopy(job);
            // A rewind that began has kept what the cluster went on without.
            if (job.step() == Step.ORDERED && job.knowsFork())
                new AbandonedWal(job).keepAll(".", job.timeline, job.fork);
            // From here on this is nobody's data (A9).
            job.disk.must(Call.REMOVE_IDENTITY, "remove", "pg_replica.identity");
            job.disk.must(Call.REMOVE_CONSENT, "remove", "the permission to replace this data");
            job.reach(Step.REMOVING);
        }
        job.show(Job.Phase.SWAPPING);
        if (job.step() == Step.REMOVING) {
            // Tablespaces come first: only the links in pg_tblspc say where they are.
            tablespaces.removeOldData();
            new Swap(job.disk).removeOldData();
            job.reach(Step.RETURNING);
        }
        if (job.step() == Step.RETURNING) {
            tablespaces.putBack(CLONE);
            new Swap(job.disk).moveIn(CLONE, new OwnFiles(job), new ForeignFiles(job));
            job.reach(Step.FINISHING);
        }
        job.disk.removeTree(CLONE);
    }

    private void makeCopy(Job job) {
        var primary = new Source(job, job.source);
        var from = job.standby.isEmpty() ? primary : new Source(job, job.standby);
        var unreplicated = new UnreplicatedFiles(job, primary);
        var places = new Places(job);
        if (from != primary) unreplicated.demandFew();
        places.chooseForClone(from, primary);
        new Archive(job).makeRoomForClone();
        if (job.method == CloneMethod.IN_PLACE) removeTables(from);
        try {
            if (!copyByCommand(primary, places, unreplicated)) {
                runPgBasebackup(from, places);
                advanceSlot(primary);
                // A standby has what is not replicated only as it was when it was cloned itself.
                if (from == primary) unreplicated.addLinked();
                else unreplicated.replaceAll();
            }
        } catch (Failed failed) {
            throw places.forgetAfter(failed);
        }
        job.show(Job.Phase.SWAPPING);
        new Archive(job).leaveToSource(CLONE);
        raiseWalSizes(job);
        // pg_basebackup would say nothing while it syncs, and what says nothing for long is taken for stuck.
        for (var tree : List.of(CLONE, CLONE + "/" + WAL + "/.")) {
            job.disk.must(Call.SET_TREE_MODES, "set permissions of", tree);
            job.disk.syncTree(tree);
        }
        job.disk.sync(CLONE + "/" + WAL + "/..");
        places.settleCopies();
    }

    /**
     * The copy includes the WAL that was written meanwhile. If this node's slot went on keeping that, it could exceed
     * max_slot_wal_keep_size before the server streams, and lose the later WAL with it.
     */
    private static void advanceSlot(Source primary) {
        var job = primary.job();
        if (primary.isOtherCluster()) return;
        long size = Control.of(job.disk, CLONE).segmentSize();
        long last = 1;
        for (var name : job.disk.ifAny(Call.LIST, CLONE + "/" + WAL)) {
            if (Layout.isSegment(name)) last = Math.max(last, Layout.segmentNumber(name, size));
        }
        // Streaming begins with the last record, which may begin in the segment before.
        var position = "'" + new Lsn((last - 1) * size) + "'";
        try {
            primary.askOnce(Source.Kind.SQL_IN_WAL_SENDER, "select pg_replication_slot_advance(slot_name, " + position
                    + ") from pg_replication_slots where slot_name = 'pg_replica_" + job.node
                    + "' and not active and restart_lsn < " + position, 1);
        } catch (Failed failed) {
            job.log("pg_replica could not advance the slot of this node: " + failed.getMessage());
        }
    }

    /** Only if the source admits the copy. From here on the server cannot start before it has one. */
    private static void removeTables(Source from) {
        var job = from.job();
        from.connect(Source.Kind.WAL_SENDER);
        from.disconnect();
        job.reach(Step.STAGED);
        job.disk.must(Call.REMOVE_IDENTITY, "remove", "pg_replica.identity");
        job.log("pg_replica removes the old data before it takes the copy, as reinit() has asked");
        new Tablespaces(job).removeOldFiles();
        new Swap(job.disk).removeOldDirectory("base");
    }

    /** False if there is no such copy, or it is of no use. */
    private boolean copyByCommand(Source primary, Places places, UnreplicatedFiles unreplicated) {
        var job = primary.job();
        var command = job.setting("pg_replica.clone_command");
        if (command.isEmpty() || commandWasTried) return false;
        commandWasTried = true;
        try {
            if (!places.isEmpty())
                throw new Failed("pg_replica.clone_command is not used, because the data has tablespaces");
            unreplicated.demandFew();
            new CloneCommand(job, primary).run(command);
            unreplicated.replaceAll();
            return true;
        } catch (Failed failed) {
            job.report(failed);
            return false;
        }
    }

    private static void runPgBasebackup(Source from, Places places) {
        var job = from.job();
        var arguments = new ArrayList<>(List.of("--pgdata=" + job.dataDirectory + "/" + CLONE,
                "--dbname=" + from.conninfo(Source.Kind.WAL_SENDER, ""), "--wal-method=stream", "--checkpoint=fast",
                "--progress", "--no-password", "--no-sync"));
        // assistant/archive/archive_frontier.c tells a clone from a backup by this label.
        arguments.add("--label=pg_replica clone");
        long rate = new Scan(job.setting("pg_replica.clone_max_rate")).number();
        if (rate > 0) arguments.add("--max-rate=" + Math.max(rate, LEAST_RATE));
        job.disk.removeTree(CLONE);
        if (job.disk.exists(WAL)) {
            // pg_wal may be a file system of its own, and the WAL of the copy must be renamed into it.
            var inner = job.disk.resolve(WAL) + "/" + CLONE;
            job.disk.removeTree(inner);
            arguments.add("--waldir=" + inner);
        }
        arguments.addAll(places.mappings());
        job.show(Job.Phase.COPYING);
        var program = new Program(job, "pg_basebackup", arguments);
        if (program.run(new LeftOut(job.versionDirectory))) return;
        // pg_basebackup gives a directory the source's mode before it fills it.
        if (program.lastLine.contains(CLONE + "/") && program.lastLine.endsWith("Permission denied"))
            program.lastLine = "run chmod u+w on its read-only directory: " + program.lastLine;
        throw from.failureOf(program, Source.Kind.WAL_SENDER);
    }

    /**
     * No server starts whose min_wal_size or max_wal_size is less than two WAL segments, and initdb has written them
     * for the segments of this node's old data. PostgreSQL looks at them before it loads a library, so they must be in
     * force before the new pg_control is.
     */
    private static void raiseWalSizes(Job job) {
        long least = 2 * (Control.of(job.disk, CLONE).segmentSize() / MEGABYTE);
        for (var name : List.of("min_wal_size", "max_wal_size")) {
            if (new Scan(job.setting(name)).number() >= least) continue;
            if (job.disk.tried(Call.IS_ON_COMMAND_LINE, name)) {
                throw new Failed(name + " on the server's command line must be at least " + least
                        + " MB, two WAL segments of the cluster");
            }
            var reply = job.host.call(Call.ALTER_SYSTEM, name, least + "MB");
            if (!reply.isGood()) {
                throw new Failed("could not set " + name + " to " + least + "MB, two WAL segments of the cluster: "
                        + reply.first());
            }
            job.log("pg_replica set " + name + " = " + least + "MB in \"postgresql.auto.conf\", "
                    + "because no server starts with less than two WAL segments");
        }
    }
}
