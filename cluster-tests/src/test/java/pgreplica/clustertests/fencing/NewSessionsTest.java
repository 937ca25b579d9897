package pgreplica.clustertests.fencing;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P18;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Habits;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;
import pgreplica.harness.wire.Target;

/** What a session gets that begins on a primary which is cut off and replaced. */
@Tag("cluster")
@Tag("essential")
class NewSessionsTest {
    private static final String REFUSED = "57P03";
    private static final String NO_LOGIN = "login 57P03";
    private static final String PASSWORD = "of-all-roles";

    /** The role "watcher" has the rights of pg_monitor only after SET ROLE. */
    private static final String OBJECTS = """
            create extension if not exists pg_replica;
            create table account as select 100 balance;
            create function definer() returns int language sql security definer as 'table account';
            select lo_from_bytea(4711, 'x');
            grant select on account to public;
            grant select on large object 4711 to public;
            create role boss login superuser password '%1$s';
            create role copier login replication password '%1$s';
            create role watchers in role pg_monitor;
            create role watcher login noinherit in role watchers password '%1$s'""".formatted(PASSWORD);

    private static final List<String> READS = List.of("table account", "copy account to stdout", "select definer()",
            "select lo_get(4711)", "select pg_try_advisory_lock(7)");

    private static final List<String> ABOUT_THE_NODE = List.of("select pg_is_in_recovery()",
            "select count(*) from pg_replica.members()", "select count(*) from pg_replica.overview",
            "select count(*) from pg_stat_user_tables", "select count(*) from pg_locks",
            "select pg_advisory_unlock_all()");

    @Test
    @Guards({P11, P18})
    void aReplacedPrimaryGivesNoRowsAndNoLocksAndThenNoLogin() throws Exception {
        assumeTrue(Account.isRoot(), "network namespaces need root");
        try (var cluster = Cluster.of(3).namespaces().set("pg_replica.election_timeout", "2s").start()) {
            var former = cluster.awaitWhole().awaitPrimary();
            former.sql("app", OBJECTS);
            former.sql("create extension if not exists pg_replica");
            former.sql("call pg_replica.set('jit', 'off')");
            cluster.others(former).forEach(standby -> Checks.awaitReceived(standby, former));
            var holder = Session.open(former.application(), LIMIT);
            var idle = Session.open(former.application(), LIMIT);
            holder.query("select pg_advisory_lock(1)", LIMIT);
            String position = former.sql("select pg_current_wal_lsn()").single();

            long mark = former.logMark();
            cluster.isolate(former);
            former.awaitLog("writes are refused here", mark, LIMIT);
            assertThat(ask(former.application(), "select 1")).as("it may only be a stall").isEqualTo("1");
            Await.condition("the holder of a lock is ended", LIMIT, () -> !runs(former, holder), former::describe);
            assertThat(runs(former, idle)).as("long before the other sessions").isTrue();
            holder.abandon();
            idle.abandon();
            var next = cluster.awaitPrimaryOtherThan(former);
            next.sql("app", "update account set balance = 0");

            Await.condition("logins are refused", LIMIT, () -> ask(former.application(), "select 1").equals(NO_LOGIN),
                    former::describe);
            assertThat(balanceByLibpq(former, next)).isEqualTo("0");
            assertThat(balanceByJdbc(former, next)).isEqualTo("0");

            assertAll(REFUSED, refusedQuestions(former));
            assertThat(ask(overTcp(former, "boss", "app"), "update account set balance = 1")).isEqualTo("25006");
            assertThat(ask(former.superuser("app"), "table account")).as("an operator").isEqualTo("100");
            assertThat(ask(overTcp(former, "boss", "app"), "call pg_replica.wait_for('" + position + "')"))
                    .isEqualTo("25006");
            for (var question : ABOUT_THE_NODE) {
                assertThat(ask(overTcp(former, "watcher", "app"), "set role watchers; " + question + "; select 1"))
                        .as(question).isEqualTo("1");
            }
            assertThat(ask(overTcp(former, "boss", "postgres"), "select value from pg_replica.settings"))
                    .isEqualTo("off");
        }
    }

    private record Question(Target who, String sql) {}

    private static List<Question> refusedQuestions(Node node) {
        var questions = new ArrayList<Question>();
        for (var who : List.of(overTcp(node, "boss", "app"), overTcp(node, "watcher", "app"),
                overTcp(node, "copier", "app"), Habits.ordinaryUser(node)))
            READS.forEach(read -> questions.add(new Question(who, read)));
        questions.add(new Question(node.superuser("app"), "set role app; table account"));
        for (var function : node.sql("select distinct proname from pg_proc where proname ~ 'advisory(_xact)?_lock'")
                .column(0))
            questions.add(new Question(node.superuser("app"), "select " + function + "(7)"));
        return questions;
    }

    /** All at once, because each waits before it is refused. */
    private static void assertAll(String expected, List<Question> questions) {
        var answers = new LinkedHashMap<Question, CompletableFuture<String>>();
        for (var it : questions)
            answers.put(it, CompletableFuture.supplyAsync(() -> ask(it.who(), it.sql()), Thread.ofVirtual()::start));
        answers.forEach((question, answer) -> assertThat(answer.join()).as("%s", question).isEqualTo(expected));
    }

    private static boolean runs(Node node, Session session) {
        return !node.sql("select from pg_stat_activity where pid = " + session.backendPid()).values().isEmpty();
    }

    private static Target overTcp(Node node, String role, String database) {
        return new Target(node.spec().host(), node.spec().port(), database, role, PASSWORD);
    }

    /** The list asks for no role, so only the refusal leads to the second host. */
    private static String hosts(Node first, Node second) {
        return "postgresql://" + first.spec().host() + ":" + first.spec().port() + "," + second.spec().host() + ":"
                + second.spec().port() + "/app";
    }

    private static String balanceByLibpq(Node first, Node second) {
        return Exec.run(first.command("psql", "-XAtc", "table account", hosts(first, second)),
                Map.of("PGUSER", "app", "PGPASSWORD", first.application().password()), "").strip();
    }

    private static String balanceByJdbc(Node first, Node second) throws SQLException {
        try (var connection = DriverManager.getConnection("jdbc:" + hosts(first, second), "app",
                first.application().password()); var row = connection.createStatement().executeQuery("table account")) {
            row.next();
            return row.getString(1);
        }
    }

    /** The last value, or the SQLSTATE. */
    private static String ask(Target who, String sql) {
        String step = "login ";
        try (var session = Session.open(who, LIMIT)) {
            step = "";
            return session.query(sql, LIMIT).column(0).getLast();
        } catch (SqlFailure refused) {
            return step + refused.sqlState();
        } catch (IOException failure) {
            return failure.toString();
        }
    }
}
