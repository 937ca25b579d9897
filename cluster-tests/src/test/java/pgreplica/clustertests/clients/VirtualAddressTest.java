package pgreplica.clustertests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P13;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.differential.DifferentialTools;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.Trees;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/** docs/virtual-address.md, followed: the address is where the primary is, and nowhere else. */
@Tag("cluster")
class VirtualAddressTest {
    @Test
    @Guards({P11, P13})
    void theAddressMovesWithThePrimary() throws IOException {
        assumeTrue(Account.isRoot(), "namespaces need root");
        assumeTrue(Exec.attempt(List.of("sh", "-c", "command -v arping && command -v setcap")).ok(),
                "no arping or setcap");
        DifferentialTools.assumeThisMachinesServer();
        // Memory that is mounted as a disk often takes no setuid programs.
        var programs = Files.createTempDirectory(Path.of("/var/tmp"), "pg_replica_role");
        try (var cluster = Cluster.of(3).namespaces().set("listen_addresses", "*").start()) {
            var address = cluster.blueprint().network().addressOf(100);
            var command = install(programs, address);
            for (var node : cluster.nodes()) {
                node.reconfigure(Map.of("pg_replica.role_change_command", command));
                node.sql("select pg_reload_conf()");
            }
            var first = cluster.awaitPrimary();
            awaitClientsOn(first, address);
            awaitAddressOnlyOn(cluster, first, address);
            Await.condition("the command has ended", LIMIT, () -> told(first).equals(List.of("primary", "t")),
                    first::describe);

            cluster.isolate(first);
            var second = cluster.awaitPrimaryOtherThan(first);
            awaitClientsOn(second, address);
            awaitAddressOnlyOn(cluster, second, address);
            cluster.heal();
            cluster.awaitWhole();

            second.stopImmediately();
            var third = cluster.awaitPrimaryOtherThan(second);
            awaitClientsOn(third, address);
            long mark = second.logMark();
            second.start();
            cluster.awaitWhole();
            assertThat(second.logSince(mark)).as("nobody has told that it stopped")
                    .containsSubsequence("role \"standby\" before the server starts", "starting PostgreSQL");
            awaitAddressOnlyOn(cluster, third, address);
            assertThat(second.log()).contains("role_change_command was told role \"standby\"");

            third.reconfigure(Map.of("pg_replica.role_change_command", notifying(programs)));
            third.sql("select pg_reload_conf()");
            Await.condition("somebody is notified", LIMIT, () -> readable(programs.resolve("letters/first"))
                    .contains(third + " is the primary now: "), third::describe);

            third.reconfigure(Map.of("pg_replica.role_change_command", "test -e " + programs + "/mended"));
            third.sql("select pg_reload_conf()");
            Await.condition("check() has the failure", LIMIT, () -> told(third).getLast().equals("f"), third::describe);
            Files.createFile(programs.resolve("mended"));
            third.sql("select pg_reload_conf()");
            Await.condition("it has run again", LIMIT, () -> told(third).equals(List.of("primary", "t")),
                    third::describe);
        } finally {
            Trees.delete(programs);
        }
    }

    /** A process that is about to exit forks the command for a stop. Without that command the address would stay. */
    @Test
    @Guards(P11)
    void theCommandForAStopRunsIfItsParentExitsBeforeIt() throws Exception {
        assumeTrue(Exec.attempt(List.of("sh", "-c", "command -v strace")).ok(), "no strace");
        try (var cluster = Cluster.of(3).set("pg_replica.role_change_command", "echo role=$PGREPLICA_ROLE >&2")
                .start()) {
            // A primary would switch over first, with children that the delays below hold up, too.
            var standby = cluster.others(cluster.awaitWhole().awaitPrimary()).getFirst();
            standby.awaitLog("was told role \"standby\"", 0, LIMIT);
            long mark = standby.logMark();
            // The parent lives until its child has begun, and exits while the child is in prctl(), before exec().
            var command = new ArrayList<>(List.of("strace", "-f", "--trace=prctl,exit_group",
                    "--inject=exit_group:delay_enter=1s", "--inject=prctl:delay_enter=3s:when=1"));
            standby.processesTitled("pg_replica urgent assistant").forEach(pid -> command.add("--attach=" + pid));
            var strace = new ProcessBuilder(command).start();
            try (var said = strace.errorReader()) {
                assumeTrue(String.valueOf(said.readLine()).endsWith("attached"), "needs the right to trace a server");
                standby.stop();
                assertThat(String.join("\n", said.lines().toList())).containsSubsequence("PR_SET_PDEATHSIG, 0",
                        "exited with 1", "prctl resumed");
            } finally {
                strace.destroy();
            }
            standby.awaitLog("role=stopped", mark, LIMIT);
        }
    }

    /**
     * Installs the manual's script. Setuid copies of the programs stand in for sudo, and run only the commands that the
     * manual's rule lists.
     */
    static String install(Path directory, String address) throws IOException {
        Exec.run(List.of("chmod", "755", directory.toString()));
        for (var program : List.of("ip", "arping")) {
            Exec.run(List.of("sh", "-c", "cp \"$(command -v $1)\" $2 && chmod 4755 $2/$1", "sh", program,
                    directory.toString()));
        }
        var blocks = Recipe.blocksIn("virtual-address.md", "Virtual IP address");
        var rule = blocks.get(1).getFirst().split("NOPASSWD: ")[1].replace("10.0.0.100", address);
        Files.writeString(directory.resolve("allowed"), rule.replaceAll("/usr/s?bin/", "").replace(", ", "\n"));
        write(directory.resolve("sudo"), List.of("#!/bin/sh", "grep -qxF \"$*\" " + directory + "/allowed || exit",
                "program=$1", "shift", "exec " + directory + "/$program \"$@\""));
        var script = blocks.getFirst();
        assertThat(script).contains("address=10.0.0.100/24", "device=eth0");
        write(directory.resolve("pg_replica_role"),
                script.stream().map(line -> line.replace("10.0.0.100", address)).toList());
        return "PATH=" + directory + ":$PATH " + directory + "/pg_replica_role";
    }

    /** The page's other script, where mail goes to a file. */
    private static String notifying(Path directory) throws IOException {
        Account.forServers().own(Files.createDirectory(directory.resolve("letters")));
        write(directory.resolve("mail"), List.of("#!/bin/sh", "exec cat >" + directory + "/letters/first"));
        write(directory.resolve("notify"),
                Recipe.blocksIn("virtual-address.md", "Send an email after a failover").getFirst());
        return "PATH=" + directory + ":$PATH " + directory + "/notify";
    }

    private static String readable(Path file) {
        try {
            return Files.readString(file);
        } catch (IOException notYet) {
            return "";
        }
    }

    private static void write(Path file, List<String> lines) throws IOException {
        Files.write(file, lines);
        Exec.run(List.of("chmod", "755", file.toString()));
    }

    static void awaitClientsOn(Node primary, String address) {
        var asked = List.of(primary.program("psql"), "-XAtc", "select current_setting('pg_replica.node_name')");
        var to = Map.of("PGHOST", address, "PGPORT", "" + primary.spec().port(), "PGUSER", primary.application().user(),
                "PGPASSWORD", primary.application().password(), "PGDATABASE", primary.application().database(),
                "PGCONNECT_TIMEOUT", "2");
        Await.condition("clients reach " + primary + " at " + address, LIMIT,
                () -> Exec.attempt(asked, to, "").output().strip().equals(primary.name()), primary::describe);
    }

    private static void awaitAddressOnlyOn(Cluster cluster, Node primary, String address) {
        Await.condition("only " + primary + " has " + address, LIMIT, () -> cluster.nodes().stream()
                .allMatch(node -> has(cluster, node, address) == node.equals(primary)), cluster::describe);
    }

    private static boolean has(Cluster cluster, Node node, String address) {
        var listed = new ArrayList<>(cluster.blueprint().network().prefix(node.spec().number()));
        listed.addAll(List.of("ip", "-o", "-4", "address"));
        return Exec.run(listed).contains(" " + address + "/");
    }

    private static List<String> told(Node node) {
        return node.sql("select value, ok from pg_replica.check() where setting = 'role change command'").values()
                .getFirst();
    }
}
