package pgreplica.clustertests.sites;

import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.List;
import java.util.function.Function;
import java.util.stream.Collectors;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Blueprint;
import pgreplica.harness.Cluster;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;

/** The steps that tests with a standby cluster share. The commands are those of docs/second-site.md. */
final class Sites {
    static final String PAGE = "second-site.md";

    private Sites() {}

    static Cluster found(int nodes) {
        return found(Cluster.of(nodes));
    }

    static Cluster found(ClusterBuilder site) {
        var cluster = site.create();
        try {
            cluster.startAll();
            cluster.awaitWhole();
            cluster.awaitPrimary().sql("create extension pg_replica");
            return cluster;
        } catch (RuntimeException failure) {
            cluster.close();
            throw failure;
        }
    }

    static void follow(String heading, int block, Cluster cluster) throws IOException {
        Recipe.in(PAGE, heading).get(block).followOn(cluster, cluster.nodes().getFirst());
    }

    static void name(Cluster cluster, String example, Cluster other) throws IOException {
        int block = example.contains("a1") ? 0 : 1;
        var recipe = Recipe.in(PAGE, "Tell each site about the other").get(block).with(example, where(other.nodes()));
        for (var node : cluster.nodes()) recipe.followOn(cluster, node);
    }

    /** A value for pg_replica.other_cluster. */
    static String where(List<Node> servers) {
        return "host=" + servers.stream().map(node -> node.spec().host()).collect(Collectors.joining(",")) + " port="
                + servers.stream().map(node -> "" + node.spec().port()).collect(Collectors.joining(","));
    }

    static String each(Cluster cluster, Function<Node, String> what) {
        return cluster.nodes().stream().map(what).collect(Collectors.joining(","));
    }

    static void awaitFollowing(Cluster cluster, Cluster other) {
        var following = "select count(*) from pg_replica.members() where state = 'following' and lag_bytes = 0";
        int size = cluster.nodes().size();
        Await.condition("all see all nodes follow", LIMIT,
                () -> count(cluster.nodes(), following) == size * size,
                () -> cluster.describe() + other.describe());
    }

    /** The sum of the query over all nodes; 0 if one does not answer, as while it is being copied. */
    static int count(List<Node> nodes, String query) {
        int count = 0;
        for (var node : nodes) {
            try {
                count += Integer.parseInt(node.sql(query).single());
            } catch (HarnessException notNow) {
                return 0;
            }
        }
        return count;
    }

    static void insert(Cluster cluster, int number) {
        var primary = cluster.awaitPrimary();
        primary.sql(Blueprint.APPLICATION, "create table if not exists rows (number int)");
        primary.sql(Blueprint.APPLICATION, "insert into rows values (" + number + ")");
    }

    static int rows(Node node) {
        return Integer.parseInt(node.sql(Blueprint.APPLICATION, "select count(*) from rows").single());
    }

    static void awaitRows(Cluster cluster, int count) {
        for (var node : cluster.nodes()) {
            Await.condition(node + " has " + count + " rows", Cluster.PRIMARY_LIMIT, () -> {
                try {
                    return rows(node) == count;
                } catch (HarnessException notYet) {
                    return false;
                }
            }, cluster::describe);
        }
    }
}
