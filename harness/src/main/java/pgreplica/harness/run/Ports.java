package pgreplica.harness.run;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.nio.channels.FileChannel;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;

import pgreplica.harness.HarnessException;

/**
 * Free ports and subnets for clusters of this machine. A port stays reserved while its node is down, by a file that
 * names the cluster's home and the process that made it. It is void when both are gone: the home alone tells too
 * little, because ./dev test keeps its homes in a file system that other commands do not see.
 */
public final class Ports {
    private static final Path RESERVATIONS = Path.of("/var/tmp/pg_replica-ports");
    private static final Path LOCK = RESERVATIONS.resolve("lock");
    private static final int DEFAULT_FIRST = 22000;
    private static final int DEFAULT_LAST = 29999;

    private Ports() {}

    public static List<Integer> reserve(int count, Path home) {
        var reserved = new ArrayList<Integer>();
        try {
            prepareDirectory();
            for (int port = first(); port <= last() && reserved.size() < count; port++) {
                if (take(port, home)) reserved.add(port);
            }
        } catch (IOException failure) {
            throw new HarnessException("cannot reserve ports in " + RESERVATIONS + ": " + failure.getMessage(),
                    failure);
        }
        if (reserved.size() < count) {
            release(home);
            throw new HarnessException("only " + reserved.size() + " of " + count + " ports are free between "
                    + first() + " and " + last() + ". Stop other clusters, or set PGREPLICA_PORTS=first-last.");
        }
        return reserved;
    }

    /** The first of these numbers that nobody else has reserved for a network of its own. */
    static int reserveSubnet(List<Integer> candidates, Path home) {
        try {
            prepareDirectory();
            for (int subnet : candidates) {
                if (claim(RESERVATIONS.resolve("subnet" + subnet), home)) return subnet;
            }
        } catch (IOException failure) {
            throw new HarnessException("cannot reserve a subnet in " + RESERVATIONS + ": " + failure.getMessage(),
                    failure);
        }
        throw new HarnessException("no subnet of 10.213.0.0/16 is free");
    }

    /** Gives back everything reserved for this home. */
    public static void release(Path home) {
        if (!Files.isDirectory(RESERVATIONS)) return;
        try (var files = Files.list(RESERVATIONS)) {
            // Closing the lock file after a read would release the lock that another thread holds.
            for (var file : files.filter(it -> !it.equals(LOCK)).toList()) {
                if (ownerOf(file).contains(home.toString())) Files.deleteIfExists(file);
            }
        } catch (IOException failure) {
            throw new HarnessException("cannot release ports in " + RESERVATIONS + ": " + failure.getMessage(),
                    failure);
        }
    }

    private static boolean take(int port, Path home) throws IOException {
        var file = RESERVATIONS.resolve(String.valueOf(port));
        if (!claim(file, home)) return false;
        if (isFree(port)) return true;
        Files.deleteIfExists(file);
        return false;
    }

    /** Under a lock: of two that find a reservation void, the second would delete what the first has put there. */
    private static synchronized boolean claim(Path file, Path home) throws IOException {
        try (var channel = FileChannel.open(LOCK, StandardOpenOption.WRITE); var _ = channel.lock()) {
            if (isVoid(ownerOf(file))) Files.deleteIfExists(file);
            Files.writeString(file, home + "\n" + ProcessHandle.current().pid(), StandardOpenOption.CREATE_NEW);
            return true;
        } catch (FileAlreadyExistsException taken) {
            return false;
        }
    }

    private static boolean isVoid(List<String> owner) {
        return !owner.isEmpty() && !Files.exists(Path.of(owner.getFirst()))
                && owner.stream().skip(1).noneMatch(pid -> Files.exists(Path.of("/proc", pid)));
    }

    private static boolean isFree(int port) {
        try (var socket = new ServerSocket()) {
            socket.setReuseAddress(true);
            socket.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), port));
            return true;
        } catch (IOException inUse) {
            return false;
        }
    }

    /** The home and the process id; nothing if the file is gone or not written yet. */
    private static List<String> ownerOf(Path file) throws IOException {
        try {
            return Files.isReadable(file) ? Files.readAllLines(file) : List.of();
        } catch (NoSuchFileException givenBack) {
            return List.of();
        }
    }

    private static synchronized void prepareDirectory() throws IOException {
        if (!Files.isDirectory(RESERVATIONS)) {
            Files.createDirectories(RESERVATIONS);
            Files.setPosixFilePermissions(RESERVATIONS, PosixFilePermissions.fromString("rwxrwxrwx"));
        }
        if (LOCK.toFile().createNewFile()) {
            Files.setPosixFilePermissions(LOCK, PosixFilePermissions.fromString("rw-rw-rw-"));
        }
    }

    private static int first() {
        return bound(0, DEFAULT_FIRST);
    }

    private static int last() {
        return bound(1, DEFAULT_LAST);
    }

    private static int bound(int which, int otherwise) {
        var range = System.getenv("PGREPLICA_PORTS");
        return range == null ? otherwise : Integer.parseInt(range.split("-")[which].trim());
    }
}
