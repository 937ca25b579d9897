package pgreplica.clustertests.security;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.file.StandardOpenOption.APPEND;
import static java.nio.file.attribute.PosixFilePermission.OTHERS_READ;
import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.install.JoinTest.install;
import static pgreplica.clustertests.settings.SharedSettingsTest.set;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.install.JoinTest;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.SlowWork;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Ports;
import pgreplica.harness.wire.SqlFailure;

/** Plants a marked secret wherever users keep one, and finds each only in the places that security.md names. */
@Tag("cluster")
class PlantedSecretsTest {
    private static final Pattern MARK = Pattern.compile("Planted[A-Z][a-z]+_");
    private static final String LDAP = " all 192.0.2.0/24 ldap ldapserver=localhost ldapbasedn=a ldapbindpasswd=";

    @Test
    @Guards(P12)
    @Tag("turn")
    void aSecretGetsOnlyWhereTheManualSays() throws IOException, SqlFailure {
        try (var cluster = JoinTest.ordinaryServers(4)) {
            var founding = cluster.nodes().subList(0, 3);
            var fresh = cluster.nodes().getLast();
            var ports = Ports.reserve(3, cluster.blueprint().home());
            for (int i = 0; i < 3; i++) plantInFiles(founding.get(i), ports.get(i));
            Files.writeString(fresh.files().hba(), "local all all trust\n");
            setMode(fresh.files().hba(), "rw-r--r--");
            setMode(fresh.files().config(), "rw-r--r--");
            cluster.startAll();
            cluster.awaitWhole();
            var list = JoinTest.listOf(founding);
            var join = JoinTest.joinIn(install(founding.getFirst(), "found('" + list + "')"));
            for (var node : founding.subList(1, 3)) install(node, join + ")");
            founding.reversed().forEach(Node::restart);
            JoinTest.awaitStates(cluster, "n1 streaming, n2 streaming, n3 streaming");
            var primary = founding.stream().filter(Node::isWritable).findAny().orElseThrow();
            plantWithSet(primary);
            install(fresh, join.replace(list, JoinTest.listOf(cluster.nodes())) + ")");

            var mistyped = founding.stream().filter(node -> node != primary).findAny().orElseThrow();
            mistyped.sql("alter system set pg_replica.conninfo_options = 'sslmode=prefer&sslpassword=PlantedTypo_'");
            mistyped.restart();
            SlowWork.awaitReason(primary, mistyped, "invalid sslmode value", cluster);
            // A trace has every message that the node has received on its Raft port.
            Await.condition("the trace has the message", LIMIT,
                    () -> text(primary.files().trace()).contains("invalid sslmode value"), primary::describe);
            var secret = text(Path.of(primary.sql("show pg_replica.secret_file").single())).strip();
            var password = text(Path.of(primary.sql("show pg_replica.passfile").single())).strip().replaceAll(".*:",
                    "");
            var visible = new StringBuilder(text(primary.files().trace()));
            for (var node : cluster.nodes()) visible.append(node.processes());
            for (int i = 0; i < 3; i++) visible.append(pages(founding.get(i), ports.get(i)));
            assertThat(MARK.matcher(visible).results().map(it -> it.group())).isEmpty();
            assertThat(List.of(secret, password)).noneMatch(it -> visible.indexOf(it) >= 0);

            cluster.killAll();
            assertThat(finds(fresh)).containsExactlyInAnyOrder("PlantedIncluded_ postgresql.auto.conf",
                    "PlantedShared_ postgresql.auto.conf", "PlantedRule_ pg_hba.conf", "PlantedBlock_ pg_hba.conf");
            var allowed = "Planted(Included_ keys.conf|Key_ keys.conf|(Rule|Block)_ pg_hba.conf"
                    + "|Shared_ (postgresql.auto.conf|log)|(Shared|Block|Control)_ (base|pg_wal))";
            for (var node : founding) {
                assertThat(finds(node)).as(node.name())
                        .contains("PlantedShared_ postgresql.auto.conf", "PlantedControl_ pg_wal")
                        .allMatch(it -> it.matches(allowed)
                                || node == mistyped && it.matches("PlantedTypo_ (postgresql.auto.conf|log|trace.*)"));
            }
        }
    }

    @Test
    @Guards(P12)
    void anOwnersCodeInTheReplicationUsersSessionSeesNoConfiguration() {
        try (var cluster = Cluster.of(1).set("pg_replica.replication_user", "postgres").start()) {
            cluster.prepareLedger();
            var node = cluster.awaitPrimary();
            var both = "select current_setting('pg_replica.files') || current_setting('pg_replica.facts')";
            assertThat(node.sql(both).single()).contains("scram-sha-256", "node n1");
            node.sql("create materialized view seen as " + both + "; alter materialized view seen owner to app");
            node.sql("refresh materialized view seen");
            assertThat(node.sql("table seen").single()).isEmpty();
        }
    }

    private static void plantInFiles(Node node, int httpPort) throws IOException {
        var keys = Files.writeString(node.files().home().resolve("keys.conf"), """
                pg_replica.role_change_command = 'KEY=PlantedIncluded_ true'
                pg_replica.conninfo_options = 'sslpassword=PlantedKey_'
                """);
        Account.forServers().own(keys);
        setMode(keys, "rw-------");
        Files.writeString(node.files().config(), """
                include '%s'
                wal_level = logical
                pg_replica.trace_file = '%s'
                pg_replica.http_listen = '%s:%d'
                """.formatted(keys, node.files().trace(), node.spec().host(), httpPort), APPEND);
        Files.writeString(node.files().hba(), "host one" + LDAP + "PlantedRule_\n", APPEND);
    }

    private static void plantWithSet(Node primary) throws IOException, SqlFailure {
        primary.sql("create table orders(id int); create publication everything for all tables");
        primary.sql("select pg_create_logical_replication_slot('changes', 'test_decoding')");
        // Shared values are compressed in the WAL, so they cannot show that the search reads it.
        primary.sql("comment on table orders is 'PlantedControl_'");
        set(primary, "pg_replica.clone_command", "KEY=PlantedShared_ false");
        set(primary, "pg_hba.conf", "host two" + LDAP + "PlantedBlock_");
        primary.sql("insert into orders values (1)");
        assertThat(primary.sql("select tablename from pg_publication_tables").column(0)).containsExactly("orders");
        var changes = "select data from pg_logical_slot_peek_changes('changes', null, null, 'include-rewrites', '1')";
        Await.condition("the order is decoded", LIMIT,
                () -> primary.sql(changes).values().toString().contains("orders"), primary::describe);
        assertThat(primary.sql(changes).values().toString()).doesNotContainPattern(MARK);
    }

    private static String pages(Node node, int port) throws IOException {
        var all = new StringBuilder();
        for (var path : List.of("/overview", "/cluster", "/history", "/metrics")) {
            try (var page = URI.create("http://" + node.spec().host() + ":" + port + path).toURL().openStream()) {
                all.append(new String(page.readAllBytes(), ISO_8859_1));
            }
        }
        return all.toString();
    }

    /** Each mark in the node's files, with the name of the file, or of the entry of the data directory. */
    private static Set<String> finds(Node node) throws IOException {
        var finds = new TreeSet<String>();
        try (var all = Files.walk(node.files().home())) {
            for (var file : all.filter(Files::isRegularFile).toList()) {
                var top = file.startsWith(node.files().data()) ? node.files().data() : file.getParent();
                // The mode of the log is the harness's choice.
                boolean open = Files.getPosixFilePermissions(file).contains(OTHERS_READ)
                        && !file.equals(node.files().log());
                var place = top.relativize(file).getName(0) + (open ? ", world-readable" : "");
                MARK.matcher(text(file)).results().forEach(mark -> finds.add(mark.group() + " " + place));
            }
        }
        return finds;
    }

    private static void setMode(Path file, String mode) throws IOException {
        Files.setPosixFilePermissions(file, PosixFilePermissions.fromString(mode));
    }

    private static String text(Path file) {
        try {
            return Files.readString(file, ISO_8859_1);
        } catch (IOException failure) {
            throw new AssertionError(failure);
        }
    }
}
