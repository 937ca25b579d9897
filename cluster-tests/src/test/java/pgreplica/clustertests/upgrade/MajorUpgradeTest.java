package pgreplica.clustertests.upgrade;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P7;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.clients.Tokens;
import pgreplica.clustertests.security.PrivilegesTest;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Habits;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/** pg_upgrade to the same version, because servers of two Debians do not see each other's programs. */
@Tag("cluster")
class MajorUpgradeTest {
    @Test
    @Guards({P7, P11})
    @Tag("long")
    void aClusterIsFoundedFromUpgradedData() throws IOException {
        try (var cluster = Cluster.of(3).set("archive_mode", "on").set("archive_command", intoArchive("archive"))
                .create()) {
            for (var archive : List.of("archive", "another")) {
                Account.forServers().own(Files.createDirectory(cluster.blueprint().home().resolve(archive)));
            }
            cluster.startAll();
            cluster.awaitWhole().prepareLedger();
            var primary = cluster.awaitWhole().awaitPrimary();
            var writer = cluster.startWriter().awaitRows(100).stop();
            var system = systemIdentifier(primary);
            var token = Tokens.committedOn(primary);
            for (var standby : cluster.others(primary)) standby.stop();
            primary.stop();

            var old = primary.files().home().resolve("old");
            Files.move(primary.files().data(), old);
            primary.wipeData();
            upgrade(cluster, primary, old);
            for (var node : cluster.nodes()) node.wipeState();
            for (var other : cluster.others(primary)) other.wipeData();
            for (var node : cluster.nodes()) node.reconfigure(Map.of("archive_command", intoArchive("another")));
            cluster.startAll();

            assertThat(cluster.awaitWhole().awaitPrimary()).isEqualTo(primary);
            assertThat(systemIdentifier(primary)).isNotEqualTo(system);
            assertThat(Tokens.ask(primary, token)).as("from before the upgrade").isEqualTo(Tokens.CANNOT_BE_KNOWN);
            assertThat(writer.acknowledgedButMissingFrom(primary)).isEmpty();
            assertThat(primary.sql("select string_agg(problem, '; ') from pg_replica.check() where not ok").single())
                    .isNull();
            PrivilegesTest.asInstalled(primary);
            var segment = primary.sql("select pg_walfile_name(pg_switch_wal())").single();
            Await.condition(segment + " is archived", Cluster.PRIMARY_LIMIT, () -> primary
                    .sql("select coalesce(last_archived_wal, '') >= '" + segment + "' from pg_stat_archiver").single()
                    .equals("t"), primary::describe);
            primary.sql("select pg_replica.failover()");
            cluster.awaitPrimaryOtherThan(primary);
            cluster.awaitWhole();
            Checks.allNodesIdentical(cluster);
        }
    }

    @Test
    @Guards(P11)
    @Tag("long")
    void aWitnessHasTheExtensionAfterTheUpgrade() throws IOException {
        try (var cluster = Cluster.of(3).create()) {
            var standby = cluster.node("n2");
            var witness = cluster.node("n3");
            witness.reconfigure(Map.of("pg_replica.witness", "on"));
            cluster.startAll();
            cluster.prepareLedger();
            var primary = cluster.awaitPrimary();
            standby.awaitStreaming(LIMIT);
            var writer = cluster.startWriter().awaitRows(100).stop();
            List.of(standby, witness, primary).forEach(Node::stop);

            var old = primary.files().home().resolve("old");
            Files.move(primary.files().data(), old);
            cluster.nodes().forEach(Node::wipeData);
            upgrade(cluster, primary, old);
            var create = Recipe.blocksIn("upgrades.md", "Major upgrades by hand").get(1).getFirst()
                    .replace("/new/bin/postgres", witness.program("postgres"))
                    .replace("/new/data", witness.files().data().toString());
            var asServer = Account.forServers().command(Habits.in(witness.files().home(), List.of("sh", "-c", create)));
            Exec.run(cluster.blueprint().install().inItsSystem(asServer), Map.of(), "");
            cluster.nodes().forEach(Node::wipeState);
            witness.reconfigure(Map.of("pg_replica.witness", "on"));
            cluster.startAll();

            assertThat(cluster.awaitPrimary()).isEqualTo(primary);
            standby.awaitStreaming(LIMIT);
            // The witness takes no shared setting, which is no difference between the nodes.
            primary.sql("call pg_replica.set('pg_replica.sync_mode', 'quorum_available')");
            var problems = "select setting || ': ' || problem from pg_replica.check() where not ok";
            Await.condition("the witness compares the data nodes", Cluster.PRIMARY_LIMIT,
                    () -> witness.sql("select value from pg_replica.check()").column(0)
                            .contains("none; compared: n1, n2"),
                    witness::describe);
            for (var node : cluster.nodes()) {
                Await.condition("check() is clean on " + node, Cluster.PRIMARY_LIMIT,
                        () -> node.sql(problems).values().isEmpty(), () -> node.sql(problems).column(0).toString());
            }
            primary.kill();
            assertThat(writer.acknowledgedButMissingFrom(cluster.awaitPrimaryOtherThan(primary))).isEmpty();
        }
    }

    /** An archive_command that, as usual, replaces no file. */
    private static String intoArchive(String name) {
        return "test ! -e ../../" + name + "/%f && cp %p ../../" + name + "/%f";
    }

    private static String systemIdentifier(Node node) {
        return node.sql("select system_identifier from pg_control_system()").single();
    }

    /** Runs pg_upgrade, with the old configuration in the old data directory, where pg_upgrade looks for it. */
    private static void upgrade(Cluster cluster, Node node, Path old) throws IOException {
        var data = node.files().data().toString();
        Files.writeString(old.resolve("postgresql.conf"),
                Files.readString(node.files().config()).replace(data, old.toString()));
        var programs = Path.of(node.program("pg_upgrade")).getParent().toString();
        var command = Recipe.blocksIn("upgrades.md", "Major upgrades by hand").getFirst().getFirst()
                .replace("/old/bin", programs).replace("/new/bin", programs)
                .replace("/old/data", old.toString()).replace("/new/data", data);
        var asServer = Account.forServers().command(Habits.in(node.files().home(),
                List.of("sh", "-c", programs + "/" + command)));
        var user = Map.of("PGUSER", node.superuser("postgres").user());
        Exec.run(cluster.blueprint().install().inItsSystem(asServer), user, "");
    }
}
