package pgreplica.rejoin;

import static pgreplica.rejoin.Layout.LINKS;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import pgreplica.base.SharedNumbers.Refusal;

/**
 * Decides where the source's tablespaces come to on this node: where its data directory links them already, if it does;
 * otherwise to the path that they have on the primary.
 */
final class Places {
    /** Each one is an argument of pg_basebackup. */
    private static final int MOST_TABLESPACES = 100;

    private record Place(String oid, String path) {}

    private final Job job;
    private final Disk disk;
    private final Tablespaces tablespaces;
    /**
     * Where this attempt has made a directory for a copy. The operator may exchange links meanwhile, since this node
     * asks for that; the attempt goes on with those that it has found.
     */
    private final List<Place> made = new ArrayList<>();
    private List<Place> atSource = List.of();
    /** One for each of atSource. */
    private final List<String> chosen = new ArrayList<>();

    Places(Job job) {
        this.job = job;
        disk = job.disk;
        tablespaces = new Tablespaces(job);
    }

    /** Makes the directories for the copies. A place that is not ours is left as it was. */
    void chooseForClone(Source source, Source primary) {
        try {
            choose(source, primary, true);
        } catch (Failed failed) {
            throw forgetAfter(failed);
        }
    }

    /** pg_rewind writes through this node's links, and makes links to the source's paths for those that it lacks. */
    void demandRewindAllowed(Source source) {
        try {
            choose(source, source, false);
            // pg_rewind would bring the new one, and then remove the files of the old one behind another link.
            for (int i = 0; i < chosen.size(); i++) {
                var oid = atSource.get(i).oid();
                var old = otherIn(new Place(oid, chosen.get(i)), false);
                if (old.isPresent()) {
                    throw new Failed("only a clone can put tablespace " + oid + " in the place of tablespace "
                            + old.get() + ", which the source does not have");
                }
            }
        } catch (Failed failed) {
            throw forgetAfter(failed);
        }
        for (var place : made) disk.removeTree(tablespaces.copyIn(place.path()));
    }

    /** Removes the directories that were made for copies. One that stays is removed by the next attempt. */
    Failed forgetAfter(Failed failed) {
        for (var place : made) disk.tried(Call.REMOVE_TREE, tablespaces.copyIn(place.path()));
        return failed;
    }

    boolean isEmpty() {
        return chosen.isEmpty();
    }

    /** For pg_basebackup, which wants a backslash before an equals sign in a path. */
    List<String> mappings() {
        var mappings = new ArrayList<String>();
        for (int i = 0; i < chosen.size(); i++) {
            mappings.add("--tablespace-mapping=" + atSource.get(i).path().replace("=", "\\=") + "="
                    + tablespaces.copyIn(chosen.get(i)).replace("=", "\\="));
        }
        return mappings;
    }

    /** The copies become as readable as this node's data directory, and durable. */
    void settleCopies() {
        for (var place : chosen) {
            disk.must(Call.SET_TREE_MODES, "set permissions of", tablespaces.copyIn(place));
            disk.syncTree(tablespaces.copyIn(place));
            disk.sync(place);
            // The place itself may be new. If it is not, its parent may not be ours to open.
            disk.tried(Call.SYNC, place + "/..");
        }
    }

    private void choose(Source source, Source primary, boolean forClone) {
        for (var link : tablespaces.oldLinks()) makeDirectoryForCopy(new Place(link.oid(), link.target()));
        atSource = ask(source, forClone);
        // A standby may have them elsewhere.
        var atPrimary = source.name().equals(primary.name()) ? atSource : ask(primary, forClone);
        for (var tablespace : atSource) {
            var linked = find(made, tablespace.oid());
            var place = linked.orElse(find(atPrimary, tablespace.oid()).orElse(tablespace));
            demandFree(place, linked.isPresent());
            if (linked.isEmpty()) makeDirectoryForCopy(place);
            chosen.add(place.path());
        }
    }

    private List<Place> ask(Source node, boolean forClone) {
        var found = new ArrayList<Place>();
        var seesOurDirectory = made.isEmpty() ? "false"
                : "exists (select from pg_ls_dir('" + LINKS + "/' || oid::text, true, false) as name where name = '"
                        + tablespaces.copyName() + "')";
        Host.Reply rows;
        try {
            rows = node.askOnce(Source.Kind.SQL_IN_WAL_SENDER, "select oid, " + seesOurDirectory
                    + ", pg_tablespace_location(oid) from pg_tablespace where pg_tablespace_location(oid) like '/%'",
                    3);
        } catch (Failed failed) {
            // Without tablespaces a clone needs only a replication connection, and pg_basebackup overwrites none.
            if (!forClone || !made.isEmpty() || failed.refusal != Refusal.DENIED) throw failed;
            job.report(failed);
            return found;
        }
        for (var values = rows.iterator(); values.hasNext();) {
            var oid = values.next();
            if (values.next().equals("t")) {
                throw new Failed("the directory of tablespace " + oid + " on node \"" + node.name()
                        + "\" is linked in this node's " + LINKS + ", too: link another directory there");
            }
            found.add(new Place(oid, values.next()));
            if (found.size() > MOST_TABLESPACES) {
                throw node.failed("has more than " + MOST_TABLESPACES + " tablespaces", Refusal.NONE);
            }
        }
        return found;
    }

    /**
     * The source may have dropped a tablespace that is here, or never have had it, and have a new one in its place. The
     * files there belong to this node all the same.
     */
    private void demandFree(Place place, boolean isLinked) {
        var advice = "link another directory at " + LINKS + "/" + place.oid();
        var other = otherIn(place, true);
        if (other.isPresent()) {
            throw new Failed("tablespaces " + other.get() + " and " + place.oid() + " cannot both be at \""
                    + place.path() + "\" on this node: " + advice);
        }
        var files = tablespaces.filesIn(place.path());
        boolean isOurs = (isLinked || otherIn(place, false).isPresent()) && !tablespaces.dataIsFresh();
        if (!isOurs && disk.exists(files)) {
            throw new Failed("\"" + files + "\" belongs to no tablespace of this node: remove it if no server uses it, "
                    + "or " + advice);
        }
    }

    /** The OID of another tablespace in the same place on this node, which the source has, or has not. */
    private Optional<String> otherIn(Place place, boolean isAtSource) {
        for (var other : made) {
            if (!other.oid().equals(place.oid()) && find(atSource, other.oid()).isPresent() == isAtSource
                    && disk.isSame(other.path(), place.path())) {
                return Optional.of(other.oid());
            }
        }
        return Optional.empty();
    }

    private static Optional<Place> find(List<Place> places, String oid) {
        for (var place : places) {
            if (place.oid().equals(oid)) return Optional.of(place);
        }
        return Optional.empty();
    }

    private void makeDirectoryForCopy(Place place) {
        var copy = tablespaces.copyIn(place.path());
        var reply = job.host.call(Call.REMOVE_TREE, copy);
        if (reply.isGood()) reply = job.host.call(Call.MAKE_DIRECTORY, copy);
        if (!reply.isGood()) {
            throw new Failed("tablespace " + place.oid() + " cannot be at \"" + place.path() + "\" on this node ("
                    + reply.first() + "): make that directory for the server's user, or a link to another one at "
                    + LINKS + "/" + place.oid());
        }
        made.add(place);
    }
}
