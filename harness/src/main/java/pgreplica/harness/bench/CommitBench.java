package pgreplica.harness.bench;

import java.util.List;

import pgreplica.harness.Cluster;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.PlainReplication;

/**
 * Measures what a commit costs with sync_mode = quorum, beside three servers without the extension whose primary waits
 * for ANY 1 (*), as one sets it up by hand.
 */
public final class CommitBench {
    private CommitBench() {}

    /**
     * With {@code control} both sides are servers without the extension, which shows how much the method itself strays.
     *
     * @param pairs of turns, at each start of both clusters
     */
    public static Report run(int starts, int pairs, String syncMode, boolean control, String version) {
        var sides = new SideBySide(List.of(control ? "control" : syncMode, "plain ANY 1 (*)"), pairs);
        for (int start = 1; start <= starts; start++) {
            System.err.println("== start " + start + " of " + starts);
            compare(sides, syncMode, control, version);
        }
        var report = new Report("commit", version);
        report.condition("load", "one INSERT of one row for each transaction, " + SideBySide.conditions(starts));
        sides.report(report);
        return report;
    }

    private static void compare(SideBySide sides, String syncMode, boolean control, String version) {
        try (var first = control ? plain(Cluster.of(3).version(version))
                : Cluster.of(3).version(version).syncMode(syncMode).untraced().start();
                var second = plain(Cluster.of(3).programsOf(first))) {
            var primaries = List.of(control ? first.nodes().getFirst() : first.awaitPrimary(),
                    second.nodes().getFirst());
            primaries.forEach(primary -> primary.sql("create table commits (i int)"));
            for (int clients : List.of(1, 8)) {
                sides.compare(primaries, "insert", clients, random -> "insert into commits values (1)");
            }
        }
    }

    private static Cluster plain(ClusterBuilder servers) {
        var cluster = servers.plainForComparison().start();
        try {
            PlainReplication.setUp(cluster, 1);
            return cluster;
        } catch (RuntimeException failure) {
            cluster.close();
            throw failure;
        }
    }
}
