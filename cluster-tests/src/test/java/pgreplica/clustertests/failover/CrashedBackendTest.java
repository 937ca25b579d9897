package pgreplica.clustertests.failover;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P4;
import static pgreplica.harness.Await.LIMIT;

import java.util.List;
import java.util.function.Function;
import java.util.stream.Collectors;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.ProcessTable;
import pgreplica.harness.wire.Session;

/**
 * One backend is killed: Postgres recovers by itself, and has commits that no standby has. It gets the time for that.
 */
@Tag("cluster")
class CrashedBackendTest {
    @Test
    @Guards({P4, P11})
    @Tag("essential")
    void inAsyncModeThePrimaryComesBackWithEveryAcknowledgedCommit() throws Exception {
        // The primary is frozen for an election, which takes several rounds on a busy machine.
        try (var cluster = Cluster.of(3).syncMode("off").set("pg_replica.crash_restart_grace", "20s").start()) {
            var primary = cluster.awaitPrimary();
            var writer = cluster.startWriter().awaitRows(100);
            var session = Session.open(primary.superuser("postgres"), LIMIT);

            // Until the crash no standby receives the commits from here on.
            freezeIdleSenders(primary);
            writer.awaitRows(50);
            var marks = cluster.others(primary).stream().collect(Collectors.toMap(Function.identity(), Node::logMark));
            ProcessTable.signal("KILL", List.of((long) session.backendPid()));
            long killed = System.nanoTime();
            session.abandon();
            // The postmaster waits for its walsenders as it would for the end of many processes. In this time another
            // leader is elected, which knows from the node worker's last word that this server will be back.
            Await.condition("another leader waits for " + primary, LIMIT,
                    () -> marks.entrySet().stream()
                            .anyMatch(at -> at.getKey().logSince(at.getValue()).contains("rule 80:")),
                    cluster::describe);
            primary.thaw();

            writer.awaitRowAfter(killed, node -> true, Cluster.PRIMARY_LIMIT);
            writer.awaitRows(50).stop();
            var now = cluster.awaitPrimary();
            assertThat(now.name()).as("the same node, within its grace").isEqualTo(primary.name());
            assertThat(writer.acknowledgedButMissingFrom(now)).isEmpty();
            cluster.awaitWhole();
            Checks.allNodesIdentical(cluster);
        }
    }

    /** A WAL sender that is stopped at work may hold a spinlock that each commit needs to wake it. */
    private static void freezeIdleSenders(Node primary) {
        Await.condition("the WAL senders are stopped in their wait", LIMIT, () -> {
            primary.thaw();
            primary.freezeTitled("walsender");
            return primary.sql("select count(*) from pg_stat_activity where backend_type = 'walsender'"
                    + " and wait_event is distinct from 'WalSenderMain'").single().equals("0");
        }, primary::describe);
    }

    /** It hands over. Only a new start can cut its WAL at the fork, and only a recovery keeps its settings. */
    @Test
    @Guards({P4, P11})
    void inQuorumModeThePrimaryStartsAnewUnlessThatWouldChangeASetting() throws Exception {
        try (var cluster = Cluster.of(3).syncMode("quorum").start()) {
            var writer = cluster.awaitWhole().startWriter().awaitRows(50);
            for (boolean prepared : List.of(false, true)) {
                var primary = cluster.awaitPrimary();
                if (prepared) primary.sql("alter system set shared_buffers = '17MB'");
                long mark = primary.logMark();
                Checks.crash(primary);
                assertThat(primary.logSince(mark).contains("inside the postmaster")).isEqualTo(prepared);
                cluster.awaitWhole();
                writer.awaitRows(50);
            }
            writer.stop();
            assertThat(writer.acknowledgedButMissingFrom(cluster.awaitPrimary())).isEmpty();
            Checks.allNodesIdentical(cluster);
        }
    }
}
