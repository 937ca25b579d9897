package pgreplica.clustertests.sites;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P13;
import static pgreplica.clustertests.support.Guarantee.P7;
import static pgreplica.clustertests.support.Guarantee.P8;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Habits;
import pgreplica.clustertests.support.OperatorCertificate;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Homes;
import pgreplica.harness.Node;
import pgreplica.harness.NodeStatus;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.ProcessTable;
import pgreplica.harness.wire.Session;

/**
 * Servers as operators run them. Habits that do not disturb each other are tried in one cluster; every node of it fails
 * over, restarts in place and streams again.
 */
@Tag("cluster")
class LayoutsTest {
    /** More than two of the trial connections that a primary makes to itself. */
    private static final Duration SEVERAL_TRIALS = Duration.ofSeconds(7);

    /** By hand with a relative path, by pg_ctl, by Debian's tools; log files, pid files, an archive; no checksums. */
    @Test
    @Guards({P7, P11})
    @Tag("long")
    void startedInEveryWay() throws IOException {
        try (var cluster = Cluster.of(3).configInside().superuser("boss").checksums(false).create()) {
            for (var node : cluster.nodes()) {
                var archive = Files.createDirectory(node.files().home().resolve("archive"));
                Account.forServers().own(archive);
                node.reconfigure(Map.of("pg_replica.priority", Habits.turn(node), "logging_collector", "on",
                        "log_directory", "log", "log_filename", "collected", "archive_mode", "on",
                        "archive_command", "test ! -f " + archive + "/%f && cp %p " + archive + "/%f",
                        "external_pid_file", node.files().home().resolve("external.pid").toString()));
            }
            var byHand = cluster.node("n1").launchedBy(Habits.relative(cluster.node("n1")));
            var byPgCtl = cluster.node("n2").launchedBy(Habits.pgCtl(cluster.node("n2")));
            var debian = cluster.node("n3");
            var hasDebiansTools = Account.isRoot() && cluster.blueprint().install().system().isEmpty()
                    && Exec.attempt(List.of("sh", "-c", "command -v pg_createcluster")).ok();
            if (hasDebiansTools) debian.launchedBy(Habits.debian(debian));
            cluster.startAll();
            cluster.awaitWhole().prepareLedger();
            Habits.everyNodeFailsOverAndComesBack(cluster);

            for (var node : cluster.nodes()) {
                assertThat(Files.readString(node.files().data().resolve("log/collected"))).as("log of " + node)
                        .contains("pg_replica restarts this server", "following ");
                assertThat(node.files().home().resolve("archive")).as("archive of " + node).isNotEmptyDirectory();
            }
            for (var node : hasDebiansTools ? List.of(byHand, byPgCtl) : cluster.nodes()) {
                assertThat(Files.readString(node.files().home().resolve("external.pid")).trim())
                        .isEqualTo(node.postmaster().orElseThrow().toString());
                ctl(cluster, node, "status");
                ctl(cluster, node, "stop", "-m", "fast");
                awaitEnd(node);
                assertThat(node.files().home().resolve("external.pid")).doesNotExist();
                node.start();
                cluster.awaitWhole();
            }
            if (hasDebiansTools) {
                assertThat(debian.files().config()).as("its configuration is not in the data directory").doesNotExist();
                Exec.run(Habits.debian(debian, "pg_ctlcluster", debian.version(), debian.name(), "status"));
                Exec.run(Habits.debian(debian, "pg_ctlcluster", debian.version(), debian.name(), "restart"));
                cluster.awaitWhole();
                Exec.run(Habits.debian(debian, "pg_ctlcluster", debian.version(), debian.name(), "stop"));
                awaitEnd(debian);
            }
        }
    }

    /** pg_ctl waits for the end of postmaster.pid, which is removed a moment earlier; probes end later. */
    private static void awaitEnd(Node node) {
        Await.condition(node + " has ended", LIMIT, () -> node.life() == NodeStatus.Life.DOWN, node::describe);
    }

    private static void ctl(Cluster cluster, Node node, String... arguments) {
        var command = new ArrayList<>(List.of(node.program("pg_ctl"), "-D", "data"));
        command.addAll(List.of(arguments));
        var asServer = Account.forServers().command(Habits.in(node.files().home(), command));
        Exec.run(cluster.blueprint().install().inItsSystem(asServer));
    }

    /**
     * Postgres is the first process of a process namespace, has no environment, a configuration that it cannot write,
     * its state on another file system, no address on the loopback device, and an advertised address that works for the
     * others alone, as behind a published port (lesson 47).
     */
    @Test
    @Guards({P7, P11})
    @Tag("long")
    void inContainers() throws IOException {
        assumeTrue(Account.isRoot(), "namespaces need root");
        var elsewhere = Homes.ofName("any").startsWith("/dev/shm") ? "/var/tmp" : "/dev/shm";
        var states = Files.createTempDirectory(Path.of(elsewhere), "pg_replica-test");
        Files.setPosixFilePermissions(states, PosixFilePermissions.fromString("rwxr-xr-x"));
        try (var cluster = Cluster.of(3).namespaces().create()) {
            for (var node : cluster.nodes()) {
                var state = states.resolve(node.name());
                Files.createDirectory(state,
                        PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
                Account.forServers().own(state);
                assertThat(Files.getFileStore(state)).isNotEqualTo(Files.getFileStore(node.files().data()));
                node.reconfigure(
                        Map.of("pg_replica.priority", Habits.turn(node), "pg_replica.state_dir", state.toString()));
                Exec.run(List.of("chown", "-R", "root", node.files().config().getParent().toString()));
                Exec.run(List.of("chmod", "-R", "a=rX", node.files().config().getParent().toString()));
                hideFromItself(cluster, node);
                node.launchedBy(Habits.container());
            }
            cluster.startAll();
            cluster.awaitWhole().prepareLedger();
            for (var node : cluster.nodes()) {
                assertThat(Files.readAllLines(node.files().data().resolve("postmaster.pid")).getFirst()).isEqualTo("1");
                assertThat(reaches(cluster, node, node)).as(node + " reaches itself").isFalse();
                assertThat(reaches(cluster, cluster.others(node).getFirst(), node)).as("another reaches " + node)
                        .isTrue();
            }
            Habits.everyNodeFailsOverAndComesBack(cluster);
            cluster.awaitPrimary().restart();
            cluster.awaitWhole();
        } finally {
            Exec.run(List.of("rm", "-rf", states.toString()));
        }
    }

    private static void hideFromItself(Cluster cluster, Node node) {
        var network = cluster.blueprint().network();
        for (var rule : List.of("add pref 100 lookup local", "del pref 0",
                "add pref 50 iif lo to " + node.spec().host() + " unreachable")) {
            var command = new ArrayList<>(network.prefix(node.spec().number()));
            command.addAll(List.of("ip", "rule"));
            command.addAll(List.of(rule.split(" ")));
            Exec.run(command);
        }
    }

    private static boolean reaches(Cluster cluster, Node from, Node to) {
        var command = new ArrayList<>(cluster.blueprint().network().prefix(from.spec().number()));
        command.addAll(List.of("timeout", "3", "bash", "-c", "</dev/tcp/" + to.spec().host() + "/" + to.spec().port()));
        return Exec.attempt(command).ok();
    }

    /**
     * Nobody gets in over TCP without TLS and a password, the nodes neither; and then nobody else gets in at all. The
     * two fresh nodes have data that was made for more connections than they are allowed, and start with it all the
     * same.
     */
    @Test
    @Guards({P7, P11, P13})
    @Tag("long")
    void fullAndOverTlsOnly() throws IOException {
        try (var cluster = Cluster.of(3).set("ssl", "on").set("max_connections", "12").create()) {
            for (var node : cluster.nodes()) {
                var certificate = node.files().home().resolve("certificate");
                var key = node.files().home().resolve("key");
                Exec.run(List.of("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=" + node,
                        "-keyout", key.toString(), "-out", certificate.toString()));
                Account.forServers().own(certificate);
                Account.forServers().own(key);
                node.reconfigure(
                        Map.of("pg_replica.priority", Habits.turn(node), "ssl_cert_file", certificate.toString(),
                                "ssl_key_file", key.toString()));
                node.launchedBy(Habits.atHome(node));
                Files.writeString(node.files().hba(),
                        Files.readString(node.files().hba()).replaceAll("(?m)^host ", "hostssl "));
            }
            // A server keeps what its data was written with, and the harness makes data with the default.
            var founder = cluster.nodes().getFirst();
            Exec.run(founder.command("postgres", "--single", "-D", founder.files().data().toString(), "-c",
                    "max_connections=12", "postgres"), Map.of(), "");
            cluster.startAll();
            cluster.awaitWhole().prepareLedger();
            var primary = cluster.awaitPrimary();
            assertThat(primary.sql("select bool_and(ssl) from pg_stat_ssl natural join pg_stat_replication").single())
                    .isEqualTo("t");
            // check() tries a standby only when that one has told the primary that it streams.
            Await.condition("check() reaches both standbys over TLS", LIMIT,
                    () -> primary.sql("select count(*) from pg_replica.check() where setting like 'connection to %'"
                            + " and value like 'TLS%'").single().equals("2"),
                    cluster::describe);

            var timeline = Checks.awaitStatus(primary).server().orElseThrow().timeline();
            var taken = Habits.takeSessions(primary, primary.superuser("app"));
            assertThat(taken).as("sessions").hasSizeBetween(8, 12);
            Await.staysTrue("it keeps its place", SEVERAL_TRIALS, () -> primary.worker().isPresent(),
                    cluster::describe);
            taken.forEach(Session::close);
            var after = Checks.awaitStatus(primary);
            assertThat(after.server().orElseThrow().timeline()).as("nothing happened").isEqualTo(timeline);
            assertThat(after.isWritable()).isTrue();

            // Fill the standbys as well; the sessions that are reserved for superusers are left for the test.
            var all = new ArrayList<Session>();
            for (var node : cluster.nodes()) {
                all.addAll(Habits.takeSessions(node, Habits.ordinaryUser(node)));
            }
            Habits.everyNodeFailsOverAndComesBack(cluster);
            all.forEach(Session::close);
        }
    }

    /** The workers talk to each other over it, and WAL is streamed over it. */
    @Test
    @Guards({P7, P11})
    @Tag("turn")
    void overIpv6() throws IOException {
        assumeTrue(Files.exists(Path.of("/proc/net/if_inet6")), "this machine has no IPv6");
        try (var cluster = Cluster.of(3).create()) {
            for (var node : cluster.nodes()) {
                node.reconfigure(
                        Map.of("pg_replica.nodes", Habits.listed(cluster, spec -> "[::1]"), "listen_addresses", "::1",
                                "pg_replica.listen_addresses", "::1"));
                Files.writeString(node.files().hba(),
                        Files.readString(node.files().hba()).replace("127.0.0.1/32", "::1/128"));
            }
            cluster.startAll();
            cluster.awaitWhole().prepareLedger();
            var former = cluster.awaitPrimary();
            assertThat(former.sql("select distinct host(client_addr) from pg_stat_replication").single())
                    .isEqualTo("::1");
            former.kill();
            cluster.awaitPrimaryOtherThan(former);
            former.start();
            cluster.awaitWhole();
            Checks.allNodesIdentical(cluster);
        }
    }

    /**
     * A process that outlives a server for a moment holds the lock on the data directory longer than postmaster.pid.
     */
    @Test
    @Guards({P8, P11})
    void aStartWaitsForTheEndOfTheServerBefore() throws IOException {
        try (var cluster = Cluster.of(1).create()) {
            var node = cluster.node("n1").start();
            cluster.awaitPrimary();
            assertThat(chores(node).stream().flatMap(pid -> openFiles(pid).stream()).flatMap(String::lines))
                    .as("files of the processes that a postmaster does not wait for").isNotEmpty()
                    .doesNotContain(node.files().data().toString());
            var lock = List.of("flock", node.files().data().toString(), "sh", "-c", "echo locked; exec cat");
            for (var inTime : List.of(true, false)) {
                node.stop();
                var holder = Exec.builder(lock, Map.of()).start();
                try {
                    assertThat(holder.getInputStream().read()).isEqualTo('l');
                    node.start();
                    var said = inTime ? "pg_replica waits up to 5 s" : "is locked by another process";
                    Await.condition("the server says: " + said, LIMIT, () -> node.log().contains(said),
                            cluster::describe);
                    if (!inTime)
                        Await.condition("it ends", LIMIT, () -> node.postmaster().isEmpty(), cluster::describe);
                } finally {
                    holder.getOutputStream().close();
                }
                if (!inTime) node.start();
                node.awaitAccepting(LIMIT);
            }
        }
    }

    private static List<Long> chores(Node node) {
        var postmaster = node.postmaster().orElseThrow();
        return node.processes().stream()
                .filter(process -> process.pid() != postmaster && process.parent() != postmaster)
                .map(ProcessTable.Entry::pid).toList();
    }

    /** Empty if the process has ended: some chores are short. */
    private static Optional<String> openFiles(long pid) {
        var listing = Exec.attempt(List.of("find", "/proc/" + pid + "/fd", "-type", "l", "-printf", "%l\\n"));
        return Optional.of(listing).filter(Exec.Result::ok).map(Exec.Result::output);
    }

    /** A server with data becomes a cluster's first node, and an ordinary server again. */
    @Test
    @Guards({P7, P11})
    @Tag("long")
    void inAndOutAgain() throws IOException {
        try (var cluster = Cluster.of(3).configInside().syncMode("quorum").set("max_wal_senders", "20").create()) {
            var settings = new HashMap<String, Map<String, String>>();
            cluster.nodes()
                    .forEach(node -> settings.put(node.name(), Map.of("pg_replica.priority", Habits.turn(node))));
            cluster.nodes().forEach(node -> node.launchedBy(Habits.pgCtl(node)));
            var single = cluster.node("n1");
            single.reconfigure(Map.of("shared_preload_libraries", "", "pg_replica.sync_mode", "off"));
            single.start().awaitAccepting(LIMIT);
            single.sql("app", "create table old as select i from generate_series(1, 1000) i");
            single.stop();

            for (var node : cluster.nodes()) {
                node.reconfigure(settings.get(node.name()));
                var hba = node.files().hba();
                Files.writeString(hba, Files.readString(hba).replace("host replication", "hostssl replication"));
            }
            cluster.startAll();
            cluster.awaitWhole().prepareLedger();
            for (var node : cluster.nodes()) {
                Await.condition(node + " has the old data", LIMIT,
                        () -> node.sql("app", "select count(*) from old").single()
                                .equals("1000"),
                        cluster::describe);
            }
            Habits.everyNodeFailsOverAndComesBack(cluster);

            var last = cluster.awaitPrimary();
            var recipes = Recipe.in("runbooks.md", "Return to plain streaming replication").stream()
                    .map(Recipe::withoutDebian)
                    .toList();
            for (var node : cluster.nodes()) OperatorCertificate.turnSslOn(cluster, node);
            for (var other : cluster.others(last)) recipes.getFirst().followOn(cluster, other);
            for (var other : cluster.others(last)) recipes.get(1).followOn(cluster, other);
            recipes.get(1).followOn(cluster, last);
            for (var node : cluster.nodes())
                recipes.get(2).with("/var/lib/postgresql/15/main.pg_replica/state", node.files().state().toString())
                        .followOn(cluster, node);
            for (var node : cluster.nodes()) {
                Files.writeString(node.files().config(), "shared_preload_libraries = ''\n", StandardOpenOption.APPEND);
                // libpq would look for a certificate in the home of whoever runs the tests.
                var lines = recipes.get(3).with("ANY 1 (db1, db2, db3)", "").with("user=", "sslcert=/none user=")
                        .with("host=db1", "host=" + last.spec().host() + " port=" + last.spec().port())
                        .with("/var/lib/postgresql/15/main.pg_replica/passfile", node.files().passfile().toString());
                Files.write(node.files().data().resolve("postgresql.auto.conf"),
                        lines.steps().stream().map(Recipe.Step::command).toList(), StandardOpenOption.APPEND);
            }
            recipes.get(4).followOn(cluster, last);
            recipes.get(5).followOn(cluster, last);
            // Without pg_replica wal_keep_size is 0, so only the slots keep this WAL for the standbys.
            for (int segment = 0; segment < 3; segment++) {
                last.sql("create table meanwhile" + segment + " (); select pg_switch_wal()");
                Checks.checkpoint(last);
            }
            for (var other : cluster.others(last)) recipes.get(5).followOn(cluster, other);
            last.sql("app", "create table after_all (i int)");
            for (var other : cluster.others(last)) {
                Await.condition(other + " is an ordinary standby", LIMIT, () -> other.sql("app",
                        "select pg_is_in_recovery() and to_regclass('after_all') is not null").single().equals("t"),
                        other::describe);
            }
            for (var node : cluster.nodes()) {
                recipes.get(6).followOn(cluster, node);
                assertThat(node.sql("select count(*) from pg_replication_slots").single()).as("slots that hold WAL")
                        .isEqualTo("0");
            }
            recipes.get(7).followOn(cluster, last);
            assertOrdinary(last);
        }
    }

    private static void assertOrdinary(Node node) {
        for (int start = 1; start <= 2; start++) {
            node.sql("app", "create table new" + start + " as select * from old");
            assertThat(node.sql("app", "select count(*) from new" + start).single()).isEqualTo("1000");
            assertThat(node.sql("select pg_is_in_recovery()").single()).isEqualTo("f");
            assertThat(node.sql("select count(*) from pg_namespace where nspname = 'pg_replica'").single())
                    .isEqualTo("0");
            assertThat(node.worker()).isEmpty();
            node.restart();
            node.awaitAccepting(LIMIT);
        }
    }
}
