package pgreplica.clustertests.differential;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import pgreplica.clustertests.support.Habits;
import pgreplica.harness.Await;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.PgInstall;

/**
 * The part "suites" of ./dev differential: PostgreSQL's regression and isolation tests. The sources may be of another
 * minor release than the server, so a test may fail, if it fails with the same output on plain servers.
 */
@Tag("cluster")
@Timeout(3600)
class DifferentialSuites {
    private static final Duration LIMIT = Await.scaled(Duration.ofMinutes(25));
    private static final PgInstall INSTALL = PgInstall.find(String.valueOf(Comparison.VERSION));
    private static final Path SOURCES = Path.of(System.getenv("PGREPLICA_SERVERS"), Comparison.VERSION + "-source");
    /** A test's result, as pg_regress prints it up to 15, and since 16. */
    private static final Pattern RESULT = Pattern.compile(
            "(?m)^(?:(?:test| ) +(?<old>\\S+) +\\.\\.\\. (?<said>\\w+)|(?<not>not )?ok +\\d+ +[-+] (?<new>\\S+))");

    @Test
    void theSuitesGiveTheSameAndAllNodesHoldIt() throws Exception {
        var once = Comparison.seen(true, DifferentialSuites::configure, DifferentialSuites::runBoth);
        var plain = new TreeMap<String, String>();
        var nodes = new TreeMap<String, String>();
        for (var mode : List.of("off", "quorum")) {
            once.forEach((test, result) -> plain.put(test + " in " + mode, result));
            Comparison.seen(false, builder -> configure(builder.syncMode(mode)), side -> {
                runBoth(side);
                allHoldTheSame(side, mode);
                side.switchOver();
                allHoldTheSame(side, mode + " after a failover");
            }).forEach((test, result) -> nodes.put(test + " in " + mode, result));
        }
        new Comparison("suites", plain, nodes).isAsThePageSays();
    }

    private static void runBoth(Side side) throws IOException {
        run(side, "regress", "pg_regress", "parallel_schedule");
        run(side, "isolation", "pg_isolation_regress", "isolation_schedule");
    }

    private static void configure(ClusterBuilder builder) {
        // The lock table must hold a lock on each table that the suites leave.
        builder.defaultSegments().set("max_prepared_transactions", "10").set("pg_replica.allow_unlogged", "on")
                .set("max_locks_per_transaction", "128").set("shared_buffers", "128MB");
    }

    private static void run(Side side, String suite, String program, String schedule) throws IOException {
        var work = side.home().resolve(suite);
        Exec.run(List.of("cp", "-r", SOURCES.resolve("src/test/" + suite).toString(), work.toString()));
        if (suite.equals("regress")) buildLibraries(work);
        Account.forServers().own(work);
        var target = side.primary().superuser("postgres");
        var command = Habits.in(work, List.of(
                INSTALL.binaries().resolveSibling("lib/pgxs/src/test/" + suite + "/" + program).toString(),
                "--bindir=" + INSTALL.binaries(), "--host=" + target.host(), "--port=" + target.port(),
                "--user=" + target.user(), "--dlpath=" + work, "--schedule=" + schedule, "--max-connections=4"));
        var output = Exec.attempt(INSTALL.inItsSystem(Account.forServers().command(command)), Map.of(), "", LIMIT)
                .output();
        int passed = 0;
        for (var result = RESULT.matcher(output); result.find();) {
            boolean old = result.group("old") != null;
            var test = result.group(old ? "old" : "new");
            boolean ok = old ? result.group("said").equals("ok") : result.group("not") == null;
            if (ok) passed++;
            side.note(suite + " " + test, ok ? "ok" : "failed: " + difference(work, test));
        }
        long scheduled = Files.readAllLines(work.resolve(schedule)).stream().filter(line -> line.startsWith("test: "))
                .mapToLong(line -> line.strip().split(" +").length - 1).sum();
        assertThat(passed).as(output).isGreaterThan((int) scheduled * 9 / 10);
    }

    /** The lines of a test's output that are not expected, and those that are missing. */
    private static List<String> difference(Path work, String test) throws IOException {
        var got = Files.readAllLines(work.resolve("results/" + test + ".out"), StandardCharsets.ISO_8859_1);
        var missing = new ArrayList<>(
                Files.readAllLines(work.resolve("expected/" + test + ".out"), StandardCharsets.ISO_8859_1));
        var lines = new ArrayList<String>();
        for (var line : got) {
            if (!missing.remove(line)) lines.add("+" + line);
        }
        missing.forEach(line -> lines.add("-" + line));
        return lines;
    }

    /** The C functions that the regression tests load. */
    private static void buildLibraries(Path work) throws IOException {
        Files.writeString(work.resolve("libraries.mk"), """
                MODULES = regress
                PGXS := $(shell $(PG_CONFIG) --pgxs)
                include $(PGXS)
                """);
        var make = new ArrayList<>(List.of("make", "-s", "-C", work.toString(), "-f", "libraries.mk", "with_llvm=no"));
        make.addAll(INSTALL.makeVariables());
        Exec.run(make);
        for (var library : List.of("autoinc.so", "refint.so")) {
            Files.createSymbolicLink(work.resolve(library), INSTALL.binaries().resolveSibling("lib/" + library));
        }
    }

    /** A dump of a standby is that of the primary, but for what PostgreSQL does not replicate exactly. */
    private static void allHoldTheSame(Side side, String when) throws IOException {
        var primary = side.primary();
        var expected = dump(primary);
        assertThat(expected.contains("CREATE TABLE public.tenk1 (")).as("the suite's tables are dumped").isTrue();
        for (var standby : side.cluster().others(primary)) {
            side.awaitReplay(standby);
            assertThat(dump(standby).equals(expected)).as(standby + " holds the same in " + when).isTrue();
        }
    }

    private static List<String> dump(Node node) throws IOException {
        var file = node.files().home().resolve("dump");
        var result = Exec.attempt(Side.client(node, "pg_dumpall", "--no-unlogged-table-data", "--no-sync", "-f",
                file.toString()), Map.of(), "", LIMIT);
        assertThat(result.exitCode()).as(result.output()).isZero();
        // The WAL has sequences some values ahead, and the key of psql's restricted mode is random.
        return Files.readAllLines(file, StandardCharsets.ISO_8859_1).stream()
                .filter(line -> !line.matches("SELECT pg_catalog.setval\\(.*|.(un)?restrict .*")).toList();
    }
}
