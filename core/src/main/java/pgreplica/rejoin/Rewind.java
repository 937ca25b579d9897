package pgreplica.rejoin;

import static pgreplica.rejoin.Layout.REWIND;

import java.util.ArrayList;
import java.util.List;
import pgreplica.base.Lsn;
import pgreplica.base.SharedNumbers.Refusal;
import pgreplica.base.SharedNumbers.Step;

/** Rewinds this node's data to the source's history. pg_rewind works in a directory beside the node's own files. */
final class Rewind {
    /** Once is enough, however many attempts follow, unless another source left this history earlier. */
    private Lsn walKeptFrom = new Lsn(-1);

    /** Where the two histories part, and what pg_rewind has said. Its lines begin with its name. */
    private static final class Divergence implements Program.Watcher {
        long timeline;
        Lsn fork = Lsn.ZERO;
        boolean isNeedless;
        /** It has read all that it needs, and begins to change the data. */
        boolean copies;

        boolean isFound() {
            return fork.isAfter(Lsn.ZERO);
        }

        @Override
        public String read(String line) {
            var scan = new Scan(line).past("pg_rewind: servers diverged at WAL location");
            var at = scan.lsn();
            long on = scan.past("on timeline").number();
            if (scan.fits()) {
                fork = at;
                timeline = on;
            }
            if (line.startsWith("pg_rewind: need to copy ")) copies = true;
            if (line.equals("pg_rewind: no rewind required")) isNeedless = true;
            return "";
        }
    }

    /** One attempt, from whatever step the job file says. */
    void attempt(Job job) {
        var source = new Source(job, job.source);
        var tablespaces = new Tablespaces(job);
        if (job.step() == Step.REWINDING) throw new Failed("the rewind before was ended half-way");
        if (job.step() == Step.ORDERED) {
            source.demandRewindAllowed();
            new Places(job).demandRewindAllowed(source);
            source.demandReadableFiles();
            // Any failure from here on may end in a clone, which takes the WAL away.
            job.show(Job.Phase.SAVING);
            keepLostWal(job, ".", askForFork(source, ".", new Divergence()));
            job.disk.removeTree(REWIND);
            job.reach(Step.STAGING);
        }
        if (job.step() == Step.STAGING) {
            // From here on this is nobody's data (A9).
            job.disk.must(Call.REMOVE_IDENTITY, "remove", "pg_replica.identity");
            new Swap(job.disk).moveOut(REWIND);
            tablespaces.setAside(REWIND);
            job.reach(Step.STAGED);
        }
        if (job.step() == Step.STAGED) {
            job.show(Job.Phase.SAVING);
            Recovery.finish(job);
            rewind(source, prepare(source));
            new Archive(job).leaveToSource(REWIND);
            job.reach(Step.RETURNING);
        }
        job.show(Job.Phase.SWAPPING);
        if (job.step() == Step.RETURNING) {
            tablespaces.putBack(REWIND);
            new Swap(job.disk).moveIn(REWIND, new OwnFiles(job), new ForeignFiles(job));
            job.reach(Step.FINISHING);
        }
        job.disk.removeTree(REWIND);
    }

    /**
     * The fork comes from the order, or from the history of the source. A source in another cluster is not asked: this
     * node's timeline may have a later number than any there.
     */
    private static Divergence askForFork(Source source, String data, Divergence divergence) {
        var job = source.job();
        divergence.timeline = job.timeline;
        divergence.fork = job.fork;
        if (!job.knowsFork() && !source.isOtherCluster()) {
            // The timeline on which the WAL of the data ends, before and after crash recovery.
            var control = Control.of(job.disk, data);
            divergence.timeline = Math.max(control.timeline(), control.minRecoveryTimeline());
            divergence.fork = source.fork(divergence.timeline);
        }
        return divergence;
    }

    private void keepLostWal(Job job, String data, Divergence divergence) {
        if (!divergence.isFound() || divergence.isNeedless || !walKeptFrom.isAfter(divergence.fork)) return;
        new AbandonedWal(job).keepAll(data, divergence.timeline, divergence.fork);
        walKeptFrom = divergence.fork;
    }

    /** Does all that can fail without harm to the data. If nobody knows the fork, pg_rewind looks for it. */
    private Divergence prepare(Source source) {
        var job = source.job();
        var divergence = new Divergence();
        Failed lookFailed = null;
        try {
            if (!askForFork(source, REWIND, divergence).isFound()) {
                job.log("pg_replica has pg_rewind find out where the history of node \"" + job.source
                        + "\" parts from this one's");
                runPgRewind(source, "", divergence);
            }
        } catch (Failed failed) {
            lookFailed = failed;
        }
        // Also before a clone: pg_rewind finds the fork first, and then that it cannot rewind.
        keepLostWal(job, REWIND, divergence);
        // A missing privilege must not make this data look like one that cannot be rewound.
        if (lookFailed == null || lookFailed.refusal == Refusal.NONE) source.demandRewindAllowed();
        if (lookFailed != null) throw lookFailed;
        if (divergence.isNeedless) throw foundNothing(source);
        if (job.knowsFork()) source.awaitLeaving(job.timeline);
        return divergence;
    }

    /**
     * Changes the data. Data that is half rewound cannot be rewound again: a second pg_rewind, perhaps from another
     * source, would not know what the first one has brought, and the WAL that tells what to bring may be gone.
     */
    private static void rewind(Source source, Divergence divergence) {
        var job = source.job();
        var before = Control.of(job.disk, REWIND);
        var common = CommonWal.keep(job.disk, divergence.timeline, divergence.fork, before.segmentSize());
        job.show(Job.Phase.REWINDING);
        job.reach(Step.REWINDING);
        try {
            runPgRewind(source, common.told(), divergence);
            if (!divergence.copies) throw foundNothing(source);
        } catch (Failed failed) {
            boolean isUntouched = failed.refusal != Refusal.NONE || !divergence.copies;
            if (isUntouched) job.reach(Step.STAGED);
            throw failed;
        }
        common.putBack();
        correctControl(job, before);
        // pg_rewind would sync all of it twice.
        job.show(Job.Phase.SWAPPING);
        job.disk.syncTree(REWIND);
        job.disk.syncTree(REWIND + "/" + Layout.WAL + "/.");
        new Tablespaces(job).sync(REWIND);
    }

    /** Without "hasWal" it only looks. */
    private static void runPgRewind(Source source, String hasWal, Divergence divergence) {
        var job = source.job();
        var arguments = new ArrayList<>(List.of("--target-pgdata=" + job.dataDirectory + "/" + REWIND,
                "--source-server=" + source.conninfo(Source.Kind.SESSION, hasWal), "--no-ensure-shutdown", "--progress",
                "--no-sync"));
        if (hasWal.isEmpty()) arguments.add("--dry-run");
        var program = new Program(job, "pg_rewind", arguments);
        if (hasWal.isEmpty()) program.quietly();
        if (!program.run(divergence)) throw source.failureOf(program, Source.Kind.SESSION);
    }

    /**
     * The cluster has found this node diverged, or it would not be here. A source of version 15 that has not had a
     * checkpoint since its promotion looks like this; and the recovery has written WAL of its own.
     */
    private static Failed foundNothing(Source source) {
        return new Failed("pg_rewind from node \"" + source.name() + "\" finds nothing to rewind, which cannot be: "
                + "the source has had no checkpoint on its timeline yet");
    }

    /**
     * pg_rewind leaves the source's pg_control here, and most pages are this node's own. Without data checksums these
     * pages have none, so checksums stay off, or nobody could read a page. All other differences in pg_control come
     * from the server's WAL or its settings, and PostgreSQL brings them in line while it replays.
     */
    private static void correctControl(Job job, Control before) {
        if (before.hasChecksums() && !Control.of(job.disk, REWIND).hasChecksums()) {
            job.log("pg_replica: data checksums are off on this node from now on, as on its source");
        }
        job.disk.must(Call.CORRECT_CONTROL, "read the control file in", REWIND, before.hasChecksums() ? "t" : "f");
    }
}
