package pgreplica.clustertests.logical;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** Databases come and go while the slot sync worker copies their slots. */
@Tag("cluster")
@Tag("essential")
class DroppedDatabaseTest {
    /** PostgreSQL's replay fails if it has to drop a slot that the worker has not finished copying. */
    @Test
    @Guards(P11)
    @Tag("not-witness")
    void aStandbyOutlivesTheDatabaseOfAnUnfinishedCopy() throws IOException, SqlFailure {
        var builder = Cluster.of(3).set("wal_level", "logical").set("allow_in_place_tablespaces", "on");
        assumeTrue(builder.majorVersion() >= 17, "slots survive a failover since 17");
        try (var cluster = builder.start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            primary.sql("create tablespace elsewhere location ''");
            for (var database : List.of("dropped", "moved")) {
                primary.sql("create database " + database);
                // Nobody reads the slot, so it stays behind what a standby can copy, if a transaction is in between.
                primary.sql(database, "begin; select pg_create_logical_replication_slot('" + database
                        + "', 'pgoutput', failover => true); create table later (); commit");
            }
            try (var session = Session.open(standby.application(), LIMIT)) {
                for (var statement : List.of("drop database dropped",
                        "alter database moved set tablespace elsewhere")) {
                    var slot = statement.split(" ")[2];
                    await(standby, "select count(*) = 1 from pg_replication_slots where temporary and active"
                            + " and slot_name = '" + slot + "'");
                    Await.condition(slot + " has no session", LIMIT, () -> primary
                            .sql("select pg_terminate_backend(pid) from pg_stat_activity where datname = '" + slot
                                    + "'")
                            .values().isEmpty(), primary::describe);
                    primary.sql(statement);
                    await(standby, "select pg_last_wal_replay_lsn() >= '"
                            + primary.sql("select pg_current_wal_flush_lsn()").single() + "'");
                    assertThat(session.query("select 'alive'", LIMIT).single()).as(statement).isEqualTo("alive");
                }
            }
            for (var other : cluster.others(primary)) assertThat(other.log()).doesNotContain("is active for PID");
        }
    }

    @Test
    @Guards(P11)
    @Tag("not-witness")
    void aDatabaseThatIsNotReplayedYetHoldsUpNoOtherCopy() throws IOException {
        var builder = Cluster.of(3).set("wal_level", "logical");
        assumeTrue(builder.majorVersion() >= 17, "slots survive a failover since 17");
        try (var cluster = builder.start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            standby.sql("select pg_wal_replay_pause()");
            await(standby, "select pg_get_wal_replay_pause_state() = 'paused'");
            primary.sql("create database tenant");
            // The worker takes the slots in this order.
            for (var database : List.of("tenant", "postgres")) {
                primary.sql(database, "select pg_create_logical_replication_slot('" + database
                        + "', 'pgoutput', failover => true)");
            }
            await(standby, "select count(*) = 1 from pg_replication_slots where slot_name = 'postgres'");
            standby.sql("select pg_wal_replay_resume()");
            await(standby, "select count(*) = 1 from pg_replication_slots where slot_name = 'tenant'");
            assertThat(standby.log()).doesNotContain("database \"tenant\" does not exist");
        }
    }

    private static void await(Node node, String query) {
        Await.condition(node + ": " + query, LIMIT, () -> node.sql(query).single().equals("t"), node::describe);
    }
}
