package pgreplica.harness.run;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

import pgreplica.harness.HarnessException;

/**
 * Collects the crashes of servers and of all their descendants, with the library of report_crashes.c.
 *
 * @param directory where the library and its reports are
 */
public record Crashes(Path directory) {
    private static byte[] compiled;

    public Path library() {
        return directory.resolve("report_crashes.so");
    }

    private Path log() {
        return Path.of(library() + ".log");
    }

    /** Puts the library into the directory, unless it is there. */
    public void install() {
        if (Files.exists(library())) return;
        try {
            writeLibrary(library());
            Files.setPosixFilePermissions(library(), PosixFilePermissions.fromString("rwxr-xr-x"));
            Account.forServers().own(Files.createFile(log()));
        } catch (IOException failure) {
            throw new HarnessException("cannot make " + library() + ": " + failure, failure);
        }
    }

    private static synchronized void writeLibrary(Path library) throws IOException {
        if (compiled != null) {
            Files.write(library, compiled);
            return;
        }
        try (var source = Crashes.class.getResourceAsStream("report_crashes.c")) {
            Exec.run(List.of("gcc", "-shared", "-fPIC", "-x", "c", "-", "-ldl", "-o", library.toString()), Map.of(),
                    new String(source.readAllBytes(), StandardCharsets.UTF_8));
        }
        compiled = Files.readAllBytes(library);
    }

    /** The command with the library, if that is installed. */
    public List<String> watch(List<String> command) {
        if (!Files.exists(library())) return command;
        return Stream.concat(Stream.of("env", "LD_PRELOAD=" + library()), command.stream()).toList();
    }

    /** Signal, title and backtrace of each process that has crashed so far. */
    public String reports() {
        try {
            return Files.exists(log()) ? Files.readString(log(), StandardCharsets.ISO_8859_1) : "";
        } catch (IOException failure) {
            throw new HarnessException("cannot read " + log() + ": " + failure, failure);
        }
    }
}
