package pgreplica.rejoin;

import static pgreplica.rejoin.Layout.LINKS;

import java.util.ArrayList;
import java.util.List;

/**
 * Moves and removes the files of tablespaces. Each method can be repeated after it was interrupted.
 *
 * <p>The place of a tablespace is the directory that its link names. There this node owns only the directory of this
 * version of PostgreSQL, and only if its data links the place.
 */
record Tablespaces(Job job) {
    private static final long FIRST_NORMAL_OID = 16384;

    /** A link in the pg_tblspc of the data directory "data". Its name is the tablespace's OID. */
    record Link(String data, String oid, String target) {
        String path() {
            return data + "/" + LINKS + "/" + oid;
        }
    }

    /** The links of the old data. A rewind may have moved them. */
    List<Link> oldLinks() {
        var links = linksIn(".");
        links.addAll(linksIn(Layout.REWIND));
        return links;
    }

    /** A tablespace that lies in pg_tblspc itself has no link, and is moved with it. */
    private List<Link> linksIn(String data) {
        var links = new ArrayList<Link>();
        var directory = data + "/" + LINKS;
        if (!job.disk.exists(directory)) return links;
        for (var oid : job.disk.list(directory)) {
            var target = job.disk.target(Call.READ_LINK, directory + "/" + oid);
            if (target.startsWith("/")) links.add(new Link(data, oid, target));
        }
        return links;
    }

    /** It has this node's name, so that the source can tell whether two servers use one place. */
    String copyName() {
        return Layout.CLONE + "." + job.node;
    }

    /** Where a clone makes its copy beside the old data (P8), and where a rewind works. */
    String copyIn(String place) {
        return place + "/" + copyName();
    }

    String filesIn(String place) {
        return place + "/" + job.versionDirectory;
    }

    /**
     * Whether the data is fresh from initdb, so that the links are the operator's wish and nothing behind them is this
     * node's. A control file that cannot be read says so, too.
     */
    boolean dataIsFresh() {
        return Control.ifReadable(job.disk, ".")
                .map(control -> control.timeline() == 1 && control.nextOid() <= FIRST_NORMAL_OID).orElse(true);
    }

    void removeOldData() {
        // The directory for a copy has stayed empty if the source does not have the tablespace.
        for (var link : oldLinks()) job.disk.tried(Call.REMOVE_DIRECTORY, copyIn(link.target()));
        removeOldFiles();
    }

    void removeOldFiles() {
        for (var link : oldLinks()) {
            if (dataIsFresh() || !job.disk.exists(filesIn(link.target()))) continue;
            job.disk.removeTree(filesIn(link.target()));
            job.disk.sync(link.target());
        }
    }

    /**
     * pg_rewind reads all that a link leads to, and removes what the source does not have. So behind the links of this
     * data directory is only the tablespace itself from now on, until {@link #putBack}.
     */
    void setAside(String data) {
        for (var link : linksIn(data)) {
            if (isAside(link)) continue;
            var aside = copyIn(link.target());
            if (job.disk.exists(filesIn(link.target()))) {
                job.disk.removeTree(aside);
                job.disk.makeDirectory(aside);
                job.disk.rename(filesIn(link.target()), filesIn(aside));
            }
            if (!job.disk.exists(filesIn(aside))) continue;
            job.disk.sync(aside);
            job.disk.sync(link.target());
            redirect(link, aside);
        }
    }

    /** Moves each tablespace of this data directory that was set aside, or copied, to its place. */
    void putBack(String data) {
        for (var link : linksIn(data)) {
            var place = link.target().substring(0, link.target().lastIndexOf('/'));
            if (!isAside(link) || place.isEmpty()) continue;
            if (job.disk.exists(filesIn(link.target()))) job.disk.rename(filesIn(link.target()), filesIn(place));
            job.disk.removeTree(link.target());
            job.disk.sync(place);
            redirect(link, place);
        }
    }

    /** pg_rewind syncs nothing here, and a sync of the data directory does not follow links. */
    void sync(String data) {
        for (var link : linksIn(data)) {
            if (job.disk.exists(filesIn(link.path()))) job.disk.syncTree(filesIn(link.path()));
        }
    }

    private boolean isAside(Link link) {
        return link.target().endsWith("/" + copyName());
    }

    private void redirect(Link link, String target) {
        var next = link.data() + "/tablespace";
        job.disk.removeTree(next);
        job.disk.link(next, target);
        job.disk.rename(next, link.path());
        job.disk.sync(link.data() + "/" + LINKS);
    }
}
