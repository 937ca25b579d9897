package pgreplica.clustertests.install;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P8;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.zip.CRC32C;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Readme;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.PlainReplication;
import pgreplica.harness.Trees;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/** found() and join() where a server is not as its package left it; {@link InstallTest} has the manual's own way. */
@Tag("cluster")
public class JoinTest {
    /**
     * The node that a new server asks about the cluster's data demands certificates, admits no backups, or is a
     * witness.
     */
    @Test
    @Guards(P11)
    @Tag("turn")
    void aServerJoinsAClusterThatRuns() throws IOException {
        try (var cluster = ordinaryServers(4)) {
            for (var node : cluster.nodes()) demandCertificates(cluster, node);
            cluster.startAll();
            cluster.awaitWhole();
            var founding = cluster.nodes().subList(0, 3);
            var list = listOf(founding);
            install(founding.getFirst(), "found('" + list.replace("n3=", "n5=") + "')");
            var secretFile = directoryOf(founding.getFirst()).resolve("secret");
            var secret = Files.readString(secretFile).strip();
            Files.writeString(secretFile, "\uFEFF  " + secret + "\r\n");
            var answer = install(founding.getFirst(), "found('" + list + "')");
            assertThat(Readme.secretIn(answer)).as("without what an editor of another system adds").isEqualTo(secret);
            assertThat(answer).as("with TLS on").contains(founding.getFirst().files().hba().toString(),
                    "\n    hostssl replication,postgres node_replicator all scram-sha-256\n");
            var asOne = "', '" + secret + "', replication_user => 'node_replicator'";
            refuses(founding.get(1), "join('" + list.replaceAll("[0-9]+$", "1") + asOne + ")",
                    "found() was called there with another list of servers");
            install(founding.get(1), "join('" + list + asOne + ")");
            assertThat(founding.get(1).sql("select problem from pg_replica.check() where not ok").single())
                    .startsWith("this server has joined a cluster and waits for its restart");
            // The only server that runs as a node now does not have the nodes' role.
            founding.get(1).restart();
            founding.get(1).awaitAccepting(LIMIT);
            assertThat(install(founding.get(2), "join('" + list + asOne + ", witness => true)"))
                    .contains("When all other servers have called join()");
            for (var node : founding) {
                Files.writeString(node.files().hba(), Files.readString(node.files().hba()).replaceFirst(
                        "(?m)^hostssl replication,postgres (.*)$",
                        "hostssl\treplication\t$1 clientcert=verify-ca\nhostssl  postgres  $1 clientcert=verify-ca"));
            }
            var access = Files.readString(founding.getFirst().files().hba());
            assertThat(install(founding.getFirst(), "found('" + list + "')")).as("called again")
                    .contains(secret, "clientcert=verify-ca");
            assertThat(founding.getFirst().files().hba()).as("what an operator made of its line").hasContent(access);
            founding.forEach(Node::restart);
            awaitStates(cluster, "n1 streaming, n2 streaming, n3 witness");

            assertThat(install(founding.getFirst(), "found('" + list + "')")).as("of a node that runs")
                    .contains(secret, "needs no restart");
            assertThat(install(founding.get(1), "join('" + list + asOne + ")")).contains("is a node of the cluster");

            var secretOfSecond = directoryOf(founding.get(1)).resolve("secret");
            var aside = Files.move(secretOfSecond, secretOfSecond.resolveSibling("aside"));
            refuses(founding.get(1), "join('" + list + asOne + ")", "\"" + secretOfSecond + "\" is missing");
            Files.move(aside, secretOfSecond);

            var last = cluster.nodes().getLast();
            founding.getFirst().sql("select pg_replica.remove_node('n3')");
            var asThird = listOf(founding.subList(0, 2)) + ", " + last.spec().listed().replace("n4=", "n3=");
            refuses(last, "join('" + asThird + asOne + ")", "\"n3\" was taken out of the cluster");
            founding.getFirst().sql("select pg_replica.add_node('n3')");
            assertThat(install(last, "join('" + listOf(cluster.nodes()) + asOne + ")"))
                    .contains("The cluster runs already. Restart this server alone");
            last.restart();
            awaitStates(cluster, "n1 streaming, n2 streaming, n3 witness, n4 streaming");
        }
    }

    /** found() is called on an older copy of the data, and join() on a standby that has more. */
    @Test
    @Guards(P8)
    @Tag("long")
    void aStandbyWithMoreThanTheFounderIsClonedOnlyWithDiscard() {
        try (var cluster = ordinaryServers(4)) {
            cluster.startAll();
            cluster.awaitWhole();
            var nodes = cluster.nodes().subList(0, 3);
            var copy = nodes.getFirst();
            var standby = nodes.get(1);
            var production = cluster.nodes().getLast();
            production.sql("create extension pg_replica");
            PlainReplication.clone(production, copy);
            copy.awaitAccepting(LIMIT);
            copy.sql("postgres", "select pg_promote()", LIMIT);
            production.sql("create table orders as select 1");
            PlainReplication.clone(production, standby);
            standby.awaitAccepting(LIMIT);

            var join = joinIn(install(copy, "found('" + listOf(nodes) + "')"));
            for (var node : nodes.subList(1, 3)) install(node, join + ")");
            nodes.forEach(Node::restart);
            awaitStates(cluster, "n3 streaming");
            assertThat(install(standby, join + ")")).as("called again").contains("keeps its data");
            Await.condition("the operator is asked", LIMIT, () -> standby
                    .sql("select reason from pg_replica.members() where node = 'n2'").values().toString()
                    .contains("discard => true"), cluster::describe);
            assertThat(standby.sql("table orders").single()).isEqualTo("1");

            install(standby, join + ", discard => true)");
            standby.restart();
            awaitStates(cluster, "n1 streaming, n2 streaming, n3 streaming");
        }
    }

    /** The primary gets a fresh data directory between found() and its restart, so only its standbys have data. */
    @Test
    @Guards(P8)
    @Tag("long")
    void aStandbyIsClonedFromAnotherSystemOnlyWithDiscard() {
        try (var cluster = ordinaryServers(3)) {
            cluster.startAll();
            cluster.awaitWhole();
            var founder = cluster.node("n1");
            var standby = cluster.node("n2");
            founder.sql("create extension pg_replica; create table orders as select 1");
            for (var node : cluster.others(founder)) {
                PlainReplication.clone(founder, node);
                node.awaitAccepting(LIMIT);
            }
            var join = joinIn(install(founder, "found('" + listOf(cluster.nodes()) + "')"));
            install(standby, join + ")");
            var mistaken = cluster.node("n3");
            install(mistaken, join + ", discard => true)");
            cluster.others(founder).forEach(Node::restart);
            mistaken.awaitAccepting(LIMIT);
            assertThat(install(mistaken, join + ")")).as("the discard is taken back").contains("keeps its data");

            founder.stop();
            reinitialize(founder);
            founder.start();
            Await.condition("the cluster is founded", LIMIT, founder::isWritable, cluster::describe);
            founder.sql("create extension if not exists pg_replica; create role node_replicator login replication");
            founder.sql("select pg_reload_conf()");
            Await.condition("the operator is asked", LIMIT, () -> founder
                    .sql("select count(*) from pg_replica.members() where reason ~ 'holds data of system identifier'")
                    .single().equals("2"), cluster::describe);

            for (var node : cluster.others(founder)) {
                assertThat(node.sql("table orders").single()).isEqualTo("1");
                install(node, join + ", discard => true)");
                node.restart();
            }
            awaitStates(cluster, "n1 streaming, n2 streaming, n3 streaming");
        }
    }

    /** All state directories are lost on the day of the migration, and the operator chooses the data of n2. */
    @Test
    @Guards(P8)
    @Tag("turn")
    void thePermissionEndsWhenAStandbyHasJoinedWithItsData() throws IOException {
        try (var cluster = ordinaryServers(3)) {
            cluster.startAll();
            cluster.awaitWhole();
            var founder = cluster.node("n1");
            var chosen = cluster.node("n2");
            founder.sql("create extension pg_replica; create table orders as select 1");
            for (var node : cluster.others(founder)) {
                PlainReplication.clone(founder, node);
                node.awaitAccepting(LIMIT);
            }
            var join = joinIn(install(founder, "found('" + listOf(cluster.nodes()) + "')"));
            for (var node : cluster.others(founder)) install(node, join + ", discard => true)");
            var consent = chosen.files().data().resolve("pg_replica.consent");
            var saved = Files.createLink(chosen.files().home().resolve("consent"), consent);
            cluster.nodes().reversed().forEach(Node::restart);
            awaitStates(cluster, "n1 streaming, n2 streaming, n3 streaming");
            assertThat(chosen.log()).contains("the data here is kept");
            assertThat(consent).doesNotExist();
            // Releases up to 1.3.0 leave the file behind.
            chosen.stop();
            Files.createLink(consent, saved);
            chosen.start().awaitStreaming(LIMIT);
            assertThat(consent).doesNotExist();

            var states = cluster.nodes().stream().map(node -> node.sql("show pg_replica.state_dir").single()).toList();
            cluster.nodes().reversed().forEach(Node::stop);
            states.forEach(state -> Trees.delete(Path.of(state)));
            Files.delete(chosen.files().data().resolve("pg_replica.identity"));
            Files.deleteIfExists(consent);
            cluster.others(chosen).forEach(JoinTest::reinitialize);
            cluster.startAll();
            var first = Await.value("a cluster is founded", LIMIT,
                    () -> cluster.nodes().stream().filter(Node::isWritable).findFirst(), cluster::describe);
            assertThat(first).as(() -> "with the chosen data\n" + cluster.describe()).isEqualTo(chosen);
            assertThat(chosen.sql("table orders").single()).isEqualTo("1");
        }
    }

    private static void reinitialize(Node node) {
        var data = node.files().data().toString();
        Exec.run(List.of("mv", data, data + ".old"));
        Exec.run(node.command("initdb", "-N", "-U", "postgres", data));
        Exec.run(Account.forServers().command(List.of("sh", "-c", "cp $1.old/*.conf $1", "sh", data)));
    }

    /** If another program writes the configuration, found() and join() say which lines go into which file. */
    @Test
    @Guards(P11)
    @Tag("turn")
    void othersWriteTheConfiguration() throws IOException {
        try (var cluster = ordinaryServers(3)) {
            cluster.startAll();
            cluster.awaitWhole();
            var founder = cluster.nodes().getFirst();
            var list = listOf(cluster.nodes());
            refusesWhatIsThere(founder, "found('" + list + "')");
            writeWhatIsAsked(founder, install(founder, "found('" + list + "', write => false)"));
            var join = joinIn(install(founder, "found('" + list + "')"));
            for (var node : cluster.others(founder)) {
                refusesWhatIsThere(node, join + ")");
                refusesDataOfAFormerCluster(node, join + ")");
                node.sql("template1", "create extension pg_replica");
                assertThatThrownBy(() -> node.sql("template1", "select pg_replica." + join + ")"))
                        .hasMessageContaining("join() must be called in the database \"postgres\"");
                Files.writeString(node.files().hba(), "# host replication,postgres replicator all scram-sha-256\n",
                        StandardOpenOption.APPEND);
                var toBeWritten = install(node, join + ", write => false)");
                assertThat(toBeWritten).contains("\nAt the beginning of ");
                writeWhatIsAsked(node, toBeWritten);
                var passfile = directoryOf(node).resolve("passfile");
                Files.setPosixFilePermissions(passfile, PosixFilePermissions.fromString("rw-r--r--"));
                refuses(node, join + ")", "libpq ignores it if others can read it");
                Files.setPosixFilePermissions(passfile, PosixFilePermissions.fromString("rw-------"));
                assertThat(install(node, join + ")")).contains("takes a copy").doesNotContain("Write this yourself");
            }
            var last = cluster.nodes().getLast();
            permittedDaysAgo(last);
            founder.restart();
            founder.awaitAccepting(LIMIT);
            refusesDataOfAFormerCluster(cluster.nodes().get(1), join + ")");
            for (var node : cluster.nodes()) {
                assertThat(Files.readString(node.files().data().resolve("postgresql.auto.conf")))
                        .doesNotContain("pg_replica");
                node.restart();
            }
            last.awaitAccepting(LIMIT);
            assertThat(install(last, join + ")")).contains("Its data may be replaced until");
            last.restart();
            awaitStates(cluster, "n1 streaming, n2 streaming, n3 streaming");
        }
    }

    /**
     * Where ALTER SYSTEM is forbidden, found() writes the rest, and others can join before its settings are written.
     */
    @Test
    @Guards(P11)
    @Tag("essential")
    @Tag("turn")
    void settingsAreWrittenByHand() throws IOException {
        assumeTrue(Cluster.of(3).majorVersion() >= 17, "allow_alter_system is new in 17");
        try (var cluster = ordinaryServers(3)) {
            for (var node : cluster.nodes())
                node.reconfigure(Map.of("shared_preload_libraries", "", "allow_alter_system", "off"));
            cluster.startAll();
            cluster.awaitWhole();
            var founder = cluster.nodes().getFirst();
            var answer = install(founder, "found('" + listOf(cluster.nodes()) + "')");
            for (var node : cluster.others(founder)) writeWhatIsAsked(node, install(node, joinIn(answer) + ")"));
            writeWhatIsAsked(founder, answer);
            cluster.nodes().forEach(Node::restart);
            awaitStates(cluster, "n1 streaming, n2 streaming, n3 streaming");
        }
    }

    /** A former cluster's state, and a directory that is not the server's alone. */
    private static void refusesWhatIsThere(Node node, String call) throws IOException {
        var state = Files.createDirectories(directoryOf(node).resolve("state"));
        Files.setPosixFilePermissions(state, PosixFilePermissions.fromString("rwx------"));
        Files.createFile(state.resolve("log"));
        Account.forServers().own(directoryOf(node));
        refuses(node, call, "this server has belonged to a cluster");
        Files.delete(state.resolve("log"));
        Files.setPosixFilePermissions(state, PosixFilePermissions.fromString("rwxr-xr-x"));
        refuses(node, call, "the directory has owner");
        Files.delete(state);
        Files.delete(directoryOf(node));
    }

    /** Also of a founder that has restarted and waits for the others. */
    private static void refusesDataOfAFormerCluster(Node node, String call) throws IOException {
        var data = node.files().data();
        var text = "pg_replica identity 1\nnode " + node + "\ndirectory " + Files.getAttribute(data, "unix:ino")
                + "\ncontent 00";
        var checksum = new CRC32C();
        checksum.update(text.getBytes(StandardCharsets.US_ASCII));
        var identity = data.resolve("pg_replica.identity");
        Files.writeString(identity, text + "\nchecksum %08x\n".formatted(checksum.getValue()));
        Account.forServers().own(identity);
        refuses(node, call, "remove \"" + identity + "\"");
        Files.delete(identity);
    }

    private static void refuses(Node node, String call, String why) {
        assertThatThrownBy(() -> install(node, call)).hasMessageContaining(why);
    }

    /** join() was called, and the server went on as an ordinary one. */
    private static void permittedDaysAgo(Node node) throws IOException {
        node.sql("checkpoint");
        Files.setLastModifiedTime(node.files().data().resolve("pg_replica.consent"),
                FileTime.from(Instant.now().minus(Duration.ofDays(2))));
    }

    /** The call of join() in an answer, with the secret as a literal, and without its last parenthesis. */
    public static String joinIn(String answer) {
        return answer.replaceAll("(?s).*pg_replica\\.(join\\('[^']*')(.*?)\\)\".*",
                "$1, '" + Readme.secretIn(answer) + "'$2");
    }

    private static void writeWhatIsAsked(Node node, String answer) throws IOException {
        assertThat(answer).startsWith("Write this yourself first:");
        var parts = answer.split("\n\n");
        for (int part = 0; part + 1 < parts.length; part++) {
            var lines = parts[part + 1].strip() + "\n";
            var where = parts[part].strip();
            var file = Path.of(where.replaceAll("(?s).*?(/[^,]+),.*", "$1"));
            if (where.endsWith("In postgresql.conf:")) {
                Files.writeString(node.files().config(), lines, StandardOpenOption.APPEND);
            } else if (where.startsWith("At the beginning of ")) {
                Files.writeString(file, lines + Files.readString(file));
            } else if (where.startsWith("As root, the directory")) {
                Exec.run(List.of("sh", "-c", lines));
            } else if (where.startsWith("In the database")) {
                for (var statement : lines.split(";\n")) node.sql(statement);
            } else if (where.contains("with mode 0600")) {
                Files.writeString(file, lines);
                Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-------"));
                Account.forServers().own(file);
            }
        }
        node.sql("select pg_reload_conf()");
    }

    /** Creates servers that have the extension's files, and do not load it. */
    public static Cluster ordinaryServers(int count) {
        var cluster = Cluster.of(count).plain().set("shared_preload_libraries", "pg_replica").create();
        for (var node : cluster.nodes()) node.reconfigure(Map.of("shared_preload_libraries", ""));
        return cluster;
    }

    private static void demandCertificates(Cluster cluster, Node node) throws IOException {
        var certificate = cluster.blueprint().home().resolve("certificate");
        var key = node.files().home().resolve("key");
        if (!Files.exists(certificate)) {
            Exec.run(List.of("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=nodes",
                    "-keyout", certificate + ".key", "-out", certificate.toString()));
        }
        Files.copy(Path.of(certificate + ".key"), key);
        Account.forServers().own(key);
        node.reconfigure(Map.of("shared_preload_libraries", "", "ssl", "on", "ssl_cert_file", certificate.toString(),
                "ssl_key_file", key.toString(), "ssl_ca_file", certificate.toString(),
                "pg_replica.allow_other_replication", "off", "pg_replica.conninfo_options",
                "sslmode=verify-ca sslrootcert=" + certificate + " sslcert=" + certificate + " sslkey=" + key));
    }

    public static String listOf(List<Node> nodes) {
        return nodes.stream().map(node -> node.spec().listed()).collect(Collectors.joining(", "));
    }

    private static Path directoryOf(Node node) {
        return Path.of(node.files().data() + ".pg_replica");
    }

    public static String install(Node node, String call) {
        if (node.sql("select from pg_extension where extname = 'pg_replica'").values().isEmpty()) {
            node.sql("create extension pg_replica");
        }
        return node.sql("select pg_replica." + call).single();
    }

    /**
     * The primary counts as one of the nodes that stream: on a busy machine that may be another one than the founder by
     * now.
     */
    public static void awaitStates(Cluster cluster, String states) {
        var founder = cluster.node("n1");
        Await.condition("the cluster has " + states, LIMIT, () -> {
            try {
                var told = founder
                        .sql("select string_agg(node || ' ' || state, ', ' order by node) from pg_replica.members()")
                        .values().toString();
                return told.contains(" primary") && told.replaceFirst(" primary", " streaming").contains(states);
            } catch (HarnessException starting) {
                return false;
            }
        }, cluster::describe);
        assertThat(founder.log()).as("its data is the cluster's").doesNotContain("clones this node");
    }
}
