package pgreplica.harness.bench;

import static pgreplica.harness.Await.LIMIT;

import java.util.Map;
import java.util.stream.Collectors;
import pgreplica.harness.Await;
import pgreplica.harness.Node;

/** The calls that create or change a cluster. */
final class OperatorCalls {
    private OperatorCalls() {}

    static void install(CallSite site) {
        // The servers get the extension's files by the setting, but start without it.
        try (var servers = site.servers(3).plain().set("shared_preload_libraries", "pg_replica").create()) {
            for (var node : servers.nodes()) node.reconfigure(Map.of("shared_preload_libraries", ""));
            servers.startAll();
            var founder = servers.awaitWhole().nodes().getFirst();
            var joiner = servers.nodes().getLast();
            site.fill(founder);
            joiner.sql("create extension pg_replica");
            var list = servers.nodes().stream().map(node -> node.spec().listed()).collect(Collectors.joining(","));
            var cpu = CallMeter.cpuOf(servers.nodes());
            site.time("found()", cpu, () -> founder.sql("select pg_replica.found('" + list + "')"));
            site.time("join()", cpu, () -> joiner.sql("select pg_replica.join('" + list + "', secret_file => '"
                    + founder.files().data() + ".pg_replica/secret', replication_user => 'node_replicator')"));
        }
    }

    /** Each call counts until the cluster is whole again. */
    static void act(CallSite site) {
        var cluster = site.cluster;
        site.time("switchover()", () -> site.handOver("select pg_replica.switchover('" + site.standby() + "')"));
        site.time("failover()", () -> site.handOver("select pg_replica.failover()"));
        site.time("restart()", () -> site.handOver("select pg_replica.restart(all_servers => true)"));
        var primary = cluster.awaitPrimary();
        var standby = site.standby();
        site.time("remove_node()", () -> {
            primary.sql("select pg_replica.remove_node('" + standby + "')");
            awaitState(standby, "removed");
        });
        site.time("add_node()", () -> {
            primary.sql("select pg_replica.add_node('" + standby + "')");
            cluster.awaitWhole();
        });
        site.time("reinit(): a clone", () -> awaitRejoin(site, standby, "pg_replica clones this node",
                () -> primary.sql("select pg_replica.reinit('" + standby + "')")));
        // No standby receives this checkpoint, and it cannot be cut off.
        primary.freezeTitled("walsender");
        primary.sql("checkpoint");
        primary.kill();
        cluster.awaitPrimaryOtherThan(primary);
        site.time("a rewind", () -> awaitRejoin(site, primary, "pg_replica rewinds this node", primary::start));
    }

    static void awaitState(Node node, String state) {
        Await.condition(node + " is " + state, LIMIT,
                () -> node.status().extension().filter(told -> told.state().equals(state)).isPresent(), node::describe);
    }

    private static void awaitRejoin(CallSite site, Node node, String logged, Runnable cause) {
        long mark = node.logMark();
        cause.run();
        node.awaitLog(logged, mark, LIMIT).awaitStreaming(LIMIT);
        site.cluster.awaitWhole();
    }
}
