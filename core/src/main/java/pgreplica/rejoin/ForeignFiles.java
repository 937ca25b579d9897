package pgreplica.rejoin;

import java.util.Optional;

/**
 * Finds the places in the data directory where others may keep files: symbolic links, mount points, and directories
 * that the server's user may not change. It changes nothing.
 */
final class ForeignFiles {
    private final Job job;
    private final Disk disk;
    private final Iterable<String> mountPoints;

    ForeignFiles(Job job) {
        this.job = job;
        disk = job.disk;
        mountPoints = disk.must(Call.MOUNT_POINTS, "list the mount points in", disk.resolve("."));
    }

    /** Which of these the path is, in words for the log. */
    Optional<String> kindOf(String path) {
        if (disk.isLink(path)) return Optional.of("a symbolic link");
        for (var point : mountPoints) {
            if (point.equals(path)) return Optional.of("a mount point");
        }
        return disk.isDirectory(path) && !disk.mayEmpty(path)
                ? Optional.of("a directory that the server's user may not change")
                : Optional.empty();
    }

    /** Mount points are also found below a directory that cannot be listed. */
    boolean areBelow(String path) {
        for (var point : mountPoints) {
            if (point.startsWith(path + "/")) return true;
        }
        for (var name : disk.ifAny(Call.LIST, path)) {
            if (kindOf(path + "/" + name).isPresent() || areBelow(path + "/" + name)) return true;
        }
        return false;
    }

    void logLeft(String path, String kind) {
        job.log("pg_replica leaves \"" + path + "\" as it is, because it is " + kind,
                "If this node needs what node \"" + job.source + "\" has under that name, copy it from there.");
    }
}
