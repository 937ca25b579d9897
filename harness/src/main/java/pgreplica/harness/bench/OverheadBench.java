package pgreplica.harness.bench;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;

import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;

/** pgbench's tables and statements on one server with the extension and on one without, otherwise alike. */
public final class OverheadBench {
    private static final int CLIENTS = 4;
    private static final int ACCOUNTS_PER_SCALE = 100_000;

    private OverheadBench() {}

    /**
     * With {@code control} neither server has the extension, which shows how much the method itself strays.
     *
     * @param pairs  of turns, at each start of both servers
     * @param scale  pgbench's; sessions are new at each pair, and they soon have touched all pages only of a small
     *               table
     * @param beside the folder {@code build} of another release, which the second server then has as its extension
     */
    public static Report run(int starts, int pairs, int scale, boolean control, Optional<Path> beside, String version) {
        var sides = new SideBySide(List.of(control ? "control" : "with the extension",
                beside.isPresent() ? "the other release" : "without"), pairs);
        for (int start = 1; start <= starts; start++) {
            System.err.println("== start " + start + " of " + starts);
            compare(sides, scale, control, beside, version);
        }
        var report = new Report("overhead", version);
        report.condition("load", "tables of pgbench, scale " + scale + ", " + SideBySide.conditions(starts));
        sides.report(report);
        return report;
    }

    private static void compare(SideBySide sides, int scale, boolean control, Optional<Path> beside, String version) {
        var with = Cluster.of(1).version(version).untraced();
        if (control) with.plainForComparison();
        try (var first = with.start();
                var second = beside.map(build -> Cluster.of(1).version(version).untraced().build(build))
                        .orElseGet(() -> Cluster.of(1).programsOf(first).plainForComparison()).start()) {
            var servers = List.of(first.nodes().getFirst(), second.nodes().getFirst());
            servers.forEach(server -> fill(server, scale));
            sides.compare(servers, "read-only", CLIENTS,
                    random -> "select abalance from pgbench_accounts where aid = " + account(random, scale));
            sides.compare(servers, "single-row update", CLIENTS,
                    random -> "update pgbench_accounts set abalance = abalance + "
                            + random.nextInt(-5000, 5001) + " where aid = " + account(random, scale));
        }
    }

    private static int account(Random random, int scale) {
        return random.nextInt(1, ACCOUNTS_PER_SCALE * scale + 1);
    }

    private static void fill(Node server, int scale) {
        var target = server.superuser("postgres");
        Exec.run(List.of(server.program("pgbench"), "-h", target.host(), "-p", String.valueOf(target.port()), "-U",
                target.user(), "-i", "-q", "-s", String.valueOf(scale), target.database()), Map.of(), "");
    }
}
