package pgreplica.clustertests.rejoin;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P7;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.Session;

/**
 * A crashed primary cuts its WAL where the cluster left it, and is then the same as the new primary. Where that would
 * go wrong it does not: each of these crashes is made for one condition, and without it the comparison finds the
 * damage.
 */
@Tag("cluster")
class RetractTest {
    /** "kept" changes before the fork, "lost" behind it; reading all of "wide" drives both out of memory. */
    private static final String SCHEMA = """
            create table kept (i int primary key, t text);
            create table lost (i int primary key, t text);
            create table wide (i int primary key, t text);
            insert into kept select i, 'before' from generate_series(1, 1000) i;
            insert into lost select i, 'before' from generate_series(1, 1000) i;
            insert into wide select i, repeat('w', 900) from generate_series(1, 3000) i;
            create table unused as select * from lost;""";

    @Test
    @Guards({P7, P11})
    void changesThatReplayCannotRestoreAreLeftToARewind() throws Exception {
        try (var pair = CrashedPair.start(true, SCHEMA)) {
            pair.former.stop();
            pair.configureLittleMemory(pair.former, Map.of());
            pair.goOn();

            pair.refuses("its last checkpoint is after the fork", () -> {
                pair.former.sql("app", "update lost set t = 'lost' where i < 20");
                pair.former.sql("checkpoint");
            });
            pair.refuses("changes from after the fork are in its data files", () -> {
                pair.former.sql("app", "update lost set t = 'lost' where i < 20");
                CrashedPair.driveOut(pair.former);
            });
            pair.refuses("files were created, truncated or removed after the fork",
                    () -> pair.former.sql("app", "drop table unused"));
            pair.former.sql("app", "begin; update kept set t = 'prepared' where i = 1; prepare transaction 'p'");
            pair.refuses("a transaction was prepared, or a prepared one ended, after the fork",
                    () -> pair.former.sql("app", "commit prepared 'p'"));
        }
    }

    /** Settings, a crash of the machine, files that no WAL tells of. */
    @Test
    @Guards({P7, P11})
    void changesThatAreNotInTheWalAreLeftToARewind() throws Exception {
        try (var pair = CrashedPair.start(true, SCHEMA)) {
            pair.former.stop();
            pair.configureLittleMemory(pair.former, Map.of("full_page_writes", "off"));
            pair.goOn();
            try (var writing = Session.open(pair.former.superuser("app"), LIMIT)) {
                pair.refuses("full_page_writes was off since its last checkpoint", () -> writing.query(
                        "begin; insert into kept select i, 'lost' from generate_series(1001, 1300) i", LIMIT), () -> {
                            writing.query("commit", LIMIT);
                            pair.former.sql("app", "select count(*) from kept");
                            CrashedPair.driveOut(pair.former);
                        }, () -> pair.configure(pair.former, Map.of("autovacuum", "off")));
            }
            CrashedPair.Story change = () -> pair.former.sql("app", "update lost set t = 'lost' where i < 20");
            pair.refuses("restore_command is set", CrashedPair.NOTHING, change, () -> archiveAll(pair));
            pair.configure(pair.former, Map.of("autovacuum", "off"));
            var file = pair.former.sql("app", "select pg_relation_filepath('lost')").single();
            pair.refuses("the machine crashed, and a page may be half written", CrashedPair.NOTHING, change,
                    () -> tear(pair.former.files().data(), file));
            var wide = pair.former.sql("app", "select pg_relation_filepath('wide')").single();
            pair.former.sql("checkpoint");
            long next = Long.parseLong(pair.former.sql("select next_oid from pg_control_checkpoint()").single());
            pair.refuses("the new primary may give the number of one of its files to another table",
                    CrashedPair.NOTHING, change,
                    () -> leaveFiles(pair.former.files().data().resolve(wide), next));
        }
    }

    /** Recovery would find the lost WAL there. */
    private static void archiveAll(CrashedPair pair) {
        var archive = pair.former.files().home().resolve("archive");
        Exec.run(List.of("cp", "-a", pair.former.files().data().resolve("pg_wal").toString(), archive.toString()));
        pair.configure(pair.former, Map.of("autovacuum", "off", "restore_command", "cp " + archive + "/%f %p"));
    }

    /** Tears the first page: only its second half reached the disk. */
    private static void tear(Path data, String file) throws IOException {
        try (var table = FileChannel.open(data.resolve(file), StandardOpenOption.WRITE)) {
            table.write(ByteBuffer.wrap("half of another page".getBytes(StandardCharsets.UTF_8)), 8000);
        }
        Files.writeString(data.resolve("pg_replica.boot"), "another one");
    }

    /** Leaves files behind as index builds do whose WAL was not on disk yet. */
    private static void leaveFiles(Path content, long next) throws IOException {
        for (long number = next; number < next + 20; number++) {
            var copy = Files.copy(content, content.resolveSibling(String.valueOf(number)));
            Account.forServers().own(copy);
        }
    }

    /**
     * Lost transactions ended, were seen to have, locked rows together, and a checkpoint had written all that when it
     * was cut short. The machine loses power again and again while the WAL is cut.
     */
    @Test
    @Guards({P7, P11})
    void theEffectsOfLostTransactionsAreTakenBack() throws Exception {
        try (var pair = CrashedPair.start(true, SCHEMA);
                var early = Session.open(pair.former.superuser("app"), LIMIT);
                var writing = Session.open(pair.former.superuser("app"), LIMIT)) {
            pair.former.sql("select pg_create_physical_replication_slot('left_behind', true)");
            early.query("begin; update lost set t = 'lost' where i < 20", LIMIT);
            pair.former.sql("checkpoint");
            writing.query("begin; insert into kept select i, 'lost' from generate_series(1001, 1300) i; savepoint a;"
                    + " update kept set t = 'lost' where i < 10; release a", LIMIT);
            pair.former.sql("app", "update wide set t = 'changed'");
            pair.former.sql("app", "update kept set t = 'changed' where i % 20 = 0 and i > 10");
            pair.holdUp();
            early.query("commit", LIMIT);
            writing.query("commit", LIMIT);
            lockTogether(pair);
            pair.former.sql("app", "select count(*) from kept");
            pair.beginCheckpoint("pg_multixact/offsets/0000");

            pair.former.kill();
            var fork = pair.promote();
            pair.successor.sql("app", "insert into lost select i, 'after' from generate_series(1001, 1010) i");
            int steps = 1;
            while (pair.retractUntil(fork, steps)) steps += 1 + steps / 4;
            assertThat(steps).as("steps that were interrupted").isGreaterThan(10);
            assertThat(pair.differences(FileComparison.DATABASES)).isEmpty();
            pair.switchBack();
            assertThat(FileComparison.damagesAsPrimary(pair.former, FileComparison.DATABASES)).isEmpty();
        }
    }

    /** Two transactions lock each of some rows, which takes a multixact. */
    private static void lockTogether(CrashedPair pair) throws Exception {
        try (var one = Session.open(pair.former.superuser("app"), LIMIT);
                var other = Session.open(pair.former.superuser("app"), LIMIT)) {
            for (var session : List.of(one, other)) {
                session.query("begin; select count(*) from (select from kept where i between 500 and 520 for share) l",
                        LIMIT);
            }
            one.query("commit", LIMIT);
            other.query("commit", LIMIT);
        }
    }
}
