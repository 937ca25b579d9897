package pgreplica.rejoin;

import static pgreplica.rejoin.Layout.REWIND;

import java.util.ArrayList;
import java.util.List;
import pgreplica.base.SharedNumbers.Step;

/** pg_rewind wants data that was shut down. So a single-user server finishes the recovery of data that was not. */
final class Recovery {
    private Recovery() {}

    static void finish(Job job) {
        var control = Control.of(job.disk, REWIND);
        // pg_rewind 15 reads the WAL on the timeline of the last checkpoint. The recovery writes one on the latest.
        boolean lacksCheckpoint = job.versionDirectory.startsWith("PG_15_")
                && control.minRecoveryTimeline() > control.timeline();
        if (control.isShutDown() && !lacksCheckpoint) return;
        // Unlike pg_rewind, this recovery ignores a standby's minimum recovery point, and erases it. So only a clone
        // may follow until that point is known to be reached.
        if (control.isShutDown()) job.reach(Step.REWINDING);
        job.disk.must(Call.WRITE, "write", REWIND + "/postgresql.conf", settings(job) + control.limits());
        var server = new Program(job, "postgres",
                List.of("--single", "-D", job.dataDirectory + "/" + REWIND, "template1"));
        if (!server.quietly().run()) throw new Failed("the recovery before a rewind failed: " + server.lastLine);
        if (control.minRecoveryPoint().isAfter(Control.of(job.disk, REWIND).checkpoint())) {
            job.reach(Step.REWINDING);
            throw new Failed("its WAL ends before " + control.minRecoveryPoint() + ", where its data is consistent");
        }
        if (control.isShutDown()) job.reach(Step.STAGED);
    }

    /**
     * The node's own file may name the real data directory, so it is not used. The slots that are there, logical ones
     * perhaps, let no server start that has no room for them, nor do the origins of subscriptions. The checkpoint at
     * the end removes no WAL: pg_rewind reads back to the last checkpoint before the fork. The sizes are two of the
     * largest segments.
     */
    private static String settings(Job job) {
        var text = new StringBuilder("shared_preload_libraries = '" + otherLibraries(job) + "'\nwal_level = logical\n"
                + "wal_log_hints = on\nfull_page_writes = on\nwal_keep_size = " + Integer.MAX_VALUE + "\n"
                + "min_wal_size = 2GB\nmax_wal_size = 2GB\nlogging_collector = off\nlog_destination = 'stderr'\n");
        for (var name : List.of("dynamic_library_path", "max_replication_slots", "max_active_replication_origins",
                "recovery_init_sync_method")) {
            var value = job.setting(name);
            if (!value.isEmpty()) text.append(name + " = '" + value.replace("'", "''") + "'\n");
        }
        return text.toString();
    }

    /** The WAL may need the resource managers of the preloaded libraries. */
    private static String otherLibraries(Job job) {
        var others = new ArrayList<String>();
        for (var name : Scan.words(job.setting("shared_preload_libraries"), ", \"")) {
            if (!name.contains("pg_replica")) others.add(name.replace("'", "''"));
        }
        return String.join(",", others);
    }
}
