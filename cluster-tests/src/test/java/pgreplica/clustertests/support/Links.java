package pgreplica.clustertests.support;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;

import pgreplica.harness.Cluster;
import pgreplica.harness.Node;

/** A {@link SlowLink} to each of the two ports of each node. */
public final class Links implements AutoCloseable {
    private final Cluster cluster;
    private final List<SlowLink> toServers;
    private final List<SlowLink> toWorkers;

    public Links(Cluster cluster) {
        this.cluster = cluster;
        var nodes = cluster.nodes().stream().map(Node::spec).toList();
        toServers = nodes.stream().map(node -> new SlowLink(node.host(), node.port())).toList();
        toWorkers = nodes.stream().map(node -> new SlowLink(node.host(), node.raftPort())).toList();
    }

    /** Each node is reached through its links only. */
    public void between() {
        var list = new StringJoiner(",");
        for (int i = 0; i < toServers.size(); i++) {
            var node = cluster.nodes().get(i);
            list.add(node + "=" + node.spec().host() + ":" + toServers.get(i).port()
                    + "/" + toWorkers.get(i).port());
        }
        for (var node : cluster.nodes()) {
            node.reconfigure(Map.of("pg_replica.nodes", list.toString(),
                    "pg_replica.port", "" + node.spec().raftPort()));
        }
    }

    public void lengthen(Duration oneWay) {
        toServers.forEach(link -> link.lengthen(oneWay));
        lengthenForRaft(oneWay);
    }

    public void lengthenForRaft(Duration oneWay) {
        toWorkers.forEach(link -> link.lengthen(oneWay));
    }

    /** Searches all connections that are made from now on for these words. */
    public Capture capture(String... words) {
        var capture = new Capture(List.of(words));
        toServers.forEach(link -> link.tap(capture));
        toWorkers.forEach(link -> link.tap(capture));
        return capture;
    }

    public SlowLink toServer(Node node) {
        return toServers.get(cluster.nodes().indexOf(node));
    }

    @Override
    public void close() {
        toServers.forEach(SlowLink::close);
        toWorkers.forEach(SlowLink::close);
    }
}
