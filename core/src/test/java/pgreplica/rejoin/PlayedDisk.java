package pgreplica.rejoin;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;

import java.io.IOException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.NotDirectoryException;
import java.nio.file.NotLinkException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermission;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;

/** The calls about files, in a temporary directory. Mounts are played, and so is what a power failure would undo. */
final class PlayedDisk {
    /** Fails a call with this errno. */
    static final class Errno extends IOException {
        private static final long serialVersionUID = 1;
        final int number;

        Errno(int number) {
            super("error " + number);
            this.number = number;
        }
    }

    final Path data;
    final List<Path> mounts = new ArrayList<>();
    /** Directories that the server's user may not change. */
    final List<Path> ofRoot = new ArrayList<>();
    /** Directories that have got or lost data since they were synced. */
    final Set<Path> unsynced = new TreeSet<>();
    long freeBytes = 1L << 40;
    boolean removalsCount;
    /** After so many further questions about files, one meets an I/O error; negative: none does. */
    int questionsBeforeError = -1;

    PlayedDisk(Path data) {
        this.data = data;
    }

    static int errno(IOException failure) {
        return switch (failure) {
            case Errno errno -> errno.number;
            case NoSuchFileException _ -> Disk.NO_SUCH_FILE;
            case FileAlreadyExistsException _ -> Disk.EXISTS;
            case NotDirectoryException _ -> 20;
            case NotLinkException _ -> 22;
            case IOException other when other.toString().endsWith("Not a directory") -> 20;
            case IOException other when other.toString().endsWith("Is a directory") -> 21;
            default -> 5;
        };
    }

    List<String> call(Call call, String... words) throws IOException {
        if (words[0].isEmpty()) throw new Errno(Disk.NO_SUCH_FILE);
        var path = data.resolve(words[0]);
        var questions = List.of(Call.EXISTS, Call.EXAMINE, Call.LIST, Call.READ, Call.READ_LINK, Call.RESOLVE,
                Call.MAY_EMPTY, Call.MOUNT_POINTS);
        if (questions.contains(call) && questionsBeforeError-- == 0) throw new Errno(5);
        return switch (call) {
            case EXISTS -> only(Files.exists(path, NOFOLLOW_LINKS));
            case MAY_EMPTY -> only(!ofRoot.contains(path.toRealPath()));
            case MOUNT_POINTS -> mounts.stream().filter(point -> point.startsWith(path))
                    .map(point -> path.relativize(point).toString()).toList();
            case EXAMINE -> List.of(Files.getAttribute(path, "unix:mode") + " " + Files.size(path) + " " + device(path)
                    + " " + Files.getAttribute(path, "unix:ino") + " "
                    + Files.getLastModifiedTime(path).to(TimeUnit.NANOSECONDS));
            case LIST -> list(path).stream().map(entry -> entry.getFileName().toString()).toList();
            case READ -> Files.readAllLines(path);
            case READ_LINK -> List.of(Files.readSymbolicLink(path).toString());
            case RESOLVE -> List.of(path.toRealPath().toString());
            case TREE_SIZE -> List.of("" + tree(path).stream().map(Path::toFile)
                    .mapToLong(file -> file.isFile() ? file.length() : 0).sum());
            case FREE_SPACE -> List.of("" + freeBytes);
            default -> {
                change(call, path, words.length > 1 ? words[1] : "");
                yield List.of();
            }
        };
    }

    static List<String> only(boolean condition) throws IOException {
        if (!condition) throw new Errno(Disk.NO_SUCH_FILE);
        return List.of();
    }

    private void change(Call call, Path path, String second) throws IOException {
        switch (call) {
            case WRITE -> Files.writeString(path, second);
            case CREATE -> {
                if (!Files.exists(path)) Files.createFile(path);
            }
            case RENAME -> rename(path, data.resolve(second));
            // killed_test.c runs on a file system that can.
            case EXCHANGE -> throw new Errno(22);
            case UNLINK, REMOVE_DIRECTORY -> remove(path);
            case MAKE_DIRECTORY, MAKE_PRIVATE_DIRECTORY -> {
                if (!Files.isDirectory(path)) Files.createDirectories(path);
            }
            case SYMLINK -> Files.createSymbolicLink(path, Path.of(second));
            case HARD_LINK -> Files.createLink(data.resolve(second), path);
            case COPY -> Files.copy(path, data.resolve(second), StandardCopyOption.REPLACE_EXISTING);
            case COPY_TREE -> copyTree(path, data.resolve(second));
            case REMOVE_TREE -> {
                for (var entry : tree(path)) {
                    if (isReadOnly(entry)) Files.setPosixFilePermissions(entry, Files.getPosixFilePermissions(data));
                }
                for (var entry : tree(path).reversed()) remove(entry);
            }
            case SYNC -> unsynced.remove(path.toRealPath());
            case SYNC_TREE -> {
                for (var entry : tree(path)) unsynced.remove(entry.endsWith(".") ? entry.toRealPath() : real(entry));
            }
            case SET_MODE -> Files.setAttribute(path, "unix:mode", Integer.parseInt(second));
            case SET_TREE_MODES -> only(Files.exists(path));
            default -> throw new IllegalArgumentException(call.name());
        }
    }

    /** As a program writes it: with its directories, and without a sync. */
    void put(String name, String content) throws IOException {
        var path = data.resolve(name);
        if (!Files.isDirectory(path.getParent())) Files.createDirectories(path.getParent());
        Files.writeString(path, content);
        unsynced.add(path.getParent().toRealPath());
    }

    private int device(Path path) throws IOException {
        for (int i = 0; i < mounts.size(); i++) {
            if (path.toRealPath().startsWith(mounts.get(i))) return i + 1;
        }
        return 0;
    }

    /** Without links on the way; the last part may be one. */
    private static Path real(Path path) throws IOException {
        return path.getParent().toRealPath().resolve(path.getFileName());
    }

    private static boolean isReadOnly(Path directory) throws IOException {
        return Files.isDirectory(directory, NOFOLLOW_LINKS)
                && !Files.getPosixFilePermissions(directory).contains(PosixFilePermission.OWNER_WRITE);
    }

    private void rename(Path from, Path to) throws IOException {
        if (mounts.contains(real(from)) || mounts.contains(real(to))) throw new Errno(Disk.BUSY);
        if (device(from.getParent()) != device(to.getParent())) throw new Errno(Disk.OTHER_DEVICE);
        // Tests may run as root, whom the kernel would allow this.
        if (isReadOnly(from) || isReadOnly(from.getParent()) || isReadOnly(to.getParent())) {
            throw new Errno(Disk.NO_PERMISSION);
        }
        var moved = real(from);
        Files.move(from, to, StandardCopyOption.ATOMIC_MOVE);
        for (var directory : List.copyOf(unsynced)) {
            if (directory.startsWith(moved) && unsynced.remove(directory)) {
                unsynced.add(real(to).resolve(moved.relativize(directory)));
            }
        }
        if (!to.endsWith("pg_replica.old")) unsynced.add(real(to).getParent());
    }

    private void remove(Path path) throws IOException {
        if (mounts.contains(real(path))) throw new Errno(Disk.BUSY);
        Files.delete(path);
        unsynced.remove(real(path));
        if (removalsCount && !path.endsWith(Layout.CLONE + ".n1")) unsynced.add(real(path).getParent());
    }

    private void copyTree(Path from, Path to) throws IOException {
        for (var entry : tree(from)) {
            var copy = to.resolve(from.relativize(entry));
            if (!Files.isDirectory(copy)) Files.copy(entry, copy, NOFOLLOW_LINKS, StandardCopyOption.REPLACE_EXISTING);
            if (Files.isDirectory(copy, NOFOLLOW_LINKS)) unsynced.add(copy.toRealPath());
        }
    }

    private static List<Path> list(Path directory) throws IOException {
        try (var entries = Files.list(directory)) {
            return entries.sorted().toList();
        }
    }

    private static List<Path> tree(Path top) throws IOException {
        if (!Files.exists(top, NOFOLLOW_LINKS)) return List.of();
        try (var entries = Files.walk(top)) {
            return entries.toList();
        }
    }
}
