package pgreplica.clustertests.quorum;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Habits;
import pgreplica.clustertests.support.Libpq;
import pgreplica.clustertests.support.SentStatement;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.run.ProcessTable;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;
import pgreplica.harness.wire.Target;

/** With sync_mode = quorum a client is told of a commit when a standby has it, and in no other case. */
@Tag("cluster")
class QuorumCommitTest {
    private static final Duration SOON = Await.scaled(Duration.ofSeconds(5));
    private static final String CANCEL = "select pg_cancel_backend(%d)";
    private static final String TERMINATE = "select pg_terminate_backend(%d)";

    /** Postgres itself would answer "COMMIT" with a warning (lesson 2). */
    @Test
    @Guards(P3)
    void aWaitThatIsCutShortIsNeverAcknowledged() throws Exception {
        try (var cluster = quorum()) {
            var primary = cluster.awaitPrimary();
            // A primary that nobody confirms anything to for long hands over.
            primary.sql("select pg_replica.pause()");
            for (var strength : List.of("off", "local", "on")) {
                primary.sql("app", "insert into t values (0)");
                receivers(cluster, primary, "STOP");
                for (var end : List.of(CANCEL, TERMINATE)) {
                    var name = "'" + strength + end.hashCode() + "'";
                    neverAnswered(primary, strength, "insert into t values (1)", end);
                    int preparer = neverAnswered(primary, strength,
                            "begin; insert into t values (2); prepare transaction " + name, end);
                    // The connection closes first. Until its backend lets go of it, the prepared transaction "is busy".
                    Await.condition("the backend that prepared " + name + " has ended", LIMIT,
                            () -> primary.sql("select count(*) from pg_stat_activity where pid = " + preparer).single()
                                    .equals("0"),
                            primary::describe);
                    neverAnswered(primary, strength, "commit prepared " + name, end);
                    neverAnswered(primary, strength, "begin; insert into t values (3); commit; select 1", end);
                    neverAnswered(primary, strength, "set pre_commit_writer.table_name = 't'", end);
                }
                assertThat(primary.sql("app", "select pg_current_xact_id() is not null").single())
                        .as("what writes no WAL waits for nobody").isEqualTo("t");
                receivers(cluster, primary, "CONT");
            }
            primary.sql("select pg_replica.resume()");
            cluster.awaitWhole();
        }
    }

    /**
     * Senders of a NOTIFY commit one after the other. A sender that waits for its turn has done nothing yet that could
     * not be undone.
     */
    @Test
    @Guards(P3)
    void aCommitBehindOneThatWaitsCanBeCancelled() throws Exception {
        try (var cluster = quorum()) {
            var primary = cluster.awaitPrimary();
            receivers(cluster, primary, "STOP");
            var first = SentStatement.send(primary, "begin; create table first (); notify made; commit").awaitWaiting();
            var second = SentStatement.send(primary, "begin; create table second (); notify made; commit");
            Await.condition("the second commit waits for the first", LIMIT, () -> primary.sql("select count(*) from "
                    + "pg_stat_activity where wait_event_type = 'Lock'").single().equals("1"), primary::describe);
            second.cancel();
            assertThat(second.await()).isEqualTo(SentStatement.Outcome.REFUSED);
            receivers(cluster, primary, "CONT");
            assertThat(first.await()).isEqualTo(SentStatement.Outcome.ACKNOWLEDGED);
            assertThat(primary.sql("app", "select to_regclass('second') is null").single()).isEqualTo("t");
        }
    }

    /** A session may want less. It gets what the cluster promises, and its own setting back. */
    @Test
    @Guards(P3)
    void aWeakerCommitIsRaisedForItsTransactionOnly() throws Exception {
        try (var cluster = quorum(); var session = Session.open(cluster.awaitPrimary().superuser("app"), LIMIT)) {
            var primary = cluster.awaitPrimary();
            for (var own : List.of("off", "local", "remote_write", "on", "remote_apply")) {
                session.query("set synchronous_commit = " + own, LIMIT);
                keeps(session, own, "insert into t values (1)");
                keeps(session, own, "begin; set local synchronous_commit = off; insert into t values (1); commit");
                keeps(session, own, "begin; set synchronous_commit = off; insert into t values (1); rollback");
                keeps(session, own, "begin; insert into t values (1); prepare transaction 'p'");
                keeps(session, own, "commit prepared 'p'");
            }
            keeps(session, "local", "begin; set synchronous_commit = local; insert into t values (1); commit");

            receivers(cluster, primary, "STOP");
            assertThat(weakerCommits(primary)).isEqualTo("0");
            session.query("set pg_replica.allow_weaker_commit = on", LIMIT);
            session.query("insert into t values (4)", LIMIT);
            session.query("set synchronous_commit = off; insert into t values (5)", LIMIT);
            assertThat(weakerCommits(primary)).as("those that waited for nobody").isEqualTo("2");
            receivers(cluster, primary, "CONT");
            refused("42501", primary.application(), "set pg_replica.allow_weaker_commit = on");
        }
    }

    /** A standby that has started alone may hold what no quorum has. */
    @Test
    @Guards(P3)
    @Tag("turn")
    void nobodyReadsWhatTheClusterHasNotConfirmed() throws Exception {
        try (var cluster = quorum()) {
            var primary = cluster.awaitPrimary();
            var alone = cluster.others(primary).getFirst();
            Await.condition("the table is there", LIMIT, () -> canRead(alone), cluster::describe);
            cluster.others(primary).forEach(Node::stop);
            primary.stop();
            alone.start().awaitAccepting(LIMIT);

            var reader = Habits.ordinaryUser(alone);
            try (var client = new Libpq(reader)) {
                assertThat(client.run("select count(*) from t")).containsExactly("57P03");
            }
            refused("57P03", reader, "copy t to stdout");
            refused("57P03", reader, "begin; declare c cursor for select * from t");
            refused("57P03", reader, "do $$ begin perform count(*) from t; end $$");
            assertThat(read(reader, "select count(*) > 0 from pg_class")).as("catalogs").isEqualTo("t");
            Await.condition("its logins over TCP are refused", LIMIT,
                    () -> catchThrowable(() -> read(alone.application(), "select 1")) instanceof SqlFailure refusal
                            && refusal.sqlState().equals("57P03"),
                    cluster::describe);
            assertThat(read(alone.superuser("app"), "select count(*) from t")).as("a superuser").isEqualTo("0");

            cluster.others(alone).forEach(Node::start);
            Await.condition("ordinary users read on " + alone, LIMIT,
                    () -> canRead(alone), cluster::describe);
            cluster.awaitWhole();
        }
    }

    /** A client that gives up and tries again would take one session after the other, until nobody can read. */
    @Test
    @Guards({P3, P11})
    void commitsThatWaitLeaveSessionsForReaders() throws Exception {
        try (var cluster = quorum(Map.of("wal_receiver_status_interval", "0"))) {
            var primary = cluster.awaitPrimary();
            primary.sql("select pg_replica.pause()");
            cluster.others(primary).forEach(standby -> standby.sql("select pg_wal_replay_pause()"));
            primary.sql("app", "insert into t values (1); grant insert on t to app", SOON);

            receivers(cluster, primary, "STOP");
            var sessions = new ArrayList<Session>();
            int most = Integer.parseInt(primary.sql("show max_connections").single());
            // So many are refused without the ten election timeouts that half of all sessions are given.
            while (sessions.size() <= (most - 3) * 9 / 10) sessions.add(SentStatement.open(primary));
            var waiting = crowd(primary, sessions, "insert into t values (2)");
            assertThat(read(primary.application(), "select count(*) from t")).as("a reader").isEqualTo("1");
            try (var client = new Libpq(primary.superuser("app"))) {
                assertThat(client.run("insert into t values (2)")).containsExactly("53000");
            }

            receivers(cluster, primary, "CONT");
            for (var statement : waiting) assertThat(statement.await()).isEqualTo(SentStatement.Outcome.ACKNOWLEDGED);

            Await.condition("commits are taken again", LIMIT, () -> !isRefused(primary), primary::describe);
            waiting = crowd(primary, sessions, "set synchronous_commit = remote_apply; insert into t values (2)");
            cluster.others(primary).forEach(standby -> standby.sql("select pg_wal_replay_resume()"));
            for (var statement : waiting) assertThat(statement.await()).isEqualTo(SentStatement.Outcome.ACKNOWLEDGED);
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void standbysMayHesitateWhileHalfOfAllSessionsWait() throws Exception {
        try (var cluster = quorum(Map.of())) {
            var primary = cluster.awaitPrimary();
            primary.sql("select pg_replica.pause()");
            primary.sql("app", "grant insert on t to app", LIMIT);
            var sessions = new ArrayList<Session>();
            while (sessions.size() < 55) sessions.add(SentStatement.open(primary));
            receivers(cluster, primary, "STOP");
            var insert = "insert into t values (2)";
            var waiting = new ArrayList<SentStatement>();
            for (var session : sessions) waiting.add(SentStatement.send(primary, session, insert));
            Await.staysTrue("no commit is refused", Duration.ofSeconds(3),
                    () -> waiting.stream().noneMatch(SentStatement::isAnswered), primary::describe);
            waiting.add(SentStatement.send(primary, insert).awaitWaiting());

            Await.condition("the standbys have been silent for long", LIMIT, () -> Boolean.parseBoolean(primary
                    .sql("select (now() - min(query_start) > '12 s')::text from pg_stat_activity "
                            + "where wait_event = 'SyncRep'")
                    .single()), primary::describe);
            assertThat(isRefused(primary)).isTrue();
            receivers(cluster, primary, "CONT");
            for (var statement : waiting) assertThat(statement.await()).isEqualTo(SentStatement.Outcome.ACKNOWLEDGED);
        }
    }

    /** Has the sessions wait with this statement, until the server refuses further commits. */
    private static List<SentStatement> crowd(Node primary, List<Session> sessions, String sql) {
        var waiting = sessions.stream().map(session -> SentStatement.send(primary, session, sql)).toList();
        // A trial commit that came earlier would take the place of one of these, which would then be refused.
        waiting.forEach(SentStatement::awaitWaiting);
        Await.condition("no more commits are taken", LIMIT, () -> isRefused(primary), primary::describe);
        return waiting;
    }

    /** Whether a commit is refused. If it waits instead, its client gives up. */
    private static boolean isRefused(Node primary) {
        try {
            var commit = SentStatement.send(primary, "insert into t values (3)");
            Await.condition("it waits or is answered", LIMIT, () -> commit.isAnswered() || commit.isWaiting(),
                    primary::describe);
            if (!commit.isAnswered()) commit.cancel();
            var outcome = commit.await();
            commit.abandon();
            return outcome == SentStatement.Outcome.REFUSED;
        } catch (IOException | SqlFailure failure) {
            throw new AssertionError("no session is left", failure);
        }
    }

    /** Changed while the cluster runs, and brought back when somebody changes what is the cluster's. */
    @Test
    @Guards(P3)
    void theSettingFollowsTheMode() throws Exception {
        try (var cluster = quorum()) {
            var primary = cluster.awaitPrimary();
            receivers(cluster, primary, "STOP");
            var waiting = SentStatement.send(primary, "create table waited (i int)").awaitWaiting();
            reload(primary, "alter system set pg_replica.sync_mode = off");
            awaitNames(cluster, primary, "");
            assertThat(waiting.await()).as("what waited goes on").isEqualTo(SentStatement.Outcome.ACKNOWLEDGED);
            receivers(cluster, primary, "CONT");
            reload(primary, "alter system reset pg_replica.sync_mode");
            awaitNames(cluster, primary, "ANY 1 (");
            reload(primary, "alter system set synchronous_standby_names = 'somebody'");
            awaitNames(cluster, primary, "ANY 1 (");
            reload(primary, "alter system set pg_replica.sync_standbys = 7");
            Await.condition("check() names the mistake", LIMIT, () -> primary.sql(
                    "select count(*) from pg_replica.check() where setting = 'pg_replica.sync_standbys' and not ok")
                    .single().equals("1"), cluster::describe);
            awaitNames(cluster, primary, "ANY 1 (");
            // A mistake in one setting does not keep the others from being obeyed.
            reload(primary, "alter system set pg_replica.sync_mode = off");
            awaitNames(cluster, primary, "");
            reload(primary, "alter system set synchronous_standby_names = 'offsite'");
            Await.condition("check() names whom commits wait for", LIMIT, () -> primary.sql(
                    "select value from pg_replica.check() where setting = 'synchronous_standby_names' and not ok")
                    .toString().contains("offsite"), cluster::describe);
            reload(primary, "alter system reset pg_replica.sync_mode");
            awaitNames(cluster, primary, "ANY 1 (");
            cluster.awaitWhole();
            aLostModeIsSynchronous(cluster, primary);
        }
    }

    /** The line gets lost on all servers, here by a slip of the finger. */
    private static void aLostModeIsSynchronous(Cluster cluster, Node primary) throws Exception {
        for (var node : cluster.nodes()) misspellTheMode(node);
        Await.condition("the mode is the default", LIMIT,
                () -> primary.sql("show pg_replica.sync_mode").single().equals("auto"), cluster::describe);
        receivers(cluster, primary, "STOP");
        var waiting = SentStatement.send(primary, "create table waited_again (i int)").awaitWaiting();
        receivers(cluster, primary, "CONT");
        assertThat(waiting.await()).isEqualTo(SentStatement.Outcome.ACKNOWLEDGED);
    }

    private static void misspellTheMode(Node node) throws Exception {
        var file = node.files().config();
        Files.writeString(file, Files.readString(file).replace("sync_mode", "syncmode"));
        node.sql("select pg_reload_conf()");
    }

    private static Cluster quorum() {
        return quorum(Map.of());
    }

    private static Cluster quorum(Map<String, String> settings) {
        var builder = Cluster.of(3).syncMode("quorum").set("max_prepared_transactions", "20")
                .set("shared_preload_libraries", "pre_commit_writer, pg_replica");
        settings.forEach(builder::set);
        var cluster = builder.start();
        try {
            var primary = cluster.awaitPrimary();
            primary.sql("create extension if not exists pg_replica");
            primary.sql("app", "create table t (i int); grant select on t to app");
            return cluster;
        } catch (RuntimeException failure) {
            cluster.close();
            throw failure;
        }
    }

    private static void receivers(Cluster cluster, Node primary, String signal) {
        for (var standby : cluster.others(primary)) {
            Await.condition("the WAL receiver of " + standby, LIMIT,
                    () -> !standby.processesTitled("walreceiver").isEmpty(), cluster::describe);
            ProcessTable.signal(signal, standby.processesTitled("walreceiver"));
        }
    }

    /** The statement waits for a standby; then its wait is ended, and with it the connection. Returns the PID. */
    private static int neverAnswered(Node primary, String strength, String statement, String end) throws Exception {
        try (var session = Session.open(primary.superuser("app"), LIMIT)) {
            session.query("set synchronous_commit = " + strength, LIMIT);
            var answer = CompletableFuture.supplyAsync(() -> answerTo(session, statement));
            Await.condition(statement + " waits for a standby", LIMIT,
                    () -> primary.sql("select count(*) from pg_stat_activity "
                            + "where wait_event = 'SyncRep' and pid = " + session.backendPid()).single().equals("1"),
                    primary::describe);
            assertThat(answer).isNotDone();
            primary.sql(end.formatted(session.backendPid()));
            assertThat(answer.get()).as("%s, synchronous_commit = %s, %s", statement, strength, end)
                    .isEqualTo("connection lost");
            return session.backendPid();
        }
    }

    private static String answerTo(Session session, String statement) {
        try {
            return "answered: " + session.query(statement, Duration.ofSeconds(30));
        } catch (IOException gone) {
            return "connection lost";
        } catch (SqlFailure refused) {
            return "refused: " + refused.getMessage();
        }
    }

    private static void keeps(Session session, String own, String statement) throws Exception {
        session.query(statement, LIMIT);
        assertThat(session.query("show synchronous_commit", LIMIT).single()).as("after " + statement).isEqualTo(own);
    }

    private static String weakerCommits(Node node) {
        return node.sql("select weaker_commits from pg_replica.status()").single();
    }

    private static String read(Target target, String query) throws Exception {
        try (var session = Session.open(target, LIMIT)) {
            return session.query(query, LIMIT).single();
        }
    }

    private static boolean canRead(Node node) {
        try {
            return read(node.application(), "select count(*) from t").equals("0");
        } catch (Exception notYet) {
            return false;
        }
    }

    private static void refused(String sqlState, Target target, String statement) throws Exception {
        try (var session = Session.open(target, LIMIT)) {
            assertThatThrownBy(() -> session.query(statement, LIMIT)).as(statement)
                    .isInstanceOfSatisfying(SqlFailure.class,
                            failure -> assertThat(failure.sqlState()).isEqualTo(sqlState));
        }
    }

    private static void reload(Node node, String change) {
        node.sql(change);
        node.sql("select pg_reload_conf()");
    }

    private static void awaitNames(Cluster cluster, Node primary, String beginning) {
        Await.condition("synchronous_standby_names begins with \"" + beginning + "\"", LIMIT, () -> {
            try {
                var names = primary.sql("show synchronous_standby_names").single();
                var state = primary.sql("select coalesce(sync_state, '') from pg_replica.status()").single();
                return beginning.isEmpty() ? names.isEmpty() && state.isEmpty()
                        : names.startsWith(beginning) && state.startsWith(beginning);
            } catch (HarnessException notYet) {
                return false;
            }
        }, cluster::describe);
    }
}
