package pgreplica.clustertests.rejoin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P7;
import static pgreplica.harness.Await.LIMIT;

import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.PlainReplication;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.Session;

/**
 * A crashed primary's own files decide whether it cuts its WAL at the fork, and the cut removes the files that lost WAL
 * left beside the tables. As in {@link RetractTest}, without the condition or the step the damage is found.
 */
@Tag("cluster")
class RetractStateTest {
    private static final int SEGMENT = 16 << 20;
    /** The bytes that a message of logical decoding takes in the WAL besides its text. */
    private static final int MESSAGE_OVERHEAD = 54;

    /** Reading all of "wide" drives the other tables out of memory. */
    private static final String SCHEMA = """
            create table kept (i int primary key, t text);
            create table wide (i int primary key, t text);
            insert into kept select i, 'before' from generate_series(1, 1000) i;
            insert into wide select i, repeat('w', 900) from generate_series(1, 3000) i;""";

    @Test
    @Guards({P7, P11})
    void changesThatReplayCannotRestoreAreLeftToARewind() throws Exception {
        try (var pair = CrashedPair.start(false, SCHEMA)) {
            var former = pair.former;
            former.stop();
            pair.successor.stop();
            // Otherwise a reader on the new primary makes it send whole pages to the other server, which mends them
            // there.
            for (var node : List.of(former, pair.successor))
                pair.configureLittleMemory(node, Map.of("wal_log_hints", "off"));
            pair.successor.start();
            pair.goOn();
            try (var writing = Session.open(former.superuser("app"), LIMIT)) {
                writing.query("begin; insert into kept select i, 'lost' from generate_series(1001, 1300) i", LIMIT);
                pair.refuses("it has neither data checksums nor wal_log_hints", CrashedPair.NOTHING,
                        () -> commitAndHint(former, writing), () -> pair.configureLittleMemory(former, Map.of()));
            }
            withoutPartOfTheWal(pair);
            justPromoted(pair);
        }
    }

    /** The commit is lost, and rows on disk say that it was. */
    private static void commitAndHint(Node former, Session writing) throws Exception {
        writing.query("commit", LIMIT);
        former.sql("app", "select count(*) from kept");
        CrashedPair.driveOut(former);
    }

    /** The missing WAL would have told that page images ended there. The standby has it. */
    private static void withoutPartOfTheWal(CrashedPair pair) throws Exception {
        var former = pair.former;
        var wal = former.files().data().resolve("pg_wal");
        var aside = former.files().home().resolve("aside");
        try (var writing = Session.open(former.superuser("app"), LIMIT)) {
            var segment = new String[1];
            pair.refusesToCut("its WAL does not lead from its last checkpoint to the fork", () -> {
                nextSegment(former);
                pair.configureLittleMemory(former, Map.of("full_page_writes", "off"));
                former.signalPostmaster("HUP");
                segment[0] = awaitRecord(former, "FPW_CHANGE");
                nextSegment(former);
                writing.query("begin; insert into kept select i, 'lost' from generate_series(1301, 1600) i", LIMIT);
            }, () -> commitAndHint(former, writing), () -> Files.move(wal.resolve(segment[0]), aside));
            Files.move(aside, wal.resolve(segment[0]));
        }
    }

    /**
     * Only one timeline of its WAL is looked through. Besides, without the rest of pg_replica it lets readers in where
     * its promotion ended, while later changes are on disk already.
     */
    private static void justPromoted(CrashedPair pair) throws Exception {
        pair.successor.stop();
        for (var node : List.of(pair.former, pair.successor)) pair.configureLittleMemory(node, Map.of());
        pair.successor.start();
        pair.goOn();
        pair.former.stop();
        pair.successor.sql("checkpoint");
        pair.successor.freezeTitled("checkpointer");
        pair.promote();
        PlainReplication.follow(pair.successor, pair.former);
        pair.former.start().awaitStreaming(LIMIT);
        pair.changePlaces();

        var former = pair.former;
        former.sql("app", "insert into wide values (0, 'later readers see this')");
        former.sql("app", "update kept set t = 'moved' where i <= 20");
        former.sql("app", "vacuum kept");
        CrashedPair.driveOut(former);
        pair.holdUp();
        former.sql("app", "update kept set t = 'lost' where i = 500");
        former.kill();
        pair.configureLittleMemory(former, Map.of("recovery_min_apply_delay", "1h"));
        var hindrance = pair.retract(pair.promote());
        if (hindrance.isEmpty()) {
            assertThat(former.awaitAccepting(LIMIT).sql("app", "select count(t) from kept where i <= 20").single())
                    .as("rows that were always there").isEqualTo("20");
        }
        assertThat(hindrance).contains("it has had no checkpoint since its promotion");
    }

    /** The fork is where a segment begins, so that the whole cut is to remove files. */
    @Test
    @Guards({P7, P11})
    void filesThatLostWalLeftBesideTheTablesAreRemoved() throws Exception {
        try (var pair = CrashedPair.start(true, SCHEMA)) {
            var former = pair.former;
            former.stop();
            pair.configure(former, Map.of("autovacuum", "off", "wal_level", "logical", "archive_mode", "on",
                    "archive_command", "false"));
            pair.goOn();
            makeFirstTableWhileACheckpointRuns(pair);
            // The background writer would log the running transactions, behind the segment's end.
            former.freezeTitled("background writer");
            nextSegment(former);
            pair.awaitReplayed(pair.successor, former.sql("select pg_current_wal_flush_lsn()").single());
            former.freezeTitled("walsender");
            var common = former.sql("select pg_walfile_name(pg_current_wal_flush_lsn() - 1)").single();
            former.sql("app", "update kept set t = 'lost' where i < 20");
            var lost = former.sql("select pg_walfile_name(pg_current_wal_flush_lsn())").single();
            var snapshot = saveSnapshot(former);
            former.kill();

            var fork = pair.promote();
            assertThat(fork.position()).as("where a segment begins").endsWith("000000");
            assertThat(pair.retract(fork)).isEmpty();
            // The last one by a transaction that the lost WAL had not come to.
            for (int i = 0; i < 9; i++) pair.successor.sql("app", "create table later_" + i + " (i int)");
            pair.awaitReplayed(former, pair.successor.sql("select pg_current_wal_flush_lsn()").single());
            assertThat(former.sql("app", "select count(*) from kept where t = 'lost'").single()).isEqualTo("0");
            var status = former.files().data().resolve("pg_wal/archive_status").toFile();
            assertThat(status.list((_, name) -> name.endsWith(".ready"))).contains(common + ".ready")
                    .allMatch(name -> name.compareTo(lost) < 0);
            assertThat(former.files().state().resolve("rewound/1-" + fork.position().replace('/', '-')).resolve(lost))
                    .exists();

            // A checkpoint removes what no slot needs.
            former.freezeTitled("checkpointer");
            pair.successor.stop();
            former.sql("postgres", "select pg_promote()", LIMIT);
            createSlot(former, "next");
            former.thaw();
            decodeFrom(former, snapshot);
            PlainReplication.follow(former, pair.successor);
            pair.successor.start();
            pair.changePlaces();
            assertThat(pair.differences(List.of("app"))).isEmpty();
        }
    }

    /**
     * After its start a server takes numbers for new files with the first table, and a checkpoint that runs meanwhile
     * knows of none. The new primary goes on behind them, so these files are in nobody's way.
     */
    private static void makeFirstTableWhileACheckpointRuns(CrashedPair pair) throws Exception {
        var former = pair.former;
        var checkpoint = "select checkpoint_lsn from pg_control_checkpoint()";
        var before = former.sql(checkpoint).single();
        // Seconds of work for a checkpoint that takes its time, and little WAL.
        former.sql("app", "update wide set t = 'common' where i < 400");
        pair.beginCheckpoint("pg_xact/0000");
        former.sql("app", "create table first_after_a_start (i int)");
        assertThat(former.sql(checkpoint).single()).as("the checkpoint still runs").isEqualTo(before);
        former.sql("alter system set checkpoint_completion_target = 0");
        former.sql("select pg_reload_conf()");
        Await.condition("the checkpoint has ended", LIMIT, () -> !former.sql(checkpoint).single().equals(before),
                former::describe);
    }

    /**
     * Has logical decoding save a snapshot for later use. Returns its position: three segments on, in the first page.
     */
    private static String saveSnapshot(Node primary) {
        createSlot(primary, "lost");
        for (int i = 0; i < 3; i++) nextSegment(primary);
        primary.sql("select pg_logical_emit_message(false, '', repeat('x', 4000))");
        createSlot(primary, "another");
        primary.sql("app", "select count(*) from pg_logical_slot_peek_changes('lost', null, null)");
        return primary
                .sql("select max(replace(replace(name, '.snap', ''), '-', '/')::pg_lsn) from pg_ls_logicalsnapdir()")
                .single();
    }

    /** At the same position on its new timeline the server saves a snapshot, begins with it, and knows all tables. */
    private static void decodeFrom(Node primary, String position) throws Exception {
        primary.sql("checkpoint");
        primary.freezeTitled("background writer");
        try (var open = Session.open(primary.superuser("app"), LIMIT)) {
            // Without a running transaction no snapshot is needed.
            open.query("begin; select txid_current()", LIMIT);
            while (distance(primary, position) > SEGMENT / 2) nextSegment(primary);
            primary.sql("select pg_logical_emit_message(false, '', repeat('x', "
                    + (distance(primary, position) - MESSAGE_OVERHEAD) + "))");
            assertThat(distance(primary, position)).isZero();
            // Both tell which transactions run; since 17 a checkpoint says something else first.
            primary.sql(Integer.parseInt(primary.version()) < 16 ? "checkpoint" : "select pg_log_standby_snapshot()");
            // Each decoding moves the slot on by one snapshot.
            Await.condition("the slot begins at " + position, LIMIT, () -> {
                decode(primary);
                return primary.sql("select restart_lsn from pg_replication_slots where slot_name = 'next'").single()
                        .equals(position);
            }, primary::describe);
            primary.sql("app", "insert into later_8 values (1)");
            assertThat(decode(primary)).anyMatch(change -> change.contains("later_8"));
        }
    }

    private static long distance(Node primary, String position) {
        return Long.parseLong(primary.sql("select '" + position + "' - pg_current_wal_insert_lsn()").single());
    }

    private static List<String> decode(Node primary) {
        return primary.sql("app", "select data from pg_logical_slot_get_changes('next', null, null)").column(0);
    }

    private static void createSlot(Node primary, String name) {
        primary.sql("app", "select pg_create_logical_replication_slot('" + name + "', 'test_decoding')");
    }

    /** Otherwise the server takes its new WAL for summarized, as far as it had summarized the lost WAL. */
    @Test
    @Guards({P7, P11})
    void anIncrementalBackupFollowsOneFromBeforeTheCrash() throws Exception {
        assumeTrue(Cluster.of(2).majorVersion() >= 17, "summaries of WAL came with 17");
        try (var pair = CrashedPair.start(true, SCHEMA)) {
            var former = pair.former;
            former.stop();
            pair.configure(former, Map.of("autovacuum", "off", "summarize_wal", "on"));
            pair.goOn();
            var full = former.files().home().resolve("full");
            backUp(former, "--pgdata=" + full);
            former.sql("app", "update kept set t = 'common'");
            pair.holdUp();
            former.sql("select pg_logical_emit_message(true, '', repeat('x', 2000000))");
            var position = former.sql("select pg_current_wal_flush_lsn()").single();
            // A summary ends where a checkpoint begins.
            Thread.ofVirtual().start(() -> {
                try {
                    former.sql("select pg_backup_start('slow', false)");
                } catch (HarnessException killed) {
                    // The session ends with the server.
                }
            });
            Await.condition("WAL is summarized beyond " + position, LIMIT, () -> {
                former.sql("select pg_logical_emit_message(true, 'flush', '')");
                return former.sql("select max(end_lsn) >= '" + position + "' from pg_available_wal_summaries()")
                        .single()
                        .equals("t");
            }, former::describe);
            former.kill();

            assertThat(pair.retract(pair.promote())).isEmpty();
            pair.successor.sql("app", "update kept set t = 'later'");
            pair.successor.sql("checkpoint");
            pair.awaitReplayed(former, pair.successor.sql("select pg_current_wal_flush_lsn()").single());
            backUp(former, "--pgdata=" + full.resolveSibling("more"), "--incremental=" + full + "/backup_manifest");
        }
    }

    private static void backUp(Node node, String... options) {
        var server = node.superuser("postgres");
        var command = new ArrayList<>(node.command("pg_basebackup", options));
        command.addAll(List.of("-h", server.host(), "-p", "" + server.port(), "-U", server.user(), "-c", "fast"));
        Exec.run(command);
    }

    private static void nextSegment(Node primary) {
        primary.sql("select pg_logical_emit_message(false, '', 'not empty')");
        primary.sql("select pg_switch_wal()");
    }

    /** Returns the segment that it is in, the latest one. */
    private static String awaitRecord(Node primary, String kind) {
        var segment = primary.sql("select pg_walfile_name(pg_current_wal_insert_lsn() + 100)").single();
        var file = primary.files().data().resolve("pg_wal").resolve(segment).toString();
        Await.condition(segment + " has " + kind, LIMIT, () -> {
            primary.sql("select pg_logical_emit_message(true, 'flush', '')");
            return Exec.attempt(primary.command("pg_waldump", "--rmgr=XLOG", file)).output().contains(kind);
        }, primary::describe);
        return segment;
    }
}
