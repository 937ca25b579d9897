package pgreplica.clustertests.sites;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.clustertests.support.Guarantee.P7;
import static pgreplica.clustertests.support.Guarantee.P8;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Habits;
import pgreplica.clustertests.support.SentStatement;
import pgreplica.harness.Cluster;
import pgreplica.harness.Launch;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.PgInstall;
import pgreplica.harness.wire.SqlFailure;

/**
 * A server with ten years of habits, leftovers and hardening, all at once: it founds a cluster, is lost, and comes
 * back. Each habit alone is tested with the part that it concerns.
 */
@Tag("cluster")
class WorstSiteTest {
    private static final String GERMAN = "de_DE.UTF-8";

    /** Settings for people, batch jobs and a former cluster manager, on every server. */
    private static final Map<String, String> EVERYWHERE = Map.ofEntries(Map.entry("pg_replica.sync_mode", "quorum"),
            Map.entry("lc_messages", GERMAN), Map.entry("log_hostname", "on"), Map.entry("hot_standby", "off"),
            Map.entry("restore_command", "false"), Map.entry("recovery_target", "immediate"),
            Map.entry("recovery_target_action", "shutdown"), Map.entry("recovery_min_apply_delay", "1h"),
            Map.entry("archive_mode", "on"), Map.entry("archive_command", "false"),
            Map.entry("max_prepared_transactions", "5"), Map.entry("statement_timeout", "20s"),
            Map.entry("lock_timeout", "5s"), Map.entry("idle_session_timeout", "5s"),
            Map.entry("idle_in_transaction_session_timeout", "5s"), Map.entry("bytea_output", "escape"),
            Map.entry("event_source", "PostgreSQL"), Map.entry("wal_recycle", "off"),
            Map.entry("shared_preload_libraries",
                    "pg_prewarm, auth_delay, auto_explain, pg_replica, pg_stat_statements"),
            Map.entry("auto_explain.log_min_duration", "0"), Map.entry("auto_explain.log_nested_statements", "on"),
            Map.entry("auth_delay.milliseconds", "500"), Map.entry("pg_prewarm.autoprewarm_interval", "1s"),
            Map.entry("default_tablespace", "space"), Map.entry("temp_tablespaces", "space"),
            Map.entry("full_page_writes", "off"), Map.entry("wal_init_zero", "off"), Map.entry("wal_compression", "on"),
            Map.entry("datestyle", "german"), Map.entry("timezone", "Asia/Kolkata"), Map.entry("row_security", "off"),
            Map.entry("quote_all_identifiers", "on"), Map.entry("transform_null_equals", "on"),
            Map.entry("array_nulls", "off"), Map.entry("default_transaction_deferrable", "on"),
            Map.entry("pg_replica.allow_unlogged", "on"));

    /** The settings in which the servers differ, because somebody tried something on one of them. */
    private static final List<Map<String, String>> EACH = List.of(
            Map.of("wal_level", "logical", "max_connections", "60", "min_wal_size", "320MB"), // as its initdb wrote it
            Map.of("track_commit_timestamp", "on", "max_connections", "30"),
            Map.of("max_wal_senders", "3", "max_worker_processes", "2", "max_locks_per_transaction", "20"));

    @Test
    @Guards({P3, P7, P8, P11})
    void foundsAClusterIsLostAndComesBack() throws IOException, SqlFailure {
        assumeTrue(Account.isRoot(), "mount namespaces need root");
        assumeTrue(Files.exists(Path.of("/usr/share/i18n/locales/de_DE")), "Debian's package locales is not installed");
        try (var cluster = Cluster.of(3).superuser("boss").create();
                var names = new SilentNameServer(cluster, inGerman(cluster))) {
            var founder = cluster.node("n1");
            var space = liveThrough(founder, cluster.blueprint().install());
            for (var node : cluster.nodes()) configure(node, names.list());
            for (var fresh : cluster.others(founder)) {
                Files.createSymbolicLink(fresh.files().data().resolve("pg_tblspc/" + space), directory(fresh, "space"));
            }
            cluster.startAll();
            cluster.awaitWhole().prepareLedger();
            assertThat(cluster.awaitPrimary()).isEqualTo(founder);
            assertThat(founder.sql("app", "select count(*) from orders").single()).isEqualTo("1000");

            var files = Checks.dataFileIdentity(founder);
            names.forget();
            founder.freezeTitled("walsender");
            SentStatement.send(founder, "create table not_confirmed ()").awaitWaiting();
            founder.kill();
            var next = cluster.awaitPrimaryOtherThan(founder);
            next.sql("app", "insert into orders select generate_series(1001, 2000)");
            makePipe(next.files().data());
            founder.start().awaitStreaming(LIMIT);
            assertThat(Checks.dataFileIdentity(founder)).as("rewound, not cloned").isEqualTo(files);

            Checks.switchOver(next, founder);
            assertThat(cluster.awaitPrimaryOtherThan(next)).isEqualTo(founder);
            cluster.awaitWhole();
            founder.sql("app", "commit prepared 'left over'");
            founder.sql("app", "drop table sessions"); // on standbys nobody can read it
            assertThat(founder.sql("app", "select count(*) from orders").single()).isEqualTo("2001");
            Checks.allNodesIdentical(cluster);
        }
    }

    /** Gives the server its past; returns the tablespace that it has. */
    private static String liveThrough(Node server, PgInstall install) throws IOException {
        var settings = new TreeMap<>(EVERYWHERE);
        settings.putAll(Map.of("shared_preload_libraries", "", "recovery_target", "", "restore_command", "",
                "wal_level", "logical", "min_wal_size", "320MB", "pg_replica.sync_mode", "off"));
        server.reconfigure(settings);
        Exec.run(onData(server, install, "pg_resetwal", "--wal-segsize=64"));
        Exec.attempt(onData(server, install, "pg_checksums", "--enable")); // since 18 they are on
        server.start().awaitAccepting(Cluster.PRIMARY_LIMIT);
        server.sql("app", "create tablespace space location '" + directory(server, "space") + "'");
        server.sql("app", "grant create on tablespace space to app");
        server.sql("app", "create table orders tablespace space as select generate_series(1, 1000) as id");
        server.sql("app", "select pg_create_logical_replication_slot('cdc', 'test_decoding')");
        server.sql("app", "begin; insert into orders values (0); prepare transaction 'left over'");
        server.sql("app", "create unlogged table sessions (i int)");
        server.sql("select pg_create_physical_replication_slot('backup_' || i, true) from generate_series(1, 9) i");
        harden(server);
        server.stop();

        var data = server.files().data();
        Files.writeString(data.resolve("postgresql.auto.conf"), """
                primary_conninfo = 'user=former password=Geheim4711 host=127.0.0.1 port=1'
                primary_slot_name = 'former'
                synchronous_standby_names = 'former'
                """, StandardOpenOption.APPEND);
        Files.createFile(data.resolve("recovery.signal"));
        Files.writeString(Files.createDirectory(data.resolve("data of an extension")).resolve("1"), "x");
        Files.writeString(data.resolve("pg_wal/dump.sql"), "x");
        makePipe(data);
        Exec.run(List.of("chmod", "-R", "g+rX", data.toString()));
        Account.forServers().own(data);
        return space(data);
    }

    /** Makes a named pipe, whose reader would wait for ever. */
    private static void makePipe(Path data) {
        Exec.run(List.of("mkfifo", data.resolve("pipe").toString()));
    }

    private static List<String> onData(Node server, PgInstall install, String program, String option) {
        return install.inItsSystem(Account.forServers().command(List.of(install.program(program), option, "-D",
                server.files().data().toString())));
    }

    private static void harden(Node server) {
        server.sql("template1", "update pg_database set datcollversion = '1'");
        server.sql("revoke connect on database postgres from public; grant connect on database postgres to replicator");
        server.sql("revoke all on schema public from public; grant app to replicator");
        server.sql("alter role replicator connection limit 10");
        for (var setting : List.of("role = app", "search_path = public", "client_encoding = latin1",
                "default_transaction_isolation = serializable", "default_transaction_read_only = on",
                "statement_timeout = '1ms'", "idle_session_timeout = '1ms'", "standard_conforming_strings = off",
                "datestyle = german", "client_min_messages = debug1", "synchronous_commit = off")) {
            server.sql("alter role replicator set " + setting);
        }
        server.sql("""
                create function noisy() returns event_trigger language plpgsql as
                    $$ begin raise notice 'Befehl: %', tg_tag; end $$;
                create event trigger noisy on ddl_command_end execute function noisy()""");
    }

    private static void configure(Node node, String nodes) {
        var settings = new TreeMap<>(EVERYWHERE);
        settings.putAll(EACH.get(node.spec().number() - 1));
        settings.put("pg_replica.nodes", nodes);
        settings.put("unix_socket_directories", node.files().socket() + ", " + node.files().data());
        node.reconfigure(settings);
    }

    /** The servers speak German, and have what is meant for clients in their environment. */
    private static Launch inGerman(Cluster cluster) throws IOException {
        var home = cluster.blueprint().home();
        var locales = Files.createDirectory(home.resolve("locale"));
        Exec.run(List.of("localedef", "-i", "de_DE", "-f", "UTF-8", locales.resolve(GERMAN).toString()));
        Files.createSymbolicLink(locales.resolve("C.UTF-8"), Path.of("/usr/lib/locale/C.utf8"));
        Files.createSymbolicLink(home.resolve("server/usr/share/locale"), Path.of("/usr/share/locale"));
        return Launch.inside(server -> {
            var command = new ArrayList<>(List.of("env", "LOCPATH=" + locales, "LANG=" + GERMAN));
            command.addAll(Habits.besideClients().inside().apply(server));
            return command;
        });
    }

    private static Path directory(Node node, String name) throws IOException {
        var directory = Files.createDirectories(node.files().home().resolve(name));
        Account.forServers().own(directory);
        return directory;
    }

    private static String space(Path data) throws IOException {
        try (var links = Files.list(data.resolve("pg_tblspc"))) {
            return links.findFirst().orElseThrow().getFileName().toString();
        }
    }
}
