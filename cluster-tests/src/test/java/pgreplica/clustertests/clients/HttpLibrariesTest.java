package pgreplica.clustertests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;

import org.assertj.core.api.SoftAssertions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.Ports;
import pgreplica.harness.wire.Session;

/**
 * The libraries that ask the HTTP port, with the recipes of docs/clients.md. ./dev clients runs this, and prints the
 * medians for that page.
 *
 * <p> Each language has a program that prints "writers NAME ...", and then "error NAME ..." for each error. A writer
 * inserts its name into "orders" every 50 ms. "login" connects anew each time, and notes how long that took. "listen"
 * and "copy" insert once for each connection, and then stay in LISTEN and COPY. The program ends with its input.
 */
@Tag("cluster")
@Tag("long")
@Timeout(PrintedClients.SECONDS)
class HttpLibrariesTest {
    private static final Path CLIENTS = Path.of(System.getProperty("user.dir")).resolveSibling("clients");
    /** All writers log in at once, on the nodes' processors. So one round can take twice as long as the next. */
    private static final int ROUNDS = Math.max(3, Integer.getInteger("pgreplica.rounds", 1));
    /** The libraries ask once a second, so they look several times in this span. */
    private static final Duration SEVERAL_QUESTIONS = Duration.ofSeconds(4);
    private static final String WARNING = "will not be noticed";
    /** An insert notes its time, and then waits while anybody holds the advisory lock. */
    private static final String TABLES = """
            create extension pg_replica;
            set role app;
            create table sink (line text);
            create table orders (client text, login_seconds float8, at timestamptz default clock_timestamp(),
                server text default current_setting('pg_replica.node_name'),
                waited text default pg_advisory_xact_lock_shared(1)::text);
            create index on orders (at)""";

    enum Language {
        PYTHON, GO;

        String word() {
            return this == GO ? "go" : "python";
        }

        /** The interpreter for Python, the directory of the built programs for Go. */
        String installed() {
            var installed = System.getProperty("pgreplica." + word());
            assumeTrue(installed != null, "./dev clients runs this test");
            return installed;
        }

        List<String> writers() {
            return this == GO ? List.of(installed() + "/writers")
                    : List.of(installed(), CLIENTS + "/python/tests/writers.py");
        }
    }

    static ClusterBuilder inNamespaces() {
        assumeTrue(Account.isRoot(), "network namespaces need root");
        return Cluster.of(3).namespaces().syncMode("quorum").set("pg_replica.http_listen", "*:8009");
    }

    /** Where errors are counted, a busy machine must cause no failover. */
    private static ClusterBuilder calm(ClusterBuilder builder) {
        return builder.set("pg_replica.election_timeout", "3s");
    }

    /** Makes the tables, and returns the URL that the manual names. */
    static String prepare(Cluster cluster, String driver) {
        var primary = cluster.awaitWhole().awaitPrimary();
        primary.sql("app", TABLES);
        return primary.sql("app", "select pg_replica.connection_string('" + driver + "')").single().replace("://",
                "://app:" + cluster.blueprint().passwords().application() + "@");
    }

    @ParameterizedTest
    @EnumSource
    @Guards(P11)
    void eachWriterCommitsWithinASecondOfThePromotion(Language language) throws Exception {
        var command = language.writers();
        var judge = new SoftAssertions();
        try (var cluster = inNamespaces().start()) {
            Jdbc.offerTls(cluster);
            try (var program = new Program(cluster, command, prepare(cluster, language.word()) + "&sslmode=require")) {
                var table = new TreeMap<String, String>();
                for (var fault : List.of("host gone", "freeze")) {
                    var rounds = new ArrayList<Round>();
                    for (int round = 0; round < ROUNDS; round++) rounds.add(measure(fault, cluster, program));
                    for (var name : program.writers()) {
                        var times = rounds.stream().map(round -> round.sinceFault.get(name)).sorted().toList();
                        double late = median(
                                rounds.stream().map(it -> it.sinceFault.get(name) - it.promotion).toList());
                        table.merge(name, " %.1f (%.1f to %.1f) | %.2f |".formatted(median(times), times.getFirst(),
                                times.getLast(), late), String::concat);
                        judge.assertThat(late).as("%s after %s", name, fault).isLessThan(1);
                    }
                    double before = median(rounds.stream().map(Round::loginBefore).toList());
                    double after = median(rounds.stream().map(Round::loginAfter).toList());
                    System.out.printf("%s, %s: a login took %.3f s before, and %.3f s after%n", language, fault, before,
                            after);
                    // Half of the shortest wait for a silent node, which is the 0.3 s for its HTTP port.
                    judge.assertThat(after).as("a login after %s", fault).isLessThan(before + 0.15);
                }
                System.out.println("Seconds until the next commit, medians of " + ROUNDS + ", at the load "
                        + Files.readString(Path.of("/proc/loadavg")).split(" ", -1)[0] + ":");
                System.out.println(
                        "| " + language + " | host gone | after the promotion | freeze | after the promotion |");
                table.forEach((name, cells) -> System.out.println("| " + name + " |" + cells));
                judge.assertThat(program.lines(WARNING)).isEmpty();
            }
        }
        judge.assertAll();
    }

    /** In seconds. The promotion counts from the fault. */
    private record Round(Map<String, Double> sinceFault, double promotion, double loginBefore, double loginAfter) {}

    /** The fault hits the first host of the list, so a new connection has to get past it. */
    private static Round measure(String fault, Cluster cluster, Program program) {
        var first = cluster.nodes().getFirst();
        var primary = cluster.awaitWhole().awaitPrimary();
        if (!primary.equals(first)) {
            program.since = Instant.now();
            Checks.switchOver(primary, first);
            cluster.awaitWhole();
        }
        program.awaitCommits(first);
        double before = loginSeconds(first, program);

        long nanos = fault.equals("freeze") ? first.freeze() : cluster.isolateCompletely(first);
        program.since = Instant.now().minusNanos(System.nanoTime() - nanos);
        var successor = Await.value("another node takes writes", LIMIT,
                () -> cluster.others(first).stream().filter(Node::isWritable).findFirst(), cluster::describe);
        var seconds = program.awaitCommits(successor);
        var promotion = successor.sql("app",
                "select extract(epoch from max(at) - '" + program.since + "') from pg_replica.history()").single();
        var round = new Round(seconds, Double.parseDouble(promotion), before, loginSeconds(successor, program));
        if (fault.equals("freeze")) first.thaw();
        else cluster.heal();
        return round;
    }

    private static double loginSeconds(Node primary, Program program) {
        var logins = "select login_seconds from orders where client = 'login' and at > '" + Instant.now() + "'";
        Await.condition("ten logins", LIMIT, () -> primary.sql("app", logins).values().size() >= 10, program::output);
        return median(primary.sql("app", logins).column(0).stream().map(Double::valueOf).toList());
    }

    private static double median(List<Double> values) {
        var sorted = values.stream().sorted().toList();
        return (sorted.get((sorted.size() - 1) / 2) + sorted.get(sorted.size() / 2)) / 2;
    }

    /** The TCP timeout is longer than the break. The switchover at the end is the control, and must show. */
    @ParameterizedTest
    @EnumSource
    @Guards(P11)
    void aLongStatementOutlastsAStalledPortAndABrokenNetwork(Language language) throws Exception {
        var command = language.writers();
        try (var cluster = calm(inNamespaces()).start();
                var program = new Program(cluster, command,
                        prepare(cluster, language.word()).replace("&tcp_user_timeout=6000", "")
                                + "&tcp_user_timeout=60000")) {
            var primary = cluster.awaitPrimary();
            program.awaitCommits(primary);
            try (var holder = Session.open(primary.superuser("app"), LIMIT)) {
                holder.query("select pg_advisory_lock(1)", LIMIT);
                program.awaitCalmLogins(primary);
                primary.freezeTitled("pg_replica http");
                program.staysWithoutErrors("the HTTP worker stalls");
                primary.thaw();
                var network = cluster.blueprint().network();
                for (var node : cluster.nodes()) {
                    network.cut(0, node.spec().number());
                    network.cut(node.spec().number(), 0);
                }
                program.staysWithoutErrors("the client's network is broken");
                cluster.heal();
            }
            program.staysWithoutErrors("all is mended");
            Checks.switchOver(primary, cluster.others(primary).getFirst());
            Await.condition("the switchover shows", LIMIT, () -> !program.lines("^error ").isEmpty(), program::output);
        }
    }

    /** Both clusters are on loopback. The URL has the servers of one, and the HTTP ports of the other. */
    @ParameterizedTest
    @EnumSource
    @Guards(P11)
    void theFailoversOfASecondClusterOnTheSameHostsCloseNothing(Language language) throws Exception {
        var command = language.writers();
        try (var own = calm(Cluster.of(3)).start(); var second = Cluster.of(3).start()) {
            openHttpPorts(own);
            var url = prepare(own, language.word()) + "&http_port=" + openHttpPorts(second);
            try (var program = new Program(own, command, url)) {
                program.awaitCommits(own.awaitPrimary());
                for (int round = 0; round < 2; round++) {
                    var primary = second.awaitWhole().awaitPrimary();
                    Checks.switchOver(primary, second.others(primary).getFirst());
                }
                program.staysWithoutErrors("the second cluster is on a later timeline");
                assertThat(program.lines(WARNING)).singleElement().asString().contains("belongs to another cluster");
            }
        }
    }

    /** Returns the ports, in the order of url(). */
    private static String openHttpPorts(Cluster cluster) {
        var ports = Ports.reserve(3, cluster.blueprint().home());
        for (var node : cluster.awaitWhole().nodes()) {
            long mark = node.logMark();
            node.reconfigure(Map.of("pg_replica.http_listen", "127.0.0.1:" + ports.get(node.spec().number() - 1)));
            node.sql("select pg_reload_conf()");
            node.awaitLog("answers health checks", mark, LIMIT);
        }
        return ports.stream().map(String::valueOf).collect(Collectors.joining(","));
    }

    @ParameterizedTest
    @EnumSource
    @Guards(P11)
    void withoutTheHttpPortTheDriverStillFollowsACrash(Language language) throws Exception {
        var command = language.writers();
        try (var cluster = calm(Cluster.of(3)).start()) {
            // Nobody listens on this port, and no other test can take it.
            var url = prepare(cluster, language == Language.GO ? "pgx" : "libpq") + "&http_port="
                    + Ports.reserve(1, cluster.blueprint().home()).getFirst();
            assertThatThrownBy(() -> cluster.awaitPrimary().sql("app",
                    "select pg_replica.connection_string('" + language.word() + "')"))
                    .hasMessageContaining("http_listen is not set");
            followsACrash(cluster, command, url, "http_listen is not set");
        }
    }

    private static void followsACrash(Cluster cluster, List<String> command, String url, String warning)
            throws IOException {
        try (var program = new Program(cluster, command, url)) {
            var primary = cluster.awaitPrimary();
            program.awaitCommits(primary);
            program.staysWithoutErrors("the primary is healthy");
            program.since = Instant.now();
            primary.kill();
            program.awaitCommits(cluster.awaitPrimaryOtherThan(primary));
            assertThat(program.lines(WARNING)).singleElement().asString().contains(warning);
        }
    }

    /** The control lacks the recipe's class, and so sleeps for 1, 2 and 4 s between its four dead connections. */
    @Test
    @Guards(P11)
    void djangosPoolWithoutTheLibraryServesTheFirstRequestAfterASwitchoverAtOnce() throws Exception {
        var python = Language.PYTHON.installed();
        var recipe = CLIENTS + "/recipes/with_django_pool.py";
        try (var cluster = Cluster.of(3).start()) {
            var url = prepare(cluster, "django");
            try (var program = new Program(cluster, List.of(python, recipe), url);
                    var control = new Program(cluster, List.of("env", "CONTROL=1", python, recipe), url)) {
                for (var each : List.of(program, control)) each.await("ready");
                var primary = cluster.awaitPrimary();
                Checks.switchOver(primary, cluster.others(primary).getFirst());
                cluster.awaitWhole();
                assertThat(program.serveRequest()).isLessThan(3);
                assertThat(control.serveRequest()).isGreaterThan(3);
            }
        }
    }

    static final class Program implements AutoCloseable {
        /** Rows count from this moment. */
        Instant since = Instant.now();
        private final Process process;
        private final Path log;

        Program(Cluster cluster, List<String> command, String url) throws IOException {
            log = Files.createTempFile(cluster.blueprint().home(), "program", ".log");
            process = Exec.builder(command, Map.of("CLUSTER_URL", url, "PYTHONDONTWRITEBYTECODE", "1"))
                    .redirectErrorStream(true).redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile())).start();
        }

        String output() {
            return Exec.run(List.of("tail", "-n", "60", log.toString()));
        }

        List<String> lines(String pattern) {
            return Exec.attempt(List.of("grep", pattern, log.toString())).output().lines().toList();
        }

        /** Returns the other words of the line that begins with this one. */
        List<String> await(String word) {
            var line = Await.value("the program says " + word, LIMIT, () -> lines("^" + word).stream().findFirst(),
                    this::output);
            return List.of(line.substring(word.length()).strip().split(" ", -1));
        }

        List<String> writers() {
            return await("writers");
        }

        double serveRequest() throws IOException {
            process.getOutputStream().write('\n');
            process.getOutputStream().flush();
            return Double.parseDouble(await("seconds").getFirst());
        }

        /** For each writer the seconds until its first row that this server has committed. */
        Map<String, Double> awaitCommits(Node node) {
            var names = writers();
            var seconds = new TreeMap<String, Double>();
            var firsts = "select client, extract(epoch from min(at) - '%1$s') from orders where at > '%1$s' "
                    .formatted(since) + "and server = '" + node.name() + "' group by 1";
            Await.condition("all writers commit on " + node, LIMIT, () -> {
                for (var row : node.sql("app", firsts).values())
                    seconds.put(row.getFirst(), Double.valueOf(row.getLast()));
                return seconds.keySet().containsAll(names);
            }, () -> "only " + seconds + "\n" + output());
            return seconds;
        }

        /** A login fails in a broken network, with any driver. So the writer "login" has to wait for the lock. */
        void awaitCalmLogins(Node primary) {
            var waiting = "select from pg_stat_activity where wait_event = 'advisory' and query ~ 'VALUES ..login'";
            Await.condition("the writers wait", LIMIT, () -> !primary.sql(waiting).values().isEmpty(), this::output);
        }

        void staysWithoutErrors(String when) {
            Await.staysTrue("no error while " + when, SEVERAL_QUESTIONS,
                    () -> process.isAlive() && lines("^error \\|closed [0-9]* connections").isEmpty(), this::output);
        }

        @Override
        public void close() throws IOException {
            process.getOutputStream().close();
            if (!Await.comesTrue(LIMIT, () -> !process.isAlive())) process.destroyForcibly();
            assertThat(lines("DATA RACE")).as(this::output).isEmpty();
        }
    }
}
