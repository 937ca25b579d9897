package pgreplica.harness.bench;

import java.util.List;

import pgreplica.harness.Cluster;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.PlainReplication;

/**
 * Measures what a commit costs with sync_mode = quorum, beside three servers without the extension whose primary waits
 * for ANY 1 (*) and encrypts its streams, as one sets it up by hand. Beside servers that do neither, it measures what
 * the safe defaults cost.
 */
public final class CommitBench {
    private CommitBench() {}

    /**
     * With {@code control} both sides are servers without the extension, which shows how much the method itself strays.
     *
     * @param pairs  of turns, at each start of both clusters
     * @param unsafe the plain servers wait for no standby, and stream in clear text
     */
    public static Report run(int starts, int pairs, String syncMode, boolean unsafe, boolean control, String version) {
        var sides = new SideBySide(
                List.of(control ? "control" : syncMode, unsafe ? "plain asynchronous" : "plain ANY 1 (*)"), pairs);
        for (int start = 1; start <= starts; start++) {
            System.err.println("== start " + start + " of " + starts);
            compare(sides, syncMode, unsafe, control, version);
        }
        var report = new Report("commit", version);
        report.condition("load", "one INSERT of one row for each transaction, " + SideBySide.conditions(starts));
        sides.report(report);
        return report;
    }

    private static void compare(SideBySide sides, String syncMode, boolean unsafe, boolean control, String version) {
        try (var first = control ? plain(Cluster.of(3).version(version), unsafe)
                : Cluster.of(3).version(version).syncMode(syncMode).untraced().start();
                var second = plain(unsafe || control ? Cluster.of(3).programsOf(first) : encryptedLike(first),
                        unsafe)) {
            var primaries = List.of(control ? first.nodes().getFirst() : first.awaitPrimary(),
                    second.nodes().getFirst());
            primaries.forEach(primary -> primary.sql("create table commits (i int)"));
            for (int clients : List.of(1, 8)) {
                sides.compare(primaries, "insert", clients, random -> "insert into commits values (1)");
            }
        }
    }

    private static ClusterBuilder encryptedLike(Cluster ours) {
        String certificate = ours.awaitPrimary().sql("show ssl_cert_file").single();
        return Cluster.of(3).programsOf(ours).set("ssl", "on").set("ssl_cert_file", certificate).set("ssl_key_file",
                certificate);
    }

    private static Cluster plain(ClusterBuilder servers, boolean unsafe) {
        var cluster = servers.plainForComparison().start();
        try {
            var primary = cluster.nodes().getFirst();
            if (unsafe) cluster.others(primary).forEach(standby -> PlainReplication.clone(primary, standby));
            else PlainReplication.setUp(cluster, 1);
            return cluster;
        } catch (RuntimeException failure) {
            cluster.close();
            throw failure;
        }
    }
}
