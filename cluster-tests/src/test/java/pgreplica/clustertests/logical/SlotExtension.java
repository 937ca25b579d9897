package pgreplica.clustertests.logical;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.PgInstall;

/** The extension pg_failover_slots, compiled from Debian's source package. */
public final class SlotExtension {
    private SlotExtension() {}

    /** Compiles it in a new directory, and returns the library. */
    public static Path build(String version, Path directory) {
        var servers = System.getenv().getOrDefault("PGREPLICA_SERVERS", "/var/cache/pg_replica");
        var fetch = Path.of(System.getProperty("user.dir")).resolveSibling("tools/servers");
        var fetched = Exec.attempt(List.of("flock", fetch.toString(), fetch.toString(), servers, "pg_failover_slots"),
                Map.of(), "", Duration.ofMinutes(3));
        assumeTrue(fetched.ok(), "the source of pg_failover_slots cannot be fetched: " + fetched.output());
        Exec.run(List.of("cp", "-r", servers + "/pg_failover_slots", directory.toString()));
        var make = new ArrayList<>(List.of("make", "-C", directory.toString(), "with_llvm=no"));
        make.addAll(PgInstall.find(version).makeVariables());
        Exec.run(make);
        return directory.resolve("pg_failover_slots.so");
    }

    /** The manual's lines for postgresql.conf. */
    public static List<String> settings() throws IOException {
        return Recipe.blocksIn("logical-replication.md", "PostgreSQL 15 and 16").getFirst();
    }
}
