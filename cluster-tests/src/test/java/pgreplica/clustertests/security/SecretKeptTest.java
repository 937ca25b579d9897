package pgreplica.clustertests.security;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.install.JoinTest.awaitStates;
import static pgreplica.clustertests.install.JoinTest.install;
import static pgreplica.clustertests.install.JoinTest.listOf;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import java.util.Optional;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.install.JoinTest;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Readme;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.wire.Session;

/** What found(), join() and remove_node() do with the secret, and with the doors of pg_hba.conf. */
@Tag("cluster")
class SecretKeptTest {
    private static final String ALL_STREAM = "n1 streaming, n2 streaming, n3 streaming";
    private static final String LOOPBACK = "host all all 127.0.0.1/32 trust";

    @Test
    @Guards(P12)
    @Tag("turn")
    void fromTheJoinToTheRemoval() throws IOException {
        try (var cluster = JoinTest.ordinaryServers(3)) {
            for (var node : cluster.nodes())
                node.reconfigure(Map.of("shared_preload_libraries", "", "log_min_duration_statement", "0"));
            cluster.startAll();
            cluster.awaitWhole();
            var answer = install(cluster.node("n1"), "found('" + listOf(cluster.nodes()) + "')");
            var secret = Readme.secretIn(answer);
            var command = answer.lines().filter(line -> line.contains("pg_replica.join(")).findAny().orElseThrow();
            assertThat(command.strip().replaceAll("join\\(.*\\)", "join('db1, db2, db3')"))
                    .isEqualTo(Readme.installation().join());
            var third = cluster.node("n3");
            third.sql("create table precious ()");
            assertThat(type(cluster, third, command, secret)).contains("holds data");
            third.sql("drop table precious");
            assertThat(type(cluster, third, command, "a wrong secret with blanks")).contains("another secret");
            assertThat(type(cluster, third, command.replace("PGOPTIONS", "DROPPED"), secret)).contains("sudo");
            refusesTrust(cluster, third, command, secret);
            var torn = secret.substring(0, 30) + " " + secret.substring(30);
            assertThat(type(cluster, cluster.node("n2"), command, torn)).contains("takes a copy");
            assertThat(type(cluster, third, command, secret)).contains("takes a copy");
            cluster.nodes().reversed().forEach(Node::restart);
            awaitStates(cluster, ALL_STREAM);

            var primary = cluster.awaitPrimary();
            var leaver = cluster.others(primary).getLast();
            var files = List.of(fileOf(leaver, "secret_file"), fileOf(leaver, "passfile"));
            var password = Files.readString(files.getLast());
            remove(primary, leaver, files);
            primary.sql("select pg_replica.add_node('" + leaver + "')");
            awaitStates(cluster, ALL_STREAM);
            assertThat(files.getFirst()).as("of a node that was taken back while it ran").hasContent(secret);
            assertThat(files.getLast()).hasContent(password);

            remove(primary, leaver, files);
            leaver.restart();
            leaver.awaitAccepting(LIMIT);
            primary.sql("select pg_replica.add_node('" + leaver + "')");
            assertThat(type(cluster, leaver, command, "the secret of another cluster")).contains("another secret");
            assertThat(type(cluster, leaver, command, secret)).contains("has its secret again");
            leaver.restart();
            awaitStates(cluster, ALL_STREAM);
            assertThat(files).allSatisfy(file -> assertThat(file).isNotEmptyFile());
            for (var node : cluster.nodes()) {
                assertThat(node.log()).doesNotContain(secret.substring(30), "with blanks");
                assertThat(fileOf(node, "secret_file")).hasContent(secret);
            }
        }
    }

    @Test
    @Guards(P12)
    @Tag("turn")
    void aRunningClusterRefusesATrustRuleThatItLacksAndHidesItsOwnRules() throws IOException {
        try (var cluster = JoinTest.ordinaryServers(4)) {
            var founder = cluster.node("n1");
            for (var node : cluster.nodes()) node.reconfigure(Map.of("shared_preload_libraries", "pg_stat_statements"));
            cluster.startAll();
            cluster.awaitWhole();
            var fresh = cluster.node("n4");
            var founding = cluster.others(fresh);
            var first = JoinTest.joinIn(install(founder, "found('" + listOf(founding) + "')")) + ")";
            for (var node : founding.subList(1, 3)) install(node, first);
            founding.reversed().forEach(Node::restart);
            awaitStates(cluster, ALL_STREAM);
            var join = first.replace(listOf(founding), listOf(cluster.nodes()));
            addRule(fresh, LOOPBACK);
            assertThatThrownBy(() -> install(fresh, join)).hasMessageContaining("that the cluster does not trust");
            for (var node : founding) addRule(node, LOOPBACK.replace(" ", "\t ") + " # for the backup");
            assertThat(install(fresh, join)).contains("The cluster runs already");

            var primary = founding.stream().filter(Node::isWritable).findAny().orElseThrow();
            primary.sql("create extension pg_stat_statements");
            primary.sql("call pg_replica.set('pg_hba.conf', 'host app app all ldap ldapserver=localhost ldapbasedn=a"
                    + " ldapbindpasswd=Sesame')");
            assertThat(primary.sql("select query from pg_stat_statements").column(0)).isNotEmpty()
                    .noneMatch(query -> query.contains("Sesame"));
        }
    }

    @Test
    @Guards(P12)
    void noDormantTrustRuleIsWoken() throws IOException {
        assumeTrue(Account.isRoot(), "namespaces need root");
        try (var cluster = Cluster.of(3).plain().namespaces().set("shared_preload_libraries", "pg_replica").create()) {
            var node = cluster.node("n1");
            node.reconfigure(Map.of("shared_preload_libraries", "", "listen_addresses", "localhost"));
            node.start().awaitAccepting(LIMIT);
            var rules = Files.readString(node.files().hba()) + LOOPBACK + "\nhost all all ::1/128 trust\n";
            var arguments = "('" + listOf(cluster.nodes()) + "', node_name => 'n1', write => false";
            for (var call : List.of("found" + arguments + ")", "join" + arguments + ", secret => repeat('s', 16))")) {
                for (var rule : List.of("host all all 0.0.0.0/0 trust", "host all app samenet trust",
                        "host all all all trust", "hostssl all all 127.0.0.1/32 trust")) {
                    Files.writeString(node.files().hba(), rules + rule + "\n");
                    assertThatThrownBy(() -> install(node, call)).as(rule)
                            .hasMessageContaining(rule.startsWith("hostssl") ? "into force" : "admit more clients");
                }
                Files.writeString(node.files().hba(), rules);
                assertThat(install(node, call)).contains("listen_addresses = '*'");
            }
            EncryptionTest.append(node, List.of("listen_addresses = ''"));
            node.restart();
            node.awaitAccepting(LIMIT);
            assertThatThrownBy(() -> install(node, "found" + arguments + ")")).as("of a server without TCP")
                    .hasMessageContaining("admit more clients");
        }
    }

    @Test
    @Guards(P12)
    @Tag("turn")
    void aFounderMayTrustMoreClientsThanThoseWhoJoin() throws IOException {
        try (var cluster = JoinTest.ordinaryServers(3)) {
            var founder = cluster.node("n1");
            var joiner = cluster.node("n2");
            for (var node : List.of(founder, joiner)) {
                node.start().awaitAccepting(LIMIT);
                addRule(node, LOOPBACK);
            }
            addRule(founder, "host app,shop app 127.0.0.50/32 trust");
            var join = JoinTest.joinIn(install(founder, "found('" + listOf(cluster.nodes()) + "')")) + ")";
            var rules = Files.readString(joiner.files().hba());
            addRule(joiner, "host app,shop app 127.0.0.51/32 trust");
            assertThatThrownBy(() -> install(joiner, join)).hasMessageContaining("that the cluster does not trust");
            Files.writeString(joiner.files().hba(), rules);
            assertThat(install(joiner, join)).contains("takes a copy");
        }
    }

    /** The secret is the operator's, or that of a first site, so it does not tell of this founder's rules. */
    @Test
    @Guards(P12)
    void aFounderWithoutTrustRulesRefusesThemWithAnySecret() throws Exception {
        try (var cluster = JoinTest.ordinaryServers(3)) {
            var founder = cluster.node("n1");
            var joiner = cluster.node("n2");
            for (var node : List.of(founder, joiner)) node.start().awaitAccepting(LIMIT);
            var secret = "5f0c7a9e31d2b8465f0c7a9e31d2b846";
            var directory = Files.createDirectory(Path.of(founder.files().data() + ".pg_replica"));
            var file = Files.writeString(directory.resolve("secret"), secret);
            Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-------"));
            List.of(directory, file).forEach(Account.forServers()::own);
            var found = "found('" + listOf(cluster.nodes()) + "')";
            var join = "join('" + listOf(cluster.nodes()) + "', '" + secret + "')";
            var rules = Files.readString(founder.files().hba());
            founder.sql("create extension pg_replica");

            try (var session = Session.open(founder.superuser("postgres"), LIMIT)) {
                Files.writeString(founder.files().hba(), rules.replace("trust", "peer"));
                session.query("select pg_replica." + found, LIMIT);
                assertThatThrownBy(() -> install(joiner, join)).hasMessageContaining("that the cluster does not trust");

                Files.writeString(founder.files().hba(), rules);
                session.query("select pg_replica." + found, LIMIT);
                assertThat(install(joiner, join)).contains("takes a copy");
            }
        }
    }

    private static void refusesTrust(Cluster cluster, Node node, String command, String secret) throws IOException {
        var rules = Files.readString(node.files().hba());
        Files.writeString(node.files().hba(), LOOPBACK + "\n" + rules.replaceAll("(?m)^local.*\n", "")
                + "local all all trust\n");
        assertThat(type(cluster, node, command, secret)).contains("that the cluster does not trust",
                "Line 1 of \"" + node.files().hba() + "\": " + LOOPBACK);
        Files.writeString(node.files().hba(), rules);
    }

    private static void addRule(Node node, String rule) throws IOException {
        Files.writeString(node.files().hba(), Files.readString(node.files().hba()) + rule + "\n");
    }

    private static void remove(Node primary, Node leaver, List<Path> files) {
        primary.sql("select pg_replica.remove_node('" + leaver + "')");
        Await.condition(leaver + " has deleted " + files, LIMIT, () -> files.stream().noneMatch(Files::exists),
                leaver::describe);
    }

    private static Path fileOf(Node node, String setting) {
        return Path.of(node.sql("show pg_replica." + setting).single());
    }

    private static String type(Cluster cluster, Node node, String command, String secret) {
        return new Recipe(List.of(new Recipe.Step(Readme.typing(secret, command), Optional.empty()))).outputOn(cluster,
                node);
    }
}
