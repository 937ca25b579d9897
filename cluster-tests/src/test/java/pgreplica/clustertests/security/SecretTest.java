package pgreplica.clustertests.security;

import static java.nio.charset.StandardCharsets.UTF_16;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.security.GeneralSecurityException;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;

import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.clustertests.support.SharedCluster;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.ProcessTable;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** The cluster's secret is replaced as docs/operations.md says it. */
@Tag("cluster")
class SecretTest {
    /** ALTER ROLE refuses this for a derived password. */
    private static final String LOSE_PASSWORD = "update pg_authid set rolpassword = null where rolname = 'replicator'";

    /**
     * Each node is one that has both secrets at some time, while workers of the others start anew and have to prove
     * themselves.
     */
    @Test
    @Guards({P11, P12})
    void aNewSecretComesWithoutAFailover() throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitPrimary();
            var term = primary.sql("select term from pg_replica.status()").single();
            var first = passwordOf(primary);
            primary.sql("alter role replicator password '" + first + "'");
            for (var node : cluster.nodes()) Files.writeString(node.files().passfile(), lineWith(first));
            var writer = cluster.startWriter().awaitRows(20);

            for (var node : cluster.nodes()) {
                var secret = node.files().secret();
                Files.copy(secret, former(node), StandardCopyOption.COPY_ATTRIBUTES);
                Files.writeString(secret, "the new secret of this cluster\n");
                reload(node);
                meetAnew(cluster, primary);
            }
            assertThat(Files.readString(primary.files().passfile())).as("while the former secret is accepted")
                    .isEqualTo(lineWith(first));
            streamAnew(cluster, primary);
            var old = Files.readString(former(primary));
            for (var node : cluster.nodes()) {
                Files.delete(former(node));
                reload(node);
                meetAnew(cluster, primary);
            }
            var second = lineWith(passwordOf(primary));
            Await.condition("the new secret's password", LIMIT,
                    () -> readable(primary.files().passfile()).equals(second),
                    cluster::describe);
            streamAnew(cluster, primary);
            for (var node : cluster.nodes())
                assertThat(Files.readString(node.files().passfile())).as(node.name()).isEqualTo(second);
            writer.awaitRows(20).stop();
            assertThat(primary.sql("select term from pg_replica.status()").single()).as("no election").isEqualTo(term);

            leaveBehind(cluster, cluster.others(primary).getFirst(), old);
        }
    }

    /** A worker that took the defaults of the database would change no password, and nobody would know. */
    @Test
    @Guards(P12)
    void thePasswordChangesDespiteTheDefaultsOfTheDatabase() throws Exception {
        SharedCluster.use(cluster -> {
            var primary = cluster.awaitPrimary();
            var passfile = primary.files().passfile();
            var chosen = Files.readString(passfile);
            try {
                Files.writeString(passfile, lineWith(passwordOf(primary)));
                assertThat(passwordProblem(primary)).contains("the role has another password");

                for (var setting : List.of("default_transaction_read_only = on", "role = pg_monitor"))
                    primary.sql("template1", "alter database postgres set " + setting);
                primary.sql("template1", "select pg_reload_conf()");
                Await.condition("the role has the password that was made", LIMIT,
                        () -> passwordProblem(primary).isEmpty(), primary::describe);
            } finally {
                primary.sql("template1", "alter database postgres reset all");
                Files.writeString(passfile, chosen);
                primary.sql("alter role replicator password '" + chosen.strip().replaceAll(".*:", "") + "'");
            }
        });
    }

    /** No standby can log in to confirm the commit that mends the role, or to let a new primary open. */
    @Test
    @Guards(P11)
    void aLostPasswordComesBackWhileCommitsWaitForStandbys() throws IOException {
        try (var cluster = Quorums.of(3).start()) {
            var primary = cluster.awaitPrimary();
            var standbys = cluster.others(primary);
            primary.sql("alter role replicator password '" + passwordOf(primary) + "'");
            for (var node : cluster.nodes()) Files.writeString(node.files().passfile(), lineWith(passwordOf(node)));
            primary.sql(LOSE_PASSWORD);
            standbys.forEach(Quorums::endReceiving);
            reload(primary);
            Await.condition("the role has its password", LIMIT, () -> passwordProblem(primary).isEmpty(),
                    primary::describe);
            cluster.awaitWhole();

            primary.sql(LOSE_PASSWORD);
            cluster.killAll();
            cluster.startAll();
            cluster.awaitWhole().awaitPrimary().sql("create table written ()");
        }
    }

    /** The standbys refuse each other's trial logins, and only a promotion brings the password back. */
    @Test
    @Guards(P11)
    @Tag("turn")
    void aLostPasswordDoesNotPreventAFailover() throws IOException {
        try (var cluster = Quorums.of(3).start()) {
            var primary = cluster.awaitPrimary();
            var standbys = cluster.others(primary);
            Quorums.awaitOneMind(cluster, 1, standbys);
            // The primary keeps the former password, so only the standbys' logins fail.
            for (var node : standbys) Files.writeString(node.files().passfile(), lineWith(passwordOf(node)));
            for (var node : standbys) {
                long mark = node.logMark();
                reload(node);
                node.awaitLog("password authentication failed", mark, LIMIT);
            }
            primary.sql(LOSE_PASSWORD);
            primary.kill();

            cluster.awaitPrimaryOtherThan(primary).sql("create table written ()");
        }
    }

    @Test
    @Guards(P12)
    @Tag("turn")
    void aPasswordThatAReloadWouldUndoCannotBeSet() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(1).start();
                var session = Session.open(cluster.awaitPrimary().superuser("postgres"), LIMIT)) {
            var node = cluster.awaitPrimary();
            session.query("alter role replicator password 'chosen'", LIMIT);
            Files.writeString(node.files().passfile(), lineWith(passwordOf(node)));
            session.query("alter role replicator login; alter role app password 'other';"
                    + " alter role replicator password '" + passwordOf(node) + "'", LIMIT);
            assertThat(session.notices()).isEmpty();
            long mark = node.logMark();
            var stored = "select rolpassword from pg_authid where rolname = 'replicator'";
            var before = node.sql(stored).single();
            for (var change : List.of("alter role replicator password null",
                    "alter user replicator login password 'Sesame'",
                    "alter role replicator rename to former; create role replicator password 'Sesame'")) {
                assertThatThrownBy(() -> session.query(change, LIMIT)).hasMessageContaining("cannot set the password");
            }
            assertThat(node.sql(stored).single()).isEqualTo(before);
            assertThat(node.logSince(mark)).doesNotContain("Sesame");

            // The dump of another cluster, after its --clean has made the role anew.
            var dump = Exec
                    .attempt(node.command("pg_dumpall", "--roles-only", "-h", node.files().socket().toString(), "-p",
                            String.valueOf(node.spec().port())), Map.of(), "")
                    .output();
            var statement = dump.lines().filter(line -> line.startsWith("ALTER ROLE replicator WITH")).findAny()
                    .orElseThrow();
            node.sql("alter role replicator nologin noreplication; " + LOSE_PASSWORD);
            session.query(statement.replaceAll("PASSWORD '.*'", "PASSWORD 'of another cluster'"), LIMIT);
            assertThat(session.notices()).singleElement().asString().contains("keeps the password");
            assertThat(node.sql("select rolcanlogin and rolreplication from pg_roles where rolname = 'replicator'")
                    .single()).isEqualTo("t");
            assertThat(passwordProblem(node)).isEmpty();
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void checkNamesWhatAnEditorHasDoneToThePasswordFile() throws IOException {
        try (var cluster = Cluster.of(2).start()) {
            var node = cluster.awaitWhole().awaitPrimary();
            // check() connects only to a node that members() shows as streaming, which can be a second late.
            Await.condition("the standby is shown", LIMIT,
                    () -> node.sql("select state from pg_replica.members()").column(0).contains("streaming"),
                    node::describe);
            var line = Files.readString(node.files().passfile()).strip();
            var saved = Map.of("begins with a byte order mark", ("\uFEFF" + line).getBytes(UTF_8), "UTF-16",
                    line.getBytes(UTF_16), "begins or ends", ("  " + line).getBytes(UTF_8), "ends with blanks",
                    (line + " \r\n").getBytes(UTF_8));
            var problems = "select problem from pg_replica.check() where not ok";
            for (var file : saved.entrySet()) {
                Files.write(node.files().passfile(), file.getValue());
                assertThat(node.sql(problems).column(0).toString().replaceAll("\\s+", " ")).contains(file.getKey());
            }
            Files.writeString(node.files().passfile(), line + "\r\n");
            assertThat(node.sql(problems).column(0).toString()).doesNotContain("passfile");
        }
    }

    private static String passwordProblem(Node node) {
        return String.join("", node.sql("set role none; select problem from pg_replica.check()"
                + " where setting = 'replication password' and not ok").column(0));
    }

    /** A node that never got the new secret is there as long as the others accept the former one. */
    private static void leaveBehind(Cluster cluster, Node late, String old) throws IOException {
        var others = cluster.others(late);
        for (var node : others) {
            Files.copy(node.files().secret(), former(node), StandardCopyOption.COPY_ATTRIBUTES);
            Files.writeString(former(node), old);
            reload(node);
        }
        Files.writeString(late.files().secret(), old);
        endWorker(late);
        Await.condition("all have heard each other lately", LIMIT,
                () -> cluster.nodes().stream().allMatch(SecretTest::hearsAll),
                cluster::describe);
        for (var node : others) {
            Files.delete(former(node));
            reload(node);
        }
        Await.condition("whoever has only the former one is cut off", LIMIT,
                () -> cluster.nodes().stream().allMatch(SecretTest::isRefused), cluster::describe);
        late.kill();
        Await.condition("nobody complains of a node that is gone", LIMIT,
                () -> others.stream().noneMatch(SecretTest::isRefused), cluster::describe);
    }

    private static boolean isRefused(Node node) {
        return node.sql("select * from pg_replica.check()").values().toString()
                .contains("does not accept this node's secret");
    }

    /** The password that found() makes from the secret. */
    private static String passwordOf(Node node) throws IOException {
        try {
            var mac = Mac.getInstance("HmacSHA256");
            mac.init(new SecretKeySpec(Files.readString(node.files().secret()).strip().getBytes(UTF_8), "HmacSHA256"));
            return "pg_replica-" + HexFormat.of().formatHex(mac.doFinal("pg_replica password 1\0".getBytes(UTF_8)));
        } catch (GeneralSecurityException missing) {
            throw new IllegalStateException(missing);
        }
    }

    private static String lineWith(String password) {
        return "*:*:*:replicator:" + password + "\n";
    }

    private static String readable(Path file) {
        try {
            return Files.readString(file);
        } catch (IOException replaced) {
            return "";
        }
    }

    /** All standbys have to log in again. */
    private static void streamAnew(Cluster cluster, Node primary) {
        for (var node : cluster.others(primary)) {
            var ended = Await.value(node + " streams", LIMIT,
                    () -> node.sql("select pid from pg_stat_wal_receiver").column(0).stream().findFirst(),
                    cluster::describe);
            ProcessTable.signal("TERM", List.of(Long.valueOf(ended)));
            Await.condition(node + " streams again", LIMIT, () -> node.sql("select count(*) from pg_stat_wal_receiver"
                    + " where status = 'streaming' and pid <> " + ended).single().equals("1"), cluster::describe);
        }
    }

    private static Path former(Node node) {
        return node.files().secret().resolveSibling("secret.former");
    }

    static void reload(Node node) {
        long mark = node.logMark();
        node.sql("select pg_reload_conf()");
        node.awaitLog("received SIGHUP", mark, LIMIT);
    }

    /** The standbys' workers end, one after the other, so that all connections of each are made again. */
    private static void meetAnew(Cluster cluster, Node primary) {
        for (var node : cluster.others(primary)) {
            endWorker(node);
            Await.condition("all have heard each other lately", LIMIT,
                    () -> cluster.nodes().stream().allMatch(SecretTest::hearsAll),
                    cluster::describe);
        }
    }

    private static void endWorker(Node node) {
        long ended = node.worker().orElseThrow();
        long mark = node.logMark();
        ProcessTable.signal("TERM", List.of(ended));
        Await.condition("another worker of " + node, LIMIT, () -> node.worker().filter(now -> now != ended).isPresent(),
                node::describe);
        node.awaitLog("] following ", mark, LIMIT);
    }

    private static boolean hearsAll(Node node) {
        return node
                .sql("select count(*) from pg_replica.members() where last_heard_ms < 1000 or node = '" + node.name()
                        + "'")
                .single().equals("3");
    }
}
