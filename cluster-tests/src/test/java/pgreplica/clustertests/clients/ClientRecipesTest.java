package pgreplica.clustertests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;

import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Supplier;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;

/**
 * The recipes of docs/clients.md commit again within the times of its table. Each fault hits the first server of their
 * lists, so a new connection has to get past it. ./dev clients runs this, and prints the times that it measures.
 */
@Tag("cluster")
@Tag("long")
@Timeout(PrintedClients.SECONDS)
class ClientRecipesTest {
    private static final Duration LIMIT = Duration.ofSeconds(90);
    private static final String NO_LIMIT = "no limit";
    private static final String TABLES = """
            set role app;
            create table orders (client text, id serial, at timestamptz default clock_timestamp(),
                server inet default inet_server_addr());
            create view followed as table orders""";

    @Test
    @Guards(P11)
    void eachRecipeCommitsAgainInTime() throws Exception {
        assumeTrue(Account.isRoot(), "network namespaces need root");
        assumeTrue(PrintedClients.areInstalled(), "./dev clients runs this test");
        var promised = table();
        var faults = promised.remove("client");
        try (var cluster = Cluster.of(3).namespaces().set("pg_replica.http_listen", "*:8008").start();
                var clients = new PrintedClients(cluster)) {
            var first = cluster.nodes().getFirst();
            cluster.awaitWhole().awaitPrimary().sql("app", TABLES);
            var names = clients.start();
            assertThat(promised).containsKeys(names.toArray(String[]::new));
            var measured = new TreeMap<String, String>();
            var late = new ArrayList<String>();
            for (int column = 0; column < faults.size(); column++) {
                var limits = new TreeMap<String, Double>();
                for (var name : names) {
                    var cell = promised.get(name).get(column);
                    if (!cell.equals(NO_LIMIT)) limits.put(name, Double.valueOf(cell.replace(" s", "")));
                }
                var primary = cluster.awaitWhole().awaitPrimary();
                if (!primary.equals(first)) Checks.switchOver(primary, first);
                cluster.awaitWhole();
                awaitCommits(first, Instant.now(), names, clients::logs);
                clients.awaitFullPools();

                var fault = faults.get(column);
                var begun = cause(fault, cluster, first);
                var seconds = awaitCommits(successor(cluster, first), begun, limits.keySet(), clients::logs);
                mend(fault, cluster, first);
                for (var name : names) {
                    var time = limits.containsKey(name) ? "%.1f s".formatted(seconds.get(name)) : NO_LIMIT;
                    measured.merge(name, " " + time + " |", String::concat);
                    if (limits.containsKey(name) && seconds.get(name) > limits.get(name))
                        late.add(name + " after " + fault + ": " + time);
                }
            }
            System.out.println("| client | " + String.join(" | ", faults) + " |");
            for (var name : names) System.out.println("| " + name + " |" + measured.get(name));
            assertThat(late).isEmpty();
        }
    }

    /** The rows of the page's table of times by their first cell, without links. */
    private static Map<String, List<String>> table() throws IOException {
        var rows = new LinkedHashMap<String, List<String>>();
        for (var line : PrintedClients.section("Recovery times").lines().toList()) {
            if (!line.startsWith("| ")) continue;
            var cells = List.of(line.replaceAll("\\[(.*?)]\\(.*?\\)", "$1").substring(2).split(" \\| ?"));
            rows.put(cells.getFirst(), cells.subList(1, cells.size()));
        }
        return rows;
    }

    /** Returns the moment at which the fault began; the harness needs some time to get there. */
    private static Instant cause(String fault, Cluster cluster, Node primary) {
        long nanos = System.nanoTime();
        switch (fault) {
            case "switchover" -> Checks.switchOver(primary, cluster.others(primary).getFirst());
            case "crash" -> nanos = primary.kill();
            case "network partition" -> nanos = cluster.isolate(primary);
            case "freeze" -> nanos = primary.freeze();
            case "host gone" -> nanos = cluster.isolateCompletely(primary);
            default -> throw new AssertionError("the page has an unknown fault: " + fault);
        }
        return Instant.now().minusNanos(System.nanoTime() - nanos);
    }

    private static void mend(String fault, Cluster cluster, Node former) {
        switch (fault) {
            case "crash" -> former.start();
            case "freeze" -> former.thaw();
            default -> cluster.heal();
        }
    }

    private static Node successor(Cluster cluster, Node former) {
        return Await.value("another node takes writes", LIMIT,
                () -> cluster.others(former).stream().filter(Node::isWritable).findFirst(), cluster::describe);
    }

    /** For each client the seconds from that moment to its first row that this server has committed. */
    private static Map<String, Double> awaitCommits(Node node, Instant since, Collection<String> names,
            Supplier<String> logs) {
        var seconds = new TreeMap<String, Double>();
        var firsts = "select client, extract(epoch from min(at) - '%1$s') from orders where at > '%1$s' "
                .formatted(since) + "and server = '" + node.spec().host() + "' group by 1";
        Await.condition("all clients commit on " + node, LIMIT, () -> {
            for (var row : node.sql("app", firsts).values())
                seconds.put(PrintedClients.nameOf(row.getFirst()), Double.valueOf(row.getLast()));
            return seconds.keySet().containsAll(names);
        }, () -> "only " + seconds + "\n" + logs.get());
        return seconds;
    }
}
