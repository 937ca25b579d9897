package pgreplica.clustertests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeFalse;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Supplier;
import java.util.stream.Stream;

import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

import pgreplica.clustertests.clients.PrintedClients.Library;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.Trees;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.Session;

/**
 * The recipes of docs/clients.md commit again in time. Each fault hits the first server of their lists, so a new
 * connection has to get past it. ./dev clients runs this, and prints the medians for the page's table.
 */
@Tag("cluster")
@Tag("long")
@Timeout(PrintedClients.SECONDS)
class ClientRecipesTest {
    private static final Duration LONG_STATEMENT = Duration.ofMinutes(2);
    private static final int ROUNDS = Integer.getInteger("pgreplica.rounds", 1);
    private static final List<String> FAULTS = List.of("switchover", "crash", "network partition", "freeze",
            "host gone");
    private static final String TIGHT_LIBPQ = "libpq with tcp_user_timeout=500";
    private static final String TIGHT_JDBC = "JDBC with socketTimeout=3";
    /** These rely on TCP timeouts, and the kernel of a frozen primary still answers. */
    private static final Set<String> WAIT_FOR_THE_THAW = Set.of("libpq", TIGHT_LIBPQ, "sqlalchemy", "django", "rails",
            "pdo", "pgx", "PgBouncer without errors");
    /** An insert notes its time, and then waits while anybody holds the advisory lock. */
    private static final String TABLES = """
            create extension pg_replica;
            set role app;
            create table orders (client text, id serial, at timestamptz default clock_timestamp(),
                server text default current_setting('pg_replica.node_name'),
                waited text default pg_advisory_xact_lock_shared(1)::text);
            create index on orders (at);
            create view followed as table orders""";

    @BeforeAll
    static void needsRootAndTheDrivers() {
        assumeTrue(Account.isRoot(), "network namespaces need root");
        assumeTrue(PrintedClients.areInstalled(), "./dev clients runs this test");
    }

    private static Cluster startCluster() {
        return Cluster.of(3).namespaces().set("pg_replica.http_listen", "*:8008").set("max_connections", "200").start();
    }

    /** After a fault all clients log in at once. All groups together would measure the lack of processors. */
    @ParameterizedTest
    @EnumSource
    @Guards(P11)
    void eachRecipeCommitsAgainInTime(Library library) throws Exception {
        try (var cluster = startCluster(); var clients = new PrintedClients(cluster)) {
            cluster.awaitWhole().awaitPrimary().sql("app", TABLES);
            var names = clients.start(library);
            assumeFalse(names.isEmpty(), "Node.js is missing");
            var medians = new TreeMap<String, String>();
            var late = new ArrayList<String>();
            for (var fault : FAULTS) {
                var rounds = new ArrayList<Map<String, Double>>();
                for (int round = 0; round < ROUNDS; round++) rounds.add(measure(fault, cluster, clients, names));
                for (var name : names) {
                    var cell = "waits";
                    if (recovers(name, fault)) {
                        var times = rounds.stream().map(round -> round.get(name)).sorted().toList();
                        double median = (times.get((ROUNDS - 1) / 2) + times.get(ROUNDS / 2)) / 2;
                        cell = "%.1f".formatted(median);
                        if (times.getLast() > limit(name, fault) || (library != Library.NONE && median > 3))
                            late.add(name + " after " + fault + ": " + times);
                    }
                    medians.merge(name, " " + cell + " |", String::concat);
                }
            }
            System.out.println("Seconds until the next commit, medians of " + ROUNDS + ":");
            System.out.println("| client | " + String.join(" | ", FAULTS) + " |");
            for (var name : names) System.out.println("| " + name + " |" + medians.get(name));
            assertThat(late).isEmpty();
        }
    }

    @Test
    @Guards(P11)
    void onlySocketTimeoutEndsAStatementOfTwoMinutes() throws Exception {
        try (var cluster = startCluster(); var clients = new PrintedClients(cluster)) {
            var primary = cluster.awaitWhole().awaitPrimary();
            primary.sql("app", TABLES);
            var names = clients.start(Library.values());
            awaitCommits(primary, Instant.now(), names, clients::logs);
            String meanwhile;
            try (var holder = Session.open(primary.superuser("app"), LIMIT)) {
                holder.query("select pg_advisory_lock(1)", LIMIT);
                var waiting = "select count(*) > " + names.size() + " from pg_locks where not granted";
                Await.condition("all wait, and one has tried again", LIMIT,
                        () -> primary.sql(waiting).single().equals("t"), clients::logs);
                meanwhile = holder.query("select tstzrange(now(), clock_timestamp()) from pg_sleep("
                        + LONG_STATEMENT.toSeconds() + ")", LONG_STATEMENT.plus(LIMIT)).single();
            }
            awaitCommits(primary, Instant.now(), names, clients::logs);
            assertThat(
                    primary.sql("app", "select distinct client from orders where at <@ tstzrange '" + meanwhile + "'")
                            .column(0))
                    .as(() -> "those that began again\n" + clients.logs()).containsExactly(TIGHT_JDBC);
        }
    }

    @Test
    @Guards(P11)
    void clientsOfAVirtualAddressCommitAgainThanksToKeepalives() throws Exception {
        var programs = Files.createTempDirectory(Path.of("/var/tmp"), "pg_replica_role");
        try (var cluster = Cluster.of(3).namespaces().set("listen_addresses", "*").start();
                var clients = new PrintedClients(cluster)) {
            var address = cluster.blueprint().network().addressOf(100);
            var command = VirtualAddressTest.install(programs, address);
            for (var node : cluster.awaitWhole().nodes()) {
                node.reconfigure(Map.of("pg_replica.role_change_command", command));
                node.sql("select pg_reload_conf()");
            }
            cluster.awaitPrimary().sql("app", TABLES);
            var target = address + ":" + cluster.awaitPrimary().spec().port();
            // The program with asyncpg ends if it cannot create its pool.
            VirtualAddressTest.awaitClientsOn(cluster.awaitPrimary(), address);
            var names = clients.startOnVirtualAddress(target);
            for (var fault : List.of("host gone", "freeze")) {
                var slowest = new ArrayList<Double>();
                for (int round = 0; round < ROUNDS; round++)
                    slowest.add(Collections.max(measure(fault, cluster, clients, names).values()));
                slowest.sort(null);
                System.out.printf("Seconds until the next commit on a virtual IP address, %s: median %.1f of %s%n",
                        fault, slowest.get(ROUNDS / 2), slowest);
                assertThat(slowest.getLast()).as(fault).isLessThan(8);
            }

            var former = cluster.awaitWhole().awaitPrimary();
            clients.python("control", "postgresql://app@" + target + "/app?connect_timeout=2");
            awaitCommits(former, Instant.now(), List.of("control"), clients::logs);
            var begun = cause("freeze", cluster, former);
            var successor = successor(cluster, former);
            awaitCommits(successor, begun, names, clients::logs);
            var followed = "select from orders where client = 'control' and at > '" + Instant.now() + "'";
            Await.staysTrue("without keepalives a client waits", Duration.ofSeconds(3),
                    () -> successor.sql("app", followed).values().isEmpty(), clients::logs);
        } finally {
            Trees.delete(programs);
        }
    }

    /** One client keeps sending statements, and the other waits for a result. */
    @Test
    @Guards(P11)
    void sessionsFromBeforeAReloadOfHaproxyEndWithTheirHost() throws Exception {
        try (var cluster = startCluster(); var clients = new PrintedClients(cluster)) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var url = cluster.uri().replaceFirst("@.*", "@127.0.0.1:" + clients.startHaproxyWithTcpUt() + "/app");
            Await.condition("HAProxy has dropped the standbys", LIMIT,
                    () -> clients.logs().contains("1 active and 0 backup servers left"), clients::logs);
            var sessions = Stream.of("select pg_sleep(0) \\watch 0.2", "select pg_sleep(90)")
                    .map(sql -> Thread.ofPlatform()
                            .start(() -> Exec.attempt(primary.command("psql", "-X", url), Map.of(), sql, LIMIT)))
                    .toList();
            var running = "select from pg_stat_activity where query ~ '^select pg_sleep'";
            Await.condition("both run", LIMIT, () -> primary.sql(running).values().size() == 2, clients::logs);
            clients.reloadHaproxy();
            assertThat(sessions).allMatch(Thread::isAlive);

            cluster.isolateCompletely(primary);
            Await.condition("both get an error", Duration.ofSeconds(9),
                    () -> sessions.stream().noneMatch(Thread::isAlive), clients::logs);
        }
    }

    private static boolean recovers(String client, String fault) {
        return !(fault.equals("freeze") && WAIT_FOR_THE_THAW.contains(client));
    }

    /** In seconds, for every round. */
    private static int limit(String client, String fault) {
        if (fault.equals("freeze")) return client.equals(TIGHT_JDBC) ? 15 : 8;
        if (!fault.equals("host gone") || client.equals(TIGHT_LIBPQ)) return 3;
        return WAIT_FOR_THE_THAW.contains(client) ? 10 : 8;
    }

    private static Map<String, Double> measure(String fault, Cluster cluster, PrintedClients clients,
            List<String> names) {
        var first = cluster.nodes().getFirst();
        var primary = cluster.awaitWhole().awaitPrimary();
        if (!primary.equals(first)) Checks.switchOver(primary, first);
        cluster.awaitWhole();
        awaitCommits(first, Instant.now(), names, clients::logs);
        clients.awaitFullPools();

        var begun = cause(fault, cluster, first);
        var successor = successor(cluster, first);
        var seconds = awaitCommits(successor, begun, names.stream().filter(name -> recovers(name, fault)).toList(),
                clients::logs);
        mend(fault, cluster, first);
        awaitCommits(successor, begun, names, clients::logs);
        return seconds;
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
            default -> throw new AssertionError("unknown fault: " + fault);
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
                .formatted(since) + "and server = '" + node.name() + "' group by 1";
        Await.condition("all clients commit on " + node, LIMIT, () -> {
            for (var row : node.sql("app", firsts).values())
                seconds.put(row.getFirst(), Double.valueOf(row.getLast()));
            return seconds.keySet().containsAll(names);
        }, () -> "only " + seconds + "\n" + logs.get());
        return seconds;
    }
}
