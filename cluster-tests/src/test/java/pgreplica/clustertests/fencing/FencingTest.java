package pgreplica.clustertests.fencing;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P13;
import static pgreplica.clustertests.support.Guarantee.P14;
import static pgreplica.clustertests.support.Guarantee.P2;
import static pgreplica.harness.Await.LIMIT;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.Writer;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.ProcessTable;
import pgreplica.harness.wire.Session;

/** A primary that has lost the others, its worker or its time stops acknowledging before anybody else begins. */
@Tag("cluster")
class FencingTest {
    /** Half an election timeout, and a busy machine. The watchdog also looks once a minute by itself. */
    private static final Duration CONTINUED_WITHIN = Duration.ofSeconds(20);

    /**
     * The primary's clients still reach it, and one of them writes the whole time (lesson 10). Another one only
     * listens: it would never be told, so its session is ended.
     */
    @Test
    @Guards({P2, P11})
    void aPrimaryInTheMinorityRefusesWritesWithinItsLease() throws Exception {
        assumeTrue(Account.isRoot(), "network namespaces need root");
        try (var cluster = Cluster.of(3).namespaces().start()) {
            var former = cluster.awaitPrimary();
            var pinned = cluster.startWriter(Writer.Options.pinnedTo(former)).awaitRows(50);
            var writer = cluster.startWriter().awaitRows(50);
            var listener = Session.open(former.application(), LIMIT);
            // A connection as a subscriber makes it. psql ends when its input does.
            var subscriber = Exec.builder(former.command("psql", "-X", "host=" + former.files().socket() + " port="
                    + former.spec().port() + " user=postgres dbname=app replication=database"), Map.of()).start();
            Await.condition("the subscriber is connected", LIMIT, () -> subscribers(former) == 1, former::describe);

            long cut = cluster.isolate(former);
            var promoted = cluster.awaitPrimaryOtherThan(former);
            writer.awaitRowAfter(cut, node -> node.equals(promoted.name()), Cluster.PRIMARY_LIMIT);
            writer.awaitRows(50);
            Checks.acknowledgedNothingAfterTheLease(pinned, former, cut);
            Checks.nothingAcknowledgedByBoth(writer, pinned, former, promoted);
            // The next assistant has never seen the fence open.
            ProcessTable.signal("TERM", former.processesTitled("pg_replica urgent assistant"));
            Await.condition("the session that only listens has ended", LIMIT, () -> former.sql(
                    "select count(*) from pg_stat_activity where pid = " + listener.backendPid()).single().equals("0"),
                    former::describe);
            listener.abandon();
            Await.condition("the subscriber's session has ended", LIMIT, () -> subscribers(former) == 0,
                    former::describe);
            subscriber.getOutputStream().close();

            cluster.heal();
            former.awaitStreaming(LIMIT);
            Checks.nothingAcknowledgedByBoth(writer.stop(), pinned.stop(), former, promoted);
            cluster.awaitWhole();
            Checks.allNodesIdentical(cluster);
        }
    }

    /**
     * The primary hears nothing, but its messages arrive: the others' election timeouts alone would never replace it.
     */
    @Test
    @Guards({P2, P11})
    @Tag("long")
    void aPrimaryThatOnlyHearsNothingIsReplaced() {
        assumeTrue(Account.isRoot(), "network namespaces need root");
        try (var cluster = Cluster.of(3).namespaces().start()) {
            var former = cluster.awaitPrimary();
            var pinned = cluster.startWriter(Writer.Options.pinnedTo(former)).awaitRows(20);
            cluster.others(former).forEach(other -> cluster.cut(other, former));
            long cut = System.nanoTime();
            var writer = cluster.startWriter();
            var promoted = cluster.awaitPrimaryOtherThan(former);
            writer.awaitRowAfter(cut, node -> node.equals(promoted.name()), Cluster.PRIMARY_LIMIT);
            Checks.acknowledgedNothingAfterTheLease(pinned, former, cut);
            Checks.nothingAcknowledgedByBoth(writer, pinned, former, promoted);
            cluster.heal();
            cluster.awaitWhole();
        }
    }

    @Test
    @Guards({P2, P11, P13})
    @Tag("essential")
    void aFrozenPrimaryAcknowledgesNothingWhenItThaws() throws Exception {
        try (var cluster = Cluster.of(3).start()) {
            var former = cluster.awaitPrimary();
            var pinned = cluster.startWriter(Writer.Options.pinnedTo(former).connections(4)).awaitRows(50);
            var writer = cluster.startWriter().awaitRows(50);
            var session = Session.open(former.application(), LIMIT);
            session.query("create table promised (i int)", LIMIT);
            for (var standby : cluster.others(former)) Checks.awaitReceived(standby, former);
            session.query("begin; insert into promised values (1)", LIMIT);

            long frozen = former.freeze();
            var promoted = cluster.awaitPrimaryOtherThan(former);
            writer.awaitRowAfter(frozen, node -> node.equals(promoted.name()), Cluster.PRIMARY_LIMIT);

            long thawed = former.thaw();
            assertThatThrownBy(() -> session.query("commit", LIMIT)).as("the open transaction's commit")
                    .isInstanceOf(Exception.class);
            session.abandon();
            former.awaitStreaming(LIMIT);
            writer.awaitRows(50);
            assertThat(pinned.stop().acknowledgedBy(former, thawed)).as("acknowledged after the thaw").isEmpty();
            Checks.nothingAcknowledgedByBoth(writer.stop(), pinned, former, promoted);
            assertThat(promoted.sql("app", "select not exists (select from promised)")
                    .single()).isEqualTo("t");
            cluster.awaitWhole();
            Checks.allNodesIdentical(cluster);
        }
    }

    /**
     * The answer to a COMMIT waits in the send buffer for what follows it in the same query string. A backend that
     * freezes there has passed every check of the commit; when it thaws alone, nobody stops it but itself. It leaves
     * the buffer at the end, or with what does not fit in beside it.
     */
    @ParameterizedTest
    @ValueSource(ints = {1, 20_000})
    @Guards(P2)
    void anAnswerStillInTheBufferIsNotSentAfterTheThaw(int bytes) throws Exception {
        try (var cluster = Cluster.of(3).start()) {
            var former = cluster.awaitPrimary();
            former.sql("app", "create table answered (i int)");
            assertThat(commitAndWait(cluster, former, bytes).output()).as("without a fault").contains("COMMIT");

            var obstacle = Files.createFile(obstacle(former));
            var client = CompletableFuture.supplyAsync(() -> commitAndWait(cluster, former, bytes));
            var backend = Await.value("a client waits behind its commit", LIMIT, () -> former.sql("app",
                    "select pid from pg_stat_activity where wait_event = 'PgSleep'"
                            + " and (select count(*) from answered) = 2")
                    .column(0).stream().map(Long::valueOf).findFirst(),
                    cluster::describe);
            long frozen = former.freeze();
            var promoted = cluster.awaitPrimaryOtherThan(former);
            var writer = cluster.startWriter();
            writer.awaitRowAfter(frozen, node -> node.equals(promoted.name()), Cluster.PRIMARY_LIMIT);
            writer.stop();

            Files.delete(obstacle);
            ProcessTable.signal("CONT", List.of(backend));
            var told = client.get(LIMIT.toSeconds(), TimeUnit.SECONDS);
            assertThat(told.output()).as("what the client was told").doesNotContain("COMMIT");
            assertThat(told.ok()).isFalse();
            former.thaw();
            former.awaitStreaming(LIMIT);
            cluster.awaitWhole();
            Checks.allNodesIdentical(cluster);
        }
    }

    private static Path obstacle(Node node) {
        return node.files().home().resolve("obstacle");
    }

    /** Behind its commit it waits until the obstacle is gone. */
    private static Exec.Result commitAndWait(Cluster cluster, Node node, int bytes) {
        var target = node.superuser("app");
        return Exec.attempt(cluster.blueprint().install().command("psql", "-X", "-h", target.host(), "-p",
                String.valueOf(target.port()), "-U", target.user(), "-d", target.database(), "-c",
                "begin; insert into answered values (1); commit; do $$ begin while (pg_stat_file('" + obstacle(node)
                        + "', true)).size is not null loop perform pg_sleep(0.1); end loop; end $$; select repeat('x', "
                        + bytes + ")"));
    }

    /** A worker that was stopped by accident needs no more than to be told to go on. */
    @Test
    @Guards({P2, P11, P14})
    void aStoppedWorkerIsContinuedByTheWatchdog() {
        try (var cluster = Cluster.of(3).start()) {
            var former = cluster.awaitPrimary();
            var writer = cluster.startWriter().awaitRows(50);
            long stopped = former.freezeWorker();
            Await.condition("the worker of " + former + " runs", CONTINUED_WITHIN, () -> former.worker()
                    .flatMap(ProcessTable::find).map(entry -> !entry.frozen()).orElse(false), cluster::describe);
            writer.awaitRowAfter(stopped, node -> true, Cluster.PRIMARY_LIMIT);
            cluster.awaitWhole();
            writer.awaitRows(20).stop();
            Checks.allNodesIdentical(cluster);
        }
    }

    /**
     * With the watchdog stopped as well, nothing continues the worker. Nobody tells the backends either: their lease is
     * over, that is all. As soon as the watchdog runs, it brings the worker back, and that brings the node back.
     */
    @Test
    @Guards({P2, P11, P14})
    void aHungWorkerLosesTheLeaseAndIsBroughtBackByTheWatchdog() {
        try (var cluster = Cluster.of(3).start()) {
            var former = cluster.awaitPrimary();
            var pinned = cluster.startWriter(Writer.Options.pinnedTo(former)).awaitRows(50);
            var writer = cluster.startWriter().awaitRows(50);

            former.freezeTitled("pg_replica watchdog");
            long hung = former.freezeWorker();
            var promoted = cluster.awaitPrimaryOtherThan(former);
            writer.awaitRowAfter(hung, node -> node.equals(promoted.name()), Cluster.PRIMARY_LIMIT);
            writer.awaitRows(50);
            Checks.acknowledgedNothingAfterTheLease(pinned, former, hung);
            Checks.nothingAcknowledgedByBoth(writer, pinned, former, promoted);

            ProcessTable.signal("CONT", former.processesTitled("pg_replica watchdog"));
            former.awaitStreaming(LIMIT);
            cluster.awaitWhole();
            Checks.nothingAcknowledgedByBoth(writer.stop(), pinned.stop(), former, promoted);
            Checks.allNodesIdentical(cluster);
        }
    }

    private static int subscribers(Node node) {
        return Integer.parseInt(node.sql(
                "select count(*) from pg_stat_activity where backend_type = 'walsender' and datname = 'app'").single());
    }
}
