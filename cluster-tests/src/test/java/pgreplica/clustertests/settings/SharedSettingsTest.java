package pgreplica.clustertests.settings;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Habits;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;
import pgreplica.harness.wire.Target;

/** pg_replica.set() reaches every node, and none takes what would stop it or lock somebody out. */
@Tag("cluster")
public class SharedSettingsTest {
    @Test
    @Guards(P11)
    @Tag("turn")
    @Tag("essential")
    void theManualsCallsReachEveryNodeAlsoOneThatWasAway() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(3).start()) {
            cluster.awaitWhole().prepareLedger();
            var primary = cluster.awaitPrimary();
            var third = cluster.others(primary).getLast();
            var blocks = Recipe.blocksIn("shared-settings.md", "Change settings on all nodes");
            assertThat(ask(primary, blocks.get(0).getFirst())).filteredOn(it -> !it.endsWith("it is a witness"))
                    .hasSize(cluster.nodes().size()).allMatch(it -> it.endsWith(": in effect"));
            awaitValue(cluster.nodes(), "work_mem", "64MB");
            assertThatThrownBy(() -> third.sql("alter system set work_mem = '1MB'")).hasMessageContaining("is shared");

            var calls = blocks.get(1).stream().map(call -> call.replace("db3", third.name())).toList();
            assertThat(ask(primary, calls.get(0))).singleElement().asString().endsWith(third + ": in effect");
            awaitValue(List.of(third), "work_mem", "16MB");
            assertThat(set(primary, "Work_Mem", "32MB")).anyMatch(it -> it.contains(third + ": keeps the value"));
            ask(primary, calls.get(1));
            awaitValue(cluster.nodes(), "work_mem", "32MB");
            ask(primary, calls.get(2));
            awaitValue(cluster.nodes(), "work_mem", "4MB");
            ask(primary, calls.get(3));
            third.sql("alter system set work_mem = '1MB'");

            ask(primary, String.join("\n", blocks.get(2)));
            for (var node : cluster.nodes()) {
                assertThat(node.sql("select address from pg_hba_file_rules where type = 'hostssl'").column(0))
                        .containsExactly("10.0.0.0", "10.1.0.0");
            }

            third.stop();
            assertThat(set(primary, "checkpoint_timeout", "17min")).anyMatch(it -> it.contains("apply it later"));
            third.start();
            cluster.awaitWhole();
            awaitValue(cluster.nodes(), "checkpoint_timeout", "17min");

            assertThat(set(primary, "shared_buffers", "24MB")).filteredOn(it -> !it.endsWith("it is a witness"))
                    .hasSize(cluster.nodes().size()).allMatch(it -> it.contains("waits for"));
            assertThat(primary.sql("select pg_replica.restart(dry_run => true)").single())
                    .contains(cluster.nodes().size() > 2 ? "restart one after the other" : third + " restarts",
                            "switches over");

            // The files keep what a dropped extension has put there.
            primary.sql("drop extension pg_replica; create extension pg_replica");
            set(primary, "jit", "off");
            for (var node : cluster.nodes()) {
                assertThat(autoConf(node)).contains("17min", "jit");
                assertThat(Files.readString(node.files().hba())).contains("10.1.0.0");
            }
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    @Tag("essential")
    void aValueThatStopsAServerIsRefusedAndChangesNoFile() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(3).set("wal_level", "logical").start()) {
            cluster.awaitWhole().prepareLedger();
            var primary = cluster.awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            primary.sql("select pg_create_logical_replication_slot('changes', 'pgoutput')");
            var files = autoConf(primary) + Files.readString(primary.files().hba());
            for (var bad : """
                    work_mem|lots|invalid value
                    wrok_mem|1MB|unrecognized
                    pg_replica.sync_mod|off|pg_replica.sync_mod
                    include|/dev/null|unrecognized
                    a = 1 #|1|not the name of a setting
                    port|1|cannot be shared
                    unix_socket_permissions|0|cannot be shared
                    pg_replica.node_name|x|cannot be shared
                    shared_buffers|8000GB|not enough memory
                    superuser_reserved_connections|500|max_connections
                    ssl_ca_file|missing.crt|missing.crt
                    shared_preload_libraries|auto_explain|lacks pg_replica
                    shared_preload_libraries|pg_replica, missing|missing
                    session_preload_libraries|missing|missing
                    pg_hba.conf|host all all 10.0.0.1/99 md5|invalid CIDR mask
                    pg_hba.conf|local all all reject|only rules that begin with""".lines().toList()) {
                var parts = bad.split("\\|");
                assertThatThrownBy(() -> set(primary, parts[0], parts[1]), bad).hasMessageContaining(parts[2]);
            }
            if (Integer.parseInt(primary.version()) < 19)
                assertThatThrownBy(() -> set(primary, "wal_level", "replica")).hasMessageContaining("\"changes\"");
            assertThatThrownBy(() -> set(primary, "search_path", "a\nb")).hasMessageContaining("one line");
            assertThatThrownBy(() -> set(standby, "jit", "off")).hasMessageContaining("on the primary");
            assertThatThrownBy(() -> ask(primary, "begin; call pg_replica.set('jit', 'off')"))
                    .hasMessageContainingAll("invalid transaction termination", "Turn autocommit on");
            assertThatThrownBy(() -> ask(primary, "call pg_replica.set('jit', 'off', node => 'n9')"))
                    .hasMessageContaining("no node \"n9\"");
            assertThat(autoConf(primary) + Files.readString(primary.files().hba())).isEqualTo(files);
            // -Dpgreplica.production=true shares this one setting.
            assertThat(primary.sql("select from pg_replica.settings where name <> 'log_temp_files'").values())
                    .isEmpty();
            assertThat(refusals(primary)).isEmpty();

            // Only one node lacks a library. It takes the value when it has the library.
            for (var node : cluster.nodes()) {
                node.reconfigure(Map.of("dynamic_library_path", "$libdir:" + node.files().home()));
                node.sql("select pg_reload_conf()");
                if (node != standby) giveLibrary(primary, node);
            }
            assertThat(set(primary, "session_preload_libraries", "x")).filteredOn(it -> it.contains("refused"))
                    .singleElement().asString().contains(standby + ": refused: could not access file \"x\"");
            assertThat(refusals(standby)).containsExactly("session_preload_libraries");
            giveLibrary(primary, standby);
            standby.sql("select pg_reload_conf()");
            Await.condition("the standby takes it", LIMIT, () -> refusals(standby).isEmpty(), standby::describe);
            assertThat(autoConf(standby)).contains("session_preload_libraries = 'x'");
        }
    }

    @Test
    @Guards({P11, P12})
    void nothingLocksOutTheNodesAndOnlySuperusersShare() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(3).set("ssl", "on").create()) {
            for (var node : cluster.nodes()) admitNodesByNameOverTls(node);
            cluster.startAll();
            cluster.awaitWhole().prepareLedger();
            var primary = cluster.awaitPrimary();
            primary.sql("alter default privileges grant all on tables to app");
            assertThatThrownBy(() -> set(primary, "ssl", "off")).hasMessageContaining("could not log in");
            awaitValue(List.of(primary), "ssl", "on");

            assertThat(
                    set(primary, "pg_hba.conf", "\uFEFFhost all all all reject\r\nhost replication all all reject \\"))
                    .hasSize(3).allMatch(answer -> answer.endsWith(": in effect"));
            for (var node : cluster.nodes())
                assertThatThrownBy(() -> Session.open(node.application(), LIMIT)).hasMessageContaining("rejects");
            primary.kill();
            var next = cluster.awaitPrimaryOtherThan(primary);
            primary.start();
            cluster.awaitWhole();
            assertThat(ask(next, "call pg_replica.set('pg_hba.conf', NULL)")).hasSize(3)
                    .allMatch(answer -> answer.endsWith(": in effect"));
            for (var node : cluster.nodes()) Session.open(node.application(), LIMIT).close();

            var app = new Target(next.files().socket().toString(), next.spec().port(), "postgres", "app", "");
            assertThat(next.sql("select has_table_privilege('app', 'pg_replica.settings', 'trigger')").single())
                    .isEqualTo("f");
            next.sql("grant pg_read_all_data, pg_write_all_data to app; alter role app bypassrls");
            next.sql("grant execute on procedure pg_replica.set, pg_replica.prepare_settings to app");
            set(next, "jit", "off");
            try (var session = Session.open(app, LIMIT)) {
                assertThat(session.query("table pg_replica.settings", LIMIT).values()).isEmpty();
                for (var write : List.of("insert into pg_replica.settings values ('a', '', '')",
                        "delete from pg_replica.settings", "delete from pg_user_mapping",
                        "drop user mapping for public server pg_replica_settings"))
                    assertThatThrownBy(() -> session.query(write, LIMIT))
                            .hasMessageMatching("(?s).*(view|denied|owner).*");
                for (var call : List.of("call pg_replica.set('jit', 'off')", "call pg_replica.prepare_settings()",
                        "select pg_replica.apply_setting('jit')"))
                    assertThatThrownBy(() -> session.query(call, LIMIT)).hasMessageContaining("must be superuser");
            }
        }
    }

    /** The standby's files are ahead of its data, as after a restore from a backup. */
    @Test
    @Guards(P12)
    @Tag("long")
    void aStandbyThatHasNotCaughtUpAppliesNoOldRows() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(3).start()) {
            cluster.awaitWhole().prepareLedger();
            var primary = cluster.awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            set(primary, "pg_hba.conf", "host all revoked 192.0.2.0/24 md5");
            primary.sql("checkpoint");
            set(primary, "work_mem", "7MB");
            standby.stop();
            ask(primary, "call pg_replica.set('pg_hba.conf', NULL)");
            set(primary, "work_mem", "8MB");
            Files.writeString(standby.files().hba(), Files.readString(primary.files().hba()));
            var passwords = Files.readString(standby.files().passfile());
            Files.writeString(standby.files().passfile(), "*:*:*:*:wrong\n");
            standby.start().awaitAccepting(LIMIT);
            Await.condition("the standby has read the rows", LIMIT,
                    () -> String.valueOf(catchThrowable(() -> standby.sql("alter system set work_mem = '7MB'")))
                            .contains("is shared"),
                    standby::describe);
            assertThat(standby.sql("table pg_replica.settings").values().toString()).contains("revoked");
            assertThat(Files.readString(standby.files().hba())).doesNotContain("revoked");
            Files.writeString(standby.files().passfile(), passwords);
            awaitValue(List.of(standby), "work_mem", "8MB");
        }
    }

    private static void admitNodesByNameOverTls(Node node) throws IOException {
        var certificate = node.files().home().resolve("certificate");
        var key = node.files().home().resolve("key");
        Exec.run(List.of("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=" + node, "-keyout",
                key.toString(), "-out", certificate.toString()));
        Account.forServers().own(certificate);
        Account.forServers().own(key);
        node.launchedBy(Habits.atHome(node))
                .reconfigure(Map.of("ssl_cert_file", certificate.toString(), "ssl_key_file", key.toString()));
        Files.writeString(node.files().hba(), """
                hostssl replication,postgres \\
                    replicator all scram-sha-256
                local all all trust
                host app app all scram-sha-256""");
    }

    /** The server copies it, because one of another Debian has a file system of its own. */
    private static void giveLibrary(Node primary, Node node) {
        var libraries = primary.sql("select setting from pg_config where name = 'PKGLIBDIR'").single();
        primary.sql("copy (select where false) to program 'cp " + libraries + "/pgoutput.so " + node.files().home()
                + "/x.so'");
    }

    private static List<String> refusals(Node node) {
        return node.sql("select value from pg_replica.check() where setting = 'shared settings'").column(0);
    }

    static String autoConf(Node node) throws IOException {
        return Files.readString(node.files().data().resolve("postgresql.auto.conf"));
    }

    static void awaitValue(List<Node> nodes, String name, String value) {
        for (var node : nodes) {
            Await.condition(node + " has " + name + " = " + value, LIMIT,
                    () -> node.sql("show " + name).single().equals(value), node::describe);
        }
    }

    public static List<String> set(Node node, String name, String value) throws IOException, SqlFailure {
        return ask(node, "call pg_replica.set('" + name + "', '" + value + "')");
    }

    /** Returns the notices and warnings, but for those about what was replaced, which ReplacedTest looks at. */
    public static List<String> ask(Node node, String sql) throws IOException, SqlFailure {
        return allNotices(node, sql).stream()
                .filter(it -> !it.contains(" the former value of ") && !it.contains(" set() has taken away ")).toList();
    }

    static List<String> allNotices(Node node, String sql) throws IOException, SqlFailure {
        try (var session = Session.open(node.superuser("postgres"), LIMIT)) {
            session.query(sql, LIMIT);
            return session.notices();
        }
    }
}
