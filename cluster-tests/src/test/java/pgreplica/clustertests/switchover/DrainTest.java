package pgreplica.clustertests.switchover;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.SentStatement.Outcome.ACKNOWLEDGED;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.SentStatement;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** A planned handover lets a client's unit of work end, also if that is more than one transaction. */
@Tag("cluster")
class DrainTest {
    /** Less than half of the patience, when all held sessions would go on. */
    private static final Duration SOON = Duration.ofSeconds(10);
    private static final String OBJECTS = """
            set role app;
            create table done (what text);
            create table orders (i int);
            create table users (mail text);
            create table noise (i int);
            create procedure batch() language plpgsql as $$ begin
                insert into done values ('batch 1'); commit;
                perform pg_advisory_xact_lock_shared(1); commit;
                insert into done values ('batch 2');
            end $$""";

    @Test
    @Guards(P11)
    void unitsOfWorkEndAndHeldSessionsSleep() throws Exception {
        try (var cluster = start("30s")) {
            var former = cluster.awaitPrimary();
            try (var gate = open(former, "select pg_advisory_lock(1)");
                    var migration = open(former, "begin; insert into done values ('migration')");
                    var writer = open(former, "begin; insert into users values ('a')");
                    var branch = open(former, "begin; insert into done values ('two phases')");
                    var manager = open(former, "select");
                    var sleeper = open(former, "select");
                    var blocker = open(former, "select");
                    var other = open(former, "select")) {
                var requests = List.of(SentStatement.send(former, "call batch()"),
                        SentStatement.send(former,
                                "begin; select pg_advisory_xact_lock_shared(1); commit; "
                                        + "insert into done values ('second statement')"),
                        SentStatement.send(former, "create unique index concurrently mails on users (mail)"));
                Await.condition("three requests are under way", LIMIT, () -> former
                        .sql("select count(*) from pg_locks where not granted").single().equals("3"), former::describe);
                var handover = handOver(former);
                hold(former, other, "insert into noise values (1)");
                hold(former, sleeper, "insert into noise values (2)");
                var insert = hold(former, blocker, "insert into orders values (1)");
                // One of the held sessions may be woken to look for those that block others.
                var held = List.of(sleeper, other);
                var before = held.stream().map(DrainTest::wakeUps).toList();
                Await.staysTrue("a held session sleeps", Duration.ofMillis(500),
                        () -> wakeUps(sleeper) - before.get(0) < 10 || wakeUps(other) - before.get(1) < 10,
                        former::describe);

                migration.query("alter table orders add note text; commit", SOON);
                assertThat(insert.await()).as("the write that had the migration's lock").isEqualTo(ACKNOWLEDGED);
                gate.query("select pg_advisory_unlock(1)", SOON);
                writer.query("commit", SOON);
                Await.condition("the requests end", SOON, () -> requests.stream().allMatch(SentStatement::isAnswered),
                        former::describe);
                assertThat(requests).map(SentStatement::await).containsOnly(ACKNOWLEDGED);
                branch.query("prepare transaction 'order'", SOON);
                manager.query("commit prepared 'order'", SOON);
                handover.join();
            }
            var next = cluster.awaitPrimaryOtherThan(former);
            assertThat(next.sql("app", "select what from done").column(0)).containsExactlyInAnyOrder("batch 1",
                    "batch 2", "migration", "second statement", "two phases");
            assertThat(next.sql("app", "select indisvalid from pg_index where indexrelid = 'mails'::regclass").single())
                    .isEqualTo("t");
            assertThat(former.log()).doesNotContain("transactions are still open");
        }
    }

    /** No lock shows that the client of an open transaction waits for its own second connection. */
    @Test
    @Guards(P11)
    @Tag("turn")
    void aSecondConnectionGoesOnAfterHalfOfThePatience() throws Exception {
        try (var cluster = start("8s")) {
            var former = cluster.awaitPrimary();
            try (var outer = open(former, "begin; insert into done values ('outer')");
                    var inner = open(former, "select");
                    var late = open(former, "select")) {
                var handover = handOver(former);
                assertThat(hold(former, inner, "insert into noise values (1)").await()).isEqualTo(ACKNOWLEDGED);
                hold(former, late, "insert into noise values (2)");
                outer.query("commit", SOON);
                handover.join();
            }
            assertThat(cluster.awaitPrimaryOtherThan(former).sql("app", "table done").single()).isEqualTo("outer");
            former.awaitLog("cannot write: this server has given up its role as the primary", 0, LIMIT);
        }
    }

    private static Cluster start(String patience) {
        var cluster = Cluster.of(3).set("pg_replica.handover_patience", patience).set("max_prepared_transactions", "2")
                .start();
        cluster.awaitPrimary().sql("app", OBJECTS);
        return cluster;
    }

    private static Session open(Node node, String sql) throws IOException, SqlFailure {
        var session = SentStatement.open(node);
        session.query(sql, LIMIT);
        return session;
    }

    private static CompletableFuture<Void> handOver(Node primary) {
        long mark = primary.logMark();
        var request = CompletableFuture.runAsync(() -> primary.sql("postgres", "select pg_replica.failover()", LIMIT));
        primary.awaitLog("switching over to", mark, LIMIT);
        return request;
    }

    /** The first attempts may come before the node worker has begun to hold transactions back. */
    private static SentStatement hold(Node node, Session session, String sql) {
        var waits = "select from pg_stat_activity where wait_event_type = 'Extension' and pid = "
                + session.backendPid();
        while (true) {
            var sent = SentStatement.send(node, session, sql);
            Await.condition("the write waits or is answered", LIMIT,
                    () -> sent.isAnswered() || !node.sql(waits).values().isEmpty(), node::describe);
            if (!sent.isAnswered()) return sent;
            assertThat(sent.await()).isEqualTo(ACKNOWLEDGED);
        }
    }

    private static long wakeUps(Session session) {
        try {
            return Long.parseLong(Files.readString(Path.of("/proc/" + session.backendPid() + "/status"))
                    .replaceAll("(?s).*\nvoluntary_ctxt_switches:\\s*(\\d+).*", "$1"));
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }
}
