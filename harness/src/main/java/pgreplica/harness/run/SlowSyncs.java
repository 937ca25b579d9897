package pgreplica.harness.run;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import pgreplica.harness.Launch;

/** Launches servers with the library of slow_syncs.c, which delays their syncs while a file exists. */
public enum SlowSyncs {
    /** As on storage that is far away. */
    OF_ALL_FILES,
    /** As if a standby were far from its primary: it confirms WAL late, and is otherwise as quick as before. */
    OF_WAL;

    /** Compiles the library into the directory of the flag. */
    public Launch whileExists(Path flag, int millis) {
        var library = flag.resolveSibling("slow_syncs.so");
        try (var source = SlowSyncs.class.getResourceAsStream("slow_syncs.c")) {
            Exec.run(List.of("gcc", "-shared", "-fPIC", "-D" + name(), "-DMILLIS=" + millis, "-DFLAG=\"" + flag + '"',
                    "-x", "c", "-", "-o", library.toString()), Map.of(),
                    new String(source.readAllBytes(), StandardCharsets.UTF_8));
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
        return Launch.inside(
                command -> Stream.concat(Stream.of("env", "LD_PRELOAD=" + library), command.stream()).toList());
    }
}
