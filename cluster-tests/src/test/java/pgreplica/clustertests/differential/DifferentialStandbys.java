package pgreplica.clustertests.differential;

import static pgreplica.harness.Await.LIMIT;

import java.nio.file.Files;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.FutureTask;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Quorums;
import pgreplica.harness.Await;
import pgreplica.harness.Blueprint;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** The part "standbys" of ./dev differential: a second connection, pg_resetwal, and a stop during a promotion. */
@Tag("cluster")
class DifferentialStandbys {
    /** Twice the five election timeouts for which commits wait before a node steps in. */
    private static final Duration COMMITS_WAIT = Await.scaled(Duration.ofSeconds(30));

    @Test
    void standbysAreTreatedAsThePageSays() throws Exception {
        Comparison.of("standbys", _ -> {}, side -> {
            var standby = side.cluster().others(side.primary()).getFirst();
            connectAgain(side, standby);
            resetWal(side, standby);
            stopDuringPromotion(side);
        }).isAsThePageSays();
    }

    @Test
    void commitsThatWouldWaitForEverEndAsThePageSays() throws Exception {
        Comparison.of("quorum", builder -> builder.set("max_standby_streaming_delay", "-1"), side -> {
            side.makeSynchronous();
            var primary = side.primary();
            var paused = side.standby();
            side.cluster().others(primary).getFirst().stop();
            side.note("a conflicting query on a standby whose disk hangs",
                    stallDuringQuery(side, primary, paused, () -> paused.freezeTitled("walreceiver")));
            side.note("a conflicting query on a standby that commits wait for",
                    stallDuringQuery(side, primary, paused, () -> Quorums.endReceiving(paused)));
            var state = "select pg_get_wal_replay_pause_state()";
            paused.sql("select pg_wal_replay_pause()");
            Await.condition("it pauses", LIMIT, () -> paused.sql(state).single().equals("paused"), paused::describe);
            primary.sql("create table unreplayed ()");
            Quorums.endReceiving(paused);
            boolean resumes = Await.comesTrue(COMMITS_WAIT,
                    () -> paused.sql(state).single().equals("not paused"));
            side.note("a paused standby that commits need", resumes ? "resumes" : "stays paused");

            side.pauseFailover(true);
            primary.stop();
            var single = Exec.builder(primary.command("postgres", "--single", "-D", primary.files().data().toString(),
                    "-c", "config_file=" + primary.files().config(), "postgres"), Map.of()).start();
            try {
                single.outputWriter().append("create table alone ()\n").close();
                side.note("a commit in single-user mode",
                        single.waitFor(Await.scaled(Duration.ofSeconds(10))) ? "exit " + single.exitValue() : "waits");
            } finally {
                single.descendants().forEach(ProcessHandle::destroyForcibly);
                single.destroyForcibly().waitFor();
            }
        }).isAsThePageSays();
    }

    @Test
    void anUnconfirmedCommitIsShownAsThePageSays() throws Exception {
        Comparison.of("confirmed", _ -> {}, side -> {
            var primary = side.primary();
            var standby = side.standby();
            var slow = side.cluster().others(primary).getFirst();
            primary.sql("create table orders (i int); create sequence numbers");
            primary.sql("alter system set " + (side.isPlain() ? "synchronous_standby_names = 'ANY 2 (*)'"
                    : "pg_replica.sync_standbys = 2"));
            primary.sql("select pg_reload_conf()");
            if (!side.isPlain()) Quorums.awaitOneMind(side.cluster(), 2, side.cluster().others(primary));
            side.awaitReplay(standby);
            Quorums.stopReceiving(slow);
            var commit = new FutureTask<>(() -> primary.sql("postgres", "insert into orders values (1)", LIMIT));
            Thread.startVirtualThread(commit);
            boolean shown = Await.comesTrue(Await.scaled(Duration.ofSeconds(5)),
                    () -> standby.sql("select count(*) from orders").single().equals("1"));
            side.note("a commit that one of two standbys has, on that standby", shown ? "is shown" : "is hidden");
            var end = primary.sql("select pg_current_wal_flush_lsn() - 1").single();
            var reader = new FutureTask<>(() -> Exec.run(Side.client(primary, "pg_receivewal", "--no-loop", "--no-sync",
                    "--endpos=" + end, "-D", side.directory("received").toString())));
            var number = new FutureTask<>(() -> {
                try (var session = Session.open(primary.superuser("postgres"), LIMIT)) {
                    return session.query("begin; select nextval('numbers')", LIMIT);
                }
            });
            Thread.startVirtualThread(reader);
            Thread.startVirtualThread(number);
            Await.comesTrue(Duration.ofSeconds(4), () -> reader.isDone() && number.isDone());
            side.note("that commit, for pg_receivewal", reader.isDone() ? "is sent" : "waits");
            side.note("nextval() meanwhile", number.isDone() ? "returns" : "waits");
            slow.thaw();
            commit.get();
            reader.get();
            number.get();
        }).isAsThePageSays();
    }

    /** After the fault the only standby confirms nothing, and its replay waits for a query. Returns how that ends. */
    private static String stallDuringQuery(Side side, Node primary, Node standby, Runnable fault) throws Exception {
        primary.sql("create table report as select 1");
        side.awaitReplay(standby);
        var query = new FutureTask<>(() -> {
            try (var session = Session.open(standby.superuser("postgres"), LIMIT)) {
                return session.query("select pg_sleep(600) from report", LIMIT);
            }
        });
        Thread.startVirtualThread(query);
        var running = " from pg_stat_activity where wait_event = 'PgSleep' and query like '%report'";
        Await.condition("the query runs", LIMIT, () -> !standby.sql("select" + running).values().isEmpty(),
                standby::describe);
        primary.sql("drop table report");
        fault.run();
        var commit = new FutureTask<>(() -> primary.sql("postgres", "create table t (); drop table t", LIMIT));
        Thread.startVirtualThread(commit);
        boolean ends = Await.comesTrue(COMMITS_WAIT, query::isDone);
        var outcome = ends && query.exceptionNow() instanceof SqlFailure failure ? failure.sqlState() : "goes on";
        standby.thaw();
        standby.sql("select pg_cancel_backend(pid)" + running);
        commit.get();
        side.awaitReplay(standby);
        return outcome;
    }

    private static void connectAgain(Side side, Node standby) {
        var primary = side.primary();
        var sender = primary.sql("select pid, application_name from pg_stat_replication where application_name ~ '^"
                + standby + "'").values().getFirst();
        standby.freezeTitled("walreceiver"); // Or it would come back at once, and end the second connection in turn.
        side.noteSuccess("a second connection of a standby", standby.command("psql", "-Xc", "IDENTIFY_SYSTEM",
                "host=%s port=%s user=%s passfile=%s application_name=%s replication=true".formatted(
                        primary.spec().host(), primary.spec().port(), Blueprint.REPLICATION,
                        standby.files().passfile(), sender.get(1))));
        boolean ended = Await.comesTrue(Duration.ofSeconds(2),
                () -> primary.sql("select from pg_stat_replication where pid = " + sender.get(0)).values().isEmpty());
        side.note("a second connection of a standby, its former WAL sender", ended ? "is ended" : "stays");
        standby.thaw();
        side.awaitWhole();
    }

    private static void resetWal(Side side, Node standby) {
        standby.stop();
        Exec.run(standby.command("pg_resetwal", "-f", "-D", standby.files().data().toString()));
        long mark = standby.logMark();
        standby.start();
        side.note("a standby after pg_resetwal", Await.value(standby + " has started or failed", LIMIT, () -> {
            var log = standby.logSince(mark);
            if (log.contains("cannot continue recovering")) return Optional.of("does not start");
            if (!log.contains("ready to accept read-only connections")) return Optional.empty();
            return Optional.of(log.contains("as a copy") ? "starts as a copy" : "starts");
        }, standby::describe));
    }

    private static void stopDuringPromotion(Side side) throws Exception {
        var standby = side.standby();
        long mark = standby.logMark();
        standby.freezeTitled("startup");
        side.beginSwitchover();
        Await.condition("its promotion is requested", LIMIT,
                () -> Files.exists(standby.files().data().resolve("promote")), side.cluster()::describe);
        side.note("a login during a promotion", loginWaits(standby) ? "waits" : "does not wait");
        standby.signalPostmaster("TERM");
        standby.awaitLog("shutdown request", mark, LIMIT);
        side.note("a smart shutdown during a promotion",
                standby.logSince(mark).contains("received smart shutdown request") ? "is smart" : "is fast");
        standby.kill();
    }

    private static boolean loginWaits(Node standby) throws Exception {
        var login = new FutureTask<>(() -> Session.open(standby.application(), LIMIT));
        Thread.startVirtualThread(login);
        var waiting = "select pid from pg_stat_activity where usename = 'app' and wait_event_type = 'Extension'";
        boolean waits = Await.value("the login waits, or is over", LIMIT, () -> {
            if (login.isDone()) return Optional.of(false);
            return standby.sql(waiting).values().isEmpty() ? Optional.empty() : Optional.of(true);
        }, standby::describe);
        login.get().close();
        return waits;
    }
}
