package pgreplica.harness.bench;

import static pgreplica.harness.Await.LIMIT;
import static pgreplica.harness.bench.OperatorCalls.awaitState;

import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;

/** The calls that recover from a disaster. Each counts until it has had its effect, with the clones that it causes. */
final class DisasterCalls {
    private DisasterCalls() {}

    static void make(CallSite site) {
        changeSites(site);
        loseQuorum(site);
        adoptCopy(site);
    }

    private static void changeSites(CallSite site) {
        var first = site.cluster;
        try (var second = site.servers(1).set("pg_replica.other_cluster", addressOf(first)).create()) {
            second.startAll();
            var remote = second.awaitPrimary();
            remote.sql("create extension pg_replica");
            for (var node : first.nodes())
                CallSite.alter(node, "set pg_replica.other_cluster = '" + addressOf(second) + "'");
            var cpu = CallMeter.cpuOf(Stream.concat(first.nodes().stream(), Stream.of(remote)).toList());
            site.time("discard_and_follow()", cpu, () -> {
                remote.sql("select pg_replica.discard_and_follow(cluster_id) from pg_replica.status()");
                awaitState(remote, "following");
            });
            site.time("follow_cluster()", cpu, () -> follow(first));
            site.time("promote_cluster()", cpu, () -> promote(second, first));
            follow(second);
            promote(first, second);
            for (var node : first.nodes()) CallSite.alter(node, "reset pg_replica.other_cluster");
        }
        first.awaitWhole();
    }

    private static void follow(Cluster cluster) {
        awaitAnswer(cluster.awaitPrimary(), "select pg_replica.follow_cluster()");
    }

    private static void promote(Cluster cluster, Cluster former) {
        awaitAnswer(cluster.nodes().getFirst(), "select pg_replica.promote_cluster()");
        cluster.awaitWhole();
        for (var node : former.nodes()) awaitState(node, "following");
    }

    private static String addressOf(Cluster cluster) {
        return "host=" + cluster.nodes().stream().map(node -> node.spec().host()).collect(Collectors.joining(","))
                + " port="
                + cluster.nodes().stream().map(node -> "" + node.spec().port()).collect(Collectors.joining(","));
    }

    private static void loseQuorum(CallSite site) {
        var survivor = site.standby();
        var lost = site.cluster.others(survivor);
        lost.forEach(Node::freeze);
        lost.forEach(Node::kill);
        awaitAnswer(survivor, "select pg_replica.force_new_cluster()");
        site.time("force_new_cluster()", () -> {
            survivor.sql("select pg_replica.force_new_cluster(true)");
            site.cluster.awaitPrimary();
        });
        for (var node : lost) {
            node.wipeData();
            node.wipeState();
            node.start();
        }
        site.cluster.awaitWhole();
    }

    private static void adoptCopy(CallSite site) {
        var node = site.standby();
        node.kill();
        Exec.run(List.of("sh", "-ec", "cp -a \"$0\" \"$0.copy\"; rm -r \"$0\"; mv \"$0.copy\" \"$0\"",
                node.files().data().toString()));
        node.start();
        var consent = awaitAnswer(node, "select pg_replica.adopt()").replaceAll("(?s).*\\('(.*)'\\)", "$1");
        site.time("adopt()", () -> {
            node.sql("postgres", "select pg_replica.adopt('" + consent + "')", LIMIT);
            Await.condition(node + " takes writes", LIMIT, node::isWritable, site.cluster::describe);
            site.cluster.awaitWhole();
        });
    }

    /** These calls refuse until the node has learned what has happened to the others. */
    private static String awaitAnswer(Node node, String sql) {
        var refusal = new StringBuilder();
        return Await.value(node + " answers " + sql, LIMIT, () -> {
            try {
                return Optional.of(node.sql("postgres", sql, LIMIT).values().stream().flatMap(List::stream)
                        .collect(Collectors.joining()));
            } catch (HarnessException notYet) {
                refusal.replace(0, refusal.length(), notYet.getMessage());
                return Optional.empty();
            }
        }, () -> refusal + "\n" + node.describe());
    }
}
