package pgreplica.harness;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.zip.CRC32C;

import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.PgInstall;

/**
 * Data directories as initdb leaves them, or with some statements executed. That takes seconds of processor time, so it
 * is done once in a JVM for servers of one kind, and each node gets a copy. A copy gets a new system identifier, as if
 * initdb had made it.
 */
final class FreshData {
    /** The system identifier is the first field of pg_control, and in a WAL segment it is in XLogLongPageHeaderData. */
    private static final int IDENTIFIER_IN_CONTROL = 0;
    private static final int IDENTIFIER_IN_SEGMENT = 24;

    private record Kind(PgInstall install, String superuser, boolean checksums, int segmentMegabytes,
            List<String> statements) {}

    private static final Map<Kind, Path> MADE = new ConcurrentHashMap<>();

    private FreshData() {}

    /**
     * @param statements what was executed there since, by a server without our extension
     * @param identifier the system identifier
     */
    static void create(Path data, Blueprint blueprint, List<String> statements, long identifier) {
        // Use the installed programs, not the cluster's own, which are a copy of them and end with the cluster.
        var kind = new Kind(PgInstall.find(blueprint.version()), blueprint.options().superuser(),
                blueprint.options().checksums(), blueprint.options().segmentMegabytes(), List.copyOf(statements));
        var plain = MADE.computeIfAbsent(
                new Kind(kind.install(), kind.superuser(), kind.checksums(), kind.segmentMegabytes(), List.of()),
                FreshData::initdb);
        copy(MADE.computeIfAbsent(kind, _ -> prepare(kind, plain)), data);
        try {
            identify(data, identifier);
        } catch (IOException failure) {
            throw new HarnessException("cannot give " + data + " a system identifier: " + failure.getMessage(),
                    failure);
        }
    }

    private static void copy(Path from, Path to) {
        Exec.run(List.of("cp", "-a", "--reflink=auto", from.toString(), to.toString()));
    }

    private static Path initdb(Kind kind) {
        var data = makeHome().resolve("data");
        var command = new ArrayList<>(List.of(kind.install().program("initdb"), "-D", data.toString(),
                "-U", kind.superuser(), "-E", "UTF8", "--locale=C.UTF-8", "--no-sync", "-A", "trust",
                "--wal-segsize=" + kind.segmentMegabytes()));
        if (kind.checksums()) command.add("--data-checksums");
        // Since PostgreSQL 18, initdb turns checksums on by itself.
        else if (!kind.install().version().matches("1[5-7].*")) command.add("--no-data-checksums");
        Exec.run(kind.install().inItsSystem(Account.forServers().command(command)));
        return data;
    }

    private static Path prepare(Kind kind, Path plain) {
        var data = makeHome().resolve("data");
        copy(plain, data);
        var command = List.of(kind.install().program("postgres"), "--single", "-D", data.toString(), "postgres");
        var output = Exec.run(kind.install().inItsSystem(Account.forServers().command(command)), Map.of(),
                String.join("\n", kind.statements()) + "\n");
        if (output.contains("ERROR:") || output.contains("FATAL:")) {
            throw new HarnessException("preparing " + data + " failed:\n" + output);
        }
        return data;
    }

    private static Path makeHome() {
        var homes = Homes.ofName("").getParent();
        try {
            var home = Files.createTempDirectory(homes, "pg_replica-initdb");
            Runtime.getRuntime().addShutdownHook(new Thread(() -> Trees.delete(home)));
            Account.forServers().own(home);
            return home;
        } catch (IOException failure) {
            throw new HarnessException("cannot make a directory in " + homes + ": " + failure.getMessage(), failure);
        }
    }

    /** A system identifier, composed as initdb does: of the time and a random number. */
    static long newIdentifier() {
        return System.currentTimeMillis() / 1000 << 32 | new SecureRandom().nextInt() & 0xffffffffL;
    }

    private static void identify(Path data, long identifier) throws IOException {
        var control = data.resolve("global/pg_control");
        var content = ByteBuffer.wrap(Files.readAllBytes(control)).order(ByteOrder.nativeOrder());
        int end = endOfControl(content);
        content.putLong(IDENTIFIER_IN_CONTROL, identifier).putInt(end, checksum(content, end));
        write(control, 0, content);
        try (var segments = Files.newDirectoryStream(data.resolve("pg_wal"), "0*")) {
            for (var segment : segments) {
                write(segment, IDENTIFIER_IN_SEGMENT,
                        ByteBuffer.allocate(8).order(ByteOrder.nativeOrder()).putLong(0, identifier));
            }
        }
    }

    /** Where the content of pg_control ends, which depends on the version. Its checksum is behind it. */
    private static int endOfControl(ByteBuffer content) {
        for (int end = 8; end < 512; end += 4) {
            if (content.getInt(end) == checksum(content, end)) return end;
        }
        throw new HarnessException("pg_control has no checksum in its first 512 bytes");
    }

    private static int checksum(ByteBuffer content, int end) {
        var crc = new CRC32C();
        crc.update(content.array(), 0, end);
        return (int) crc.getValue();
    }

    private static void write(Path file, long position, ByteBuffer bytes) throws IOException {
        try (var channel = FileChannel.open(file, StandardOpenOption.WRITE)) {
            channel.write(bytes, position);
        }
    }
}
