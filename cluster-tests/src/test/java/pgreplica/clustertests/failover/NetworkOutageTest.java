package pgreplica.clustertests.failover;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Speed;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Layout;
import pgreplica.harness.Node;

/** A standby does not wait for TCP to notice that the network is back. */
@Tag("cluster")
class NetworkOutageTest {
    /** TCP repeats a packet after about 13 s, and then after 26 s. */
    private static final Duration OUTAGE = Duration.ofSeconds(16);

    @Test
    @Guards(P11)
    @Tag("turn")
    @Tag("speed")
    void aStandbyStreamsWithinThreeSeconds() {
        try (var cluster = Cluster.of(3).namespaces().set("wal_receiver_status_interval", "1s").start()) {
            var primary = cluster.awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            cluster.isolate(standby);
            // More than the socket takes, so that the former WAL sender cannot write its last message.
            primary.sql("select pg_logical_emit_message(true, '', repeat('x', 6000000))");
            var position = standby.sql("select pg_last_wal_receive_lsn()").single();
            var moved = "select pg_last_wal_receive_lsn() > '" + position + "'";
            Await.staysTrue("it is cut off", OUTAGE, () -> standby.sql(moved).single().equals("f"), standby::describe);

            cluster.heal();
            Await.condition("it streams", Speed.limit(Duration.ofSeconds(3)),
                    () -> standby.sql(moved).single().equals("t"),
                    cluster::describe);
            assertThat(primary.sql("select count(*) from pg_stat_replication").single()).isEqualTo("2");
        }
    }

    @Test
    @Guards(P11)
    @Tag("long")
    @Tag("speed")
    void commitsResumeSoonAlthoughReplayWaitsForAReport() {
        try (var cluster = Cluster.of(3).layout(Layout.WITNESS).syncMode("quorum").namespaces()
                .set("max_standby_streaming_delay", "-1").start()) {
            var primary = cluster.awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            primary.sql("create table facts as select 1 as i");
            Checks.awaitReceived(standby, primary);
            awaitTrue(standby, "select to_regclass('facts') is not null");
            var report = CompletableFuture.runAsync(() -> standby.sql("postgres",
                    "select pg_sleep(3600) from facts", Await.LIMIT));
            awaitTrue(standby, "select count(*) = 1 from pg_stat_activity where wait_event = 'PgSleep'");
            primary.sql("truncate facts");
            awaitTrue(standby, "select count(*) = 1 from pg_locks where not granted");

            cluster.isolate(standby);
            var commit = CompletableFuture
                    .runAsync(() -> primary.sql("postgres", "create table orders ()", Await.LIMIT));
            Await.staysTrue("the commit waits", OUTAGE, () -> !commit.isDone() && !report.isDone(), cluster::describe);
            cluster.heal();
            assertThat(commit).succeedsWithin(Speed.limit(Duration.ofSeconds(5)));
            assertThat(cluster.awaitPrimary()).isEqualTo(primary);
        }
    }

    private static void awaitTrue(Node node, String query) {
        Await.condition(query, Await.LIMIT, () -> node.sql(query).single().equals("t"), node::describe);
    }
}
