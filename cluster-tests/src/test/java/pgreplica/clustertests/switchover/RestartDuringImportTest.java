package pgreplica.clustertests.switchover;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.SentStatement;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.wire.Session;

/** A standby that starts while a transaction has over 64 subtransactions streams, and accepts no connections. */
@Tag("cluster")
@Tag("long")
class RestartDuringImportTest {
    @Test
    @Guards(P11)
    void theOtherStandbyServesReadersUntilTheImportEnds() throws Exception {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var first = cluster.others(primary).getFirst();
            var second = cluster.others(primary).getLast();
            var start = "select pg_postmaster_start_time()";
            var started = second.sql(start).single();
            primary.sql("create table imported ()");
            try (var session = Session.open(primary.superuser("postgres"), LIMIT);
                    var operator = Session.open(primary.superuser("postgres"), LIMIT)) {
                session.query("begin;" + "savepoint s; insert into imported default values;".repeat(100), LIMIT);
                primary.sql("checkpoint");
                var replayed = "select pg_last_wal_replay_lsn() >= '"
                        + primary.sql("select pg_current_wal_flush_lsn()").single() + "'";
                Await.condition("the checkpoint is replayed", LIMIT,
                        () -> first.sql(replayed).single().equals("t"), first::describe);
                SentStatement.send(primary, operator, "select pg_replica.restart(all_servers => true)");
                var waiting = "select node from pg_replica.members() where state = 'starting'"
                        + " and attention ~ 'accepts no connections'";
                Await.condition("members() says why the restart waits", LIMIT,
                        () -> primary.sql(waiting).column(0).contains(first.name()), cluster::describe);
                Await.staysTrue("the other standby runs on", Duration.ofSeconds(12),
                        () -> second.sql(start).single().equals(started), cluster::describe);
                session.query("commit; checkpoint", LIMIT);
                var promoted = Await.value("the primary has handed over", LIMIT,
                        () -> cluster.primary().filter(node -> node != primary), cluster::describe);
                assertThat(promoted.sql("select count(*) from imported").single()).isEqualTo("100");
                assertThat(second.sql(start).single()).isNotEqualTo(started);
            }
        }
    }
}
