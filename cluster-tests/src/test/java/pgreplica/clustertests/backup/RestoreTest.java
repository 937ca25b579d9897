package pgreplica.clustertests.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P5;
import static pgreplica.clustertests.support.Guarantee.P7;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/**
 * A table was dropped. An operator recovers a base backup with PostgreSQL alone, without {@code adopt()}, and founds
 * the cluster anew on it. Its timelines must not collide with those in the archive.
 */
@Tag("cluster")
class RestoreTest {
    private static final String ARCHIVE = "../../archive";

    @Test
    @Guards({P5, P7, P11})
    @Tag("long")
    void aClusterIsFoundedFromAPointInTime() throws IOException {
        try (var cluster = Quorums.of(3).configInside().set("archive_mode", "on")
                .set("archive_command", "test ! -e " + ARCHIVE + "/%f && cp %p " + ARCHIVE + "/%f").create()) {
            var archive = Files.createDirectory(cluster.blueprint().home().resolve("archive"));
            Account.forServers().own(archive);
            cluster.startAll();
            cluster.awaitWhole().prepareLedger();
            var first = cluster.awaitPrimary();
            var writer = cluster.startWriter().awaitRows(50);
            var backup = baseBackup(cluster, cluster.others(first).getFirst());
            for (int i = 0; i < 2; i++) {
                writer.awaitRows(20);
                cluster.awaitPrimary().sql("select pg_replica.failover()");
                cluster.awaitWhole();
            }
            writer.awaitRows(20).stop();
            var last = cluster.awaitPrimary();
            var moment = last.sql("select clock_timestamp()").single();
            last.sql("app", "drop table ledger");
            var newest = archiveAll(cluster, last, archive);
            // The archive then looks as if timeline 3 had been reserved for a promotion that never happened.
            Files.delete(archive.resolve("00000003.history"));

            for (var standby : cluster.others(last)) standby.stop();
            last.stop();
            cluster.nodes().forEach(Node::wipeState);
            for (var other : cluster.others(first)) Recipe.freshData(cluster, other);
            Files.move(first.files().data(), first.files().home().resolve("data.aside"));
            Files.move(backup, first.files().data());
            new Recipe(List.of(step("cp -p \"$PGDATA.aside\"/*.conf \"$PGDATA\""),
                    step("cd \"$PGDATA\" && rm -f pg_replica.identity standby.signal && touch recovery.signal"),
                    step("pg_ctl start -o \"-c shared_preload_libraries= -c synchronous_standby_names= "
                            + "-c listen_addresses= -c hot_standby=off -c restore_command='cp " + archive + "/%f %p' "
                            + "-c recovery_target_time='" + moment + "' -c recovery_target_timeline=0x" + newest
                            + " -c recovery_target_action=promote\""),
                    new Recipe.Step("psql -Atc 'SELECT pg_is_in_recovery()'", Optional.of("f"))))
                    .followOn(cluster, first);
            assertThat(writer.acknowledgedButMissingFrom(first)).isEmpty();
            new Recipe(List.of(step("pg_ctl stop"))).followOn(cluster, first);
            cluster.startAll();

            assertThat(cluster.awaitWhole().awaitPrimary()).isEqualTo(first);
            assertThat(writer.acknowledgedButMissingFrom(first)).isEmpty();
            assertThat(timeline(first)).as("a number that nobody used").isGreaterThan(Integer.parseInt(newest, 16) + 1);
            assertThat(first.sql("select string_agg(problem, '; ') from pg_replica.check() where not ok").single())
                    .isNull();
            cluster.startWriter().awaitRows(50).stop();
            Checks.allNodesIdentical(cluster);
        }
    }

    private static Recipe.Step step(String command) {
        return new Recipe.Step(command, Optional.empty());
    }

    private static Path baseBackup(Cluster cluster, Node source) {
        var backup = source.files().home().resolve("backup");
        var command = List.of(source.program("pg_basebackup"), "-D", backup.toString(), "--checkpoint=fast", "-h",
                source.files().socket().toString(), "-p", String.valueOf(source.spec().port()), "-U",
                source.superuser("postgres").user());
        Exec.run(cluster.blueprint().install().inItsSystem(Account.forServers().command(command)));
        return backup;
    }

    /** Returns the number of the newest timeline as the archive names it. */
    private static String archiveAll(Cluster cluster, Node primary, Path archive) {
        var segment = primary.sql("select pg_walfile_name(pg_switch_wal())").single();
        Await.condition(segment + " and all before it are archived", LIMIT,
                () -> Files.exists(archive.resolve(segment))
                        && cluster.nodes().stream().allMatch(RestoreTest::hasArchivedAll),
                cluster::describe);
        return segment.substring(0, 8);
    }

    private static boolean hasArchivedAll(Node node) {
        return node.sql("select ok from pg_replica.check() where setting = 'unarchived WAL'").single().equals("t");
    }

    private static int timeline(Node node) {
        return Checks.awaitStatus(node).server().orElseThrow().timeline();
    }
}
