package pgreplica.clustertests.quorum;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.regex.Pattern;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.clustertests.support.SentStatement.Outcome;
import pgreplica.clustertests.support.SentStatement;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.ProcessTable;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** Whenever a cancel or a termination arrives, it ends at most its own session, and shows no unconfirmed commit. */
@Tag("cluster")
@Tag("quorum")
class CommitSignalsTest {
    private static final Pattern CALL = Pattern.compile("^(\\w+)\\(", Pattern.MULTILINE);

    /** In both texts # stands for the number of the order. */
    private record Commit(String before, String statement) {}

    /** The first commit of a session, a later one, and a second phase. */
    private static final List<Commit> COMMITS = List.of(new Commit("begin; insert into orders values (#)", "commit"),
            new Commit("begin; select pg_current_xact_id(); commit", "insert into orders values (#)"),
            new Commit("begin; insert into orders values (#); set local synchronous_commit = local;"
                    + " prepare transaction '#'", "commit prepared '#'"));

    private record Attempt(int order, Session session, SentStatement sent, String trace) {}

    @TempDir
    Path directory;
    private Node primary;
    private Node[] standbys;
    private int orders;

    @Test
    @Guards({P3, P11})
    @Tag("turn")
    void aSignalMayArriveAtEachSystemCall() throws Exception {
        assumeTrue(Account.isRoot() && Exec.attempt(List.of("sh", "-c", "command -v strace")).ok(), "no strace");
        try (var cluster = Quorums.of(3).set("max_prepared_transactions", "100")
                .set("pg_replica.allow_weaker_commit", "on").start()) {
            prepare(cluster);
            for (var commit : COMMITS) {
                int first = orders + 1;
                Quorums.stopReceiving(standbys);
                var unconfirmed = signalAtEachCall(commit, false);
                assertThat(count("i >= " + first)).as("rows that no standby has").isEqualTo("0");
                assertThat(unconfirmed).noneMatch(
                        attempt -> attempt.sent().isAnswered() && attempt.sent().await() == Outcome.ACKNOWLEDGED);
                Quorums.thaw(standbys);
                unconfirmed.forEach(this::checkOutcome);
                signalAtEachCall(commit, true).forEach(this::checkOutcome);
            }
            assertThat(primary.log()).doesNotContain("terminated by signal", "canceling wait", "canceling the wait");
        }
    }

    @Test
    @Guards({P3, P11})
    @Tag("essential")
    void noSettingOrStatementChangesWhatASignalDoes() throws Exception {
        try (var cluster = Quorums.of(3).start()) {
            prepare(cluster);
            try (var session = SentStatement.open(primary)) {
                session.query("begin", LIMIT);
                for (var refused : List.of("commit prepared 'x'", "rollback prepared 'x'")) {
                    assertThatThrownBy(() -> session.query("savepoint s; " + refused, LIMIT))
                            .hasMessageContaining("transaction block");
                    session.query("rollback to s", LIMIT);
                }
                assertThat(primary.sql("select pg_terminate_backend(" + session.backendPid() + ", 5000)").single())
                        .as("the session has ended").isEqualTo("t");
            }

            Quorums.stopReceiving(standbys);
            for (var level : List.of("error", "log", "panic")) {
                try (var quiet = Session.open(primary.superuser("app"), LIMIT)) {
                    quiet.query("set client_min_messages = error; set log_min_messages = " + level, LIMIT);
                    assertThat(quiet.query("show log_min_messages", LIMIT).single()).isEqualTo(level);
                    var commit = SentStatement.send(primary, quiet, "insert into orders values (0)").awaitWaiting();
                    commit.cancel();
                    assertThat(commit.await()).isEqualTo(Outcome.UNKNOWN);
                    assertThat(count("true")).as("rows that no standby has").isEqualTo("0");
                }
            }
            Quorums.thaw(standbys);

            for (int i = 0; i < 10; i++) {
                try (var session = SentStatement.open(primary)) {
                    session.query("set statement_timeout = 50", LIMIT);
                    var loop = "do $$ begin loop insert into orders values (0); commit; end loop; end $$";
                    assertThat(SentStatement.send(primary, session, loop).await()).isNotEqualTo(Outcome.ACKNOWLEDGED);
                }
            }
        }
    }

    /** Logging the statement's duration serves a pending cancel. */
    @Test
    @Guards(P11)
    @Tag("turn")
    void aCanceledCommitThatIsConfirmedInTimeGetsNoError() throws Exception {
        try (var cluster = Quorums.of(3).set("log_min_duration_statement", "1").start()) {
            prepare(cluster);
            var outcome = Outcome.UNKNOWN;
            for (int i = 0; i < 30 && outcome == Outcome.UNKNOWN; i++) outcome = cancelAndConfirm();
            assertThat(outcome).isEqualTo(Outcome.ACKNOWLEDGED);
        }
    }

    private Outcome cancelAndConfirm() throws IOException, SqlFailure {
        var receivers = standbys[0].processesTitled("walreceiver");
        Quorums.stopReceiving(standbys);
        try (var session = SentStatement.open(primary)) {
            var commit = SentStatement.send(primary, session, "insert into orders values (0)").awaitWaiting();
            commit.cancel();
            // The signal wakes the backend. When it sleeps again, its wait has seen the cancel.
            var status = Path.of("/proc/" + session.backendPid() + "/status");
            while (!Files.readString(status).contains("(sleeping)")) Thread.onSpinWait();
            ProcessTable.signal("CONT", receivers);
            return commit.await();
        } finally {
            Quorums.thaw(standbys);
        }
    }

    private void prepare(Cluster cluster) {
        primary = cluster.awaitPrimary();
        standbys = cluster.others(primary).toArray(Node[]::new);
        Quorums.awaitOneMind(cluster, cluster.voters().size() / 2, cluster.others(primary));
        // A primary hands over when its standbys confirm nothing for long.
        primary.sql("select pg_replica.pause()");
        primary.sql("app", "create table orders as select -1 as i; delete from orders; grant all on orders to app");
    }

    /** One commit without a signal shows which system calls there are. */
    private List<Attempt> signalAtEachCall(Commit commit, boolean confirmed) throws Exception {
        var attempts = new ArrayList<>(List.of(attempt(commit, confirmed, "trace=all")));
        var calls = CALL.matcher(attempts.getFirst().trace()).results().map(call -> call.group(1)).toList();
        assertThat(calls).contains("recvfrom");
        for (var signal : List.of("SIGINT", "SIGTERM")) {
            for (int i = 0; i < calls.size(); i++) {
                attempts.add(attempt(commit, confirmed, "inject=%s:signal=%s:when=%d".formatted(calls.get(i), signal,
                        Collections.frequency(calls.subList(0, i + 1), calls.get(i)))));
            }
            // The calls differ a little from commit to commit: another process may have flushed the WAL, for example.
            assertThat(attempts).filteredOn(attempt -> attempt.trace().contains("--- " + signal))
                    .as(signal + " in " + calls).hasSizeGreaterThan(calls.size() / 3);
        }
        return attempts;
    }

    private Attempt attempt(Commit commit, boolean confirmed, String expression)
            throws IOException, SqlFailure, InterruptedException {
        var order = String.valueOf(++orders);
        var session = SentStatement.open(primary);
        session.query(commit.before().replace("#", order), LIMIT);
        var trace = directory.resolve(order);
        long mark = primary.logMark();
        var strace = new ProcessBuilder("strace", "-o", trace.toString(), "-e", expression, "-p",
                String.valueOf(session.backendPid())).start();
        SentStatement sent;
        try (var said = strace.errorReader()) {
            assertThat(said.readLine()).contains("attached");
            sent = SentStatement.send(primary, session, commit.statement().replace("#", order));
            Await.condition("the commit ends or waits", LIMIT,
                    () -> sent.isAnswered() || !confirmed && sent.isWaiting(), primary::describe);
            // If strace ends between printing a signal and passing it on, the signal is lost.
            Await.condition("the backend sleeps or has ended", LIMIT,
                    () -> ProcessTable.find(session.backendPid()).filter(backend -> backend.state() != 'S').isEmpty(),
                    primary::describe);
        } finally {
            strace.destroy();
            strace.waitFor();
        }
        assertThat(primary.logSince(mark)).as(expression).doesNotContain("terminated by signal");
        return new Attempt(orders, session, sent, Files.readString(trace));
    }

    private void checkOutcome(Attempt attempt) {
        var outcome = attempt.sent().await();
        if (!attempt.trace().contains("--- SIGTERM")) attempt.session().close();
        Await.condition("the session has ended", LIMIT, () -> primary
                .sql("select from pg_stat_activity where pid = " + attempt.session().backendPid()).values().isEmpty(),
                attempt::trace);
        attempt.session().abandon();
        if (outcome == Outcome.UNKNOWN) return;
        assertThat(count("i = " + attempt.order())).as("%s after %s", outcome, attempt.trace())
                .isEqualTo(outcome == Outcome.ACKNOWLEDGED ? "1" : "0");
    }

    private String count(String condition) {
        return primary.sql("app", "select count(*) from orders where " + condition).single();
    }
}
