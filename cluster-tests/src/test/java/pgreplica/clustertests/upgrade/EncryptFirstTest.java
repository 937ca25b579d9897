package pgreplica.clustertests.upgrade;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.security.EncryptionTest.append;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Layout;
import pgreplica.harness.Node;
import pgreplica.harness.run.ServerCopy;

/** The one step before a rolling upgrade from a cluster of release 1.8.0 that runs in clear. */
@Tag("cluster")
@Tag("long")
public class EncryptFirstTest {
    private static final String HOME = "/var/lib/postgresql";
    private static final String RESTART = "select pg_replica.restart(all_servers => true)";
    private static final String STEP = "encrypt first";

    @Test
    @Guards({P11, P12})
    void theUpgradeStopsUntilTheStepIsDone() throws IOException {
        var former = FormerReleaseTest.buildNamedBy("PGREPLICA_FORMER");
        try (var cluster = Cluster.of(3).layout(Layout.WITNESS).untraced().build(former).start()) {
            var primary = cluster.awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            var witness = cluster.voters().getLast();
            var present = ServerCopy.builtFor(primary.version()).orElseThrow();
            primary.sql("create extension if not exists pg_replica");
            var writer = cluster.startWriter().awaitRows(20);
            var term = primary.sql("select term from pg_replica.status()").single();

            cluster.install(present);
            assertThatThrownBy(() -> primary.sql(RESTART)).hasMessageContainingAll("without encryption", STEP);
            standby.stop();
            isRefused(standby, "runs without encryption");
            cluster.install(former);
            standby.start().awaitStreaming(LIMIT);

            // Half of the step. The installed library judges the value of set(), too.
            cluster.install(present);
            primary.sql("postgres", "call pg_replica.set('pg_replica.raft_tls', 'on')", LIMIT);
            turnRaftTlsOn(witness);
            standby.stop();
            isRefused(standby, "offers no TLS");
            writer.awaitRows(20);
            assertThat(primary.sql("select term from pg_replica.status()").single()).isEqualTo(term);
            assertThat(primary.log()).doesNotContain("install a newer release");

            turnSslOn(cluster, primary);
            standby.start().awaitStreaming(LIMIT);
            Await.condition("restart() would work", LIMIT, () -> primary
                    .sql("select from pg_replica.check() where setting = 'next start' and not ok").values().isEmpty(),
                    primary::describe);
            primary.sql("postgres", RESTART, Cluster.PRIMARY_LIMIT.multipliedBy(2));
            cluster.awaitPrimaryOtherThan(primary);
            cluster.awaitWhole();
            writer.awaitRows(20).stop();
            assertThat(standby.sql("select count(distinct version) from pg_replica.members()").single()).isEqualTo("1");
            assertThat(writer.acknowledgedButMissingFrom(standby)).isEmpty();
        }
    }

    @Test
    @Guards({P11, P12})
    void aStoppedClusterThatAskedForClearTextNeedsNoStep() {
        var former = FormerReleaseTest.buildNamedBy("PGREPLICA_FORMER");
        try (var cluster = Cluster.of(3).set("ssl", "off").set("pg_replica.raft_tls", "off").untraced().build(former)
                .start()) {
            var first = cluster.awaitPrimary();
            cluster.others(first).forEach(Node::stop);
            first.stop();
            cluster.install(ServerCopy.builtFor(first.version()).orElseThrow());
            cluster.startAll();

            var primary = cluster.awaitWhole().awaitPrimary();
            primary.sql("select pg_reload_conf()");
            assertThat(primary.sql("select ssl from pg_stat_replication join pg_stat_ssl using (pid)").column(0))
                    .containsExactly("t", "t");
            assertThat(primary.log()).contains("raft_tls = 'off' has no effect", "pg_replica sets ssl = 'on'");
        }
    }

    /** Starts a stopped node, which has to end and to name the step. */
    public static void isRefused(Node node, String why) {
        long mark = node.logMark();
        node.start().awaitLog("cannot start beside this cluster", mark, LIMIT);
        assertThat(node.logSince(mark)).contains(why, STEP);
        Await.condition(node + " has ended", LIMIT, () -> node.postmaster().isEmpty(), node::describe);
    }

    /** Does the step, as printed, on a cluster that runs. */
    public static void encrypt(Cluster cluster) throws IOException {
        for (var node : cluster.nodes()) turnSslOn(cluster, node);
        for (var node : cluster.voters()) turnRaftTlsOn(node);
    }

    /** Gives the server the certificate node.crt in its home directory. */
    public static void turnSslOn(Cluster cluster, Node node) throws IOException {
        var home = node.files().home().toString();
        block(0).with(HOME, home).followOn(cluster, node);
        set(node, block(1).with(HOME, home), "ssl_key_file", home + "/node.key");
    }

    private static void turnRaftTlsOn(Node node) throws IOException {
        set(node, block(2), "pg_replica.raft_tls", "on");
    }

    private static void set(Node node, Recipe lines, String name, String value) throws IOException {
        List<String> settings = lines.steps().stream().map(Recipe.Step::command).toList();
        append(node, settings);
        node.sql("select pg_reload_conf()");
        Await.condition(node + " has " + name, LIMIT, () -> node.sql("show " + name).single().equals(value),
                node::describe);
    }

    private static Recipe block(int number) throws IOException {
        return Recipe.in("upgrades.md", "Encrypt first").get(number);
    }
}
