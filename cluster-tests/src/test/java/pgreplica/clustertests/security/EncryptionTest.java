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
import pgreplica.clustertests.support.Links;
import pgreplica.clustertests.support.OperatorCertificate;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/** With no setting, nothing passes between the nodes in clear. */
@Tag("cluster")
@Tag("turn")
public class EncryptionTest {
    /** A row of the last command of the manual's check, up to the value of "ssl". */
    public static final String STREAM = "(?m)^ \\w+ +\\| ";
    private static final String OPTIONS = "sslmode=require channel_binding=require";
    private static final String PAGE = "security.md";
    private static final String IN_CLEAR = "Replication will not be encrypted";
    private static final String WAY_ON = "pg_replica.conninfo_options = 'sslmode=disable'";

    private static final String ROW = "a planted row";
    private static final String PASSWORD = "planted_password";
    private static final String VERIFIER = "SCRAM-SHA-256$";
    private static final String ZONE = "planted_zone";
    private static final String OF_A_REWIND = "pg_read_binary_file";
    private static final String OF_A_CLONE = "BASE_BACKUP";
    private static final String OF_A_JOIN = "pg_replica join";

    @Test
    @Guards({P11, P12})
    void aNewClusterIsEncryptedAndRefusesAServerWithAnotherSecret() throws IOException {
        try (var cluster = JoinTest.ordinaryServers(4)) {
            for (var node : cluster.nodes()) Files.writeString(node.files().hba(), "local all all trust\n");
            cluster.startAll();
            cluster.awaitWhole();
            var nodes = cluster.nodes().subList(0, 3);
            var founder = nodes.getFirst();
            var stranger = cluster.nodes().getLast();
            // It founds another cluster with two servers that have not called join() yet.
            var others = List.of(stranger, nodes.get(1), nodes.get(2));
            OperatorCertificate.turnSslOn(cluster, stranger);
            install(stranger, "found('" + listOf(others) + "', replication_user => 'node_replicator')");

            var answer = install(founder, "found('" + listOf(nodes) + "')");
            assertThat(answer).contains("hostssl replication").doesNotContain(IN_CLEAR);
            var join = JoinTest.joinIn(answer) + ")";
            assertThatThrownBy(
                    () -> install(nodes.get(1), "join('" + listOf(nodes) + "', '" + secretOf(stranger) + "')"))
                    .hasMessageContaining("another secret");
            for (var node : nodes.subList(1, 3)) assertThat(install(node, join)).doesNotContain(IN_CLEAR);
            nodes.reversed().forEach(Node::restart);
            JoinTest.awaitStates(cluster, "n1 streaming, n2 streaming, n3 streaming");

            for (var node : nodes) {
                awaitEncrypted(cluster, node);
                assertThat(node.sql("select from pg_file_settings where name ~ 'ssl'").values())
                        .as("what a base backup would need on another host").isEmpty();
            }
            hasThePrintedModes(founder);
            isRefused(founder, stranger);
        }
    }

    @Test
    @Guards({P11, P12})
    void theOperatorsCertificateComesFirstButNotDebians() throws IOException {
        try (var cluster = Cluster.of(1).start()) {
            var node = cluster.awaitPrimary();
            var own = node.sql("show pg_replica.state_dir").single() + "/tls.pem";
            awaitServed(node, own);

            var snakeoil = certificate(node, "ssl-cert-snakeoil.pem", "rsa:2048");
            var chosen = certificate(node, "chosen.pem", "rsa:2048");
            // The files are named one after the other.
            node.sql("postgres", "call pg_replica.set('ssl_cert_file', '" + chosen + "')", LIMIT);
            awaitServed(node, own);
            node.sql("postgres", "call pg_replica.set('ssl_key_file', '" + chosen + "')", LIMIT);
            awaitServed(node, chosen);
            // Half a pair is no reason to give up the loaded certificate.
            long mark = node.logMark();
            node.sql("postgres", "call pg_replica.set('ssl_cert_file', '" + snakeoil + "')", LIMIT);
            node.awaitLog("SSL configuration was not reloaded", mark, LIMIT);
            assertThat(logIn(node, node, "sslmode=verify-ca sslrootcert=" + chosen)).isEqualTo("in");
            var debiansKey = certificate(node, "ssl-cert-snakeoil.key", "rsa:2048");
            node.sql("postgres", "call pg_replica.set('ssl_key_file', '" + debiansKey + "')", LIMIT);
            awaitServed(node, own);
            assertThat(node.logSince(mark)).contains("serves its self-made certificate, because");
            assertThat(problemOf(node, "server certificate")).isEmpty();

            // The settings are taken back in the other order. Halfway the key does not fit, which set() refuses.
            node.sql("postgres", "call pg_replica.set('ssl_cert_file', NULL)", LIMIT);
            node.sql("postgres", "call pg_replica.set('ssl_key_file', NULL)", LIMIT);
            name(node, chosen, chosen);
            awaitServed(node, chosen);
            mark = node.logMark();
            name(node, chosen, debiansKey);
            node.awaitLog("SSL configuration was not reloaded", mark, LIMIT);
            name(node, snakeoil, debiansKey);
            awaitServed(node, own);
        }
    }

    @Test
    @Guards({P11, P12})
    void aMissingFileNeverSwapsTheCertificateInSilence() throws IOException {
        try (var cluster = Cluster.of(2).set("ssl", "on").start()) {
            var node = cluster.awaitWhole().awaitPrimary();
            var other = cluster.others(node).getFirst();
            node.sql("create extension if not exists pg_replica");
            var pem = Path.of(certificate(node, "chosen.pem", "rsa:2048"));
            var files = List.of(node.files().data().resolve("server.crt"), node.files().data().resolve("server.key"));
            for (var file : files) {
                Account.forServers().own(Files.copy(pem, file));
                if (file.equals(files.getLast())) failToLoad(node, file, other);
                SecretTest.reload(node);
                if (file.equals(files.getFirst()))
                    assertThat(problemOf(node, "server certificate")).contains("ssl_key_file is missing", "self-made");
            }
            var verified = "sslmode=verify-ca sslrootcert=" + pem;
            Await.condition("the other node is found to lack it", LIMIT,
                    () -> problemOf(other, "ssl_cert_file").contains("the nodes differ"), other::describe);
            assertThat(problemOf(node, "server certificate")).isEmpty();

            for (var file : files.reversed()) {
                long mark = node.logMark();
                Files.delete(file);
                node.sql("select pg_reload_conf()");
                node.awaitLog("SSL configuration was not reloaded", mark, LIMIT);
                assertThat(logIn(node, node, verified)).isEqualTo("in");
                assertThat(problemOf(node, "server certificate")).contains("keeps the loaded certificate");
            }
        }
    }

    private static void name(Node node, Object certificate, Object key) {
        node.reconfigure(Map.of("ssl_cert_file", certificate.toString(), "ssl_key_file", key.toString()));
        node.sql("select pg_reload_conf()");
    }

    /** The operator corrects the key's mode, and forgets to reload again. */
    private static void failToLoad(Node node, Path key, Node other) throws IOException {
        long mark = node.logMark();
        Files.setPosixFilePermissions(key, PosixFilePermissions.fromString("rw-r--r--"));
        node.sql("select pg_reload_conf()");
        node.awaitLog("SSL configuration was not reloaded", mark, LIMIT);
        Files.setPosixFilePermissions(key, PosixFilePermissions.fromString("rw-------"));
        Await.condition("the other node sees what is served", LIMIT,
                () -> problemOf(other, "certificate of " + node).contains("still serves its self-made"),
                other::describe);
    }

    @Test
    @Guards(P12)
    void aClientVerifiesEachSelfMadeCertificateAndOnlyAnOperatorReplacesOne() throws IOException {
        try (var cluster = Cluster.of(2).start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            var recipes = Recipe.in(PAGE, "Let clients verify the self-made certificates");
            var first = recipes.getFirst().outputOn(cluster, standby);
            var roots = Files.writeString(cluster.blueprint().home().resolve("root.crt"),
                    recipes.getFirst().outputOn(cluster, primary) + first);
            assertThat(roots).content().doesNotContain("KEY");
            for (var node : cluster.nodes())
                assertThat(logIn(primary, node, "sslmode=verify-ca sslrootcert=" + roots)).isEqualTo("in");

            standby.restart();
            standby.awaitStreaming(LIMIT);
            assertThat(recipes.getFirst().outputOn(cluster, standby)).isEqualTo(first);
            recipes.getLast().followOn(cluster, standby);
            standby.restart();
            standby.awaitStreaming(LIMIT);
            assertThat(recipes.getFirst().outputOn(cluster, standby)).contains("BEGIN CERTIFICATE").isNotEqualTo(first);
        }
    }

    private static String problemOf(Node node, String row) {
        return String.join("",
                node.sql("select problem from pg_replica.check() where not ok and setting = '" + row + "'").column(0));
    }

    @Test
    @Guards({P11, P12})
    void commitsGoOnAfterAFailoverAlthoughAReloadTurnedSslOff() {
        try (var cluster = Cluster.of(3).syncMode("quorum").start()) {
            var first = cluster.awaitWhole().awaitPrimary();
            for (var node : cluster.nodes()) {
                long mark = node.logMark();
                node.sql("alter system set ssl = off");
                node.sql("select pg_reload_conf()");
                node.awaitLog("pg_replica sets ssl = 'on'", mark, LIMIT);
            }
            first.kill();

            var second = cluster.awaitPrimaryOtherThan(first);
            second.sql("create table written ()");
            assertThat(second.sql("select ssl from pg_stat_replication join pg_stat_ssl using (pid)").column(0))
                    .containsExactly("t");
        }
    }

    @Test
    @Guards(P12)
    void foundRefusesWhereTheDefaultCannotWork() throws IOException {
        try (var cluster = JoinTest.ordinaryServers(3)) {
            var node = cluster.nodes().getFirst();
            node.start().awaitAccepting(LIMIT);
            var found = "found('" + listOf(cluster.nodes()) + "', replication_user => 'nodes')";
            var config = Files.readString(node.files().config());
            var rules = Files.readString(node.files().hba());

            var edwards = certificate(node, "edwards.pem", "ed25519");
            append(node, List.of("ssl_cert_file = '" + edwards + "'", "ssl_key_file = '" + edwards + "'"));
            assertThatThrownBy(() -> install(node, found)).hasMessageContainingAll("Ed25519", WAY_ON);
            Files.writeString(node.files().config(), config);

            Files.writeString(node.files().hba(), "host replication,postgres nodes 192.0.2.0/24 trust\n" + rules);
            assertThatThrownBy(() -> install(node, found)).hasMessageContainingAll("line 1 of pg_hba.conf", WAY_ON);
            Files.writeString(node.files().hba(), rules);

            append(node, List.of("ssl = off"));
            assertThatThrownBy(() -> install(node, found)).hasMessageContainingAll("ssl is set to off", WAY_ON);
            append(node, List.of("pg_replica.conninfo_options = '" + OPTIONS + "'"));
            assertThatThrownBy(() -> install(node, found)).hasMessageContainingAll("ssl is set to off", WAY_ON);
            assertThat(directoryOf(node)).doesNotExist();

            append(node, List.of(WAY_ON));
            assertThat(install(node, found)).contains(IN_CLEAR, "    host replication");
        }
    }

    /** All that the nodes send each other passes the links. The run with sslmode=disable is the control. */
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    @Guards(P12)
    void aCaptureShowsNothingOfAFailoverARewindACloneAndAJoin(boolean byDefault) throws IOException {
        var builder = Cluster.of(3).set("pg_replica.zone", ZONE);
        if (!byDefault) builder.set("pg_replica.conninfo_options", "sslmode=disable");
        try (var cluster = builder.create();
                var links = new Links(cluster);
                var outside = JoinTest.ordinaryServers(1)) {
            links.between();
            var capture = links.capture(ROW, PASSWORD, VERIFIER, ZONE, OF_A_REWIND, OF_A_CLONE, OF_A_JOIN);
            cluster.startAll();
            cluster.awaitWhole().prepareLedger();
            var first = cluster.awaitPrimary();
            first.sql("create table planted as select '" + ROW + "'::text as line");
            first.sql("postgres", "call pg_replica.set('archive_command', 'true " + PASSWORD + "')", LIMIT);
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

            join(outside.nodes().getFirst(), second, byDefault);
            var ofJoin = capture.take();

            assertThat(List.of(ofClone.bytes(), ofJoin.bytes())).as("the copies have passed the links")
                    .allMatch(bytes -> bytes > 10_000_000);
            if (byDefault) {
                assertThat(List.of(untilFailover.words(), ofRewind.words(), ofClone.words(), ofJoin.words()))
                        .containsOnly(Set.of());
            } else {
                assertThat(untilFailover.words()).contains(ROW);
                assertThat(ofRewind.words()).contains(ROW, OF_A_REWIND);
                assertThat(ofClone.words()).contains(ROW, PASSWORD, VERIFIER, OF_A_CLONE);
                assertThat(ofJoin.words()).contains(ROW, PASSWORD, VERIFIER, OF_A_JOIN);
            }
        }
    }

    private static void join(Node added, Node primary, boolean byDefault) throws IOException {
        append(added, List.of("pg_replica.passfile = '" + primary.files().passfile() + "'", byDefault ? "" : WAY_ON));
        added.start().awaitAccepting(LIMIT);
        var entry = added.spec().listed().replace("n1=", "n4=");
        install(added, "join('%s, %s', secret_file => '%s', node_name => 'n4', discard => true)"
                .formatted(primary.sql("show pg_replica.nodes").single(), entry, primary.files().secret()));
        added.restart();
        Await.condition("the fourth node streams", Cluster.WHOLE_LIMIT, () -> primary
                .sql("select state from pg_replica.members() where node = 'n4'").column(0).contains("streaming"),
                added::describe);
    }

    /** The manual's commands that show the encryption. */
    public static Recipe check() throws IOException {
        return Recipe.in(PAGE, "Encryption").getFirst();
    }

    /** Makes one file with a certificate and its key. */
    private static String certificate(Node node, String name, String algorithm) {
        var file = node.files().home().resolve(name).toString();
        Exec.run(
                Account.forServers().command(List.of("openssl", "req", "-x509", "-newkey", algorithm, "-nodes", "-subj",
                        "/CN=" + name, "-keyout", file, "-out", file)));
        return file;
    }

    private static void awaitServed(Node node, String certificate) {
        var options = "sslmode=verify-ca sslrootcert=" + certificate;
        Await.condition(node + " shows " + certificate, LIMIT, () -> logIn(node, node, options).equals("in"),
                () -> logIn(node, node, options));
        assertThat(node.sql("show ssl_cert_file").single()).isEqualTo(certificate);
    }

    public static void append(Node node, List<String> settings) throws IOException {
        Files.write(node.files().config(), settings, StandardOpenOption.APPEND);
    }

    /** The check prints a row for each of the two other nodes. */
    private static void awaitEncrypted(Cluster cluster, Node node) throws IOException {
        var check = check();
        Await.condition("all connections of " + node + " are encrypted", LIMIT,
                () -> check.outputOn(cluster, node).lines().filter(line -> line.matches(".*\\| TLSv1.3 +\\| t"))
                        .count() == 2,
                () -> check.outputOn(cluster, node) + node.describe());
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
                "DATA.pg_replica/state/", directoryOf(node).resolve("state"), "DATA.pg_replica/state/tls.pem",
                directoryOf(node).resolve("state/tls.pem"));
        for (var file : printed.entrySet()) {
            var mode = table.replaceAll("(?s).*?`" + file.getKey() + "` \\((0\\d00)\\).*", "$1");
            assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(file.getValue())))
                    .as(file.getKey()).isEqualTo(Map.of("0700", "rwx------", "0600", "rw-------").get(mode));
        }
    }

    /** The stranger has a certificate and the nodes' role. It asks for a password, and then it admits anybody. */
    private static void isRefused(Node node, Node stranger) throws IOException {
        assertThat(logIn(node, node, OPTIONS)).as("a server with the secret").isEqualTo("in");
        assertThat(logIn(node, stranger, OPTIONS)).contains("password authentication failed");

        Files.writeString(stranger.files().hba(), "local all all trust\nhostssl all all all trust\n");
        SecretTest.reload(stranger);
        Await.condition("TLS alone does not tell the stranger from a node", LIMIT,
                () -> logIn(node, stranger, "sslmode=require").equals("in"), stranger::describe);
        assertThat(logIn(node, stranger, OPTIONS)).contains("channel binding required");
    }

    private static String logIn(Node from, Node to, String options) {
        var conninfo = "%s host=%s port=%d dbname=postgres user=%s passfile=%s".formatted(options, to.spec().host(),
                to.spec().port(), from.sql("show pg_replica.replication_user").single(),
                from.sql("show pg_replica.passfile").single());
        return Exec.attempt(from.command("psql", "-XwAtc", "select 'in'", conninfo),
                Map.of("HOME", from.files().home().toString()), "").output().strip();
    }
}
