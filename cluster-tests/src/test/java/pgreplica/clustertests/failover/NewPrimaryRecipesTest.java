package pgreplica.clustertests.failover;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;

/** The recipes of docs/runbooks.md for what replication does not bring to a new primary: statistics and cache. */
@Tag("cluster")
@Tag("turn")
class NewPrimaryRecipesTest {
    private static final String PAGE = "runbooks.md";
    private static final String DEAD_ROWS = "select n_dead_tup from pg_stat_user_tables where relname = 'orders'";
    private static final String CACHED = "select count(*) from pg_buffercache where relforknumber = 0"
            + " and relfilenode in (pg_relation_filenode('orders'), pg_relation_filenode('orders_pkey'))";

    @Test
    void aNewPrimaryCountsItsDeadRows() throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            var first = cluster.awaitWhole().awaitPrimary();
            var second = cluster.others(first).getFirst();
            var third = cluster.others(first).getLast();
            first.sql("app", "create table orders with (autovacuum_enabled = off) as"
                    + " select i from generate_series(1, 5000) i");
            first.sql("app", "delete from orders where i % 5 = 0");
            Checks.switchOver(first, second);
            assertThat(cluster.awaitWhole().awaitPrimary()).isEqualTo(second);
            assertThat(second.sql("app", DEAD_ROWS).single()).as("without the recipe").isEqualTo("0");

            var script = Files.write(third.files().home().resolve("role"),
                    Recipe.blocksIn(PAGE, "Restore statistics after a failover").getFirst());
            Exec.run(List.of("chmod", "755", script.toString()));
            var programs = Path.of(third.program("vacuumdb")).getParent();
            third.reconfigure(Map.of("pg_replica.role_change_command", "PATH=" + programs + ":$PATH " + script));
            third.sql("select pg_reload_conf()");
            Checks.switchOver(second, third);
            Await.condition("the dead rows are known", LIMIT,
                    () -> third.sql("app", DEAD_ROWS).single().equals("1000"), third::describe);
        }
    }

    @Test
    void theTargetOfASwitchoverGetsThePagesThatThePrimaryHasCached() throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var target = cluster.others(primary).getFirst();
            var recipes = Recipe.in(PAGE, "Warm the cache before a switchover");
            primary.sql("app", "create table orders (i int primary key) with (autovacuum_enabled = off);"
                    + " insert into orders select generate_series(1, 20000)");
            recipes.get(0).followOn(cluster, primary);
            emptyCache(target, primary);
            var cached = primary.sql("app", CACHED).single();
            assertThat(Integer.parseInt(cached)).isGreaterThan(100);
            assertThat(target.sql("app", CACHED).single()).as("before the recipe").isEqualTo("0");

            recipes.get(1).with("-h db2", "-h " + target.files().socket() + " -p " + target.spec().port())
                    .followOn(cluster, primary);
            Checks.switchOver(primary, target);
            assertThat(cluster.awaitPrimaryOtherThan(primary).sql("app", CACHED).single()).isEqualTo(cached);
        }
    }

    /** After a restartpoint, a start replays nothing that would read the table. */
    private static void emptyCache(Node standby, Node primary) {
        primary.sql("checkpoint");
        var replayed = "select pg_last_wal_replay_lsn() >= '" + primary.sql("select pg_current_wal_lsn()").single()
                + "'";
        Await.condition("the checkpoint is replayed", LIMIT,
                () -> standby.sql(replayed).single().equals("t"), standby::describe);
        standby.sql("checkpoint");
        standby.restart();
        standby.awaitStreaming(LIMIT);
    }
}
