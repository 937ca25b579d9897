package pgreplica.clustertests.failover;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;

import java.time.Duration;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Speed;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;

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
}
