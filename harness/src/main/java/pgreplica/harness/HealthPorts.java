package pgreplica.harness;

import java.util.List;
import java.util.Map;
import pgreplica.harness.run.Ports;

/** Health ports for a cluster that has not started yet. */
public final class HealthPorts {
    private HealthPorts() {}

    /** The addresses of the nodes' pages, in the order of the nodes. */
    public static List<String> give(Cluster cluster) {
        var nodes = cluster.voters();
        var ports = Ports.reserve(nodes.size(), cluster.blueprint().home());
        for (int i = 0; i < nodes.size(); i++) {
            nodes.get(i).reconfigure(
                    Map.of("pg_replica.http_listen", nodes.get(i).spec().host() + ":" + ports.get(i)));
        }
        return nodes.stream().map(
                node -> "http://" + node.spec().host() + ":" + ports.get(node.spec().number() - 1) + "/ui").toList();
    }
}
