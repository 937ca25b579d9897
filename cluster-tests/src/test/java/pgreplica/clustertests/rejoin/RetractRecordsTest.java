package pgreplica.clustertests.rejoin;

import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P7;
import static pgreplica.harness.Await.LIMIT;

import java.util.HashMap;
import java.util.List;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.PlainReplication;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.ProcessTable;
import pgreplica.harness.wire.Session;

/**
 * A crashed primary does not cut its WAL if a lost record changed more than pages. In each of these crashes that is the
 * only record which hinders it, so that the comparison finds the damage if the condition is missing.
 */
@Tag("cluster")
class RetractRecordsTest {
    private static final Map<String, String> QUIET = Map.of("autovacuum", "off", "bgwriter_lru_maxpages", "0");
    private static final String FILES = "files were created, truncated or removed after the fork";

    @Test
    @Guards({P7, P11})
    void lostWalThatChangesFilesIsLeftToARewind() throws Exception {
        try (var pair = CrashedPair.start(true, """
                create table shrinking as select i from generate_series(1, 5000) i;
                create table own as select i from generate_series(1, 10) i;
                create table wide as select i, repeat('w', 900) t from generate_series(1, 3000) i;""")) {
            pair.former.stop();
            var fork = pair.fork();
            // Without WAL senders the standby gets nothing.
            configure(pair, Map.of("max_wal_senders", "0"));
            pair.former.start().awaitAccepting(LIMIT);
            pair.refusesToCut("a checkpoint or a change of settings is after the fork", fork,
                    () -> configure(pair, Map.of()));
            pair.goOn();

            pair.refuses(FILES, () -> {
                pair.former.sql("app", "delete from shrinking where i > 10");
                pair.former.sql("app", "vacuum shrinking");
            });
            mapAnIndex(pair);
            dropATablespace(pair);
            pair.former.sql("select pg_replication_origin_create('subscription')");
            receiveChanges(pair, """
                    select pg_replication_origin_session_setup('subscription');
                    begin;
                    select pg_replication_origin_xact_setup('0/%1$d', now());
                    delete from wide where i = %1$d;
                    commit;
                    select pg_replication_origin_session_reset()""");
            receiveChanges(pair, "select pg_replication_origin_advance('subscription', '0/%d')");
            pair.former.sql("app", "create function empty_file(text) returns void as '" + CrashedPair.library()
                    + "' language c");
            pair.refuses("an extension wrote WAL of its own after the fork",
                    () -> pair.former.sql("app", "select empty_file(pg_relation_filepath('own'))"));
            copyADatabase(pair);
            moveADatabase(pair);
        }
    }

    private static void configure(CrashedPair pair, Map<String, String> changes) {
        var all = new HashMap<>(QUIET);
        all.putAll(changes);
        pair.configure(pair.former, all);
    }

    /** The map of files that pg_class is not asked for is written before the commit. */
    private static void mapAnIndex(CrashedPair pair) throws Exception {
        try (var session = open(pair)) {
            pair.refuses(FILES, () -> session.query("begin; reindex index pg_shdescription_o_c_index", LIMIT),
                    () -> runToCommit(pair, session, "commit"), CrashedPair.NOTHING);
        }
    }

    private static void dropATablespace(CrashedPair pair) throws Exception {
        pair.former.sql("create tablespace spare location ''");
        try (var session = open(pair)) {
            pair.refuses(FILES, () -> runToCommit(pair, session, "drop tablespace spare"));
        }
    }

    /** A checkpoint that never ends has written how far the subscription came. */
    private static void receiveChanges(CrashedPair pair, String change) throws Exception {
        try (var session = Session.open(pair.former.superuser("app"), LIMIT)) {
            // The pages that the next change reads then have all their hints, and are not written because of them.
            session.query(change.formatted(1), LIMIT);
            pair.refuses("a subscription received changes after the fork",
                    () -> pair.former.sql("app", "update wide set t = 'changed'"), () -> {
                        session.query(change.formatted(2), LIMIT);
                        flush(pair);
                        pair.beginCheckpoint("pg_logical/replorigin_checkpoint");
                    }, CrashedPair.NOTHING);
        }
    }

    /** Between the two checkpoints of a move to another tablespace. */
    private static void copyADatabase(CrashedPair pair) throws Exception {
        pair.former.sql("create database copied");
        try (var session = open(pair); var idle = open(pair)) {
            var held = List.of((long) idle.backendPid());
            pair.refuses(FILES, () -> {
                ProcessTable.signal("STOP", held);
                beside(session, "alter database copied set tablespace elsewhere");
                awaitWait(pair, "ProcSignalBarrier");
            }, () -> {
                pair.former.freezeTitled("checkpointer");
                ProcessTable.signal("CONT", held);
                awaitWait(pair, "CheckpointStart");
                flush(pair);
            }, CrashedPair.NOTHING);
        }
    }

    /** A moved database's old files are removed before the WAL record of the move is on disk. */
    private static void moveADatabase(CrashedPair pair) throws Exception {
        pair.former.sql("create database moved");
        try (var session = open(pair)) {
            var moving = new Thread[1];
            pair.refuses(FILES,
                    () -> moving[0] = runToCommit(pair, session, "alter database moved set tablespace elsewhere"),
                    () -> {
                        pair.former.freezeTitled("walwriter");
                        ProcessTable.signal("CONT", List.of((long) session.backendPid()));
                        moving[0].join();
                    }, CrashedPair.NOTHING);
        }
    }

    private static void flush(CrashedPair pair) {
        pair.former.sql("select pg_logical_emit_message(true, 'flush', '')");
    }

    private static Session open(CrashedPair pair) throws Exception {
        return Session.open(pair.former.superuser("postgres"), LIMIT);
    }

    private static void awaitWait(CrashedPair pair, String event) {
        Await.condition("a session waits for " + event, LIMIT, () -> pair.former.sql(
                "select count(*) from pg_stat_activity where wait_event = '" + event + "'").single().equals("1"),
                pair.former::describe);
    }

    /** Everything but the commit is on disk then. */
    private static Thread runToCommit(CrashedPair pair, Session session, String statement) throws Exception {
        session.query("set test.stops = on", LIMIT);
        var running = beside(session, statement);
        Await.condition("a session is about to commit: " + statement, LIMIT,
                () -> ProcessTable.find(session.backendPid()).orElseThrow().frozen(), pair.former::describe);
        return running;
    }

    private static Thread beside(Session session, String statement) {
        return Thread.ofVirtual().start(() -> {
            try {
                session.query(statement, LIMIT);
            } catch (Exception killed) {
                // The session ends with the server.
            }
        });
    }

    /** Each table of transactions loses its first file. */
    @Test
    @Guards({P7, P11})
    void forgottenTransactionsAreLeftToARewind() throws Exception {
        var reason = "the status of old transactions was removed after the fork";
        try (var pair = CrashedPair.start(true, "create table locked as select 1 as i")) {
            // Near the end of such files: 32 pages of 32768 transactions, of 819 times of commits, of 2048 multixacts.
            pair.former.stop();
            Exec.run(pair.former.command("pg_resetwal", "-D", pair.former.files().data().toString(), "-x", "1015808",
                    "-c", "1015808,1015808", "-m", "63488,63488"));
            configure(pair, Map.of());
            pair.former.start().awaitAccepting(LIMIT);
            PlainReplication.clone(pair.former, pair.successor);
            pair.successor.awaitStreaming(LIMIT);

            CrashedPair.Story lost = () -> {
                freeze(pair, "postgres");
                flush(pair);
            };
            try (var other = Session.open(pair.former.superuser("app"), LIMIT)) {
                other.query("begin; select from locked for share", LIMIT);
                lockUntil(pair, 1018000);
                // Otherwise the transaction may end later than its session, and keep VACUUM from removing anything.
                other.query("rollback", LIMIT);
            }
            pair.refuses(reason, () -> forget(pair, "datminmxid"), lost, CrashedPair.NOTHING);
            for (int transaction : List.of(1048400, 1048700)) {
                pair.refuses(reason, () -> {
                    lockUntil(pair, transaction);
                    forget(pair, "datfrozenxid");
                }, lost, CrashedPair.NOTHING);
            }
        }
    }

    /** Transactions lock a row, one after the other, up to that one. */
    private static void lockUntil(CrashedPair pair, int transaction) {
        pair.former.sql("app", """
                do $$ begin
                  for i in pg_current_xact_id()::text::int .. %d loop
                    begin
                      perform from locked for share;
                      raise exception 'enough';
                    exception when raise_exception then
                    end;
                  end loop;
                end $$""".formatted(transaction), LIMIT);
    }

    /** The next VACUUM removes them. Nobody connects to that template, and it has none. */
    private static void forget(CrashedPair pair, String oldest) {
        for (var database : FileComparison.DATABASES) freeze(pair, database);
        pair.former.sql("update pg_database set " + oldest + " = (select " + oldest
                + " from pg_database where datname = 'template1') where datname = 'template0'");
    }

    private static void freeze(CrashedPair pair, String database) {
        pair.former.sql(database, "vacuum (freeze, truncate off)", LIMIT);
    }
}
