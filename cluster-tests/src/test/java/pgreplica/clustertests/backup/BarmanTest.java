package pgreplica.clustertests.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P4;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.differential.DifferentialTools;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/** docs/backup.md on Barman, followed: WAL and backups go on when the primary changes, and after a restore. */
@Tag("cluster")
class BarmanTest {
    private static final String PAGE = "backup.md";
    private static final String HEADING = "Barman";
    private static final String RESTORE = "Restore with Barman";

    @Test
    @Guards({P4, P11})
    @Tag("long")
    void barmanGoesOnWithTheNewPrimary() throws IOException {
        assumeTrue(Exec.attempt(List.of("sh", "-c", "command -v barman")).ok(), "no Barman");
        DifferentialTools.assumeThisMachinesServer();
        assumeTrue(Account.isRoot(), "network namespaces need root");
        try (var cluster = Cluster.of(3).namespaces().start()) {
            cluster.awaitWhole().prepareLedger();
            var home = configure(cluster);
            var first = cluster.awaitPrimary();
            var writer = cluster.startWriter().awaitRows(50);
            Recipe.in(PAGE, HEADING).get(1).followOn(cluster, first);
            var commands = Recipe.blocksIn(PAGE, HEADING).get(2);
            try {
                for (var command : commands) barman(home, command);
                assertThat(backups(home)).isEqualTo(1);

                Await.condition("every standby has a copy of the slot", LIMIT,
                        () -> cluster.nodes().stream().allMatch(node -> hasSlot(node)), cluster::describe);
                var interrupted = CompletableFuture.runAsync(() -> attempt(home, commands.get(4)));
                first.sql("select pg_replica.failover()");
                var second = cluster.awaitPrimaryOtherThan(first);
                writer.awaitRows(50);
                awaitReceiving(home, second);
                interrupted.join();
                var before = backups(home);
                barman(home, commands.get(3));
                barman(home, commands.get(4));
                assertThat(backups(home)).isEqualTo(before + 1);

                // The lost host is the first of Barman's list.
                cluster.awaitWhole();
                Checks.switchOver(second, first);
                cluster.awaitWhole();
                awaitReceiving(home, first);
                writer.stop();
                Await.condition("every standby has a copy of the slot", LIMIT,
                        () -> cluster.nodes().stream().allMatch(node -> hasSlot(node)), cluster::describe);
                cluster.isolateCompletely(first);
                awaitReceiving(home, cluster.awaitPrimaryOtherThan(first));
                barman(home, commands.get(3));
                barman(home, commands.get(4));
                assertThat(backups(home)).isEqualTo(before + 2);
                assertThat(segmentsMissing(home)).as("gaps in the archive").isEmpty();
            } finally {
                attempt(home, "barman receive-wal --stop main");
            }
        }
    }

    @Test
    @Guards({P4, P11})
    @Tag("long")
    void aPointBehindASwitchoverIsRestoredAndBarmanGoesOn() throws IOException {
        assumeTrue(Exec.attempt(List.of("sh", "-c", "command -v barman")).ok(), "no Barman");
        DifferentialTools.assumeThisMachinesServer();
        assumeTrue(Account.isRoot(), "network namespaces need root");
        try (var cluster = Cluster.of(3).namespaces().start()) {
            var first = cluster.awaitWhole().awaitPrimary();
            var home = configure(cluster);
            Recipe.in(PAGE, HEADING).get(1).followOn(cluster, first);
            try {
                for (var command : Recipe.blocksIn(PAGE, HEADING).get(2)) barman(home, command);
                var second = cluster.others(first).getFirst();
                var restored = cluster.others(first).getLast();
                Await.condition(second + " has a copy of the slot", LIMIT, () -> hasSlot(second), cluster::describe);
                Checks.switchOver(first, second);
                cluster.awaitWhole();
                awaitReceiving(home, second);
                second.sql("create table orders as select 1 as i");
                var moment = second.sql("select clock_timestamp()").single();
                second.sql("drop table orders");

                restore(restored, home, moment);
                assertThat(restored.sql("select sum(i) from orders").single()).isEqualTo("1");
                restored.sql("select pg_replica.adopt('" + AdoptTest.awaitConsent(restored) + "')");
                Await.condition(restored + " takes writes", LIMIT, restored::isWritable, cluster::describe);
                cluster.awaitWhole();
                for (var command : Recipe.blocksIn(PAGE, RESTORE).get(2)) barman(home, command);

                awaitReceiving(home, restored);
                assertThat(backups(home)).isEqualTo(2);
                restored.sql("insert into orders values (2)");
                var later = restored.sql("select clock_timestamp()").single();
                restored.sql("drop table orders");
                restore(first, home, later);
                assertThat(first.sql("select sum(i) from orders").single()).isEqualTo("3");
            } finally {
                attempt(home, "barman receive-wal --stop main");
            }
        }
    }

    /** Restores the newest backup on a standby. A shell on this machine stands in for SSH. */
    private static void restore(Node standby, Path home, String moment) throws IOException {
        var blocks = Recipe.blocksIn(PAGE, RESTORE);
        var ssh = Files.writeString(home.resolve("ssh"), "#!/bin/sh\nexec sh -c \"$*\"\n");
        assertThat(ssh.toFile().setExecutable(true, false)).isTrue();
        standby.stop();
        barman(home, blocks.getFirst().getFirst());
        var backup = barman(home, blocks.getFirst().getLast()).split(" ")[1];
        barman(home, blocks.get(1).getFirst().replace("ssh postgres@db3", ssh.toString())
                .replace("2026-01-31 12:00:00+00", moment).replace("20260131T020000", backup)
                .replace("/var/lib/postgresql/15/main", standby.files().data().toString()));
        standby.start();
        AdoptTest.awaitConsent(standby);
    }

    private static void awaitReceiving(Path home, Node primary) {
        Await.condition("Barman receives from " + primary, LIMIT, () -> {
            barman(home, "barman cron");
            return primary.sql("select active from pg_replication_slots where slot_name = 'barman'").single()
                    .equals("t");
        }, primary::describe);
    }

    /** The servers ask Barman for no password. Its files are in the cluster's home. */
    private static Path configure(Cluster cluster) throws IOException {
        var home = Files.createDirectories(cluster.blueprint().home().resolve("barman"));
        var hosts = cluster.nodes().stream().map(node -> node.spec().host()).collect(Collectors.joining(","));
        for (var node : cluster.nodes()) {
            var rules = node.files().hba();
            Files.writeString(rules, "host all,replication barman samenet trust\n" + Files.readString(rules));
            node.sql("select pg_reload_conf()");
        }
        var page = String.join("\n", Recipe.blocksIn(PAGE, HEADING).getFirst());
        assertThat(page).contains("host=db1,db2,db3");
        Files.writeString(home.resolve("barman.conf"),
                "[barman]\nbarman_user = " + Account.forServers().name() + "\nbarman_home = " + home
                        + "\nbarman_lock_directory = " + home + "\nlog_file = " + home + "/log\n"
                        + page.replace("host=db1,db2,db3", "host=" + hosts) + "\n");
        Account.forServers().own(home);
        return home;
    }

    private static boolean hasSlot(Node node) {
        return node.sql("select count(*) from pg_replication_slots where slot_name = 'barman'").single().equals("1");
    }

    private static String barman(Path home, String command) {
        var result = attempt(home, command);
        assertThat(result).as(command + "\n" + result.output()).matches(Exec.Result::ok, "succeeds");
        return result.output();
    }

    private static Exec.Result attempt(Path home, String command) {
        var own = command.replace("barman ", "barman --config=" + home.resolve("barman.conf") + " ");
        return Exec.attempt(Account.forServers().command(List.of("sh", "-c", "cd / && " + own + " 2>&1")));
    }

    private static int backups(Path home) {
        return (int) barman(home, "barman list-backup main").lines().filter(line -> !line.contains("FAILED")).count();
    }

    /** The numbers of the segments that Barman lacks, whatever their timelines. */
    private static List<Long> segmentsMissing(Path home) throws IOException {
        var found = new ArrayList<Long>();
        for (var line : Files.readAllLines(home.resolve("main/wals/xlog.db"))) {
            var name = line.split("\t")[0];
            if (name.matches("[0-9A-F]{24}")) {
                found.add(Long.parseLong(name.substring(8, 16), 16) * 256 + Long.parseLong(name.substring(16), 16));
            }
        }
        var missing = new ArrayList<Long>();
        for (long number = found.stream().min(Long::compare).orElseThrow(); number <= found.stream().max(Long::compare)
                .orElseThrow(); number++) {
            if (!found.contains(number)) missing.add(number);
        }
        return missing;
    }
}
