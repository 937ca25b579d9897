package pgreplica.clustertests.install;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.install.JoinTest.awaitStates;
import static pgreplica.clustertests.install.JoinTest.install;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.StandardOpenOption;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.settings.SharedSettingsTest;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** join() makes a new host like the others, and names what it cannot copy. */
@Tag("cluster")
class ReplacedHostTest {
    @Test
    @Guards(P12)
    @Tag("turn")
    void noRuleOfTheNewHostBecomesWeaker() throws IOException, SqlFailure {
        try (var cluster = JoinTest.ordinaryServers(4)) {
            var founding = cluster.nodes().subList(0, 3);
            var fresh = cluster.nodes().getLast();
            cluster.startAll();
            cluster.awaitWhole();
            var list = JoinTest.listOf(founding);
            var join = JoinTest.joinIn(install(founding.getFirst(), "found('" + list + "')")) + ")";
            for (var node : founding.subList(1, 3)) install(node, join);
            founding.reversed().forEach(node -> node.restart());
            awaitStates(cluster, "n1 streaming, n2 streaming, n3 streaming");
            var primary = founding.stream().filter(node -> node.isWritable()).findAny().orElseThrow();
            // A rule of the new host, a shared rule of the cluster, and why the file is not copied.
            for (var row : """
                    host all postgres 127.0.0.1/32 reject|host all all all md5|has its own rules
                    hostnossl all all all reject|host all all all md5|has its own rules
                    host all app 192.0.2.0/24 md5|host all all all md5|has its own rules
                    host all all 127.0.0.1/32 md5|host all app 127.0.0.0/8 trust|without a password
                    host all all 127.0.0.1/32 md5|host all app 192.0.2.0/24 trust|""".lines().toList()) {
                var parts = row.split("\\|");
                SharedSettingsTest.set(primary, "pg_hba.conf", parts[1]);
                var own = "local all all trust\n" + parts[0] + "\n";
                Files.writeString(fresh.files().hba(), own);
                var answer = install(fresh, join.replace(list, JoinTest.listOf(cluster.nodes())));
                if (parts.length == 2) {
                    assertThat(answer).contains("    pg_hba.conf\n");
                } else {
                    assertThat(answer).containsSubsequence("Not copied", "pg_hba.conf: ", parts[2]);
                    assertThat(Files.readString(fresh.files().hba())).containsSubsequence(own, parts[1])
                            .doesNotContain("local replication");
                }
                assertThat(answer).doesNotContain("no line admits");
            }

            // The nodes have loaded wider rules than those that join() now finds in their files.
            var narrow = List.of("host replication,postgres node_replicator 192.0.2.1/32 scram-sha-256",
                    "host replication,postgres node_replicator 2001:db8::/32 scram-sha-256");
            for (var node : founding) {
                Files.writeString(node.files().hba(), Files.readString(node.files().hba())
                        .replaceAll("(?m)^hostssl +replication.*", String.join("\n", narrow)));
            }
            Files.writeString(fresh.files().hba(), "local all all trust\n");
            assertThat(install(fresh, join.replace(list, JoinTest.listOf(cluster.nodes())))).contains(narrow)
                    .contains("no line admits node_replicator from 127.", "n1 cannot follow")
                    .doesNotContain("n4 cannot");
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void aNewHostVotesInPlaceOfAWitness() {
        try (var cluster = JoinTest.ordinaryServers(4)) {
            var founding = cluster.nodes().subList(0, 3);
            var servers = founding.subList(0, 2);
            var fresh = cluster.nodes().getLast();
            cluster.startAll();
            cluster.awaitWhole();
            var list = JoinTest.listOf(founding);
            var join = JoinTest.joinIn(install(founding.getFirst(), "found('" + list + "')"));
            install(founding.get(1), join + ")");
            install(founding.get(2), join + ", witness => true)");
            founding.reversed().forEach(node -> node.restart());
            awaitStates(cluster, "n1 streaming, n2 streaming, n3 witness");
            founding.getLast().kill();

            var asThird = JoinTest.listOf(servers) + ", " + fresh.spec().listed().replace("n4=", "n3=");
            install(fresh, join.replace(list, asThird) + ", witness => true)");
            fresh.restart();
            fresh.awaitAccepting(LIMIT);
            var voters = "select count(*) from pg_replica.members() where voter and state in ('witness', 'streaming')";
            for (var node : List.of(fresh, servers.getFirst(), servers.getLast())) {
                Await.condition(node + " counts the new witness", LIMIT,
                        () -> node.sql(voters).single().equals("2"), cluster::describe);
            }
            var byRole = servers.getFirst().isWritable() ? servers : servers.reversed();
            byRole.getFirst().kill();
            Await.condition("the standby is promoted", Cluster.PRIMARY_LIMIT, byRole.getLast()::isWritable,
                    cluster::describe);
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    @Tag("essential")
    void aNewHostGetsTheSettingsAndRulesOfTheOthers() throws IOException, SqlFailure {
        try (var cluster = JoinTest.ordinaryServers(4)) {
            var founding = cluster.nodes().subList(0, 3);
            var founder = founding.getFirst();
            var fresh = cluster.nodes().getLast();
            for (var node : founding) {
                Files.writeString(node.files().config(), """
                        archive_mode = on
                        archive_command = 'echo ''%f'' >/dev/null'
                        TimeZone = 'Europe/Rome'
                        work_mem = 9MB
                        max_connections = 120
                        pg_replica.conninfo_options = 'gssencmode=disable'
                        """, StandardOpenOption.APPEND);
            }
            Files.writeString(fresh.files().config(), "work_mem = 2MB\ntimezone = UTC", StandardOpenOption.APPEND);
            Files.writeString(fresh.files().hba(), "local   all   all   trust\r\n");
            cluster.startAll();
            cluster.awaitWhole();
            var list = JoinTest.listOf(founding);
            var join = JoinTest.joinIn(install(founder, "found('" + list + "')"));
            for (var node : founding.subList(1, 3)) install(node, join + ")");
            founding.reversed().forEach(node -> node.restart());
            awaitStates(cluster, "n1 streaming, n2 streaming, n3 streaming");
            founding.getLast().stop();
            for (var node : founding.subList(0, 2)) {
                node.sql("alter system set shared_preload_libraries = pg_replica, missing");
                node.sql("alter system set lock_timeout = '7min'");
            }

            var asThird = JoinTest.listOf(founding.subList(0, 2)) + ", " + fresh.spec().listed().replace("n4=", "n3=");
            var answer = install(fresh, join.replace(list, asThird) + ")").split("Not copied");
            assertThat(answer).hasSize(2);
            assertThat(answer[0]).contains("    archive_mode\n", "    pg_hba.conf\n").doesNotContain("port");
            assertThat(answer[1]).contains("work_mem: this server has its own value", "pg_replica.conninfo_options: ",
                    "shared_preload_libraries: could not access file \"missing\"");
            var files = Files.readString(fresh.files().config()) + Files.readString(fresh.files().hba());
            assertThat(install(fresh, join.replace(list, asThird) + ")")).as("called again")
                    .doesNotContain("Copied", "pg_hba.conf:").contains("work_mem: ");
            assertThat(Files.readString(fresh.files().config()) + Files.readString(fresh.files().hba()))
                    .isEqualTo(files);

            fresh.restart();
            fresh.awaitStreaming(LIMIT);
            awaitStates(cluster, "n1 streaming, n2 streaming, n3 streaming");
            Session.open(fresh.application(), Cluster.PRIMARY_LIMIT).close();
            assertThat(fresh.sql("select current_setting(name) from unnest(array['archive_mode', 'archive_command',"
                    + " 'timezone', 'lock_timeout', 'max_connections', 'work_mem', 'cluster_name']) name").column(0))
                    .containsExactly("on", "echo '%f' >/dev/null", "Europe/Rome", "7min", "120", "2MB", "n4");
            founding.subList(0, 2).forEach(node -> node.sql("select pg_reload_conf()"));
            var differences = "select value from pg_replica.check() where setting = 'differences between nodes'";
            Await.condition("the nodes are alike", LIMIT,
                    () -> fresh.sql(differences).column(0).equals(List.of("none; compared: n1, n2, n3")),
                    () -> fresh.sql("select * from pg_replica.check() where not ok").values().toString());
        }
    }
}
