package pgreplica.rejoin;

import static pgreplica.rejoin.Layout.CLONE;

import java.util.List;
import pgreplica.base.SharedNumbers.Refusal;

/**
 * Completes a copy with the primary's files that are not replicated, such as an extension's. pg_basebackup leaves out
 * those behind symbolic links, and the copy of a standby or a backup has old ones. They are fetched as pg_rewind does
 * it, and arrive as plain files.
 */
final class UnreplicatedFiles {
    private static final int PIECE = 1024 * 1024;
    /** If the primary has more bytes of them, it gives the whole copy. */
    private static final long MOST_BYTES = 64L * PIECE;

    /** These files are made for each copy, and are not taken from the source's directory. */
    private static final List<String> OF_COPY = List.of("PG_VERSION", "backup_label", "tablespace_map",
            "backup_manifest");

    private final Job job;
    private final Source primary;

    UnreplicatedFiles(Job job, Source primary) {
        this.job = job;
        this.primary = primary;
    }

    /**
     * Directories come before what is in them. Tablespaces in the data directory are copied as such. A link may lead to
     * the data directory itself.
     */
    private static String listing() {
        var isOther = "name <> all('{" + String.join(",", Layout.DIRECTORIES) + "}')";
        return "with recursive files(path, isdir, size, depth) as (select name, isdir, size, 1 "
                + "from pg_ls_dir('.', true, false) as name, pg_stat_file(name, true) where " + isOther
                + " union all select path || '/' || name, file.isdir, file.size, depth + 1 "
                + "from files, pg_ls_dir(path, true, false) as name, pg_stat_file(path || '/' || name, true) as file "
                + "where files.isdir and depth < 16 and " + isOther + " and not starts_with(name, 'PG_')) "
                + "select path, isdir, size from files where isdir is not null";
    }

    /** Whether a path belongs to the data, and not to one server. */
    private static boolean isOfData(String path, OwnFiles own) {
        return !own.contains(Scan.top(path)) && !path.contains("pgsql_tmp");
    }

    /** They must be few enough to be fetched one by one. */
    void demandFew() {
        var own = new OwnFiles(job);
        long bytes = 0;
        for (var values = primary.askOnce(Source.Kind.SQL_IN_WAL_SENDER, listing(), 3).iterator(); values.hasNext();) {
            var path = values.next();
            boolean isDirectory = values.next().equals("t");
            long size = new Scan(values.next()).number();
            if (!isDirectory && isOfData(path, own) && !OF_COPY.contains(path)) bytes += size;
        }
        if (bytes <= MOST_BYTES) return;
        throw primary.failed("has " + bytes + " bytes in its data directory that are not replicated, "
                + "and gives the whole copy", Refusal.NONE);
    }

    /** For the copy of a standby or a backup. */
    void replaceAll() {
        var own = new OwnFiles(job);
        for (var name : job.disk.list(CLONE)) {
            boolean stays = Layout.DIRECTORIES.contains(name) || OF_COPY.contains(name) || !isOfData(name, own);
            if (!stays) job.disk.removeTree(CLONE + "/" + name);
        }
        fetchMissing(own);
    }

    /** For the primary's own copy. A replication connection may be all that it lets this node have. */
    void addLinked() {
        try {
            fetchMissing(new OwnFiles(job));
        } catch (Failed failed) {
            if (failed.refusal != Refusal.DENIED) throw failed;
            job.report(failed);
            job.log("pg_replica could not see whether the data directory of node \"" + primary.name()
                    + "\" has symbolic links, which are not copied");
        }
    }

    private void fetchMissing(OwnFiles own) {
        primary.connect(Source.Kind.SQL_IN_WAL_SENDER);
        for (var values = primary.ask(listing(), 3).iterator(); values.hasNext();) {
            var path = values.next();
            boolean isDirectory = values.next().equals("t");
            // To a release that lists them, an empty one may be a socket, or a pipe, which blocks who reads it.
            boolean isEmpty = values.next().equals("0");
            var copy = CLONE + "/" + path;
            if (!isOfData(path, own) || job.disk.exists(copy)) continue;
            job.disk.must(isDirectory ? Call.MAKE_DIRECTORY : Call.CREATE, "make", copy);
            if (!isDirectory && !isEmpty) fetch(path, copy);
        }
        primary.disconnect();
    }

    private void fetch(String path, String copy) {
        for (long at = 0, length = PIECE; length == PIECE; at += PIECE) {
            var sql = "select encode(pg_read_binary_file('" + path.replace("'", "''") + "', " + at + ", " + PIECE
                    + ", true), 'hex')";
            var answer = primary.checked(job.host.call(Call.FETCH, sql, copy, Long.toString(at))).first();
            var written = new Scan(answer);
            length = written.number();
            if (!written.fits()) {
                throw primary.failed("has \"" + path + "\", which cannot be written here: " + answer,
                        Refusal.NONE);
            }
        }
    }
}
