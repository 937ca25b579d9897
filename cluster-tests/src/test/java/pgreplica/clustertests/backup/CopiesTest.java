package pgreplica.clustertests.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P1;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.clustertests.support.Guarantee.P8;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.clustertests.support.SmallDisk;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.Trees;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/** A copy of a node does no harm, and data that was moved goes on. */
@Tag("cluster")
class CopiesTest {
    private static final String PROBLEMS = "select coalesce(string_agg(problem, '; '), '') from pg_replica.check()"
            + " where not ok";
    private static final String CLONES = "clones this node";

    @Test
    @Guards({P3, P11})
    void dataThatWasMovedAfterACleanStopGoesOnAndWhatItLeftBehindDoesNot() throws IOException {
        try (var cluster = Quorums.of(3).start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            primary.sql("app", "create table kept as select 1 as i");
            for (var node : cluster.others(primary)) Checks.awaitReceived(node, primary);
            cluster.others(primary).forEach(Node::stop);
            primary.stop();
            var marks = cluster.nodes().stream().map(Node::logMark).toList();
            for (var node : cluster.nodes()) move(node);
            cluster.startAll();
            primary = cluster.awaitWhole().awaitPrimary();
            primary.sql("app", "insert into kept values (2)");
            for (int i = 0; i < marks.size(); i++) {
                assertThat(cluster.nodes().get(i).logSince(marks.get(i))).contains("moved after a clean stop")
                        .doesNotContain(CLONES);
            }

            var standby = cluster.others(primary).getFirst();
            standby.stop();
            Files.move(standby.files().data(), standby.files().home().resolve("newer"));
            Files.move(leftBehind(standby), standby.files().data());
            long mark = standby.logMark();
            standby.start().awaitLog("may be older than the node's own", mark, Cluster.PRIMARY_LIMIT);
            assertLeftAsItIs(cluster, standby);
            assertThat(Checks.logOfRenewal(cluster, primary, standby)).contains(CLONES);
            assertThat(standby.sql("app", "select sum(i) from kept").single()).isEqualTo("3");
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void aStopIsNotedOnAFullDisk() throws IOException {
        assumeTrue(Account.isRoot(), "mounting needs root");
        try (var cluster = Cluster.of(1).create(); var disk = SmallDisk.underState(cluster.nodes().getFirst(), 8)) {
            cluster.startAll();
            var node = cluster.awaitPrimary();
            disk.fill();
            node.stop();
            move(node);
            disk.free();
            node.start();
            cluster.awaitPrimary();
            assertThat(node.log()).contains("moved after a clean stop");
        }
    }

    /** A former primary votes before its start fails, and a standby does not. */
    @Test
    @Guards(P11)
    @Tag("turn")
    void dataCanBeMovedAfterAStartThatFailed() throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            for (var node : List.of(cluster.others(primary).getFirst(), primary)) {
                node.stop();
                assertThat(Exec.attempt(node.command("postgres", "-D", node.files().data().toString(),
                        "--config_file=" + node.files().config(), "--hba_file=" + leftBehind(node))).output())
                        .contains("FATAL:  could not load");
                move(node);
                node.start().awaitAccepting(LIMIT);
                assertThat(node.log()).contains("moved after a clean stop");
                cluster.awaitWhole();
            }
        }
    }

    @Test
    @Guards({P3, P8, P11})
    @Tag("turn")
    void dataThatWasMovedAfterACrashStreamsOnlyIfThePrimaryHasAllItsWal() throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            var former = cluster.awaitWhole().awaitPrimary();
            var standby = cluster.others(former).getFirst();
            former.sql("app", "create table kept as select 1 as i");
            standby.kill();
            move(standby);
            long mark = standby.logMark();
            standby.start().awaitStreaming(Cluster.PRIMARY_LIMIT);
            assertThat(standby.logSince(mark)).contains("the data here is kept").doesNotContain(CLONES);

            cluster.awaitWhole();
            Checks.commitUnreplicated(former, 3);
            former.kill();
            cluster.awaitPrimaryOtherThan(former).sql("app", "insert into kept values (2)");
            move(former);
            assertLeftAsItIs(cluster, former.start().awaitAccepting(LIMIT));
        }
    }

    private static void move(Node node) throws IOException {
        Files.move(node.files().data(), leftBehind(node));
        asServer("cp", "-r", leftBehind(node).toString(), node.files().data().toString());
    }

    @Test
    @Guards({P8, P11})
    @Tag("turn")
    void aBackupThatIsStartedBesideItsNodeTakesNoPart() throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            var node = cluster.awaitWhole().awaitPrimary();
            node.sql("app", "create table kept as select 1 as i");
            try (var copy = new Copy(cluster, node, 1, List.of())) {
                Exec.run(node.command("pg_basebackup", "--pgdata=" + copy.data(), "--checkpoint=fast", "--no-sync",
                        "--host=" + node.files().socket(), "--port=" + node.spec().port(),
                        "--username=" + node.superuser("postgres").user()));
                copy.start();
                node.sql("app", "insert into kept values (2)");
                assertThat(copy.sql("postgres", PROBLEMS)).contains(node.files().data() + "\", so this one is a copy");

                node.stop();
                cluster.awaitPrimaryOtherThan(node);
                long mark = node.logMark();
                node.start().awaitStreaming(LIMIT);
                assertThat(node.logSince(mark)).doesNotContain(CLONES);
                assertThat(copy.sql("app", "select sum(i), pg_is_in_recovery() from kept")).isEqualTo("1|t");
            }
        }
    }

    /** The directory keeps its inode, as with tar, rsync or a mount point. The node's last run ends in a crash. */
    @Test
    @Guards({P3, P8})
    void aCopyThatIsPutBackIntoTheSameDirectoryIsKnown() {
        try (var cluster = Quorums.of(3).start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var node = cluster.others(primary).getFirst();
            primary.sql("app", "create table kept as select 1 as i");
            Checks.awaitReceived(node, primary);
            node.stop();
            asServer("cp", "-a", node.files().data().toString(), leftBehind(node).toString());
            node.start().awaitStreaming(LIMIT);
            primary.sql("app", "insert into kept values (2)");
            var spare = node.files().home().resolve("spare").toString();
            asServer("cp", "-a", leftBehind(node).toString(), spare);
            node.kill();
            putBack(node);
            assertLeftAsItIs(cluster, node.start().awaitAccepting(Cluster.PRIMARY_LIMIT));
            assertThat(Checks.logOfRenewal(cluster, primary, node)).contains(CLONES);

            // The clone must not have taken the generation of the copy that it replaced.
            node.kill();
            asServer("mv", spare, leftBehind(node).toString());
            putBack(node);
            assertLeftAsItIs(cluster, node.start().awaitAccepting(Cluster.PRIMARY_LIMIT));
        }
    }

    @Test
    @Guards({P3, P8, P11})
    @Tag("turn")
    void aBaseBackupStreamsOnlyIfItWasSetUpAsAStandby() throws IOException {
        try (var cluster = Quorums.of(3).configInside().start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var node = cluster.others(primary).getFirst();
            primary.sql("app", "create table kept as select 1 as i");
            Checks.allNodesIdentical(cluster);
            backUp(node, node, "--no-manifest");
            primary.sql("app", "insert into kept values (2)");
            node.kill();
            putBack(node);
            assertLeftAsItIs(cluster, node.start().awaitAccepting(Cluster.PRIMARY_LIMIT));

            node.stop();
            backUp(primary, node, "--write-recovery-conf");
            // Ports and paths differ only because the nodes share a host. The name is where join() puts it.
            asServer("cp", node.files().data() + "/postgresql.conf", leftBehind(node).toString());
            Files.writeString(leftBehind(node).resolve("postgresql.auto.conf"),
                    "pg_replica.node_name = '" + primary + "'\n", StandardOpenOption.APPEND);
            putBack(node);
            long mark = node.logMark();
            node.start().awaitStreaming(LIMIT).restart();
            cluster.awaitWhole();
            Checks.switchOver(primary, node);
            assertThat(cluster.awaitPrimaryOtherThan(primary).sql("app", "select sum(i) from kept").single())
                    .isEqualTo("3");
            assertThat(node.logSince(mark)).contains("the data here is kept").doesNotContain(CLONES);
        }
    }

    /** As after volumes were mixed up, or a state directory was copied for its secret. */
    @Test
    @Guards({P1, P11})
    void theStateDirectoryOfAnotherNodeChangesNeitherNameNorData() throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var node = cluster.others(primary).getFirst();
            var other = cluster.others(primary).getLast();
            // Its data gets a later generation than the node's.
            other.restart();
            other.awaitStreaming(LIMIT).stop();
            node.stop();
            long mark = node.logMark();
            assertRefusesStateOf(other, node);
            node.start().awaitStreaming(LIMIT);
            assertThat(node.logSince(mark)).doesNotContain(CLONES);

            other.start();
            cluster.awaitWhole();
            backUp(primary, node, "--write-recovery-conf");
            other.stop();
            node.stop();
            putBack(node);
            assertRefusesStateOf(other, node);
        }
    }

    private static void assertRefusesStateOf(Node other, Node node) throws IOException {
        var state = node.files().state();
        var own = Files.move(state, state.resolveSibling("own-state"));
        asServer("cp", "-a", other.files().state().toString(), state.toString());
        // On hosts of their own, the nodes would have the same paths.
        var note = state.resolve("data_directory");
        Files.writeString(note,
                Files.readString(note).replace(other.files().data().toString(), node.files().data().toString()));
        long mark = node.logMark();
        node.start().awaitLog("it belongs to node " + other + ", this is node " + node, mark, Cluster.PRIMARY_LIMIT);
        node.stop();
        Trees.delete(state);
        Files.move(own, state);
    }

    private static void backUp(Node source, Node node, String option) {
        Exec.run(source.command("pg_basebackup", "--pgdata=" + leftBehind(node), "--checkpoint=fast", "--no-sync",
                "--host=" + source.files().socket(), "--port=" + source.spec().port(),
                "--username=" + source.superuser("postgres").user(), option));
    }

    private static void putBack(Node node) {
        Exec.run(List.of("find", node.files().data().toString(), "-mindepth", "1", "-delete"));
        asServer("cp", "-a", leftBehind(node) + "/.", node.files().data().toString());
        Trees.delete(leftBehind(node));
    }

    /** The copy runs in the network namespace of another node, and so calls from that node's address. */
    @Test
    @Guards({P1, P11})
    void aCopyOfAMachineDoesNotDisplaceItsNode() throws IOException {
        try (var cluster = Cluster.of(3).namespaces().start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var node = cluster.others(primary).getFirst();
            var neighbour = cluster.others(primary).getLast();
            var term = primary.sql("select term from pg_replica.status()").single();
            try (var copy = new Copy(cluster, node, node.spec().port(),
                    cluster.blueprint().network().prefix(neighbour.spec().number()))) {
                node.stop();
                asServer("cp", "-a", node.files().data().toString(), node.files().state().toString(),
                        copy.home.toString());
                node.start().awaitStreaming(LIMIT);
                // On a host of its own, the copy would not see the data directory of the original.
                Files.delete(copy.home.resolve("state/data_directory"));
                copy.start("-c pg_replica.state_dir=" + copy.home.resolve("state"));
                var named = "the node is at " + node.spec().host() + ", and a copy at " + neighbour.spec().host();
                for (var other : cluster.others(node)) {
                    Await.condition("check() of " + other + " names the copy", Cluster.PRIMARY_LIMIT,
                            () -> other.sql(PROBLEMS).single().contains(named), () -> other.describe() + copy.log());
                }
                assertThat(copy.sql("postgres", PROBLEMS)).contains("another server with the name of this node");

                node.stop();
                Await.staysTrue("the copy stays out while its node is down", Duration.ofSeconds(4),
                        () -> copy.sql("postgres", "select leader is null from pg_replica.status()").equals("t")
                                && primary.sql("select count(*) from pg_stat_replication").single().equals("1")
                                && primary.sql(PROBLEMS).single().contains("is refused"),
                        cluster::describe);
                assertThat(copy.log()).doesNotContain("following " + primary);
                node.start().awaitStreaming(LIMIT);
            }
            Await.condition("check() forgets the copy", Cluster.PRIMARY_LIMIT,
                    () -> !primary.sql(PROBLEMS).single().contains("is refused"), primary::describe);
            assertThat(primary.sql("select term from pg_replica.status()").single()).isEqualTo(term);
        }
    }

    private static void assertLeftAsItIs(Cluster cluster, Node node) {
        var primary = cluster.awaitPrimary();
        var reason = "select reason ~ 'reinit' from pg_replica.members() where node = '" + node + "'";
        Await.condition("members() says what to do", Cluster.PRIMARY_LIMIT,
                () -> "t".equals(primary.sql(reason).single()), cluster::describe);
        Await.staysTrue("the older data can be read", Duration.ofSeconds(3),
                () -> node.sql("app", "select sum(i) from kept").single().equals("1"), node::describe);
    }

    private static Path leftBehind(Node node) {
        return node.files().home().resolve("former");
    }

    private static void asServer(String... command) {
        Exec.run(Account.forServers().command(List.of(command)));
    }

    /** A second server with a node's settings. It takes clients on a socket of its own only. */
    private static final class Copy implements AutoCloseable {
        final Path home;
        private final Node node;
        private final int port;
        private final List<String> network;

        Copy(Cluster cluster, Node node, int port, List<String> network) throws IOException {
            home = Files.createDirectory(cluster.blueprint().home().resolve("copy"));
            Account.forServers().own(home);
            this.node = node;
            this.port = port;
            this.network = network;
        }

        Path data() {
            return home.resolve("data");
        }

        void start(String... more) throws IOException {
            // The harness takes a server whose command line names the node's files for that node.
            var config = Files.writeString(home.resolve("postgresql.conf"), "include '" + node.files().config() + "'");
            var command = new ArrayList<>(network);
            command.addAll(node.command("pg_ctl", "start", "-D", data().toString(), "-l", home + "/log", "-o",
                    "-c config_file=" + config + " -c data_directory=" + data() + " -c port=" + port
                            + " -c listen_addresses= -c pg_replica.trace_file= -k " + home + " "
                            + String.join(" ", more)));
            assertThat(Exec.attempt(command).ok()).as(this::log).isTrue();
        }

        String sql(String database, String sql) {
            return Exec.run(node.command("psql", "-XAt", "-h", home.toString(), "-p", String.valueOf(port), "-U",
                    node.superuser(database).user(), "-d", database, "-c", sql)).strip();
        }

        String log() {
            return Exec.attempt(List.of("cat", home + "/log")).output();
        }

        @Override
        public void close() {
            Exec.attempt(node.command("pg_ctl", "stop", "-D", data().toString(), "-m", "immediate"));
        }
    }
}
