package pgreplica.clustertests.security;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.install.JoinTest.install;
import static pgreplica.clustertests.install.JoinTest.listOf;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import java.util.Set;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

import pgreplica.clustertests.install.JoinTest;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Habits;
import pgreplica.clustertests.support.Links;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;

/** The recipe with which docs/security.md begins, as it is printed, and what is then seen on the network. */
@Tag("cluster")
@Tag("turn")
public class EncryptionTest {
    public static final String OPTIONS = "sslmode=require channel_binding=require";
    /** A row of the recipe's last command, up to the value of "ssl". */
    public static final String STREAM = "(?m)^ \\w+ +\\| ";
    private static final String PAGE = "security.md";
    private static final String HOME = "/var/lib/postgresql";
    private static final String IN_CLEAR = "Replication will not be encrypted";

    private static final String ROW = "a planted row";
    private static final String ZONE = "planted_zone";
    private static final String OF_A_REWIND = "pg_read_binary_file";
    private static final String OF_A_CLONE = "BASE_BACKUP";

    @Test
    @Guards({P11, P12})
    void aNewClusterIsEncryptedAndRefusesAServerWithAnotherSecret() throws IOException {
        try (var cluster = JoinTest.ordinaryServers(4)) {
            var stranger = cluster.nodes().getLast();
            for (var node : cluster.nodes()) {
                append(node, List.of("log_min_messages = debug1"));
                Files.writeString(node.launchedBy(Habits.atHome(node)).files().hba(), "local all all trust\n");
            }
            cluster.startAll();
            cluster.awaitWhole();
            var nodes = cluster.nodes().subList(0, 3);
            var founder = nodes.getFirst();
            // It founds another cluster with two servers that have not called join() yet.
            var others = List.of(stranger, nodes.get(1), nodes.get(2));
            assertThat(install(stranger, "found('" + listOf(others) + "', replication_user => 'node_replicator')"))
                    .contains(IN_CLEAR);

            for (var node : cluster.nodes()) turnSslOn(cluster, node);
            for (var node : nodes) append(node, nodesSettings());
            var answer = install(founder, "found('" + listOf(nodes) + "')");
            assertThat(answer).doesNotContain(IN_CLEAR);
            var join = JoinTest.joinIn(answer) + ")";
            assertThatThrownBy(
                    () -> install(nodes.get(1), "join('" + listOf(nodes) + "', '" + secretOf(stranger) + "')"))
                    .hasMessageContaining("another secret");
            for (var node : nodes.subList(1, 3)) assertThat(install(node, join)).doesNotContain(IN_CLEAR);
            // Until the founder restarts, the node that runs talks to its reception.
            nodes.getLast().restart();
            nodes.getLast().awaitLog("of the protocol with node \"n1\"", 0, LIMIT);
            nodes.get(1).restart();
            founder.restart();
            JoinTest.awaitStates(cluster, "n1 streaming, n2 streaming, n3 streaming");

            for (var node : nodes) {
                awaitEncrypted(cluster, node);
                assertThat(node.log()).contains("speaks version 2").doesNotContain("speaks version 1");
            }
            hasThePrintedModes(founder);
            isRefused(founder, stranger);
        }
    }

    @Test
    @Guards({P11, P12})
    void aRunningClusterIsEncryptedUnderWrites() throws IOException {
        try (var cluster = Cluster.of(3).syncMode("quorum").create()) {
            cluster.nodes().forEach(node -> node.launchedBy(Habits.atHome(node)));
            cluster.startAll();
            cluster.awaitWhole().prepareLedger();
            var primary = cluster.awaitPrimary();
            var writer = cluster.startWriter().awaitRows(20);

            for (var node : cluster.nodes()) turnSslOn(cluster, node);
            for (var node : cluster.nodes()) {
                append(node, nodesSettings());
                SecretTest.reload(node);
            }
            assertThat(recipe(4).outputOn(cluster, primary)).as("the last step before the restart")
                    .doesNotContain(OPTIONS).containsPattern(STREAM + "f");
            recipe(3).followOn(cluster, primary);
            var next = cluster.awaitPrimaryOtherThan(primary);
            cluster.awaitWhole();
            for (var node : cluster.nodes()) awaitEncrypted(cluster, node);
            writer.awaitRows(20).stop();

            assertThat(recipe(4).outputOn(cluster, next)).containsPattern(STREAM + "t")
                    .doesNotContainPattern(STREAM + "f");
            assertThat(next.sql("select ssl from pg_stat_replication join pg_stat_ssl using (pid)").column(0))
                    .containsExactly("t", "t");
            assertThat(writer.acknowledgedButMissingFrom(next)).isEmpty();
        }
    }

    @Test
    @Guards(P12)
    void joinSaysThatTheClusterHasNoTls() throws IOException {
        try (var cluster = JoinTest.ordinaryServers(3)) {
            cluster.startAll();
            cluster.awaitWhole();
            var join = JoinTest.joinIn(install(cluster.node("n1"), "found('" + listOf(cluster.nodes()) + "')")) + ")";
            turnSslOn(cluster, cluster.node("n2"));
            assertThat(install(cluster.node("n2"), join))
                    .contains(IN_CLEAR + ", because the connection to n1 has no TLS");
        }
    }

    @Test
    @Guards({P11, P12})
    void aHostThatIsAddedLaterIsEncryptedToo() throws IOException {
        try (var cluster = JoinTest.ordinaryServers(5)) {
            cluster.nodes().forEach(node -> node.launchedBy(Habits.atHome(node)));
            cluster.startAll();
            cluster.awaitWhole();
            var nodes = cluster.nodes().subList(0, 3);
            var added = cluster.node("n4");
            for (var node : nodes) turnSslOn(cluster, node);
            for (var node : nodes) append(node, nodesSettings());
            var join = JoinTest.joinIn(install(nodes.getFirst(), "found('" + listOf(nodes) + "')")) + ")";
            for (var node : nodes.subList(1, 3)) install(node, join);
            nodes.reversed().forEach(node -> node.restart());
            JoinTest.awaitStates(cluster, "n1 streaming, n2 streaming, n3 streaming");
            // On a host of its own, the new server would not find the others' certificates.
            for (var node : nodes) Files.delete(node.files().home().resolve("node.crt"));

            var joinAsFourth = join.replace(listOf(nodes), listOf(cluster.nodes().subList(0, 4)));
            assertThatThrownBy(() -> install(added, joinAsFourth)).hasMessageContaining("demand TLS");
            added.awaitLog("Do step 1", 0, LIMIT);
            assertThat(added.log()).doesNotContain(secretOf(nodes.getFirst()));
            assertThat(directoryOf(added)).doesNotExist();

            turnSslOn(cluster, added);
            assertThat(install(added, joinAsFourth)).doesNotContain(IN_CLEAR, "demand TLS", "conninfo_options:");
            added.restart();
            JoinTest.awaitStates(cluster, "n1 streaming, n2 streaming, n3 streaming, n4 streaming");
            assertThat(recipe(4).outputOn(cluster, added)).contains(OPTIONS);
            assertThat(added.sql("show pg_replica.raft_tls").single()).isEqualTo("on");

            joinsAsBeforeRaftTls(cluster, join.replace(listOf(nodes), listOf(cluster.nodes())));
        }
    }

    /** A cluster that only demands TLS admits a server without it, and gives none options that would lock it out. */
    private static void joinsAsBeforeRaftTls(Cluster cluster, String join) throws IOException {
        var nodes = cluster.nodes().subList(0, 4);
        var fresh = cluster.nodes().getLast();
        for (var node : nodes) node.sql("alter system set pg_replica.raft_tls = off");
        var rules = Files.readString(fresh.files().hba());
        assertThat(install(fresh, join)).doesNotContain(IN_CLEAR)
                .contains("no node could stream from it", "conninfo_options: it demands TLS, and ssl is off");

        for (var node : nodes) {
            Files.writeString(node.files().hba(), "hostssl all all all trust\n" + Files.readString(node.files().hba()));
            SecretTest.reload(node);
            Await.condition(node + " asks for no password", LIMIT,
                    () -> logIn(node, node, OPTIONS).contains("channel binding required"), node::describe);
        }
        Files.writeString(fresh.files().hba(), rules);
        assertThat(install(fresh, join)).containsPattern("conninfo_options: .*does not work from here");
    }

    /** All that the nodes send each other passes the links. The run without the recipe is the control. */
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    @Guards(P12)
    void aCaptureShowsNothingOfAFailoverARewindAndAClone(boolean encrypted) throws IOException {
        try (var cluster = Cluster.of(3).set("pg_replica.zone", ZONE).set("pg_replica.raft_tls", "off").create();
                var links = new Links(cluster)) {
            links.between();
            var capture = links.capture(ROW, ZONE, OF_A_REWIND, OF_A_CLONE);
            for (var node : cluster.nodes()) {
                node.launchedBy(Habits.atHome(node));
                if (!encrypted) continue;
                recipe(0).with(HOME, node.files().home().toString()).followOn(cluster, node);
                append(node, sslSettings(node));
                append(node, nodesSettings());
            }
            cluster.startAll();
            cluster.awaitWhole().prepareLedger();
            var first = cluster.awaitPrimary();
            first.sql("create table planted as select '" + ROW + "'::text as line");
            cluster.others(first).forEach(standby -> Checks.awaitReceived(standby, first));

            Checks.commitUnreplicated(first, 10);
            first.sql("checkpoint");
            first.kill();
            var second = cluster.awaitPrimaryOtherThan(first);
            second.sql("insert into planted table planted");
            var untilFailover = capture.take();

            long mark = first.logMark();
            first.start().awaitStreaming(LIMIT);
            cluster.awaitWhole();
            assertThat(first.logSince(mark)).contains("pg_replica rewinds this node").doesNotContain("clones this");
            var ofRewind = capture.take();

            Checks.logOfRenewal(cluster, second, first);
            var ofClone = capture.take();

            assertThat(ofClone.bytes()).as("the clone has passed the links").isGreaterThan(10_000_000);
            if (encrypted) {
                assertThat(List.of(untilFailover.words(), ofRewind.words(), ofClone.words())).containsOnly(Set.of());
            } else {
                assertThat(untilFailover.words()).contains(ROW, ZONE);
                assertThat(ofRewind.words()).contains(ROW, ZONE, OF_A_REWIND);
                assertThat(ofClone.words()).contains(ROW, ZONE, OF_A_CLONE);
            }
        }
    }

    public static Recipe recipe(int block) throws IOException {
        return Recipe.in(PAGE, "Encrypt everything").get(block);
    }

    private static List<String> sslSettings(Node node) throws IOException {
        return recipe(1).with(HOME, node.files().home().toString()).steps().stream().map(Recipe.Step::command).toList();
    }

    public static List<String> nodesSettings() throws IOException {
        return recipe(2).steps().stream().map(Recipe.Step::command).toList();
    }

    public static void append(Node node, List<String> settings) throws IOException {
        Files.write(node.files().config(), settings, StandardOpenOption.APPEND);
    }

    public static void turnSslOn(Cluster cluster, Node node) throws IOException {
        recipe(0).with(HOME, node.files().home().toString()).followOn(cluster, node);
        append(node, sslSettings(node));
        SecretTest.reload(node);
        Await.condition(node + " has ssl on", LIMIT, () -> node.sql("show ssl").single().equals("on"), node::describe);
    }

    /** The recipe's last step prints the options, and two rows for each of the two other nodes. */
    private static void awaitEncrypted(Cluster cluster, Node node) throws IOException {
        var check = recipe(4);
        Await.condition("all connections of " + node + " are encrypted", LIMIT,
                () -> check.outputOn(cluster, node).lines().filter(line -> line.matches(".*\\| TLSv1.3 +\\| t"))
                        .count() == 4,
                () -> check.outputOn(cluster, node) + node.describe());
        assertThat(check.outputOn(cluster, node)).contains(OPTIONS);
    }

    private static Path directoryOf(Node node) {
        return Path.of(node.files().data() + ".pg_replica");
    }

    private static String secretOf(Node node) throws IOException {
        return Files.readString(directoryOf(node).resolve("secret")).strip();
    }

    private static void hasThePrintedModes(Node node) throws IOException {
        var table = Recipe.section(PAGE, "What runs as whom");
        var printed = Map.of("DATA.pg_replica/", directoryOf(node), "DATA.pg_replica/secret",
                directoryOf(node).resolve("secret"), "DATA.pg_replica/passfile", directoryOf(node).resolve("passfile"),
                "DATA.pg_replica/state/", directoryOf(node).resolve("state"), "node.key",
                node.files().home().resolve("node.key"));
        for (var file : printed.entrySet()) {
            var mode = table.replaceAll("(?s).*?`" + file.getKey() + "` \\((0\\d00)\\).*", "$1");
            assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(file.getValue())))
                    .as(file.getKey()).isEqualTo(Map.of("0700", "rwx------", "0600", "rw-------").get(mode));
        }
    }

    /** The stranger has a certificate and the nodes' role. It asks for a password, and then it admits anybody. */
    private static void isRefused(Node node, Node stranger) throws IOException {
        var options = node.sql("show pg_replica.conninfo_options").single();
        assertThat(logIn(node, node, options)).as("a server with the secret").isEqualTo("in");
        assertThat(logIn(node, stranger, options)).contains("password authentication failed");

        Files.writeString(stranger.files().hba(), "local all all trust\nhostssl all all all trust\n");
        SecretTest.reload(stranger);
        Await.condition("TLS alone does not tell the stranger from a node", LIMIT,
                () -> logIn(node, stranger, "sslmode=require").equals("in"), stranger::describe);
        assertThat(logIn(node, stranger, options)).contains("channel binding required");
    }

    private static String logIn(Node from, Node to, String options) {
        var conninfo = "%s host=%s port=%d dbname=postgres user=%s passfile=%s".formatted(options, to.spec().host(),
                to.spec().port(), from.sql("show pg_replica.replication_user").single(),
                from.sql("show pg_replica.passfile").single());
        return Exec.attempt(from.command("psql", "-XwAtc", "select 'in'", conninfo),
                Map.of("HOME", from.files().home().toString()), "").output().strip();
    }
}
