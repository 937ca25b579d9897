package pgreplica.clustertests.failover;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P14;
import static pgreplica.clustertests.support.Guarantee.P18;
import static pgreplica.clustertests.support.Guarantee.P2;
import static pgreplica.harness.Await.LIMIT;

import java.util.concurrent.Executors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.Writer;
import pgreplica.harness.run.ProcessTable;
import pgreplica.harness.wire.Session;

/**
 * The lease is short while clients commit. A stall that outlasts it, but not the election timeout, only delays them.
 */
@Tag("cluster")
class ShortStallTest {
    /**
     * When the lease runs out, one client is before its commit, one in it, one behind it, one reads, and one connects.
     * With this election timeout the short lease lasts 4.5 s, and the test has 10.5 s more for a few statements.
     */
    @Test
    @Guards({P2, P14, P18})
    void clientsWaitForALeaseThatIsLate() throws Exception {
        try (var cluster = Cluster.of(3).syncMode("quorum").set("pg_replica.election_timeout", "15s").start();
                var clients = Executors.newCachedThreadPool()) {
            var primary = cluster.awaitPrimary();
            var writer = cluster.startWriter(Writer.Options.pinnedTo(primary)).awaitRows(1);
            try (var watcher = open(primary);
                    var holder = open(primary);
                    var reader = open(primary);
                    var before = open(primary);
                    var within = open(primary);
                    var behind = open(primary)) {
                holder.query("create table stalled (i int); select pg_advisory_lock(1)", LIMIT);
                var answer = clients.submit(() -> behind
                        .query("begin; insert into stalled values (1); commit; select pg_advisory_lock(1)", LIMIT));
                awaitWait(watcher, behind, "= 'advisory'");
                await(watcher, "select lease_left_ms between 1 and 4500 from pg_replica.status()");
                writer.stop();

                var receivers = cluster.others(primary).stream()
                        .flatMap(standby -> standby.processesTitled("walreceiver").stream()).toList();
                ProcessTable.signal("STOP", receivers);
                var commit = clients.submit(() -> within.query("insert into stalled values (2)", LIMIT));
                awaitWait(watcher, within, "= 'SyncRep'");
                primary.freezeTitled("pg_replica watchdog");
                primary.freezeWorker();
                await(watcher, "select fenced from pg_replica.status()");

                var newcomer = clients.submit(() -> open(primary));
                var statement = clients.submit(() -> before.query("insert into stalled values (3)", LIMIT));
                ProcessTable.signal("CONT", receivers);
                var read = clients.submit(() -> reader.query("select min(i) from stalled", LIMIT));
                holder.query("discard all", LIMIT);
                awaitWait(watcher, within, "is distinct from 'SyncRep'");
                awaitWait(watcher, behind, "is distinct from 'advisory'");
                awaitWait(watcher, before, "in ('Extension', 'PgReplicaLeaseRenewal')");
                awaitWait(watcher, reader, "in ('Extension', 'PgReplicaLeaseRenewal')");
                assertThat(commit.isDone() || answer.isDone()).as("a client is answered without a lease").isFalse();

                primary.thaw();
                answer.get();
                commit.get();
                statement.get();
                assertThat(read.get().single()).isEqualTo("1");
                try (var session = newcomer.get()) {
                    assertThat(session.acceptsWrites()).isTrue();
                    assertThat(session.query("select sum(i) from stalled", LIMIT).single()).isEqualTo("6");
                }
            }
        }
    }

    private static Session open(Node node) throws Exception {
        return Session.open(node.superuser("postgres"), LIMIT);
    }

    private static void awaitWait(Session watcher, Session client, String event) {
        await(watcher, "select (select wait_event from pg_stat_activity where pid = " + client.backendPid() + ") "
                + event);
    }

    private static void await(Session watcher, String query) {
        Await.condition(query, LIMIT, () -> {
            try {
                return "t".equals(watcher.query("select coalesce((" + query + "), false)", LIMIT).single());
            } catch (Exception e) {
                throw new IllegalStateException(e);
            }
        }, () -> "");
    }
}
