package pgreplica.clustertests.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P16;
import static pgreplica.clustertests.support.Guarantee.P5;
import static pgreplica.clustertests.support.Guarantee.P8;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

import pgreplica.clustertests.differential.DifferentialTools;
import pgreplica.clustertests.install.JoinTest;
import pgreplica.clustertests.settings.SharedSettingsTest;
import pgreplica.clustertests.clients.Tokens;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Launch;
import pgreplica.harness.Layout;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** "Point-in-time recovery" of docs/backup.md, as it is printed, and the other uses of {@code adopt()}. */
@Tag("cluster")
class AdoptTest {
    private static final String MOMENT = "2026-01-31 12:00:00+00";
    private static final String FUTURE = "2999-01-01 00:00:00+00";
    private static final String ARCHIVE = "../../archive";

    @Test
    @Guards({P5, P8, P11})
    @Tag("turn")
    void aBaseBackupIsLookedAtAndThenAdopted() throws IOException {
        try (var cluster = withArchive(Quorums.of(3))) {
            var node = cluster.awaitPrimary();
            takeBackup(cluster, node);
            // As if it had been taken on another node.
            Files.writeString(backup(cluster).resolve("postgresql.auto.conf"),
                    "pg_replica.node_name = '" + cluster.others(node).getFirst() + "'\n", StandardOpenOption.APPEND);
            var moment = dropTheTable(cluster, node);
            var primary = cluster.awaitPrimary();

            var start = recipes().getFirst().steps();
            new Recipe(List.of(start.getFirst())).followOn(cluster, node);
            restorePlainly(cluster, node, moment);
            new Recipe(List.of(start.getLast())).followOn(cluster, node.launchedBy(Launch.inside(same -> same)));
            awaitConsent(node);
            assertThat(node.sql("app", "select sum(i) from orders").single()).isEqualTo("3");
            assertThatThrownBy(() -> Session.open(node.application(), LIMIT).query("table orders",
                    LIMIT)).hasMessageContaining("cannot read here");
            assertThatThrownBy(() -> node.sql("select pg_wal_replay_resume()")).hasMessageContaining("restored data");
            assertThat(node.sql("select fix from pg_replica.check() where setting = 'replay'").single())
                    .contains("adopt()", "reinit()");
            assertThatThrownBy(() -> node.sql("select pg_replica.adopt('yes')")).hasMessageContaining("consent");
            killDaemon(node);
            node.start();

            var consent = awaitConsent(node);
            primary.sql("app", "create table present ()");
            var token = Tokens.committedOn(primary);
            var present = primary.sql("select pg_walfile_name(pg_current_wal_lsn())").single();
            recipes().get(2).followOn(cluster, node);
            recipes().get(3).with("db3-5c1e08a2", consent).followOn(cluster, node);
            assertAdopted(cluster, node, Integer.parseInt(present.substring(0, 8), 16));
            var last = cluster.awaitPrimary();
            assertThat(Tokens.ask(last, token)).as("of the discarded data").isEqualTo(Tokens.CANNOT_BE_KNOWN);
            assertThat(Tokens.ask(last, Tokens.committedOn(last))).isEqualTo("t");
            awaitArchived(cluster, present);
        }
    }

    /** The restored node confirms no commit, so no step may need one. */
    @Test
    @Guards({P8, P11})
    @Tag("long")
    void theOnlySynchronousStandbyIsRestoredAndAdopted() throws IOException {
        try (var cluster = withArchive(Quorums.of(3).layout(Layout.WITNESS))) {
            var node = cluster.awaitPrimary();
            takeBackup(cluster, node);
            var moment = dropTheTable(cluster, node);
            node.stop();
            restorePlainly(cluster, node, moment);
            node.start();
            recipes().get(3).with("db3-5c1e08a2", awaitConsent(node)).followOn(cluster, node);
            Await.condition(node + " is the primary", LIMIT, node::isWritable, cluster::describe);
            cluster.awaitWhole();
            node.sql("app", "insert into orders values (3)", LIMIT);
            assertThat(node.sql("app", "select sum(i) from orders").single()).isEqualTo("6");
        }
    }

    @ParameterizedTest
    @CsvSource({"true,", "false,", "true, sleep 3; false", "false, no-such-program"})
    @Guards(P11)
    @Tag("turn")
    void aLastPrimaryWhoseRestoreRunsOutOfWalIsNotWaitedFor(boolean hasAnyWal, String command) throws IOException {
        try (var cluster = withArchive(Cluster.of(3).syncMode("off").set("autovacuum", "off"))) {
            var node = cluster.awaitPrimary();
            takeBackup(cluster, node);
            node.sql("create table orders as select generate_series(1, 100)");
            cluster.others(node).forEach(standby -> Checks.awaitReceived(standby, node));
            cluster.killAll();
            if (!hasAnyWal) Exec.run(List.of("find", archive(cluster).toString(), "-name", "0000000?0*", "-delete"));
            restorePlainly(cluster, node, FUTURE);
            if (command != null) {
                Files.writeString(node.files().data().resolve("postgresql.auto.conf"),
                        "restore_command = '" + command + "'\n", StandardOpenOption.APPEND);
            }
            cluster.startAll();

            Await.condition("a standby is promoted before last_primary_wait ends", Duration.ofMinutes(2),
                    () -> cluster.primary().isPresent(), cluster::describe);
            assertThat(cluster.awaitPrimaryOtherThan(node).sql("select count(*) from orders").single())
                    .isEqualTo("100");
        }
    }

    @Test
    @Guards(P16)
    @Tag("turn")
    void aLastPrimaryWhoseArchiveHasMoreCommitsIsWaitedForWhileItsTargetIsCorrected() throws IOException {
        try (var cluster = withArchive(Cluster.of(3).syncMode("off"))) {
            var node = cluster.awaitPrimary();
            takeBackup(cluster, node);
            OldDataTest.lockOutTheStandbys(node);
            node.sql("create table orders as select generate_series(1, 100)");
            var moment = node.sql("select clock_timestamp()").single();
            node.sql("create table later ()");
            awaitArchived(cluster, node.sql("select pg_walfile_name(pg_switch_wal())").single());
            cluster.killAll();
            restorePlainly(cluster, node, FUTURE);
            cluster.startAll();

            OldDataTest.awaitRule(node, 97);
            for (int retry = 0; retry < 2; retry++)
                node.awaitLog("waiting for WAL to become available", node.logMark(), LIMIT);
            assertThat(cluster.primary()).isEmpty();
            assertThatThrownBy(() -> node.sql("select pg_replica.adopt()")).hasMessageContaining("not reached its");

            node.stop();
            restorePlainly(cluster, node, moment);
            OldDataTest.awaitRule(node.start(), 97);
            node.sql("select pg_replica.adopt('" + awaitConsent(node) + "')");
            assertThat(cluster.awaitWhole().awaitPrimary().sql("select count(*) from orders").single())
                    .isEqualTo("100");
        }
    }

    @Test
    @Guards({P5, P11})
    @Tag("long")
    void aBackupOfPgBackRestIsAdoptedThroughKills() throws IOException {
        assumeTrue(Exec.attempt(List.of("sh", "-c", "command -v pgbackrest")).ok(), "no pgBackRest");
        DifferentialTools.assumeThisMachinesServer();
        try (var cluster = Cluster.of(3).configInside().create()) {
            var node = BackupToolsTest.startWithPgBackRest(cluster);
            cluster.prepareLedger();
            BackupToolsTest.backUp(cluster);
            // pgBackRest knows the end of a backup to the second.
            var later = "select now() > '" + node.sql("select now() + '1 s'").single() + "'";
            Await.condition("a second has passed", LIMIT, () -> node.sql(later).single().equals("t"),
                    node::describe);
            var moment = dropTheTable(cluster, node);
            var primary = cluster.awaitPrimary();
            Exec.run(Account.forServers()
                    .command(List.of("sh", "-c", BackupToolsTest.program(primary) + "--stanza=main check")));

            recipes().getFirst().with("pgbackrest ", BackupToolsTest.program(node)).with(MOMENT, moment)
                    .followOn(cluster, node.launchedBy(Launch.inside(same -> same)));
            var consent = awaitConsent(node);
            long mark = primary.logMark();
            recipes().get(3).with("db3-5c1e08a2", consent).followOn(cluster, node);
            killDaemon(node);
            primary.awaitLog("the data here is discarded", mark, Cluster.PRIMARY_LIMIT).kill();
            mark = node.logMark();
            primary.start();
            node.start().awaitLog("selected new timeline ID", mark, LIMIT).kill();
            node.start();
            assertAdopted(cluster, node, 3);
        }
    }

    @Test
    @Guards({P5, P8, P11})
    @Tag("long")
    void aBackupIsGivenUpAndLaterServesAClusterThatWasLost() throws IOException {
        try (var cluster = withArchive(Cluster.of(3))) {
            var node = cluster.awaitPrimary();
            takeBackup(cluster, node);
            var moment = dropTheTable(cluster, node);
            node.stop();
            restorePlainly(cluster, node, moment);
            awaitConsent(node.start());
            Checks.logOfRenewal(cluster, cluster.awaitPrimary(), node);
            assertThat(node.sql("app", "select to_regclass('orders') is null").single()).isEqualTo("t");
            assertContent(cluster);

            cluster.killAll();
            cluster.nodes().forEach(Node::wipeState);
            cluster.others(node).forEach(Node::wipeData);
            // PostgreSQL does not look past the gap before this timeline.
            Files.writeString(archive(cluster).resolve("00000012.history"), "3\t1/0\tlost\n");
            restorePlainly(cluster, node, moment);
            cluster.startAll();
            node.sql("select pg_replica.adopt('" + awaitConsent(node) + "')");
            assertAdopted(cluster, node, 0x12);
            assertThat(archive(cluster).resolve("00000012.history")).content().contains("lost");
        }
    }

    @Test
    @Guards({P8, P11})
    @Tag("turn")
    void dataThatWasCopiedOnAllNodesAfterACrashComesBackByOneCall() throws IOException {
        try (var cluster = Quorums.of(3).start()) {
            var node = cluster.awaitWhole().awaitPrimary();
            cluster.prepareLedger();
            node.sql("app", "create table orders as select generate_series(1, 2) i");
            cluster.killAll();
            for (var each : cluster.nodes()) {
                var former = Files.move(each.files().data(), each.files().home().resolve("former"));
                Exec.run(List.of("cp", "-a", former.toString(), each.files().data().toString()));
            }
            cluster.startAll();
            // adopt() also consents while no other node answers, and refuses once only one of them does.
            node.awaitAccepting(LIMIT);
            Await.condition("all nodes have been heard", LIMIT,
                    () -> node.sql("select count(version) from pg_replica.members()").single().equals("3"),
                    cluster::describe);
            var consent = awaitConsent(node);
            assertThat(cluster.writableNodes()).isEmpty();
            assertThat(node.log()).contains("call pg_replica.adopt() where it is newest");
            node.sql("select pg_replica.adopt('" + consent + "')");
            assertAdopted(cluster, node, 2);
        }
    }

    @Test
    @Guards({P8, P11})
    @Tag("long")
    void aBackupBecomesAClusterOfItsOwn() throws IOException, SqlFailure {
        try (var production = withArchive(Quorums.of(3)); var staging = JoinTest.ordinaryServers(3)) {
            var source = production.awaitPrimary();
            SharedSettingsTest.set(source, "work_mem", "7MB");
            takeBackup(production, source);
            var moment = dropTheTable(production, source);
            var term = source.sql("select term from pg_replica.status()").single();

            var first = staging.nodes().getFirst();
            // A recovery needs this value of the backup's configuration, which the harness keeps outside of the data.
            first.reconfigure(
                    Map.of("max_prepared_transactions", source.sql("show max_prepared_transactions").single()));
            restorePlainly(production, first, moment);
            var steps = Recipe.in("backup.md", "Make a copy into a cluster of its own");
            steps.getFirst().followOn(staging, first);
            staging.startAll();
            steps.getLast().followOn(staging, first);
            var join = JoinTest.joinIn(JoinTest.install(first, "found('" + JoinTest.listOf(staging.nodes()) + "')"));
            for (var node : staging.others(first)) JoinTest.install(node.awaitAccepting(LIMIT), join + ")");
            staging.nodes().forEach(Node::restart);
            JoinTest.awaitStates(staging, "n1 streaming, n2 streaming, n3 streaming");

            assertThat(first.sql("app", "select sum(i) from orders").single()).isEqualTo("3");
            assertThat(first.sql("show archive_mode").single()).isEqualTo("off");
            assertThat(first.sql("select name from pg_file_settings where name ~ '^(restore_command|recovery_target)'")
                    .values()).isEmpty();
            assertThat(first.sql("select to_regclass('pg_replica.settings')").single()).as("shared settings").isNull();
            assertThat(production.awaitWhole().awaitPrimary().sql("select term from pg_replica.status()").single())
                    .isEqualTo(term);
        }
    }

    @Test
    @Guards({P5, P8})
    @Tag("long")
    void aBackupOutlastsMistakesAndThePresentComesBackAfterItsAdoption() throws IOException {
        try (var cluster = withArchive(Cluster.of(3))) {
            var node = cluster.awaitPrimary();
            takeBackup(cluster, node);
            var moment = dropTheTable(cluster, node);
            var primary = cluster.awaitPrimary();
            node.sql("alter system set pg_replica.clone_max_rate = '32kB'");
            long mark = node.logMark();
            primary.sql("select pg_replica.reinit('" + node + "')");
            node.awaitLog("clones this node", mark, LIMIT).kill();
            restorePlainly(cluster, node, moment);
            awaitConsent(node.start());

            Exec.run(node.command("pg_ctl", "promote", "-W", "-D", node.files().data().toString()));
            awaitConsent(node.awaitLog("refuses this promotion", mark, Cluster.PRIMARY_LIMIT));
            assertThat(node.logSince(mark)).doesNotContain("archive recovery complete");
            node.stop();
            var marker = node.files().data().resolve("pg_replica.restored");
            Exec.run(List.of("chmod", "0", marker.toString()));
            node.start().awaitLog("could not read file \"pg_replica.restored\"", mark, Cluster.PRIMARY_LIMIT);
            Await.condition(node + " ends", Cluster.PRIMARY_LIMIT, () -> node.postmaster().isEmpty(), node::describe);
            Exec.run(List.of("chmod", "600", marker.toString()));

            var present = primary.sql("select clock_timestamp()").single();
            primary.sql("app", "create table last ()");
            var answer = node.sql("select pg_replica.adopt('" + awaitConsent(node.start()) + "')").single();
            var timeline = answer.replaceAll(".* of " + primary + ", with WAL up to \\S+ on timeline (\\d+).*", "$1");
            assertAdopted(cluster, node, Integer.parseInt(timeline));

            node.stop();
            restorePlainly(cluster, node, present);
            Files.writeString(node.files().data().resolve("postgresql.auto.conf"),
                    "recovery_target_timeline = " + timeline + "\n", StandardOpenOption.APPEND);
            awaitConsent(node.start());
            assertThat(node.sql("app", "select to_regclass('later')").single()).isEqualTo("later");
        }
    }

    /** A server that pg_ctl has started keeps its lock file until init has reaped it. */
    private static void killDaemon(Node node) {
        var process = Path.of("/proc/" + node.postmaster().orElseThrow());
        node.kill();
        Await.condition("the postmaster is reaped", LIMIT, () -> !Files.exists(process), node::describe);
    }

    private static List<Recipe> recipes() throws IOException {
        return Recipe.in("backup.md", "Point-in-time recovery").stream().map(Recipe::withoutDebian).toList();
    }

    private static Path archive(Cluster cluster) {
        return cluster.blueprint().home().resolve("archive");
    }

    private static Path backup(Cluster cluster) {
        return archive(cluster).resolve("base");
    }

    private static Cluster withArchive(ClusterBuilder builder) throws IOException {
        var cluster = builder.configInside().set("archive_mode", "on")
                .set("archive_command", "cp %p " + ARCHIVE + "/%f.new && mv " + ARCHIVE + "/%f.new " + ARCHIVE + "/%f")
                .create();
        Account.forServers().own(Files.createDirectory(archive(cluster)));
        cluster.startAll();
        cluster.awaitWhole().prepareLedger();
        return cluster;
    }

    private static void takeBackup(Cluster cluster, Node node) {
        Exec.run(node.command("pg_basebackup", "--pgdata=" + backup(cluster), "--checkpoint=fast", "--no-sync",
                "--host=" + node.files().socket(), "--port=" + node.spec().port(),
                "--username=" + node.superuser("postgres").user()));
    }

    /** Returns the moment before. Another node is the primary afterwards, on a later timeline. */
    private static String dropTheTable(Cluster cluster, Node primary) {
        primary.sql("app", "create table orders as select generate_series(1, 2) i; grant all on orders to public");
        var moment = primary.sql("select clock_timestamp()").single();
        primary.sql("app", "drop table orders");
        Checks.switchOver(primary, cluster.others(primary).getFirst());
        var next = cluster.awaitWhole().awaitPrimaryOtherThan(primary);
        next.sql("app", "create table later ()");
        var segment = next.sql("select pg_walfile_name(pg_switch_wal())").single();
        if (Files.exists(archive(cluster))) awaitArchived(cluster, segment);
        return moment;
    }

    private static void awaitArchived(Cluster cluster, String segment) {
        Await.condition(segment + " is archived", LIMIT, () -> Files.exists(archive(cluster).resolve(segment)),
                cluster::describe);
    }

    private static void restorePlainly(Cluster cluster, Node node, String moment) throws IOException {
        recipes().get(1).with("/archive/", archive(cluster) + "/").with("/backup/base", backup(cluster).toString())
                .with(MOMENT, moment).followOn(cluster, node);
    }

    static String awaitConsent(Node node) {
        return Await.value("adopt() on " + node + " shows a consent", LIMIT, () -> {
            try {
                return Optional.of(node.sql("select pg_replica.adopt()").single().replaceAll(".*\\('(.*)'\\)", "$1"));
            } catch (HarnessException notYet) {
                return Optional.empty();
            }
        }, node::describe);
    }

    private static void assertAdopted(Cluster cluster, Node node, int usedTimeline) {
        Await.condition(node + " takes writes", LIMIT, node::isWritable, cluster::describe);
        assertThat(cluster.awaitWhole().awaitPrimary()).isEqualTo(node);
        assertThat(Checks.awaitStatus(node).server().orElseThrow().timeline()).isGreaterThan(usedTimeline);
        node.sql("app", "insert into orders values (4)");
        assertContent(cluster);
        Checks.switchOver(node, cluster.others(node).getFirst());
        assertThat(cluster.awaitWhole().awaitPrimaryOtherThan(node)
                .sql("app", "select sum(i) || ' ' || (to_regclass('later') is null) from orders").single())
                .isEqualTo("7 true");
        Checks.allNodesIdentical(cluster);
    }

    private static void assertContent(Cluster cluster) {
        var problems = "select string_agg(setting || ': ' || problem, '; ') from pg_replica.check() where not ok";
        for (var node : cluster.nodes()) {
            Await.condition("check() of " + node + " is content", LIMIT,
                    () -> node.sql(problems).single() == null, () -> node.sql(problems).single() + node.describe());
        }
    }
}
