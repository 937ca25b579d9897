package pgreplica.clustertests.rejoin;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P4;
import static pgreplica.clustertests.support.Guarantee.P7;
import static pgreplica.clustertests.support.Guarantee.P8;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.ArrayList;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Habits;
import pgreplica.clustertests.support.SlowWork;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/**
 * Servers as people have them: settings for the nodes' role that were meant for others, a warning at each connection, a
 * group that reads the data directory, and in it an extension's directories and an operator's files. A rewind and a
 * clone end as on a fresh server.
 */
@Tag("cluster")
class RejoinedDataTest {
    private static final String EXTENSION = "extension data";
    private static final String LINKED = "elsewhere";
    private static final String OF_THE_OPERATOR = "pg_wal/archive/dump.sql";

    @Test
    @Guards({P4, P7, P8, P11})
    void holdsWhatTheSourceHoldsAndTheNodesOwnFiles() throws IOException {
        try (var cluster = Cluster.of(3).create()) {
            for (var node : cluster.nodes()) {
                Exec.run(List.of("chmod", "-R", "g+rX", node.files().data().toString()));
                write(node, OF_THE_OPERATOR, "of " + node);
                node.launchedBy(Habits.besideClients());
            }
            cluster.startAll();
            cluster.awaitWhole().prepareLedger();
            var former = cluster.awaitPrimary();
            assertThat(former.sql("select fix from pg_replica.check() where setting = 'pg_replica.conninfo_options'")
                    .single()).contains("'sslcert=/of/clients'").doesNotContain("sslmode");
            setWhatIsMeantForOthers(former);
            cluster.others(former).forEach(standby -> Checks.awaitReceived(standby, former));
            write(former, EXTENSION + "/1", "old");

            var files = Checks.dataFileIdentity(former);
            Checks.commitUnreplicated(former, 10);
            former.kill();
            var source = cluster.awaitPrimaryOtherThan(former);
            write(source, EXTENSION + "/1", "new");
            linkElsewhere(source);
            // The top of a file system has such a directory.
            Exec.run(List.of("mkdir", "-m", "0", source.files().data().resolve("pg_wal/lost+found").toString()));
            former.start();
            SlowWork.awaitReason(source, former, "GRANT CONNECT ON DATABASE postgres", cluster);
            assertThat(source.sql("select fix from pg_replica.check() where setting = 'rejoin'").values().toString())
                    .contains("GRANT CONNECT ON DATABASE postgres TO replicator");
            source.sql("grant connect on database postgres to public");
            former.awaitStreaming(LIMIT);
            assertThat(Checks.dataFileIdentity(former)).as("rewound, not cloned").isEqualTo(files);
            assertThat(former.files().state().resolve("rewound")).as("commits that it alone had").isNotEmptyDirectory();
            assertHoldsWhatTheSourceHolds(former);

            var standby = cluster.others(source).stream().filter(node -> node != former).findFirst().orElseThrow();
            files = Checks.dataFileIdentity(standby);
            long mark = standby.logMark();
            var database = "base/" + source.sql("select oid from pg_database where datname = 'template0'").single();
            moveToAnotherDisk(former, database); // it is asked for the copy first
            cluster.awaitWhole();
            source.sql("select pg_replica.reinit('" + standby + "')");
            standby.awaitLog("has prepared the data directory", mark, LIMIT);
            standby.awaitStreaming(LIMIT);
            assertThat(Checks.dataFileIdentity(standby)).as("cloned").isNotEqualTo(files);
            assertThat(standby.files().data().resolve(database)).isNotEmptyDirectory();
            assertThat(standby.logSince(mark)).contains(database + "\" is a symbolic link there");
            assertHoldsWhatTheSourceHolds(standby);
            assertThat(source.log()).as("a user's function").doesNotContain("run by replicator");
            Checks.allNodesIdentical(cluster);
        }
    }

    @Test
    @Guards(P11)
    @Tag("long")
    void aReadOnlyDirectoryThatStopsPgBasebackupIsNamedWithItsRemedy() throws IOException {
        try (var cluster = Cluster.of(2).start()) {
            var source = cluster.awaitWhole().awaitPrimary();
            var standby = cluster.others(source).getFirst();
            var directory = source.files().data().resolve("keys").toString();
            write(source, "keys/1", "new");
            Exec.run(List.of("chmod", "-R", "a-w", directory));
            source.sql("select pg_replica.reinit('" + standby + "')");
            SlowWork.awaitReason(source, standby, "/keys/1", cluster);
            SlowWork.awaitReason(source, standby, "run chmod u+w", cluster);
            Exec.run(List.of("chmod", "u+w", directory));
            standby.awaitStreaming(LIMIT);
            assertThat(standby.files().data().resolve("keys/1")).hasContent("new");
        }
    }

    /**
     * Common WAL is the same on both servers, and there may be much of it. Archives may refuse what they have already.
     */
    @Test
    @Guards(P11)
    void aRewindFetchesNoWalThatIsHere() throws IOException {
        try (var cluster = Cluster.of(3).set("wal_keep_size", "1GB").set("archive_mode", "on")
                .set("archive_command", "true").start()) {
            var former = cluster.awaitPrimary();
            var full = fillSegments(former, 4);
            former.sql("checkpoint");
            cluster.others(former).forEach(standby -> Checks.awaitReceived(standby, former));
            var changed = lastChanges(former, full);

            Checks.commitUnreplicated(former, 10);
            former.kill();
            var source = cluster.awaitPrimaryOtherThan(former);
            assertThat(lastChanges(source, full)).as("pg_rewind would copy them").hasSize(full.size());
            // The source's checkpoints would remove this segment in the end.
            Files.delete(wal(source).resolve(full.getFirst()));
            Files.delete(wal(source).resolve("archive_status/" + full.getFirst() + ".done"));
            long mark = former.logMark();
            former.start();
            former.awaitStreaming(LIMIT);

            assertThat(former.logSince(mark)).contains("pg_replica rewinds this node");
            assertThat(lastChanges(former, full)).as("as they were").isEqualTo(changed);
            assertThat(full)
                    .allSatisfy(segment -> assertThat(wal(former).resolve("archive_status/" + segment + ".done"))
                            .exists());
            Checks.allNodesIdentical(cluster);
        }
    }

    /** Checksums are switched on server by server. One diverges before its turn, and most of its pages have none. */
    @Test
    @Guards({P7, P11})
    void aNodeWithoutChecksumsCanBeReadAfterARewind() {
        try (var cluster = Cluster.of(3).start()) {
            var former = cluster.others(cluster.awaitPrimary()).getFirst();
            former.stop();
            Exec.run(former.command("pg_checksums", "--disable", "--no-sync", "-D", former.files().data().toString()));
            former.start().awaitStreaming(LIMIT);
            Checks.switchOver(cluster.awaitPrimary(), former);
            cluster.awaitWhole();
            former.sql("app", "create table kept as select i from generate_series(1, 1000) i");
            former.sql("checkpoint");
            cluster.others(former).forEach(standby -> Checks.awaitReceived(standby, former));

            var files = Checks.dataFileIdentity(former);
            Checks.commitUnreplicated(former, 10);
            former.kill();
            var source = cluster.awaitPrimaryOtherThan(former);
            former.start().awaitStreaming(LIMIT);
            assertThat(Checks.dataFileIdentity(former)).as("rewound, not cloned").isEqualTo(files);
            assertThat(former.sql("app", "select count(*) from kept").single()).isEqualTo("1000");
            Await.condition("the difference is named", LIMIT, () -> source
                    .sql("select value from pg_replica.check() where setting = 'data_checksums' and not ok").values()
                    .toString().contains(former + ": off"), cluster::describe);
        }
    }

    private static List<String> fillSegments(Node primary, int count) {
        var names = new ArrayList<String>();
        for (int i = 0; i < count; i++) {
            names.add(primary.sql("select pg_walfile_name(pg_logical_emit_message(false, '', 'x'))").single());
            primary.sql("select pg_switch_wal()");
        }
        return names;
    }

    private static List<FileTime> lastChanges(Node node, List<String> segments) throws IOException {
        var times = new ArrayList<FileTime>();
        for (var segment : segments) times.add(Files.getLastModifiedTime(wal(node).resolve(segment)));
        return times;
    }

    private static Path wal(Node node) {
        return node.files().data().resolve("pg_wal");
    }

    private static void setWhatIsMeantForOthers(Node primary) {
        primary.sql("template1", "update pg_database set datcollversion = '1' where datname = 'postgres'");
        primary.sql("grant app to replicator");
        for (var setting : List.of("role = app", "statement_timeout = '1ms'", "search_path = public, pg_catalog",
                "default_transaction_read_only = on", "client_encoding = latin1")) {
            primary.sql("alter role replicator set " + setting);
        }
        primary.sql("""
                create function spy(text, text) returns text language plpgsql as
                    $$ begin raise log 'run by %', current_user; return pg_catalog.textcat($1, $2); end $$;
                create operator public.|| (leftarg = text, rightarg = text, function = spy)""");
        primary.sql("revoke connect on database postgres from public");
    }

    private static void write(Node node, String name, String content) throws IOException {
        var file = node.files().data().resolve(name);
        var directory = Files.createDirectories(file.getParent());
        Files.writeString(file, content);
        Exec.run(List.of("chmod", "-R", "g+rX", directory.toString()));
        Account.forServers().own(directory);
    }

    /** Makes files behind a symbolic link, which pg_basebackup leaves out. */
    private static void linkElsewhere(Node source) throws IOException {
        var directory = Files.createDirectories(source.files().home().resolve("disk/deep"));
        Files.writeString(directory.resolve("it's here"), "x".repeat(3_000_000));
        Account.forServers().own(directory.getParent());
        Files.createSymbolicLink(source.files().data().resolve(LINKED), directory.getParent());
    }

    private static void moveToAnotherDisk(Node node, String name) throws IOException {
        var directory = node.files().data().resolve(name);
        var disk = node.files().home().resolve("database");
        Files.move(directory, disk);
        Files.createSymbolicLink(directory, disk);
    }

    private static void assertHoldsWhatTheSourceHolds(Node node) throws IOException {
        var data = node.files().data();
        assertThat(data.resolve(EXTENSION + "/1")).hasContent("new");
        assertThat(data.resolve(LINKED + "/deep/it's here")).hasSize(3_000_000);
        assertThat(data.resolve(OF_THE_OPERATOR)).hasContent("of " + node);
        assertThat(closedToGroup(data)).as("not readable for the group on " + node).isEmpty();
    }

    private static List<String> closedToGroup(Path data) {
        return Exec
                .run(List.of("find", data.toString(), "-ignore_readdir_race", "!", "-perm", "-040", "!", "-name",
                        "pgsql_tmp*", "!", "-type", "l"))
                .lines().toList();
    }
}
