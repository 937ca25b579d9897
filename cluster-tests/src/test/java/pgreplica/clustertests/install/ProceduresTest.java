package pgreplica.clustertests.install;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P10;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.clustertests.support.SharedCluster;
import pgreplica.harness.Await;
import pgreplica.harness.Blueprint;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.PlainReplication;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/** Procedures that the manual gives in words, carried out step by step. */
@Tag("cluster")
class ProceduresTest {
    /** install.md, "Undo before the restart". */
    @Test
    @Guards(P11)
    @Tag("turn")
    void foundIsUndoneBeforeTheRestart() throws IOException {
        try (var cluster = ordinaryServers(2)) {
            var list = listOf(cluster.nodes());
            for (var node : cluster.nodes()) node.sql("create extension pg_replica");
            var first = cluster.node("n1");
            var directory = directory(first, "elsewhere");
            first.sql("select pg_replica.found('" + list + "', directory => '" + directory + "')");
            assertThat(directory.resolve("secret")).exists();
            assertThat(Path.of(first.files().data() + ".pg_replica")).doesNotExist();

            for (var name : first.sql("select name from pg_file_settings where sourcefile like '%auto.conf'")
                    .column(0)) {
                first.sql("alter system reset " + name);
            }
            first.sql("select pg_reload_conf()");
            first.restart();
            first.awaitAccepting(LIMIT);
            assertThat(first.sql("show shared_preload_libraries").single()).isEmpty();
            first.sql("create table still_writable ()");
            assertThat(cluster.node("n2").sql("select pg_replica.found('" + list + "')").single()).contains("join(");
        }
    }

    /** second-site.md, "Prepare the second site". Both sites are on this host, so cp stands in for scp. */
    @Test
    @Guards(P11)
    @Tag("turn")
    void foundTakesASecretThatWasCopiedBeforehand() throws IOException {
        try (var cluster = ordinaryServers(2)) {
            var node = cluster.node("n1");
            var secret = Files.writeString(directory(node, "a1").resolve("secret"), "0123456789abcdef".repeat(4));
            var example = "/var/lib/postgresql/15/main.pg_replica";
            Recipe.in("second-site.md", "Prepare the second site").getFirst()
                    .with("scp a1:" + example + "/secret", "cp " + secret)
                    .with(example, node.files().data() + ".pg_replica").followOn(cluster, node);
            assertThat(JoinTest.install(node, "found('" + listOf(cluster.nodes()) + "')"))
                    .contains(Files.readString(secret));
        }
    }

    /** migration.md, "From plain streaming replication". */
    @Test
    @Guards(P11)
    @Tag("turn")
    void aStandbyThatDoesNotJoinGoesOnStreaming() {
        try (var cluster = ordinaryServers(4)) {
            var nodes = cluster.nodes().subList(0, 3);
            var primary = nodes.getFirst();
            var external = cluster.nodes().getLast();
            for (var node : nodes) node.sql("create extension pg_replica");
            PlainReplication.clone(primary, external);
            var join = "select pg_replica."
                    + JoinTest.joinIn(JoinTest.install(primary, "found('" + listOf(nodes) + "')")) + ")";
            for (var node : nodes.subList(1, 3)) node.sql(join);
            nodes.reversed().forEach(Node::restart);
            Await.condition(primary + " accepts writes", LIMIT, primary::isWritable, cluster::describe);
            primary.sql("create table afterwards ()");
            Await.condition(external + " has the table", LIMIT,
                    () -> external.sql("select to_regclass('afterwards') is not null").single().equals("t"),
                    external::describe);
        }
    }

    /** virtual-address.md: neither a switchover nor a shutdown waits for the command. */
    @Test
    @Guards(P11)
    @Tag("turn")
    void aRoleChangeCommandIsKilledForTheNextRoleAndToldOfTheShutdown() throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            var former = cluster.awaitPrimary();
            var told = directory(former, "told");
            former.reconfigure(Map.of("pg_replica.role_change_command",
                    "echo $$ >" + told + "/$PGREPLICA_ROLE; [ $PGREPLICA_ROLE != primary ] || exec sleep 1002"));
            former.sql("select pg_reload_conf()");
            Await.condition("the command runs", LIMIT, () -> !former.processesTitled("sleep 1002").isEmpty(),
                    former::describe);
            long pid = former.processesTitled("sleep 1002").getFirst();
            Checks.switchOver(former, cluster.others(former).getFirst());
            Await.condition("it is killed, and runs for the next role", LIMIT,
                    () -> Files.exists(told.resolve("standby")) && ProcessHandle.of(pid).isEmpty(), former::describe);
            cluster.awaitWhole();
            Files.deleteIfExists(told.resolve("stopped"));
            former.stop();
            Await.condition("it is told of the shutdown", LIMIT, () -> Files.exists(told.resolve("stopped")),
                    former::describe);
        }
    }

    /** operations.md, "Change the replication password". */
    @Test
    @Guards(P11)
    @Tag("turn")
    void theReplicationPasswordIsChangedWithoutARestart() throws IOException {
        var check = String.join(" ", Recipe.blocksIn("runbooks.md", "Change the replication password").getFirst());
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitPrimary();
            var forgotten = cluster.others(primary).getFirst();
            var senders = "select pid from pg_stat_replication order by pid";
            var before = primary.sql(senders).column(0);
            var line = "*:*:*:" + Blueprint.REPLICATION + ":another\n";
            for (var node : cluster.others(forgotten)) Files.writeString(node.files().passfile(), line);
            primary.sql("alter role " + Blueprint.REPLICATION + " password 'another'");
            assertThat(forgotten.sql(check).column(0)).contains("connection to " + primary);

            Files.writeString(forgotten.files().passfile(), line);
            for (var node : cluster.nodes()) {
                Await.condition(node + " logs in everywhere", LIMIT, () -> node.sql(check).values().isEmpty(),
                        () -> node.sql(check).values().toString());
            }
            assertThat(primary.sql(senders).column(0)).isEqualTo(before);
            Checks.switchOver(primary, forgotten);
            assertThat(cluster.awaitWhole().awaitPrimary()).isEqualTo(forgotten);
        }
    }

    /** backup.md, "The archive after a failover". */
    @Test
    @Guards(P11)
    @Tag("turn")
    void withArchiveModeAlwaysALostPrimaryLeavesNoGap() throws IOException {
        try (var cluster = Cluster.of(3).set("archive_mode", "always").set("archive_command", "false").start()) {
            var former = cluster.awaitPrimary();
            var archive = directory(former, "archive");
            var segments = new ArrayList<String>();
            for (int i = 0; i < 4; i++) {
                segments.add(former.sql("select pg_walfile_name(pg_current_wal_lsn())").single());
                former.sql("create table filled" + i + " (); select pg_switch_wal()");
            }
            former.sql("create table last ()");
            cluster.others(former).forEach(standby -> Checks.awaitReceived(standby, former));
            former.kill();
            cluster.awaitPrimaryOtherThan(former);
            for (var node : cluster.others(former)) {
                node.reconfigure(Map.of("archive_command",
                        "cp %p " + archive + "/" + node + " && mv " + archive + "/" + node + " " + archive + "/%f"));
                node.sql("select pg_reload_conf()");
            }
            Await.condition("the archive has " + segments, LIMIT,
                    () -> segments.stream().allMatch(name -> Files.exists(archive.resolve(name))), cluster::describe);
        }
    }

    /** backup.md, "Slots of backup tools". */
    @Test
    @Guards(P11)
    @Tag("turn")
    void aClientThatWasAheadOfTheStandbysGoesOnWithoutThatWal() throws IOException {
        // The client may need more than the 5 s after which standbys that receive nothing are not promoted.
        try (var cluster = Cluster.of(3).syncMode("off").set("pg_replica.max_failover_lag", "1GB").start()) {
            var former = cluster.awaitPrimary();
            var received = directory(former, "received");
            former.sql("select pg_create_physical_replication_slot('client', true)");
            for (var standby : cluster.others(former)) {
                Await.condition(standby + " has the slot", LIMIT, () -> standby
                        .sql("select slot_name from pg_replication_slots").column(0).contains("client"),
                        standby::describe);
            }
            Checks.commitUnreplicated(former, 1);
            assertThat(receive(former, received)).matches(Exec.Result::ok);
            former.kill();
            var next = cluster.awaitPrimaryOtherThan(former);
            assertThat(receive(next, received).output()).contains("is not in this server's history");

            var fork = next.sql("select pg_walfile_name(fork_lsn) from pg_replica.history() order by at desc limit 1")
                    .single();
            try (var files = Files.list(received)) {
                for (var file : files.toList()) {
                    var name = file.getFileName().toString();
                    if (name.length() >= fork.length() && name.substring(8).compareTo(fork.substring(8)) >= 0) {
                        Files.delete(file);
                    }
                }
            }
            assertThat(receive(next, received)).matches(Exec.Result::ok);
            assertThat(received.resolve(fork)).exists();
        }
    }

    /** second-site.md, "When the standby cluster is down". */
    @Test
    @Guards(P11)
    void theSlotsOfASecondSiteAreDropped() throws Exception {
        SharedCluster.use(cluster -> {
            var primary = cluster.awaitPrimary();
            var slots = "select slot_name from pg_replication_slots";
            primary.sql("select pg_create_physical_replication_slot('follower_b1', true)");
            Recipe.in("second-site.md", "When the standby cluster is down").getFirst().followOn(cluster, primary);
            for (var node : cluster.nodes()) {
                Await.condition(node + " has only the slots of nodes", LIMIT,
                        () -> !node.sql(slots).column(0).contains("follower_b1"), node::describe);
            }
        });
    }

    /** settings.md, pg_replica.trace_size. */
    @Test
    @Guards(P10)
    @Tag("turn")
    void aTraceEndsAtItsSizeAndThreeEarlierOnesAreKept() throws IOException {
        try (var cluster = Cluster.of(1).untraced().create()) {
            var node = cluster.node("n1");
            var traces = directory(node, "traces");
            node.reconfigure(Map.of("pg_replica.trace_file", traces + "/t", "pg_replica.trace_size", "1MB"));
            cluster.startAll();
            cluster.awaitWhole().prepareLedger();
            Await.condition("the trace is full", LIMIT, () -> {
                node.sql("select pg_replica.resume() from generate_series(1, 200)");
                return node.log().contains("stops recording");
            }, node::describe);
            assertThat(Files.size(traces.resolve("t"))).isBetween(900_000L, 1_100_000L);
            for (int start = 0; start < 4; start++) {
                node.restart();
                cluster.awaitPrimary();
            }
            try (var files = Files.list(traces)) {
                assertThat(files.map(file -> file.getFileName().toString())).containsOnly("t", "t.1", "t.2", "t.3");
            }
        }
    }

    /** Starts servers that have the extension's files, and do not load it. */
    private static Cluster ordinaryServers(int count) {
        var cluster = Cluster.of(count).plain().set("shared_preload_libraries", "pg_replica").create();
        for (var node : cluster.nodes()) node.reconfigure(Map.of("shared_preload_libraries", ""));
        cluster.startAll();
        return cluster.awaitWhole();
    }

    private static String listOf(List<Node> nodes) {
        return nodes.stream().map(node -> node.spec().listed()).collect(Collectors.joining(", "));
    }

    /** Completes a segment on the server, and runs pg_receivewal until it has that segment. */
    private static Exec.Result receive(Node server, Path directory) {
        server.sql("select pg_logical_emit_message(true, '', '')");
        server.sql("select pg_switch_wal()");
        var end = server.sql("select pg_current_wal_lsn()").single();
        server.sql("select pg_logical_emit_message(true, '', '')");
        return Exec.attempt(server.command("pg_receivewal", "--no-loop", "--slot=client", "--endpos=" + end,
                "--directory=" + directory, "--host=" + server.files().socket(), "--port=" + server.spec().port(),
                "--username=" + server.superuser("postgres").user()));
    }

    private static Path directory(Node node, String name) throws IOException {
        var directory = Files.createDirectory(node.files().home().resolve(name));
        Exec.run(List.of("chmod", "700", directory.toString()));
        Account.forServers().own(directory);
        return directory;
    }
}
