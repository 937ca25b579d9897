package pgreplica.clustertests.warm;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.warm.Debts.awaitListed;
import static pgreplica.clustertests.warm.Debts.list;
import static pgreplica.clustertests.warm.Debts.owe;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.Checks;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.Node;

/** Autovacuum goes on where it was, whichever node is the primary next. */
@Tag("cluster")
@Tag("essential")
@Tag("not-witness")
@Tag("not-priority-0")
class VacuumCountersTest {
    private static final String COUNTS = "select concat_ws(' ', n_live_tup, n_dead_tup, n_ins_since_vacuum,"
            + " n_mod_since_analyze) from pg_stat_user_tables where relname = 'orders'";
    private static final String OWED = "3000 2000 5000 7000";

    private static ClusterBuilder nodes(int count) {
        return Cluster.of(count).set("autovacuum", "off").set("autovacuum_naptime", "1s")
                .set("log_autovacuum_min_duration", "0");
    }

    private static void awaitCounts(Node node, String counts) {
        Await.condition(node + " counts " + counts, LIMIT, () -> node.sql("app", COUNTS).single().equals(counts),
                () -> node.sql("app", COUNTS).single() + node.describe());
    }

    private static void change(Node node, Map<String, String> settings) {
        node.reconfigure(settings);
        node.sql("select pg_reload_conf()");
    }

    /** Nobody connects to the database after the crash, so nothing else would make autovacuum visit it. */
    @Test
    void aTableThatWasDueIsVacuumedAfterACrash() {
        try (var cluster = nodes(3).start()) {
            var first = cluster.awaitWhole().awaitPrimary();
            first.sql("create database quiet");
            int dropped = owe(first, "quiet", "dropped");
            owe(first, "quiet", "letters");
            int last = owe(first, "app", "orders");
            for (var standby : cluster.others(first)) awaitListed(standby, last, 2000);
            first.freezeTitled("pg_replica warm");
            first.sql("quiet", "drop table dropped");
            first.kill();

            var next = cluster.awaitPrimaryOtherThan(first);
            awaitCounts(next, OWED);
            change(next, Map.of("autovacuum", "on"));
            next.awaitLog("automatic vacuum of table \"quiet.public.letters\"", 0, LIMIT);
            Await.condition("it is analyzed", LIMIT, () -> next.sql("quiet",
                    "select pg_stat_get_autoanalyze_count('letters'::regclass)").single().equals("1"), next::describe);
            assertThat(next.sql("select pg_stat_have_stats('relation', oid, " + dropped
                    + ") from pg_database where datname = 'quiet'").single()).as("the dropped table").isEqualTo("f");
        }
    }

    @Test
    @Tag("turn")
    void anInterruptedVacuumIsRepeatedAfterASwitchoverButNoFinishedOne() {
        try (var cluster = nodes(3).start()) {
            var first = cluster.awaitWhole().awaitPrimary();
            var second = cluster.others(first).getFirst();
            int orders = owe(first, "app", "orders");
            awaitListed(second, orders, 2000);
            change(first, Map.of("autovacuum", "on", "autovacuum_vacuum_cost_delay", "100ms",
                    "autovacuum_vacuum_cost_limit", "1"));
            Await.condition("the vacuum runs", LIMIT, () -> first
                    .sql("select count(*) from pg_stat_progress_vacuum where relid = " + orders).single().equals("1"),
                    first::describe);
            first.reconfigure(Map.of("autovacuum", "off"));
            Checks.switchOver(first, second);
            cluster.awaitWhole();
            awaitCounts(second, OWED);
            change(second, Map.of("autovacuum", "on"));
            awaitCounts(second, "3000 0 0 0");

            awaitListed(first, orders, 0);
            awaitCounts(first, "0 0 0 0");
            Checks.switchOver(second, first);
            awaitCounts(first, "3000 0 0 0");
        }
    }

    @Test
    void aPrimaryKeepsItsCountsThroughItsOwnRestarts() throws IOException {
        try (var cluster = nodes(1).start()) {
            var node = cluster.awaitPrimary();
            int orders = owe(node, "app", "orders");
            awaitListed(node, orders, 2000);
            node.stopImmediately();
            node.start();
            cluster.awaitPrimary();
            awaitCounts(node, OWED);

            node.restart();
            awaitNextList(cluster, node);
            assertThat(node.sql("app", COUNTS).single()).as("after a clean stop").isEqualTo(OWED);

            node.stopImmediately();
            var damaged = Files.readAllBytes(list(node));
            damaged[damaged.length - 1]++;
            Files.write(list(node), damaged);
            node.start();
            awaitNextList(cluster, node);
            assertThat(node.sql("app", COUNTS).single()).as("with a damaged list").isEqualTo("0 0 0 0");

            change(node, Map.of("pg_replica.keep_warm", "off"));
            Await.condition("the lists are gone", LIMIT, () -> !Files.exists(list(node)), node::describe);
        }
    }

    /** A primary writes its first list when it has put the former one into effect. */
    private static void awaitNextList(Cluster cluster, Node node) {
        cluster.awaitPrimary();
        awaitListed(node, owe(node, "app", "t" + System.nanoTime()), 2000);
    }
}
