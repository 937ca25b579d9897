package pgreplica.clustertests.security;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.install.JoinTest.install;
import static pgreplica.clustertests.install.JoinTest.listOf;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.install.JoinTest;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/**
 * found() writes a hostssl rule, and the operator has chosen sslmode=prefer. So libpq repeats a refused login without
 * TLS, and is then refused for a second reason.
 */
@Tag("cluster")
@Tag("turn")
class DefaultTlsTest {
    private static final String RULE = "hostssl replication,postgres node_replicator ";

    private String join;

    @Test
    @Guards(P11)
    void standbysThatWaitForAPrimaryPassEachOthersTrialLogins() throws IOException {
        try (var cluster = JoinTest.ordinaryServers(3)) {
            var primary = found(cluster);
            var standbys = cluster.others(primary);
            primary.sql("select pg_replica.pause()");
            cluster.killAll();
            var marks = standbys.stream().map(Node::logMark).toList();
            standbys.forEach(Node::start);
            for (int i = 0; i < marks.size(); i++)
                standbys.get(i).awaitLog("no encryption", marks.get(i), LIMIT);
            Await.condition("a leader is elected", LIMIT, () -> standbys.getFirst()
                    .sql("select coalesce(leader, '') <> '' from pg_replica.status()").single().equals("t"),
                    cluster::describe);
            standbys.getFirst().sql("postgres", "select pg_replica.resume()", LIMIT);

            cluster.awaitPrimaryOtherThan(primary).sql("create table written ()");
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void aTlsErrorOfTheClientIsNotBlamedOnTheRules() throws IOException {
        try (var cluster = JoinTest.ordinaryServers(3)) {
            var primary = found(cluster);
            Files.writeString(cluster.blueprint().home().resolve("server.pem.none"), "no certificate\n");
            assertThat(
                    primary.sql("select problem from pg_replica.check() where setting = 'connection to n2'").single())
                    .contains("certificate file").doesNotContain("admit it");
        }
    }

    @Test
    @Guards(P11)
    void aFailoverWorksAfterAChangeOfTheSecret() throws IOException {
        try (var cluster = JoinTest.ordinaryServers(3)) {
            var primary = found(cluster);
            var verifier = "select rolpassword from pg_authid where rolname = 'node_replicator'";
            var before = primary.sql(verifier).single();
            for (var node : cluster.nodes()) {
                Files.copy(secret(node, ""), secret(node, ".former"), StandardCopyOption.COPY_ATTRIBUTES);
                Files.writeString(secret(node, ""), "the new secret of this cluster\n");
                SecretTest.reload(node);
            }
            for (var node : cluster.nodes()) {
                Files.delete(secret(node, ".former"));
                SecretTest.reload(node);
            }
            Await.condition("all nodes have the new password", LIMIT,
                    () -> cluster.nodes().stream().noneMatch(node -> node.sql(verifier).single().equals(before)),
                    cluster::describe);
            primary.kill();

            cluster.awaitPrimaryOtherThan(primary).sql("create table written ()");
        }
    }

    @Test
    @Guards(P12)
    void anAddedNodeAdmitsNoMoreThanTheCluster() throws IOException {
        try (var cluster = JoinTest.ordinaryServers(5)) {
            found(cluster);
            var narrow = RULE + "127.0.0.0/8 scram-sha-256";
            for (var node : cluster.nodes().subList(0, 3)) {
                var hba = node.files().hba();
                Files.writeString(hba, Files.readString(hba).replace(RULE + "all scram-sha-256", narrow));
            }

            var added = cluster.node("n4");
            assertThat(add(cluster, added)).containsSubsequence(narrow, "    ssl\n");
            assertThat(rulesOfNodes(added)).containsExactly(narrow);

            // Nobody could log in to a server without TLS by the cluster's rule.
            var plain = cluster.node("n5");
            plain.sql("alter system set ssl = off");
            var answer = add(cluster, plain);
            assertThat(rulesOfNodes(plain).getFirst()).startsWith("host ").isSubstringOf(answer);
        }
    }

    private String add(Cluster cluster, Node node) {
        var list = listOf(cluster.nodes().subList(0, 3));
        return install(node, join.replace(list, list + ", " + node.spec().listed()));
    }

    private static List<String> rulesOfNodes(Node node) throws IOException {
        return Files.readAllLines(node.files().hba()).stream().filter(line -> line.contains("node_repl")).toList();
    }

    private static Path secret(Node node, String suffix) {
        return Path.of(node.files().data() + ".pg_replica", "secret" + suffix);
    }

    /** Makes a cluster with sync_mode = quorum of the first three servers, and returns its primary. */
    private Node found(Cluster cluster) throws IOException {
        var pem = cluster.blueprint().home().resolve("server.pem");
        Exec.run(List.of("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=nodes", "-keyout",
                pem.toString(), "-out", pem.toString()));
        Account.forServers().own(pem);
        var founding = cluster.nodes().subList(0, 3);
        for (var node : cluster.nodes()) {
            Files.writeString(node.files().hba(), "local all all trust\n");
            // Without sslcert, libpq looks in $HOME, which the servers' user may not read.
            var settings = "pg_replica.conninfo_options = 'sslmode=prefer sslcert=" + pem + ".none'\n"
                    + "pg_replica.sync_mode = quorum\n";
            if (founding.contains(node))
                settings += "ssl = on\nssl_cert_file = '%1$s'\nssl_key_file = '%1$s'\n".formatted(pem);
            Files.writeString(node.files().config(), settings, StandardOpenOption.APPEND);
        }
        cluster.startAll();
        cluster.awaitWhole();
        join = JoinTest.joinIn(install(founding.getFirst(), "found('" + listOf(founding) + "')")) + ")";
        for (var node : founding.subList(1, 3)) install(node, join);
        founding.reversed().forEach(Node::restart);
        JoinTest.awaitStates(cluster, "n1 streaming, n2 streaming, n3 streaming");
        var primary = founding.getFirst();
        Await.condition("commits wait for one of two standbys", LIMIT,
                () -> primary.isWritable() && primary.sql("select count(*) from pg_stat_replication"
                        + " where sync_state = 'quorum'").single().equals("2"),
                cluster::describe);
        primary.sql("create table confirmed ()");
        return primary;
    }
}
