package pgreplica.harness.chaos;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

import pgreplica.harness.Node;
import pgreplica.harness.Trees;
import pgreplica.harness.run.Exec;

/** Snapshots of a machine's disk: the data directory and the state directory at one moment. Each node has one. */
public final class Snapshots {
    private Snapshots() {}

    static boolean exists(Node node) {
        return place(node).toFile().exists();
    }

    public static void take(Node node) {
        discard(node);
        Exec.run(List.of("mkdir", place(node).toString()));
        node.freeze();
        try {
            Exec.run(List.of("cp", "-a", node.files().data().toString(), node.files().state().toString(),
                    place(node).toString()));
        } finally {
            node.thaw();
        }
        Exec.run(List.of("touch", inodeMark(node).toString()));
    }

    /** Whether the data directory was made anew after the snapshot. The node can then tell that it gets a copy. */
    static boolean isOfAnotherDirectory(Node node) {
        return !inodeMark(node).toFile().exists();
    }

    /** A file in the snapshot that is named after the inode that the data directory has now. */
    private static Path inodeMark(Node node) {
        try {
            return place(node).resolve("inode-" + Files.getAttribute(node.files().data(), "unix:ino"));
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }

    /** The two directories keep their inodes, as on a disk that is set back: the node cannot tell. */
    public static void restore(Node node) {
        for (var directory : List.of(node.files().data(), node.files().state())) {
            Exec.run(List.of("find", directory.toString(), "-mindepth", "1", "-delete"));
            Exec.run(List.of("cp", "-a", place(node).resolve(directory.getFileName()) + "/.", directory.toString()));
        }
        // After a boot no process has the number that is in there.
        Exec.run(List.of("rm", "-f", node.files().data().resolve("postmaster.pid").toString()));
    }

    static void discard(Node node) {
        Trees.delete(place(node));
    }

    private static Path place(Node node) {
        return node.files().home().resolve("snapshot");
    }
}
