package pgreplica.clustertests.support;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import pgreplica.harness.run.Exec;

/** Where a process has the variables and functions of pg_replica.so. */
public record Symbols(long base, List<String> table) {
    public static Symbols of(long pid) throws IOException {
        var first = Files.readAllLines(Path.of("/proc/" + pid + "/maps")).stream()
                .filter(line -> line.endsWith("/pg_replica.so")).findFirst().orElseThrow();
        var library = "/proc/" + pid + "/root" + first.substring(first.indexOf('/'));
        return new Symbols(Long.parseLong(first.substring(0, first.indexOf('-')), 16),
                Exec.run(List.of("nm", library)).lines().toList());
    }

    public long addressOf(String name) {
        var symbol = table.stream().filter(line -> line.endsWith(" " + name)).findFirst()
                .orElseThrow(() -> new AssertionError("pg_replica.so has no " + name));
        return base + Long.parseLong(symbol.substring(0, symbol.indexOf(' ')), 16);
    }
}
