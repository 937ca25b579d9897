package pgreplica.clustertests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Blueprint;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;

/** Ordinary clients with ordinary multi-host addresses follow a failover by doing nothing but connect again. */
@Tag("cluster")
class ClientsTest {
    private Cluster cluster;

    @BeforeEach
    void start() {
        cluster = Cluster.of(3).start();
        cluster.awaitPrimary().sql("app",
                "create table followed (client text, turn int); alter table followed owner to app");
    }

    @AfterEach
    void stop() {
        cluster.close();
    }

    @Test
    @Guards(P11)
    @Tag("long")
    void psqlFollows() {
        assertThat(psql("before")).isTrue();
        var former = cluster.awaitPrimary();
        killWhenReceived(former);
        Await.condition("psql commits again", LIMIT, () -> psql("after"), cluster::describe);
        assertFollowed("psql");
        former.start();
        cluster.awaitWhole();
        assertThat(psql("again")).isTrue();
    }

    private boolean psql(String turn) {
        int number = List.of("before", "after", "again").indexOf(turn);
        return Exec.attempt(cluster.blueprint().install().command("psql", "-X", "-q", "-d",
                cluster.uri(), "-c", "insert into followed values ('psql', " + number + ")")).ok();
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void pgjdbcFollows() throws SQLException {
        var connection = jdbc();
        insert(connection, 0);
        killWhenReceived(cluster.awaitPrimary());
        Await.condition("pgjdbc commits again", LIMIT, () -> {
            try (var again = jdbc()) {
                insert(again, 1);
                return true;
            } catch (SQLException notYet) {
                return false;
            }
        }, cluster::describe);
        connection.close();
        assertFollowed("pgjdbc");
    }

    private static void insert(Connection connection, int turn) throws SQLException {
        try (var statement = connection.createStatement()) {
            statement.executeUpdate("insert into followed values ('pgjdbc', " + turn + ")");
        }
    }

    /** The driver remembers for some seconds what each host was; after a failover that is out of date. */
    private Connection jdbc() throws SQLException {
        var hosts = cluster.nodes().stream().map(node -> node.spec().host() + ":" + node.spec().port())
                .collect(Collectors.joining(","));
        return DriverManager.getConnection("jdbc:postgresql://" + hosts + "/app?targetServerType=primary"
                + "&hostRecheckSeconds=1&connectTimeout=2&socketTimeout=5", Blueprint.APPLICATION,
                cluster.blueprint().passwords().application());
    }

    @Test
    @Guards(P11)
    @Tag("long")
    void nodesPostgresPackageFollows(@TempDir Path directory) throws IOException {
        assumeTrue(Exec.attempt(List.of("sh", "-c", "command -v node && command -v npm")).ok(),
                "Node.js is not installed");
        Exec.run(List.of("npm", "install", "--prefix", directory.toString(), "--no-audit", "--no-fund", "postgres@3"));
        var script = directory.resolve("follow.mjs");
        try (var source = getClass().getResourceAsStream("/follow.mjs")) {
            Files.copy(source, script);
        }
        var hosts = cluster.nodes().stream().map(node -> node.spec().host() + ":" + node.spec().port())
                .collect(Collectors.joining(","));
        var environment = Map.of("HOSTS", hosts, "PASSWORD", cluster.blueprint().passwords().application(),
                "READY", directory.resolve("ready").toString());
        var client = Thread.ofPlatform().start(() -> Exec.run(List.of("node", script.toString()), environment, ""));
        Await.condition("the client has committed", LIMIT, () -> Files.exists(directory.resolve("ready")),
                cluster::describe);
        killWhenReceived(cluster.awaitPrimary());
        Await.condition("the client has followed", LIMIT, () -> !client.isAlive(), cluster::describe);
        assertFollowed("node");
    }

    private void killWhenReceived(Node primary) {
        for (var standby : cluster.others(primary)) Checks.awaitReceived(standby, primary);
        primary.kill();
    }

    private void assertFollowed(String client) {
        assertThat(cluster.awaitPrimary().sql("app", "select distinct turn from followed where client = '" + client
                + "' order by 1").column(0)).contains("0", "1");
    }
}
