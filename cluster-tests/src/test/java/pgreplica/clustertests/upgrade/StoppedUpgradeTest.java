package pgreplica.clustertests.upgrade;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Launch;
import pgreplica.harness.Node;
import pgreplica.harness.run.ServerCopy;

/**
 * What each former release has stored opens whole: its cluster is stopped, and started with today's library, by the
 * commands of docs/upgrades.md. Each variable names the directory build/ of a release.
 */
@Tag("cluster")
@Tag("long")
class StoppedUpgradeTest {
    private static final String HISTORY = "select at, term, node, timeline, fork_lsn, reason from pg_replica.history()";
    private static final String MODE = "select sync_mode from pg_replica.status()";
    private static final String GRANTS = """
            create role watcher; create role operator;
            grant execute on function pg_replica.members to watcher;
            grant execute on all functions in schema pg_replica to operator;
            revoke execute on function pg_replica.rules from pg_monitor""";
    private static final String RIGHTS = """
            select concat_ws(' ', who, proname) from pg_proc, unnest('{watcher,operator,pg_monitor}'::name[]) who
            where pronamespace = 'pg_replica'::regnamespace and has_function_privilege(who, oid, 'execute')""";
    private static final String SHARED_RULE = "host all watcher 127.0.0.1/32 reject";

    @ParameterizedTest
    @ValueSource(strings = {"PGREPLICA_1_0_0", "PGREPLICA_1_1_0", "PGREPLICA_1_2_0", "PGREPLICA_1_3_0",
            "PGREPLICA_1_4_0", "PGREPLICA_1_5_0", "PGREPLICA_1_6_0", "PGREPLICA_1_7_0", "PGREPLICA_1_8_0",
            "PGREPLICA_FORMER"})
    @Guards({P3, P11})
    void aStoppedClusterStartsWithAllThatItHad(String variable) throws IOException {
        var former = FormerReleaseTest.buildNamedBy(variable);
        var steps = Recipe.in("upgrades.md", "Upgrade with all nodes stopped");
        try (var cluster = Cluster.of(3).configInside().untraced().create()) {
            cluster.install(former);
            cluster.nodes().forEach(node -> node.launchedBy(byPgCtl(node)));
            cluster.startAll();
            cluster.awaitWhole().prepareLedger();
            var founder = cluster.awaitPrimary();
            var release = founder.sql("select version from pg_replica.status()").single();
            assertThat(installedVersion(founder)).isEqualTo(release);
            founder.sql(GRANTS);
            boolean sharesSettings = founder.sql("select to_regproc('pg_replica.set') is not null").single()
                    .equals("t");
            if (sharesSettings) {
                founder.sql("postgres", "call pg_replica.set('work_mem', '9MB')", LIMIT);
                founder.sql("postgres", "call pg_replica.set('work_mem', '11MB', 'n3')", LIMIT);
                founder.sql("postgres", "call pg_replica.set('pg_hba.conf', '" + SHARED_RULE + "')", LIMIT);
            }

            var writer = cluster.startWriter().awaitRows(50);
            founder.sql("postgres", "select pg_replica.failover()", LIMIT);
            var primary = cluster.awaitPrimaryOtherThan(founder);
            cluster.awaitWhole();
            writer.awaitRows(50).stop();
            var history = primary.sql(HISTORY).values();
            assertThat(history).hasSizeGreaterThan(1);
            var rights = primary.sql(RIGHTS).column(0);
            var identity = identity(primary);

            steps.get(0).followOn(cluster, primary);
            for (var standby : cluster.others(primary)) steps.get(1).followOn(cluster, standby);
            steps.get(1).followOn(cluster, primary);
            cluster.install(ServerCopy.builtFor(primary.version()).orElseThrow());
            for (var node : cluster.nodes()) steps.get(2).followOn(cluster, node);
            steps.get(3).followOn(cluster, primary);

            assertThat(cluster.awaitWhole().awaitPrimary()).isEqualTo(primary);
            assertThat(installedVersion(primary))
                    .isEqualTo(primary.sql("select version from pg_replica.status()").single());
            assertThat(identity(primary)).isEqualTo(identity);
            assertThat(writer.acknowledgedButMissingFrom(primary)).isEmpty();
            for (var node : cluster.nodes()) assertThat(node.sql(HISTORY).values()).containsAll(history);
            assertThat(primary.sql(RIGHTS).column(0)).containsAll(rights)
                    .doesNotContain("pg_monitor rules", "watcher failover", "watcher promote_cluster");
            if (sharesSettings) findsSharedSettings(cluster, primary);

            // The cluster is no longer paused, and still fails over.
            Checks.allNodesIdentical(cluster);
            for (var node : cluster.nodes()) {
                Await.condition("check() finds nothing on " + node, LIMIT, () -> problems(node).isEmpty(),
                        () -> problems(node).toString());
            }
            primary.kill();
            assertThat(writer.acknowledgedButMissingFrom(cluster.awaitPrimaryOtherThan(primary))).isEmpty();
        }
    }

    /** Release 1.8.0 was the last one that could talk in clear, and its default was asynchronous. */
    @Test
    @Guards({P11, P12})
    void filesThatAskForClearTextAndNameNoModeGiveAnEncryptedSynchronousCluster() {
        var former = FormerReleaseTest.buildNamedBy("PGREPLICA_1_8_0");
        try (var cluster = Cluster.of(3).set("ssl", "off").set("pg_replica.raft_tls", "off").untraced().build(former)
                .start()) {
            var first = cluster.awaitPrimary();
            first.sql("create extension if not exists pg_replica");
            assertThat(first.sql(MODE).single()).isEqualTo("off");
            cluster.others(first).forEach(Node::stop);
            first.stop();
            cluster.install(ServerCopy.builtFor(first.version()).orElseThrow());
            cluster.startAll();

            var primary = cluster.awaitWhole().awaitPrimary();
            primary.sql("select pg_reload_conf()");
            assertThat(primary.sql(MODE).single()).isEqualTo("quorum");
            assertThat(primary.sql("select ssl from pg_stat_replication join pg_stat_ssl using (pid)").column(0))
                    .containsExactly("t", "t");
            assertThat(primary.log()).contains("raft_tls = 'off' has no effect", "pg_replica sets ssl = 'on'");
        }
    }

    /** A further set() would remove the lines from the nodes' files if the rows were lost. */
    private static void findsSharedSettings(Cluster cluster, Node primary) {
        primary.sql("postgres", "call pg_replica.set('jit', 'off')", LIMIT);
        assertThat(
                primary.sql("select concat_ws(' ', name, nullif(node, ''), value) from pg_replica.settings").column(0))
                .containsExactlyInAnyOrder("jit off", "work_mem 9MB", "work_mem n3 11MB", "pg_hba.conf " + SHARED_RULE);
        for (var node : cluster.nodes()) {
            assertThat(node.sql("show work_mem").single()).isEqualTo(node.name().equals("n3") ? "11MB" : "9MB");
            assertThat(node.sql("select auth_method from pg_hba_file_rules where user_name = '{watcher}'").column(0))
                    .containsExactly("reject");
        }
    }

    private static Launch byPgCtl(Node node) {
        return Launch.inside(_ -> List.of(node.program("pg_ctl"), "start", "-w", "-D", node.files().data().toString(),
                "-l", node.files().log().toString()));
    }

    private static String installedVersion(Node node) {
        return node.sql("select extversion from pg_extension where extname = 'pg_replica'").single();
    }

    private static List<List<String>> identity(Node node) {
        return node.sql("select cluster_id, system_identifier from pg_replica.status()").values();
    }

    private static List<List<String>> problems(Node node) {
        return node.sql("select setting, problem from pg_replica.check() where not ok").values();
    }
}
