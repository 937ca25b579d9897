package pgreplica.clustertests.monitoring;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.SharedCluster;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/** check() names the mistakes that would keep a standby from following the next primary, before a failover. */
@Tag("cluster")
class ConnectionCheckTest {
    @Test
    @Guards(P11)
    void aPasswordThatNoOtherServerTakesIsNamed() throws Exception {
        SharedCluster.use(cluster -> {
            var standbys = cluster.others(cluster.awaitPrimary());
            var asking = standbys.getFirst();
            var other = standbys.getLast();
            // A server is asked about once it is heard to stream.
            Await.condition(asking + " can connect to " + other, Cluster.PRIMARY_LIMIT,
                    () -> connection(asking, other).equals("TLSv1.3"), cluster::describe);

            var passwords = Files.readString(asking.files().passfile());
            Files.writeString(asking.files().passfile(), "*:*:*:*:forgotten\n");
            assertThat(connection(asking, other)).startsWith(other + " refuses ").contains("pg_replica.passfile")
                    .contains("28P01").contains("ALTER ROLE");
            cluster.awaitPrimary().sql("select pg_terminate_backend(pid) from pg_stat_replication"
                    + " where application_name like '" + asking + "\\_%'");
            var reason = "select reason from pg_replica.members() where node = '" + asking + "' and reason is not null";
            Await.condition(other + " says why " + asking + " does not stream", Cluster.PRIMARY_LIMIT,
                    () -> other.sql(reason).column(0).toString().contains("password authentication failed"),
                    cluster::describe);

            var reader = readFromSlotOf(asking, cluster.awaitPrimary());
            try {
                Files.writeString(asking.files().passfile(), passwords);
                Await.condition(other + " says that the slot is in use", Cluster.PRIMARY_LIMIT,
                        () -> other.sql(reason).column(0).toString().contains("is active for PID"), cluster::describe);
            } finally {
                reader.descendants().forEach(ProcessHandle::destroyForcibly);
                reader.destroyForcibly();
            }
            assertThat(connection(asking, other)).isEqualTo("TLSv1.3");
            cluster.awaitWhole();
        });
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void aLimitOnSessionsDoesNotConcernStreaming() {
        try (var cluster = Cluster.of(2).start()) {
            var primary = cluster.awaitPrimary();
            primary.sql("alter database postgres connection limit 0");
            assertThat(connection(cluster.others(primary).getFirst(), primary)).isEqualTo("none");
        }
    }

    @Test
    @Guards(P11)
    void aMissingPrivilegeOfTheNodesRoleIsNamed() throws Exception {
        SharedCluster.use(cluster -> {
            var primary = cluster.awaitPrimary();
            primary.sql("revoke select on pg_tablespace from public; alter role replicator noreplication");
            var fixes = primary.sql("select fix from pg_replica.check() where setting = 'rejoin'").column(0);
            primary.sql("grant select on pg_tablespace to public; alter role replicator replication");
            assertThat(fixes).containsExactly("ALTER ROLE replicator LOGIN REPLICATION;",
                    "GRANT SELECT ON pg_tablespace TO replicator;");
        });
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void certificatesAreNamedBeforeTheyExpire() {
        try (var cluster = Cluster.of(2).create()) {
            var file = cluster.blueprint().home() + "/nodes.pem";
            certify(file, 1, 3);
            var settings = Map.of("ssl", "on", "ssl_cert_file", file, "ssl_key_file", file,
                    "pg_replica.conninfo_options",
                    "sslmode=verify-ca sslrootcert=" + file + " sslcert=" + file + " sslkey=" + file);
            cluster.nodes().forEach(node -> node.reconfigure(settings));
            cluster.startAll();
            cluster.awaitWhole().prepareLedger();
            var primary = cluster.awaitPrimary();
            var named = "select setting from pg_replica.check() where not ok and setting ~ 'certificate'";
            assertThat(connection(primary, cluster.node("n2"))).startsWith("TLS");
            assertThat(primary.sql(named).column(0)).as("short-lived ones").isEmpty();

            certify(file, 88, 90);
            cluster.nodes().forEach(node -> node.signalPostmaster("HUP"));
            Await.condition("both are named", Cluster.PRIMARY_LIMIT,
                    () -> primary.sql(named).column(0)
                            .equals(List.of("certificate of n2", "client certificate for n2")),
                    cluster::describe);
        }
    }

    /** Writes a key and its certificate. Older versions of "openssl req" cannot begin one in the past. */
    private static void certify(String file, int ageDays, int lifeDays) {
        var store = file + "." + ageDays;
        Exec.run(List.of(System.getProperty("java.home") + "/bin/keytool", "-genkeypair", "-keyalg", "EC", "-dname",
                "CN=nodes", "-startdate", "-" + ageDays + "d", "-validity", String.valueOf(lifeDays), "-keystore",
                store,
                "-storepass", "unused"));
        Exec.run(List.of("openssl", "pkcs12", "-in", store, "-passin", "pass:unused", "-nodes", "-out", file));
        Account.forServers().own(Path.of(file));
    }

    /** An operator gives pg_receivewal the slot of a node. */
    private static Process readFromSlotOf(Node node, Node primary) throws IOException {
        var directory = Files.createTempDirectory(primary.files().home(), "received");
        Account.forServers().own(directory);
        var reader = Exec.builder(
                primary.command("pg_receivewal", "-D", directory.toString(), "-S", "pg_replica_" + node,
                        "-d", "host=" + primary.files().socket() + " port=" + primary.spec().port() + " user=postgres"),
                Map.of()).start();
        Await.condition("it reads", Cluster.PRIMARY_LIMIT, () -> primary.sql("select count(*) from pg_stat_replication"
                + " where application_name = 'pg_receivewal' and state = 'streaming'").single().equals("1"),
                primary::describe);
        return reader;
    }

    /** Nothing is said of a server that was not heard for a moment. */
    private static String connection(Node from, Node to) {
        var query = "select case when ok then value else problem end from pg_replica.check()"
                + " where setting = 'connection to " + to + "'";
        return Await.value(from + " tells of " + to, Cluster.PRIMARY_LIMIT,
                () -> Optional.of(String.join("", from.sql(query).column(0))).filter(told -> !told.isEmpty()),
                from::describe);
    }
}
