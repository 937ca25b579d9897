package pgreplica.clustertests.security;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.List;
import java.util.function.Function;
import java.util.stream.Stream;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Links;
import pgreplica.clustertests.upgrade.FormerReleaseTest;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.Launch;
import pgreplica.harness.Node;
import pgreplica.harness.run.ServerCopy;

/** pg_replica.raft_tls encrypts what it can, says what it cannot, and never costs a vote. */
@Tag("cluster")
class RaftTlsTest {
    static final String TLS = "TLSv1.3 true";
    private static final String CLEAR = "not encrypted false";

    /**
     * A round trip takes a quarter of the election timeout, so a pause for a new connection would cause an election.
     */
    @Test
    @Guards({P11, P12})
    void itIsTurnedOnAndOffUnderWritesWithoutAnElection() {
        try (var cluster = logging().set("pg_replica.election_timeout", "2s").create();
                var links = new Links(cluster)) {
            links.between();
            links.lengthenForRaft(Duration.ofMillis(250));
            cluster.startAll();
            cluster.awaitWhole().prepareLedger();
            var primary = cluster.awaitPrimary();
            var writer = cluster.startWriter().awaitRows(20);
            awaitSpoken(cluster, 1);
            var term = termOf(primary);
            assertThat(primary.sql("select from pg_replica.check() where setting ilike '%raft_tls'"
                    + " or setting like 'Raft connection%'").values()).as("while it is off").isEmpty();

            long mark = primary.logMark();
            cluster.nodes().forEach(node -> set(node, "on"));
            awaitSpoken(cluster, 2);
            writer.awaitRows(20);
            cluster.nodes().forEach(node -> set(node, "off"));
            awaitSpoken(cluster, 1);
            writer.awaitRows(20).stop();

            assertThat(termOf(primary)).as(cluster::describe).isEqualTo(term);
            assertThat(primary.logSince(mark)).doesNotContain("cannot talk");
            assertThat(writer.failures()).isEmpty();
        }
    }

    /** One node has the setting off, and then a crypto policy without TLS 1.3. The cluster needs its vote. */
    @Test
    @Guards({P11, P12})
    void aNodeWithoutTlsKeepsItsVoteAndIsReported() throws IOException {
        try (var cluster = Cluster.of(3).set("pg_replica.raft_tls", "on").start()) {
            var primary = cluster.awaitPrimary();
            var other = cluster.others(primary).getFirst();
            var odd = cluster.others(primary).getLast();
            awaitRows(cluster, primary, _ -> TLS);
            set(odd, "off");
            awaitRows(cluster, primary, node -> node.equals(odd) ? CLEAR : TLS);
            set(odd, "on");
            awaitRows(cluster, primary, _ -> TLS);

            var policy = Files.writeString(cluster.blueprint().home().resolve("openssl.cnf"), """
                    openssl_conf = all
                    [all]
                    ssl_conf = ssl
                    [ssl]
                    system_default = policy
                    [policy]
                    Protocol = -TLSv1.3
                    """);
            odd.launchedBy(Launch.inside(
                    server -> Stream.concat(Stream.of("env", "OPENSSL_CONF=" + policy), server.stream()).toList()))
                    .restart();
            cluster.awaitWhole();
            awaitRows(cluster, other, node -> node.equals(odd) ? CLEAR : TLS);
            awaitRows(cluster, odd, _ -> CLEAR);
            assertThat(odd.sql("select problem from pg_replica.check() where setting = 'pg_replica.raft_tls'").single())
                    .startsWith("TLS failed: ");
            assertThat(odd.log()).contains("cannot encrypt Raft traffic on this node");

            primary.kill();
            cluster.awaitPrimaryOtherThan(primary).sql("create table written ()");
        }
    }

    @Test
    @Guards({P11, P12})
    @Tag("turn")
    void itHoldsThroughANewSecretASwitchoverAndAClone() throws IOException {
        try (var cluster = logging().start()) {
            var first = cluster.awaitPrimary();
            var writer = cluster.startWriter().awaitRows(20);
            var term = termOf(first);
            first.sql("postgres", "call pg_replica.set('pg_replica.raft_tls', 'on')", LIMIT);
            for (var node : cluster.nodes()) awaitRows(cluster, node, _ -> TLS);
            var marks = cluster.nodes().stream().map(Node::logMark).toList();

            for (var node : cluster.nodes()) {
                var secret = node.files().secret();
                Files.copy(secret, secret.resolveSibling("secret.former"), StandardCopyOption.COPY_ATTRIBUTES);
                Files.writeString(secret, "the new secret of this cluster\n");
                SecretTest.reload(node);
            }
            for (var node : cluster.nodes()) {
                long mark = node.logMark();
                Files.delete(node.files().secret().resolveSibling("secret.former"));
                SecretTest.reload(node);
                node.awaitLog("speaks version 2", mark, LIMIT);
                awaitRows(cluster, node, _ -> TLS);
            }
            assertThat(termOf(first)).isEqualTo(term);

            // The last voter hands over on the connections that it has from the node worker.
            var second = cluster.others(first).getFirst();
            Checks.switchOver(first, second);
            assertThat(cluster.awaitPrimaryOtherThan(first)).isEqualTo(second);
            cluster.awaitWhole();
            // The voter child has connections of its own.
            assertThat(Checks.logOfRenewal(cluster, second, first))
                    .containsSubsequence("speaks version 2", "has prepared the data directory");
            writer.awaitRows(20).stop();

            assertThat(writer.acknowledgedButMissingFrom(second)).isEmpty();
            for (var node : cluster.nodes()) {
                assertThat(node.logSince(marks.get(cluster.nodes().indexOf(node)))).as(node.name())
                        .doesNotContain("speaks version 1", "TLS failed");
            }
        }
    }

    @Test
    @Guards({P11, P12})
    @Tag("long")
    void anEncryptedClusterOfTheFormerReleaseIsUpgradedAndFailsOverMeanwhile() {
        var former = FormerReleaseTest.buildNamedBy("PGREPLICA_FORMER");
        try (var cluster = logging().set("pg_replica.raft_tls", "on").syncMode("quorum").untraced().create()) {
            cluster.install(former);
            cluster.startAll();
            cluster.awaitWhole().prepareLedger();
            var old = cluster.awaitPrimary();
            var writer = cluster.startWriter().awaitRows(20);
            cluster.install(ServerCopy.builtFor(old.version()).orElseThrow());
            cluster.others(old).getFirst().restart();
            cluster.awaitWhole();
            assertThat(old.sql("select count(distinct version) from pg_replica.members()").single()).isEqualTo("2");
            for (var node : cluster.nodes()) awaitRows(cluster, node, _ -> TLS);

            // One node of each release is left to elect.
            writer.awaitRowAfter(old.kill(), _ -> true, Cluster.PRIMARY_LIMIT);
            old.start();
            cluster.awaitWhole();
            cluster.others(old).getLast().restart();
            var last = cluster.awaitWhole().awaitPrimary();
            writer.awaitRows(20).stop();

            assertThat(writer.acknowledgedButMissingFrom(last)).isEmpty();
            assertThat(last.sql("select count(distinct version) from pg_replica.members()").single()).isEqualTo("1");
            for (var node : cluster.nodes()) {
                awaitRows(cluster, node, _ -> TLS);
                assertThat(node.log()).as(node.name()).doesNotContain("speaks version 1");
            }
        }
    }

    private static ClusterBuilder logging() {
        return Cluster.of(3).set("log_min_messages", "debug1").set("pg_replica.raft_tls", "off");
    }

    private static void set(Node node, String value) {
        node.sql("alter system set pg_replica.raft_tls = " + value);
        SecretTest.reload(node);
    }

    private static String termOf(Node node) {
        return node.sql("select term from pg_replica.status()").single();
    }

    /** Waits until the last connection that each node has dialled to each other one has this version. */
    private static void awaitSpoken(Cluster cluster, int version) {
        for (var node : cluster.nodes()) {
            for (var other : cluster.others(node)) {
                var end = " of the protocol with node \"" + other + "\"";
                Await.condition(node + " speaks version " + version + " with " + other, LIMIT,
                        () -> node.log().lines().filter(line -> line.endsWith(end)).reduce("", (_, last) -> last)
                                .endsWith(version + end),
                        node::describe);
            }
        }
    }

    /** Waits until check() on a node has this value and verdict for its Raft connection to each of the others. */
    static void awaitRows(Cluster cluster, Node node, Function<Node, String> expected) {
        List<String> rows = cluster.otherVoters(node).stream()
                .map(other -> "Raft connection to " + other + " " + expected.apply(other)).toList();
        var question = "select setting || ' ' || value || ' ' || ok from pg_replica.check()"
                + " where setting like 'Raft connection%' order by 1";
        Await.condition(node + " has " + rows, LIMIT, () -> node.sql(question).column(0).equals(rows),
                () -> node.sql(question).column(0) + "\n" + node.describe());
    }
}
