package pgreplica.clustertests.clients;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.clients.Jdbc.FOLLOWING;
import static pgreplica.clustertests.clients.Jdbc.WITH_TLS;
import static pgreplica.clustertests.clients.Jdbc.query;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.ByteArrayOutputStream;
import java.io.StringReader;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.logging.Level;
import java.util.logging.Logger;
import java.util.logging.SimpleFormatter;
import java.util.logging.StreamHandler;
import java.util.stream.Stream;

import jdk.net.ExtendedSocketOptions;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.postgresql.Driver;
import org.postgresql.PGConnection;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.SharedCluster;
import pgreplica.clustertests.support.SlowLink;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.jdbc.FollowPrimary;

/** The library in clients/java closes the connections to a primary that was replaced, and no others. */
@Tag("cluster")
class FollowPrimaryTest {
    /** More than twice the time that the library takes for a decision. */
    private static final Duration A_WHILE = Duration.ofSeconds(4);
    private static final String SLOW = "select pg_sleep(" + A_WHILE.toSeconds() + ")";
    private static final String ENDLESS = "select pg_sleep(3600)";

    private final List<Connection> open = new ArrayList<>();

    @AfterEach
    void noThreadOutlivesTheLastConnection() throws SQLException {
        for (var connection : open) connection.abort(Runnable::run);
        Await.condition("the library's threads end", LIMIT, () -> threads().isEmpty(), () -> threads().toString());
    }

    /** A host that reboots and stays the primary has no successor, so only a keepalive ends a wait for it. */
    @Test
    @Guards(P11)
    void aWriterSendsTheKeepalivesOfTheStringForLibpq() throws Exception {
        try (var socket = socketFor("primary")) {
            socket.setKeepAlive(false); // The driver's default.
            assertThat(socket.getKeepAlive()).isTrue();
            assertThat(socket.getOption(ExtendedSocketOptions.TCP_KEEPIDLE)).isEqualTo(2);
            assertThat(socket.getOption(ExtendedSocketOptions.TCP_KEEPCOUNT)).isEqualTo(4);
        }
    }

    /** The driver offers 1 ms after a lost host. A port whose queue is full answers no further connection. */
    @Test
    @Guards(P11)
    void aReaderHasTheWholeConnectTimeoutForEachHost() throws Exception {
        var loopback = InetAddress.getLoopbackAddress();
        try (var port = new ServerSocket(0, 1, loopback);
                var _ = new Socket(loopback, port.getLocalPort());
                var _ = new Socket(loopback, port.getLocalPort());
                var socket = socketFor("preferSecondary")) {
            long began = System.nanoTime();
            assertThatThrownBy(() -> socket.connect(port.getLocalSocketAddress(), 1))
                    .isInstanceOf(SocketTimeoutException.class);
            assertThat(Duration.ofNanos(System.nanoTime() - began)).isGreaterThan(Duration.ofMillis(900));
        }
    }

    /** The kernel of a frozen node accepts connections, as this port does. */
    @Test
    @Guards(P11)
    void aReaderGetsPastAFrozenNodeAndSendsKeepalives() throws Exception {
        try (var frozen = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
                var socket = socketFor("preferSecondary")) {
            socket.setKeepAlive(false);
            assertThat(socket.getKeepAlive()).isTrue();
            SharedCluster.use(cluster -> {
                var hosts = "127.0.0.1:" + frozen.getLocalPort() + "," + primaryFirst(cluster);
                var parameters = FOLLOWING + "&targetServerType=preferSecondary&connectTimeout=1";
                assertThat(begin(() -> query(connect(cluster, hosts, parameters),
                        "select pg_is_in_recovery() from pg_sleep(1.5)"))).succeedsWithin(LIMIT).isEqualTo("t");
            });
        }
    }

    private static Socket socketFor(String type) throws Exception {
        var url = "jdbc:postgresql://127.0.0.1:1,127.0.0.1:2/app?connectTimeout=1&targetServerType=" + type;
        return new FollowPrimary(Driver.parseURL(url, null)).createSocket();
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void everyWaitForAFrozenPrimaryEndsAndTheNodeIsTakenBack() throws Exception {
        try (var cluster = Cluster.of(3).start()) {
            Jdbc.offerTls(cluster);
            var former = cluster.awaitPrimary();
            former.sql("alter role app set default_transaction_isolation = serializable");
            former.sql("app", "revoke execute on function pg_postmaster_start_time() from public");
            for (var standby : cluster.others(former)) Checks.awaitReceived(standby, former);
            // Each list has a watcher of its own, so no connection is closed for the wait of another.
            var connections = Stream.of(1, 2, 3, 4)
                    .map(port -> connect(cluster, primaryFirst(cluster) + "," + former.spec().host() + ":" + port,
                            WITH_TLS))
                    .toList();
            var idle = connect(cluster, primaryFirst(cluster), WITH_TLS);
            var control = connect(cluster, primaryFirst(cluster), Jdbc.PLAIN);
            var copy = connections.get(2).unwrap(PGConnection.class).getCopyAPI()
                    .copyIn("copy ledger from stdin");
            var hosts = primaryFirst(cluster);

            former.freeze();
            var hanging = begin(() -> query(control, "select 1"));
            List.of(begin(() -> query(connections.get(0), "select 1")),
                    begin(() -> Jdbc.sendLargeStatement(connections.get(1))), begin(() -> {
                        for (;; TimeUnit.MILLISECONDS.sleep(100)) {
                            copy.writeToCopy(new byte[] {'1'}, 0, 1);
                            copy.flushCopy();
                        }
                    }), begin(() -> {
                        while (true) connections.get(3).unwrap(PGConnection.class).getNotifications(100);
                    })).forEach(FollowPrimaryTest::assertLosesItsConnection);
            assertLosesItsConnection(begin(() -> query(idle, "select 1")));
            assertThat(query(connect(cluster, hosts, WITH_TLS), "show in_hot_standby")).isEqualTo("off");
            assertThat(hanging).as("without the library").isNotDone();

            former.thaw();
            Checks.switchOver(cluster.awaitWhole().awaitPrimary(), former);
            assertThat(query(connect(cluster, hosts, WITH_TLS), "select inet_server_port() from pg_sleep(2)"))
                    .isEqualTo("" + former.spec().port());
        }
    }

    @Test
    @Guards(P11)
    @Tag("long")
    void aFailoverInAQuietMomentSparesReadersAndOtherClustersAndLogsNoPassword() throws Exception {
        var log = new ByteArrayOutputStream();
        var handler = new StreamHandler(log, new SimpleFormatter());
        handler.setLevel(Level.ALL);
        var loggers = Stream.of("pgreplica.jdbc", "org.postgresql").map(Logger::getLogger).toList();
        for (var logger : loggers) {
            logger.setLevel(Level.ALL);
            logger.addHandler(handler);
        }
        try (var cluster = Cluster.of(3).start(); var other = steadyCluster(2)) {
            var former = cluster.awaitWhole().awaitPrimary();
            var hosts = primaryFirst(cluster);
            var writer = connect(cluster, hosts, FOLLOWING);
            // Only without TLS does the driver see that a socket is closed.
            var idle = connect(cluster, hosts, FOLLOWING + "&sslmode=disable");
            var encrypted = connect(cluster, hosts, WITH_TLS);
            var spared = Stream.of(connect(other, primaryFirst(other), FOLLOWING),
                    connect(cluster, hosts, FOLLOWING + "&targetServerType=secondary"),
                    connect(cluster, hosts, FOLLOWING + "&targetServerType=preferSecondary"),
                    connect(cluster, hosts, FOLLOWING + "&targetServerType=any"))
                    .map(connection -> begin(() -> query(connection, ENDLESS))).toList();

            former.freeze();
            cluster.awaitPrimaryOtherThan(former);
            assertLosesItsConnection(begin(() -> query(writer, "select 1")));
            Await.condition("the idle connection is closed, too", LIMIT, () -> isClosed(idle), cluster::describe);
            Await.staysTrue("the others go on", A_WHILE, () -> spared.stream().noneMatch(Future::isDone),
                    spared::toString);
            assertThatCode(encrypted::close).as("as with the plain driver").doesNotThrowAnyException();
            handler.flush();
            assertThat(log.toString(UTF_8)).contains("closing the connections to " + Jdbc.at(former), "has no effect")
                    .doesNotContain(cluster.blueprint().passwords().application());
        } finally {
            for (var logger : loggers) {
                logger.setLevel(null);
                logger.removeHandler(handler);
            }
        }
    }

    @Test
    @Guards(P11)
    @Tag("long")
    void anIdlePoolCausesNoLoginAndSlowWorkOneForEachStandby() throws Exception {
        try (var cluster = steadyCluster(3)) {
            var primary = cluster.awaitPrimary();
            primary.sql("app", "set role app; create table loaded (i int check (i > 0 or pg_sleep(8) is not null))");
            var hosts = primaryFirst(cluster);
            var pool = Stream.generate(() -> connect(cluster, hosts, FOLLOWING)).limit(20).toList();
            // A slow login may have begun probes.
            Await.condition("only the watcher runs", LIMIT, () -> threads().size() == 1, () -> threads().toString());
            long before = logins(cluster);
            Await.staysTrue("nobody logs in", A_WHILE, () -> logins(cluster) == before, cluster::describe);

            for (var statement : pool.stream().map(connection -> begin(() -> query(connection, SLOW))).toList())
                assertThat(statement).succeedsWithin(LIMIT);
            var rows = new StringReader("0\n" + "%1000d\n".formatted(1).repeat(30_000));
            assertThat(pool.getFirst().unwrap(PGConnection.class).getCopyAPI().copyIn("copy loaded from stdin", rows))
                    .isEqualTo(30_001);
            assertThat(logins(cluster) - before).isEqualTo(2);
            Await.condition("the probes log out", LIMIT, () -> threads().size() == 1, () -> threads().toString());
            for (var connection : pool) connection.close();
        }
    }

    /** The connection stays open and idle, as in a pool. */
    @Test
    @Guards(P11)
    @Tag("turn")
    void theLibraryLeavesAStandbyThatIsPromoted() throws Exception {
        try (var cluster = steadyCluster(3)) {
            var former = cluster.awaitPrimary();
            var next = cluster.others(former).getFirst();
            var probes = "select from pg_stat_activity where application_name = 'pg-replica-jdbc'";
            query(connect(cluster, primaryFirst(cluster), FOLLOWING), "select pg_sleep(2)");
            Await.condition("it asks the standby", LIMIT, () -> !next.sql(probes).values().isEmpty(), next::describe);
            Checks.switchOver(former, next);
            Await.condition("it has left, well before its 30 s are over", Duration.ofSeconds(10),
                    () -> next.sql(probes).values().isEmpty(), next::describe);
        }
    }

    /** A writer that waits during the failover sees the promotion. After an idle time it needs a second connection. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    @Guards(P11)
    @Tag("turn")
    void aReaderWithTheLocalPortOfAWriterDoesNotHideTheFailover(boolean idle) throws Exception {
        try (var cluster = steadyCluster(3)) {
            var former = cluster.awaitPrimary();
            var writer = connect(cluster, primaryFirst(cluster), Jdbc.PLAIN + SharedPort.parameters("0"));
            if (idle) connect(cluster, primaryFirst(cluster), FOLLOWING);
            var port = query(writer, "select inet_client_port()");
            for (var standby : cluster.others(former)) {
                var reader = connect(cluster, Jdbc.list(List.of(standby, former)),
                        "targetServerType=secondary" + SharedPort.parameters(port));
                assertThat(query(reader, "select inet_client_port()")).isEqualTo(port);
            }

            former.freeze();
            if (idle) cluster.awaitPrimaryOtherThan(former);
            assertLosesItsConnection(begin(() -> query(writer, "select 1")));
        }
    }

    /** Behind a relay, as behind NAT, the server does not know the client's own address. */
    @Test
    @Guards(P11)
    @Tag("long")
    void anOverloadedPrimaryKeepsItsConnectionsAlsoIfItIsListedTwice() throws Exception {
        try (var cluster = steadyCluster(3); var relay = relayTo(cluster.awaitPrimary())) {
            var primary = cluster.awaitPrimary();
            var hosts = primaryFirst(cluster);
            var alias = primary.spec().host() + ":" + relay.port();
            for (var list : List.of(hosts + "," + hosts, hosts + "," + alias, alias + "," + hosts)) {
                try (var connection = connect(cluster, list, FOLLOWING)) {
                    query(connection, SLOW);
                    // Neither the statement nor a new login gets an answer, while the node keeps its lease.
                    primary.signalPostmaster("STOP");
                    try {
                        query(connection, SLOW);
                    } finally {
                        primary.signalPostmaster("CONT");
                    }
                }
            }
            // The probes of both addresses compete for the last connection, and then there is none for them.
            primary.sql("alter role app connection limit 2");
            var last = connect(cluster, alias + "," + hosts, FOLLOWING);
            query(last, SLOW);
            primary.sql("alter role app connection limit 1");
            query(last, SLOW);
            primary.awaitLog("too many connections for role", 0, LIMIT);
        }
    }

    @Test
    @Guards(P11)
    @Tag("long")
    void aWritableServerOfAnotherClusterInTheListClosesNothing() throws Exception {
        try (var cluster = steadyCluster(1); var other = steadyCluster(1)) {
            other.awaitPrimary().sql("alter role app password '" + cluster.blueprint().passwords().application() + "'");
            long before = logins(other);
            query(connect(cluster, primaryFirst(cluster) + "," + primaryFirst(other), FOLLOWING), SLOW);
            assertThat(logins(other)).isGreaterThan(before);
        }
    }

    /** A busy machine causes no failover in it. */
    private static Cluster steadyCluster(int nodes) {
        return Cluster.of(nodes).set("pg_replica.election_timeout", "5s").set("log_connections", "on")
                .set("max_connections", "50").start().awaitWhole();
    }

    private static SlowLink relayTo(Node node) {
        return new SlowLink(node.spec().host(), node.spec().port());
    }

    private static String primaryFirst(Cluster cluster) {
        var primary = cluster.awaitPrimary();
        return Jdbc.list(Stream.concat(Stream.of(primary), cluster.others(primary).stream()).toList());
    }

    private Connection connect(Cluster cluster, String hosts, String parameters) {
        open.add(Jdbc.connect(cluster, hosts, parameters));
        return open.getLast();
    }

    private static Future<Object> begin(Callable<Object> call) {
        var task = new FutureTask<>(call);
        Thread.ofPlatform().daemon().start(task);
        return task;
    }

    private static void assertLosesItsConnection(Future<Object> call) {
        assertThatThrownBy(() -> call.get(LIMIT.toSeconds(), TimeUnit.SECONDS)).cause().isInstanceOfSatisfying(
                SQLException.class, failure -> assertThat(failure.getSQLState()).startsWith("08"));
    }

    private static boolean isClosed(Connection connection) {
        try {
            return connection.isClosed();
        } catch (SQLException failure) {
            throw new AssertionError(failure);
        }
    }

    private static long logins(Cluster cluster) {
        return cluster.nodes().stream().flatMap(node -> node.log().lines())
                .filter(line -> line.contains("connection authorized: user=app")).count();
    }

    private static List<String> threads() {
        return Thread.getAllStackTraces().keySet().stream().map(Thread::getName)
                .filter(name -> name.startsWith("pg-replica-jdbc")).toList();
    }
}
