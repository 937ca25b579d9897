package pgreplica.harness.bench;

import java.util.List;

import pgreplica.harness.Cluster;

/**
 * Measures what pg_replica.report_commit_token costs a transaction of one row, on two clusters that are otherwise
 * alike.
 */
public final class TokenBench {
    /** Two round trips, as pgjdbc makes them. */
    private static final String TRANSACTION = "begin; insert into commits values (1)\ncommit";

    private TokenBench() {}

    /**
     * With {@code control} neither side reports tokens, which shows how much the method itself strays.
     *
     * @param pairs of turns, at each start of both clusters
     */
    public static Report run(int starts, int pairs, String syncMode, boolean control, String version) {
        var sides = new SideBySide(List.of(control ? "control" : "with tokens", "without"), pairs);
        for (int start = 1; start <= starts; start++) {
            System.err.println("== start " + start + " of " + starts);
            compare(sides, syncMode, control, version);
        }
        var report = new Report("token", version);
        report.condition("sync_mode", syncMode);
        report.condition("load", "BEGIN with an INSERT of one row, then COMMIT, " + SideBySide.conditions(starts));
        sides.report(report);
        return report;
    }

    private static void compare(SideBySide sides, String syncMode, boolean control, String version) {
        try (var first = Cluster.of(3).version(version).syncMode(syncMode).untraced()
                .set("pg_replica.report_commit_token", control ? "off" : "on").start();
                var second = Cluster.of(3).version(version).syncMode(syncMode).untraced().start()) {
            var primaries = List.of(first.awaitPrimary(), second.awaitPrimary());
            primaries.forEach(primary -> primary.sql("create table commits (i int)"));
            for (int clients : List.of(1, 8)) sides.compare(primaries, "insert", clients, random -> TRANSACTION);
        }
    }
}
