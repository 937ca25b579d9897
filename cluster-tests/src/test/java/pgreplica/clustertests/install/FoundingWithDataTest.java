package pgreplica.clustertests.install;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P8;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.PlainReplication;
import pgreplica.harness.Trees;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/** Servers that were in use before they are given pg_replica: nothing that somebody uses is replaced (decision 33). */
@Tag("cluster")
class FoundingWithDataTest {
    /** A primary with two standbys, of which one was stopped earlier. */
    @Test
    @Guards({P8, P11})
    @Tag("essential")
    @Tag("turn")
    void standbysFromBeforeAreKeptAndTakeOver() {
        try (var cluster = Cluster.of(3).create()) {
            var primary = cluster.nodes().getFirst();
            var others = cluster.others(primary);
            startPlain(primary, Map.of());
            primary.sql("create table orders as select generate_series(1, 1000) as id");
            for (var standby : others) {
                standby.reconfigure(Map.of("shared_preload_libraries", ""));
                PlainReplication.clone(primary, standby);
            }
            Await.condition("both stream", LIMIT, () -> primary.sql(
                    "select count(*) from pg_stat_replication where state = 'streaming'").single().equals("2"),
                    cluster::describe);
            others.getLast().stop();
            primary.sql("insert into orders select generate_series(1001, 2000)");
            primary.stop();
            others.getFirst().stop();

            cluster.nodes().forEach(node -> node.reconfigure(Map.of()));
            cluster.startAll();
            assertThat(cluster.awaitWhole().awaitPrimary()).isEqualTo(primary);
            for (var node : cluster.nodes())
                assertThat(node.log()).as("log of " + node).doesNotContain("clones this node");
            cluster.prepareLedger();
            primary.kill();
            var next = cluster.awaitPrimaryOtherThan(primary);
            assertThat(next.sql("select count(*) from orders").single()).isEqualTo("2000");
            primary.start();
            cluster.awaitWhole();
        }
    }

    /**
     * The question about a standby's WAL is repeated after each election timeout, also while that WAL is being read.
     */
    @Test
    @Guards({P8, P11})
    void aStandbyThatReadsItsWalSlowlyIsKept() throws IOException {
        assumeTrue(Exec.attempt(List.of("sh", "-c", "command -v strace")).ok(), "no strace");
        try (var cluster = Cluster.of(3).create()) {
            var primary = cluster.node("n1");
            var standby = cluster.node("n2");
            startPlain(primary, Map.of());
            primary.sql("create table orders as select 1 as id");
            standby.reconfigure(Map.of("shared_preload_libraries", ""));
            PlainReplication.clone(primary, standby);
            standby.awaitStreaming(LIMIT);
            var segment = primary.sql("select pg_walfile_name(pg_current_wal_insert_lsn())").single();
            primary.stop();
            standby.stop();
            cluster.nodes().forEach(node -> node.reconfigure(Map.of()));
            standby.start().awaitAccepting(Cluster.PRIMARY_LIMIT);

            var command = new ArrayList<>(List.of("strace", "--trace=close", "--inject=close:delay_enter=1s",
                    "--trace-path=" + standby.files().data().resolve("pg_wal").resolve(segment)));
            standby.processesTitled("pg_replica assistant").forEach(pid -> command.add("--attach=" + pid));
            var strace = new ProcessBuilder(command).start();
            try (var said = strace.errorReader()) {
                assumeTrue(said.lines().anyMatch(line -> line.endsWith("attached")),
                        "needs the right to trace a server");
                cluster.others(standby).forEach(Node::start);
                cluster.awaitWhole();
                strace.toHandle().destroy();
                assertThat(said.lines().filter(line -> line.contains("DELAYED"))).hasSizeGreaterThan(1);
            } finally {
                strace.destroy();
            }
            assertThat(standby.log()).doesNotContain("clones this node");
        }
    }

    /** A server that ran with wal_level = minimal, and a copy of it in which somebody tried something; both went on. */
    @Test
    @Guards(P8)
    @Tag("essential")
    void anOperatorDecidesBetweenTwoCopies() {
        try (var cluster = Cluster.of(3).create()) {
            var production = cluster.node("n1");
            var trial = cluster.node("n2");
            var minimal = Map.of("wal_level", "minimal", "max_wal_senders", "0");
            startPlain(production, minimal);
            production.sql("create table orders as select generate_series(1, 1000) as id");
            production.stop();
            Trees.delete(trial.files().data());
            Exec.run(Account.forServers().command(List.of("cp", "-a", production.files().data().toString(),
                    trial.files().data().toString())));
            startPlain(production, minimal);
            production.sql("insert into orders select generate_series(1001, 2000)");
            production.stop();
            startPlain(trial, minimal);
            trial.sql("drop table orders");
            trial.stop();

            cluster.nodes().forEach(node -> node.reconfigure(Map.of()));
            cluster.startAll();
            Await.condition("the operator is asked", LIMIT, () -> production.log().contains(
                    "not founded yet: more than one node holds data that was in use"), cluster::describe);
            assertThat(production.log()).contains("has other WAL between");
            assertThat(cluster.writableNodes()).isEmpty();

            trial.stop();
            trial.wipeData();
            trial.start();
            assertThat(cluster.awaitWhole().awaitPrimary()).isEqualTo(production);
            assertThat(trial.sql("select count(*) from orders").single()).isEqualTo("2000");
        }
    }

    @Test
    @Guards(P8)
    @Tag("turn")
    void aFirstStartByHandEmptiesNoUnloggedTable() {
        try (var cluster = Cluster.of(3).create()) {
            var server = cluster.node("n1");
            startPlain(server, Map.of());
            server.sql("create unlogged table orders as select generate_series(1, 1000) as id");
            server.stop();
            server.reconfigure(Map.of());
            server.start().awaitLog("each start as a node would empty unlogged tables", 0, Cluster.PRIMARY_LIMIT);
            Await.condition("the start has failed", LIMIT, () -> server.processes().isEmpty(), server::describe);

            startPlain(server, Map.of());
            server.sql("alter table orders set logged");
            server.stop();
            server.reconfigure(Map.of());
            cluster.startAll();
            assertThat(cluster.awaitPrimary().sql("select count(*) from orders").single()).isEqualTo("1000");
        }
    }

    private static void startPlain(Node node, Map<String, String> settings) {
        var all = new TreeMap<>(settings);
        all.put("shared_preload_libraries", "");
        node.reconfigure(all);
        node.start().awaitAccepting(Cluster.PRIMARY_LIMIT);
    }
}
