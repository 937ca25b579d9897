package pgreplica.clustertests;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.Guarantee.P11;

import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;

/** The primary's lock table grows with the workers and WAL senders that pg_replica adds. The WAL does not say so. */
@Tag("cluster")
@Tag("long")
@Timeout(300)
class LockTableTest {
    private static final String LOCKS_THAT_FIT = """
            create function locks_that_fit(out n int) language plpgsql as $$ begin
              n := 0;
              loop n := n + 1; perform pg_advisory_xact_lock(n); end loop;
            exception when out_of_memory then return;
            end $$""";
    private static final String FOR_EACH_VIEW = "do $$ begin for i in %d..%d loop execute format('%s', 'many' || i); end loop; end $$";

    @Test
    @Guards(P11)
    void standbysWithLowerValuesMakeRoomForTheLocksOfTheirPrimary() {
        try (var cluster = Cluster.of(3).syncMode("quorum").set("max_connections", "30").start()) {
            var first = cluster.awaitWhole().awaitPrimary();
            var primary = cluster.others(first).getFirst();
            primary.reconfigure(Map.of("max_worker_processes", "32", "max_wal_senders", "50"));
            primary.restart();
            cluster.awaitWhole();
            Checks.switchOver(first, primary);
            for (var standby : cluster.others(primary))
                awaitAnswer(cluster, standby, "show max_wal_senders", "50");
            cluster.awaitWhole();

            // The standbys have room for three quarters of what the primary allows.
            primary.sql(LOCKS_THAT_FIT);
            int locks = Integer.parseInt(primary.sql("select locks_that_fit()").single()) * 9 / 10;
            for (int from = 1; from <= locks; from += 1000)
                run(primary, FOR_EACH_VIEW.formatted(from, from + 999, "create view %I as select"));
            run(primary, "set synchronous_commit = local; create table locked ();"
                    + FOR_EACH_VIEW.formatted(1, locks, "lock %I"));
            String senders = primary.sql("show max_wal_senders").single();
            for (var standby : cluster.others(primary)) {
                standby.awaitLog("replay has stopped: out of shared memory", 0, Cluster.WHOLE_LIMIT);
                standby.awaitLog("max_wal_senders = '" + senders + "'", 0, Cluster.WHOLE_LIMIT);
                awaitAnswer(cluster, standby, "select to_regclass('locked')", "locked");
            }

            // A promotion must not write the added room into the WAL: the values would grow each time.
            cluster.awaitWhole();
            primary.kill();
            var next = cluster.awaitPrimaryOtherThan(primary);
            next.sql("drop table locked");
            assertThat(Exec.run(next.command("pg_controldata", next.files().data().toString())))
                    .containsPattern("max_worker_processes setting: +32").containsPattern("senders setting: +50");
        }
    }

    private static void run(Node node, String statements) {
        node.sql("postgres", statements, Cluster.WHOLE_LIMIT);
    }

    private static void awaitAnswer(Cluster cluster, Node node, String query, String expected) {
        Await.condition(node.name() + " answers " + expected + " to " + query, Cluster.WHOLE_LIMIT,
                () -> expected.equals(node.sql(query).single()), cluster::describe);
    }
}
