package pgreplica.clustertests;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.Guarantee.P11;

import java.io.IOException;
import java.io.StringReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;

import com.zaxxer.hikari.HikariConfig;
import com.zaxxer.hikari.HikariDataSource;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import pgreplica.harness.Await;
import pgreplica.harness.Blueprint;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.Pool;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.Ports;

/**
 * The primary's host disappears and closes no connection, so only timeouts end a client's wait. Clients and proxies
 * have the settings that docs/clients.md prints, with the addresses of this cluster.
 */
@Tag("cluster")
@Tag("long")
@Timeout(180)
class VanishedHostTest {
    private static final String PAGE = "clients.md";
    private static final String INSERT = "insert into orders values (1)";
    /** Twice what the slowest recipe needs. HikariCP with its defaults needs 50 s, and TCP by itself minutes. */
    private static final Duration LIMIT = Duration.ofSeconds(15);

    private final List<Process> programs = new ArrayList<>();
    private Cluster cluster;
    private Node primary;
    private String password;

    @BeforeEach
    void start() {
        assumeTrue(Account.isRoot(), "namespaces need root");
        cluster = Cluster.of(3).namespaces().set("pg_replica.http_listen", "*:8008").start();
        primary = cluster.awaitWhole().awaitPrimary();
        password = cluster.blueprint().passwords().application();
        primary.sql("app", "create table orders (i int); alter table orders owner to app");
        for (var standby : cluster.others(primary)) Checks.awaitReceived(standby, primary);
    }

    @AfterEach
    void stop() {
        for (var program : programs) program.destroyForcibly().onExit().join();
        if (cluster != null) cluster.close();
    }

    @Test
    @Guards(P11)
    void libpqGivesItsConnectionUp() throws IOException {
        var url = withAddresses(Recipe.blocksIn(PAGE, "libpq: psql, psycopg").getFirst().getFirst());
        var script = write("insert.sql", INSERT + " \\watch 0.1\n");
        var session = run("psql", primary.command("psql", "-X", url, "-f", script.toString()));
        Await.condition("the session writes", LIMIT,
                () -> primary.sql("app", "select count(*) > 2 from orders").single().equals("t"), primary::describe);
        goesOnInTime(() -> !session.isAlive() && psqlInserts(url));
    }

    @Test
    @Guards(P11)
    void hikariReplacesItsConnections() throws IOException {
        var blocks = Recipe.blocksIn(PAGE, "JDBC");
        var settings = new Properties();
        settings.load(new StringReader(String.join("\n", blocks.get(1))));
        var config = new HikariConfig(settings);
        config.setJdbcUrl(withAddresses(blocks.get(0).getFirst()));
        config.setUsername(Blueprint.APPLICATION);
        config.setPassword(password);
        try (var pool = new HikariDataSource(config)) {
            Await.condition("the pool is full", LIMIT, () -> pool.getHikariPoolMXBean().getIdleConnections() == 10,
                    primary::describe);
            assertThat(inserts(pool)).isTrue();
            goesOnInTime(() -> inserts(pool));
        }
    }

    @Test
    @Guards(P11)
    void pgBouncerFollowsThroughHaproxy() throws IOException {
        assumeTrue(Pool.isInstalled() && Exec.attempt(List.of("sh", "-c", "command -v haproxy")).ok(),
                "HAProxy or PgBouncer is not installed");
        var ports = Ports.reserve(2, cluster.blueprint().home());
        var haproxy = printed("HAProxy").replace("*:5000", "127.0.0.1:" + ports.get(0));
        for (var node : cluster.nodes()) haproxy = haproxy.replace("db" + node.spec().number() + ":5432", at(node));
        run("haproxy", List.of("haproxy", "-db", "-f", write("haproxy.cfg", haproxy).toString()));
        var pgbouncer = printed("PgBouncer").replace("5000", ports.get(0).toString()) + """
                listen_addr = 127.0.0.1
                listen_port = %d
                unix_socket_dir =
                auth_type = trust
                auth_file = %s
                """.formatted(ports.get(1), write("users", "\"app\" \"" + password + "\"\n"));
        run("pgbouncer", Account.forServers()
                .command(List.of("/usr/sbin/pgbouncer", write("pgbouncer.ini", pgbouncer).toString())));
        var url = "postgresql://app@127.0.0.1:" + ports.get(1) + "/app";
        // HAProxy takes each server for healthy until its first check.
        var log = cluster.blueprint().home().resolve("haproxy.log").toString();
        Await.condition("HAProxy knows the standbys", LIMIT,
                () -> Exec.attempt(List.of("grep", "-c", "is DOWN", log)).output().strip().equals("2"),
                cluster::describe);
        Await.condition("a client of the pool commits", LIMIT, () -> psqlInserts(url), cluster::describe);
        goesOnInTime(() -> psqlInserts(url));
    }

    private void goesOnInTime(BooleanSupplier commits) {
        long fault = cluster.isolateCompletely(primary);
        Await.condition("the client commits again", LIMIT, commits, cluster::describe);
        assertThat(Duration.ofNanos(System.nanoTime() - fault)).isLessThan(LIMIT);
    }

    private static boolean inserts(HikariDataSource pool) {
        try (var connection = pool.getConnection(); var statement = connection.createStatement()) {
            return statement.executeUpdate(INSERT) == 1;
        } catch (SQLException notYet) {
            return false;
        }
    }

    private boolean psqlInserts(String url) {
        return Exec.attempt(primary.command("psql", "-X", url, "-c", INSERT), Map.of("PGPASSWORD", password), "").ok();
    }

    private Process run(String name, List<String> command) throws IOException {
        programs.add(Exec.builder(command, Map.of("PGPASSWORD", password)).redirectErrorStream(true)
                .redirectOutput(cluster.blueprint().home().resolve(name + ".log").toFile()).start());
        return programs.getLast();
    }

    private Path write(String name, String text) throws IOException {
        var file = Files.writeString(cluster.blueprint().home().resolve(name), text);
        Account.forServers().own(file);
        return file;
    }

    private static String printed(String heading) throws IOException {
        return Recipe.blocksIn(PAGE, heading).stream().flatMap(List::stream)
                .collect(Collectors.joining("\n", "", "\n"));
    }

    private String withAddresses(String url) {
        return url.replace("db1,db2,db3",
                cluster.nodes().stream().map(VanishedHostTest::at).collect(Collectors.joining(",")));
    }

    private static String at(Node node) {
        return node.spec().host() + ":" + node.spec().port();
    }
}
