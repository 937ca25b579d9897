package pgreplica.clustertests.fencing;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.support.Guarantee.P18;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.io.StringWriter;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.concurrent.CompletableFuture;

import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.postgresql.PGConnection;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Libpq;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** A session that knew a node as the primary gets no answer from it once a successor can commit. */
@Tag("cluster")
@Tag("essential")
class StaleAnswersTest {
    private static final String REFUSED = "25006";
    private static final String SUCCESS = "00000";

    private static final String OBJECTS = """
            create extension if not exists pg_replica;
            create table account as select 100 balance;
            create view pg_stat_of_an_application as table account;
            create function role_of_node() returns text language plpgsql
                as 'begin return (select role from pg_replica.status()); end';
            grant select on account to app;
            select lo_from_bytea(4711, 'x');
            grant select on large object 4711 to app""";

    /** What a superuser's session does before the failover, and what it asks afterwards. */
    private static final List<List<String>> QUESTIONS = List.of(
            List.of("", "table account"),
            List.of("", "select from account where balance = 0"),
            List.of("", "select 1"),
            List.of("", "-- ping"),
            List.of("", "select pg_is_in_recovery()"),
            List.of("", "select to_regclass('later')"),
            List.of("", "select lo_get(4711)"),
            List.of("", "explain table account"),
            List.of("", "copy account to stdout"),
            List.of("", "do 'begin perform from account; exception when others then null; end'"),
            List.of("", "select pg_try_advisory_lock(7)"),
            List.of("select pg_advisory_lock(8)", "select pg_advisory_unlock(8)"),
            List.of("begin; select pg_advisory_xact_lock(9)", "commit"),
            List.of("", "table pg_locks"),
            List.of("begin", "lock account in access share mode"),
            List.of("prepare question as table account", "execute question"),
            List.of("begin; declare rows cursor for table account", "fetch rows"),
            List.of("declare rows cursor with hold for table account", "fetch rows"),
            List.of("declare rows cursor with hold for table account", "move rows"),
            List.of("", "table pg_stat_of_an_application"),
            List.of("", "select balance from account, pg_replica.status()"),
            List.of("", "select pg_try_advisory_lock(10) from pg_stat_activity"),
            List.of("", "table pg_stat_activity; select 1"));

    private static final String[] ABOUT_THE_NODE = {"select * from pg_replica.status()", "table pg_replica.overview",
            "select role_of_node()", "table pg_stat_replication", "select count(*) from pg_stat_user_tables",
            "table pg_statio_user_tables", "show transaction_read_only", "set jit = off", "begin",
            "select * from pg_replica.members()", "commit", "alter system reset jit", "discard all",
            "select pg_advisory_unlock_all(); close all; unlisten *; reset all"};

    /** Nothing of pg_replica runs on the former primary, so each session has to find out by itself. */
    @Test
    @Guards(P18)
    void aReplacedPrimaryAnswersOnlyAboutItself() throws Exception {
        var opened = new ArrayList<AutoCloseable>();
        try (var cluster = Cluster.of(3).start()) {
            var former = cluster.awaitPrimary();
            former.sql("app", OBJECTS);
            var asking = new LinkedHashMap<List<String>, Libpq>();
            for (var question : QUESTIONS) asking.put(question, session(former, question.getFirst(), opened));
            var operator = session(former, "table account", opened);
            var byDriver = questionsOfADriver(former, opened);
            var holder = session(former, "select pg_advisory_lock(1)", opened);
            var waiter = Session.open(former.superuser("app"), LIMIT);
            opened.add(waiter);
            var lock = CompletableFuture.supplyAsync(() -> refusal(waiter, "select pg_advisory_lock(1)"));
            Await.condition("a statement waits", LIMIT,
                    () -> !former.sql("select from pg_locks where not granted").values().isEmpty(), former::describe);

            former.freezeTitled("pg_replica watchdog");
            former.freezeTitled("pg_replica assistant");
            former.freezeTitled("pg_replica urgent assistant");
            former.freezeWorker();
            cluster.awaitPrimaryOtherThan(former).sql("app", "update account set balance = 0; create table later ()");

            var answered = new ArrayList<List<String>>();
            asking.forEach((question, session) -> {
                if (!session.run(question.getLast()).equals(List.of(REFUSED))) answered.add(question);
            });
            assertThat(answered).as("questions that were not refused").isEmpty();
            assertThat(asking.get(QUESTIONS.getFirst()).run("show jit")).as("for a pool").containsExactly(Libpq.LOST);
            for (var question : byDriver) {
                assertThatThrownBy(question).isInstanceOfSatisfying(SQLException.class,
                        refusal -> assertThat(refusal.getSQLState()).isEqualTo(REFUSED));
            }
            assertThat(holder.run("discard all")).containsExactly(SUCCESS);
            assertThat(lock.join()).startsWith(REFUSED).contains("cannot answer: the lease of this node ran out");

            assertThat(operator.run(ABOUT_THE_NODE)).containsOnly(SUCCESS);
            assertThat(former.sql("app", "table account").single()).as("in a new session").isEqualTo("100");
        } finally {
            for (var session : opened) session.close();
        }
    }

    /** The primary steps down, and is elected again. */
    @Test
    @Guards(P18)
    @Tag("turn")
    void aLongTransactionOutlastsAStallOfTheOtherNodes() throws Exception {
        try (var cluster = Cluster.of(3).start();
                var dump = Session.open(cluster.awaitPrimary().application(), LIMIT)) {
            var primary = cluster.awaitPrimary();
            primary.sql("app", OBJECTS);
            dump.query("begin isolation level repeatable read; select pg_sleep(10) from account", LIMIT);
            long mark = primary.logMark();
            var others = cluster.voters().stream().filter(node -> node != primary).toList();
            others.forEach(Node::freeze);
            primary.awaitLog("writes are refused here", mark, LIMIT);
            var read = CompletableFuture.supplyAsync(() -> refusal(dump, "table account"));
            Await.condition("the read waits, or has ended", LIMIT, () -> read.isDone() || !primary
                    .sql("select from pg_stat_activity where state = 'active' and query = 'table account'").values()
                    .isEmpty(), primary::describe);
            others.forEach(Node::thaw);
            assertThat(read.join()).isEqualTo("answered: [[100]]");
        }
    }

    private static Libpq session(Node node, String first, List<AutoCloseable> opened) {
        var session = new Libpq(node.superuser("app"));
        opened.add(session);
        assertThat(session.run(first)).as(first).containsExactly(SUCCESS);
        return session;
    }

    /** As an ordinary role: a prepared statement, the next rows of a portal, COPY, and a call by the fast path. */
    private static List<ThrowingCallable> questionsOfADriver(Node node, List<AutoCloseable> opened)
            throws SQLException {
        var prepared = connection(node, opened).prepareStatement("table account");
        prepared.executeQuery().close();
        var portal = connection(node, opened).prepareStatement("select generate_series(1, 2)");
        portal.setFetchSize(1);
        var rows = portal.executeQuery();
        assertThat(rows.next()).isTrue();
        var copy = connection(node, opened).unwrap(PGConnection.class).getCopyAPI();
        var object = connection(node, opened).unwrap(PGConnection.class).getLargeObjectAPI().open(4711L, 0x40000);
        return List.of(prepared::executeQuery, rows::next,
                () -> copy.copyOut("copy (select 1) to stdout", new StringWriter()), () -> object.read(1));
    }

    private static Connection connection(Node node, List<AutoCloseable> opened) throws SQLException {
        var target = node.application();
        var connection = DriverManager.getConnection(
                "jdbc:postgresql://" + target.host() + ":" + target.port() + "/app?prepareThreshold=1", target.user(),
                target.password());
        opened.add(connection);
        connection.setAutoCommit(false);
        return connection;
    }

    private static String refusal(Session session, String sql) {
        try {
            return "answered: " + session.query(sql, LIMIT).values();
        } catch (SqlFailure failure) {
            return failure.sqlState() + " " + failure.getMessage();
        } catch (IOException closed) {
            return closed.toString();
        }
    }
}
