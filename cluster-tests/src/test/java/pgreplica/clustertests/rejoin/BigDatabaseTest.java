package pgreplica.clustertests.rejoin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P6;
import static pgreplica.clustertests.support.Guarantee.P8;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.settings.SharedSettingsTest;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.clustertests.support.SharedCluster;
import pgreplica.clustertests.support.SmallDisk;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.wire.SqlFailure;

/** What spares a large database a clone, or the disk space for one; and a cluster that is spread over zones. */
@Tag("cluster")
@Tag("turn")
class BigDatabaseTest {
    @Test
    @Guards({P6, P11})
    @Tag("essential")
    void aStandbyCatchesUpFromTheArchiveOrIsCloned() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(3).set("wal_keep_size", "0").set("max_slot_wal_keep_size", "32MB").create()) {
            var archive = Files.createDirectory(cluster.blueprint().home().resolve("archive"));
            Account.forServers().own(archive);
            cluster.nodes().forEach(node -> node.reconfigure(Map.of("archive_mode", "on", "archive_command",
                    "cp %p " + archive + "/%f.new && mv " + archive + "/%f.new " + archive + "/%f")));
            cluster.startAll();
            cluster.awaitWhole().prepareLedger();
            var first = cluster.awaitPrimary();
            var next = cluster.others(first).getFirst();
            var node = cluster.others(first).getLast();
            SharedSettingsTest.ask(first, Recipe.blocksIn("backup.md", "Catch up from the archive").getFirst()
                    .getFirst().replace("pgbackrest --stanza=main archive-get ", "cp " + archive + "/"));
            first.sql("app", "create table passing (i int)");
            var files = Checks.dataFileIdentity(node);

            node.stop();
            loseWal(first);
            Checks.switchOver(first, next);
            cluster.awaitPrimaryOtherThan(first);
            first.awaitStreaming(LIMIT);
            loseWal(next);
            long mark = node.logMark();
            node.start().awaitLog("keeps its data and is not cloned", mark, LIMIT);
            Checks.allNodesIdentical(cluster.awaitWhole());
            assertThat(Checks.dataFileIdentity(node)).as("not cloned").isEqualTo(files);
            assertThat(node.logSince(mark)).contains("fetches missing WAL").doesNotContain("clones this node");

            node.stop();
            damage(archive.resolve(loseWal(next)));
            mark = node.logMark();
            node.start().awaitLog("the WAL that it fetched before did not help", mark, LIMIT);
            Checks.allNodesIdentical(cluster.awaitWhole());
            assertThat(Checks.dataFileIdentity(node)).as("cloned").isNotEqualTo(files);
        }
    }

    /** Writes WAL until the primary has removed the segment that is returned, which is not the first of them. */
    private static String loseWal(Node primary) {
        primary.sql("app", "insert into passing values (0)");
        primary.sql("select pg_switch_wal()");
        primary.sql("app", "insert into passing values (1)");
        var segment = primary.sql("select pg_walfile_name(pg_switch_wal())").single();
        Await.condition(segment + " is gone", LIMIT, () -> {
            primary.sql("app", "insert into passing values (2)");
            primary.sql("select pg_switch_wal()");
            primary.sql("checkpoint");
            return primary.sql("select min(substr(name, 9)) > substr('" + segment + "', 9) from pg_ls_waldir()"
                    + " where name ~ '^[0-9A-F]{24}$'").single().equals("t");
        }, primary::describe);
        return segment;
    }

    private static void damage(Path segment) throws IOException {
        Files.write(segment, new byte[(int) Files.size(segment)]);
    }

    @Test
    @Guards({P8, P11})
    void aDiskThatIsMoreThanHalfFullIsClonedInPlaceThroughAKill() throws IOException {
        assumeTrue(Account.isRoot(), "mounting needs root");
        try (var cluster = Cluster.of(3).set("wal_keep_size", "0").create()) {
            var node = cluster.nodes().getLast();
            try (var disk = SmallDisk.underData(node, 400); var _ = SmallDisk.underWal(node)) {
                cluster.startAll();
                cluster.awaitWhole().prepareLedger();
                var primary = cluster.awaitPrimary();
                primary.sql("app", "create table large with (fillfactor = 10) as select generate_series(1, 150000)");
                primary.sql("checkpoint");
                Checks.allNodesIdentical(cluster);
                node.sql("checkpoint");
                disk.fillBut(40);
                assertThat(Long.parseLong(node.sql("select pg_database_size('app')").single())).isGreaterThan(40 << 20);
                assertThatThrownBy(() -> primary.sql("select pg_replica.reinit('" + primary + "', in_place => true)"))
                        .hasMessageContaining("it is the primary");

                long mark = node.logMark();
                primary.sql(Recipe.blocksIn("runbooks.md", "Clone in place").getFirst().getFirst().replace("db3",
                        node.name()));
                node.awaitLog("removes the old data before it takes the copy", mark, LIMIT).kill();
                node.start();
                Checks.allNodesIdentical(cluster.awaitWhole());
                assertThat(node.logSince(mark)).doesNotContain("No space left");
            }
        }
    }

    @Test
    @Guards(P11)
    void checkNamesAZoneThatHoldsAMajority() throws Exception {
        SharedCluster.use(cluster -> {
            var nodes = cluster.nodes();
            try {
                assertThatThrownBy(
                        () -> nodes.getFirst().sql("alter system set pg_replica.zone = '" + "z".repeat(64) + "'"))
                        .hasMessageContaining("at most 63 bytes");
                for (var zones : List.of("a b a|f", "a b c|t")) {
                    for (int i = 0; i < nodes.size(); i++) {
                        nodes.get(i).sql("alter system set pg_replica.zone = " + zones.charAt(2 * i));
                        nodes.get(i).sql("select pg_reload_conf()");
                    }
                    for (var node : nodes) {
                        Await.condition("check() of " + node + " judges " + zones, Cluster.PRIMARY_LIMIT,
                                () -> node.sql("select ok from pg_replica.check() where setting = 'pg_replica.zone'"
                                        + " and value ~ 'n1' and value ~ 'n2' and value ~ 'n3'").column(0)
                                        .equals(List.of(zones.substring(6))),
                                node::describe);
                    }
                }
            } finally {
                for (var node : nodes) {
                    node.sql("alter system reset pg_replica.zone");
                    node.sql("select pg_reload_conf()");
                }
            }
        });
    }
}
