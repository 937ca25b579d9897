package pgreplica.rejoin;

import static pgreplica.rejoin.Layout.CONTROL;
import static pgreplica.rejoin.Layout.REWIND;
import static pgreplica.rejoin.Layout.WAL;

import java.util.List;
import java.util.function.Predicate;

/**
 * Moves the data of a data directory out and in, and not the node's own files. Each method can be repeated after it was
 * interrupted.
 *
 * <p>For a rewind only what PostgreSQL makes is moved out: pg_rewind brings everything else from the source as a whole.
 * An entry that comes in replaces the one of the same name. Entries that the source does not have stay.
 *
 * <p>A directory is renamed as a whole, except "global": its pg_control must be readable in the data directory at every
 * moment, or the postmaster could not come as far as to go on with the work. It is copied out and renamed in, last of
 * all. In the place of "base" an empty directory stays: the units of Red Hat's packages start no server without it.
 */
record Swap(Disk disk) {
    /** Files at the top that PostgreSQL makes for a start. */
    private static final List<String> DATA_FILES = List.of("backup_label", "backup_manifest", "tablespace_map",
            "backup_label.old", "tablespace_map.old");
    /** Template1's directory. Where it is missing, so is the data. */
    private static final String FIRST_DATABASE = "base/1";
    private static final int OWNER_ALL = 0x1C0;

    void moveOut(String to) {
        makeDirectory(to);
        makeDirectory(to + "/global");
        copyInto(to, "PG_VERSION");
        copyInto(to, CONTROL);
        moveEntries("global", to + "/global", Swap::isNotControl);
        moveWalAside(to);
        for (var name : disk.list(".")) {
            if (name.equals("base")) moveBaseOut(to + "/base");
            else if (isMovedAsAWhole(name) || DATA_FILES.contains(name)) move(name, to + "/" + name);
        }
        disk.sync(to);
        disk.sync(".");
    }

    void moveIn(String from, OwnFiles own, ForeignFiles foreign) {
        returnWal(from + "/" + WAL);
        for (var name : disk.list(from)) {
            if (isMovedAsAWhole(name)) move(from + "/" + name, name);
            else if (!Layout.DIRECTORIES.contains(name) && !name.equals("PG_VERSION") && !own.contains(name)) {
                replace(from, name, foreign);
            }
        }
        if (disk.exists(from + "/global")) moveEntries(from + "/global", "global", Swap::isNotControl);
        disk.sync(".");
        move(from + "/PG_VERSION", "PG_VERSION");
        move(from + "/" + CONTROL, CONTROL);
        disk.sync("global");
        disk.sync(".");
    }

    /** Without the syncs, a power failure could bring back old files in the place of new ones. */
    void removeOldData() {
        for (var name : disk.list(".")) {
            if (isMovedAsAWhole(name)) removeOldDirectory(name);
            else if (DATA_FILES.contains(name)) disk.removeTree(name);
        }
        if (disk.exists(WAL + "/.")) {
            // The files of an operator stay in pg_wal, and so does the directory of the new WAL.
            removeEntries(WAL, name -> Layout.isWalEntry(name) || name.equals(REWIND));
            disk.sync(WAL);
        }
        removeEntries("global", Swap::isNotControl);
        disk.sync("global");
        disk.removeTree(REWIND);
        disk.sync(".");
    }

    private static boolean isNotControl(String name) {
        return !name.equals("pg_control");
    }

    private static boolean isMovedAsAWhole(String name) {
        return Layout.DIRECTORIES.contains(name) && !name.equals("global") && !name.equals(WAL);
    }

    /** pg_rewind and the server want the permissions of the data directory. */
    private void makeDirectory(String path) {
        disk.must(Call.MAKE_PRIVATE_DIRECTORY, "make directory", path);
        disk.must(Call.SET_MODE, "set permissions of", path, Long.toString(disk.examine(".").permissions()));
    }

    private void copyInto(String directory, String name) {
        var path = directory + "/" + name;
        disk.must(Call.COPY, "copy", name, path + ".new");
        disk.rename(path + ".new", path);
    }

    /** An absent entry has moved already. One that is a file system of its own, or is to go to one, is copied. */
    private void move(String from, String to) {
        if (!disk.exists(from)) return;
        if (disk.change(Call.RENAME, "move", List.of(Disk.BUSY, Disk.OTHER_DEVICE), from, to) != 0) {
            copyContent(from, to);
        }
    }

    /** The directory stays, with what is mounted there, and "from" as well: so this can be repeated. */
    private void copyContent(String from, String to) {
        disk.makeDirectory(to);
        removeEntries(to, _ -> true);
        disk.must(Call.COPY_TREE, "copy", from, to + "/.");
        disk.syncTree(to + "/.");
    }

    private void moveEntries(String from, String to, Predicate<String> isWanted) {
        for (var name : disk.list(from)) {
            if (isWanted.test(name)) disk.rename(from + "/" + name, to + "/" + name);
        }
        disk.sync(to);
        disk.sync(from);
    }

    /** A link may point to the top of a file system, or one may be mounted here: lost+found stays. */
    private void removeEntries(String directory, Predicate<String> isWanted) {
        for (var name : disk.list(directory)) {
            if (!name.equals("lost+found") && isWanted.test(name)) disk.removeTree(directory + "/" + name);
        }
    }

    /** In one step where the file system can, so that "base" is never missing. */
    private void moveBaseOut(String to) {
        if (!disk.exists(FIRST_DATABASE)) return;
        makeDirectory(to);
        if (disk.tried(Call.EXCHANGE, "base", to)) return;
        disk.tried(Call.REMOVE_DIRECTORY, to);
        move("base", to);
        makeDirectory("base");
    }

    /**
     * pg_wal may be a file system of its own, so the WAL moves into a directory inside of it, to which the other data
     * directory gets a link. An operator's files stay in pg_wal: pg_rewind would remove what the source does not have.
     */
    private void moveWalAside(String to) {
        var outer = disk.resolve(WAL);
        var inner = outer + "/" + REWIND;
        makeDirectory(inner);
        if (!disk.exists(to + "/" + WAL)) disk.link(to + "/" + WAL, inner);
        moveEntries(outer, inner, Layout::isWalEntry);
    }

    /**
     * The path is a link to a directory inside of pg_wal. Only where there was no pg_wal it is the directory itself.
     */
    private void returnWal(String path) {
        if (!disk.exists(WAL)) move(path, WAL);
        if (!disk.exists(path)) return;
        var outer = disk.resolve(WAL);
        var inner = disk.target(Call.RESOLVE, path);
        if (!inner.isEmpty() && !inner.equals(outer)) {
            // Other files in the source's pg_wal belong to its operator, and are not taken.
            moveEntries(inner, outer, Layout::isWalEntry);
            disk.removeTree(inner);
        }
        disk.change(Call.UNLINK, "remove", List.of(Disk.NO_SUCH_FILE), path);
    }

    /**
     * The old entry moves into "from", and is removed with it. A directory with something foreign below it stays in
     * place, and its entries are replaced one by one.
     */
    private void replace(String from, String path, ForeignFiles foreign) {
        var copy = from + "/" + path;
        var kind = foreign.kindOf(path);
        if (kind.isPresent()) {
            foreign.logLeft(path, kind.get());
            return;
        }
        makeWritable(path);
        makeWritable(copy);
        if (!foreign.areBelow(path)) {
            var old = from + "/pg_replica.old";
            disk.removeTree(old);
            if (disk.exists(path)) disk.rename(path, old);
            move(copy, path);
        } else if (disk.isDirectory(copy) && !disk.isLink(copy)) {
            for (var name : disk.list(copy)) replace(from, path + "/" + name, foreign);
            disk.sync(path);
        } else {
            foreign.logLeft(path, "a directory with a link, a mount point or another user's directory in it");
        }
    }

    /** A read-only directory cannot move to another parent, because its entry ".." would change. */
    private void makeWritable(String path) {
        if (!disk.isDirectory(path) || disk.isLink(path)) return;
        long permissions = disk.examine(path).permissions();
        if ((permissions & OWNER_ALL) != OWNER_ALL)
            disk.tried(Call.SET_MODE, path, Long.toString(permissions | OWNER_ALL));
    }

    /** The copy has a directory where there is a symbolic link. Where something is mounted, an empty one stays. */
    void removeOldDirectory(String name) {
        boolean isLink = disk.isLink(name);
        if (disk.isDirectory(name)) {
            // A link may lead to a directory that others use, too, as from pg_stat_tmp to a RAM disk.
            removeEntries(name, entry -> !isLink || isDatabase(name, entry));
            disk.sync(name);
        }
        if (name.equals("base") && !isLink) return;
        disk.change(isLink ? Call.UNLINK : Call.REMOVE_DIRECTORY, "remove", List.of(Disk.BUSY), name);
        if (name.equals("base")) makeDirectory(name);
    }

    private static boolean isDatabase(String directory, String entry) {
        return directory.equals("base") && Scan.span(entry, 0, "0123456789") == entry.length();
    }
}
