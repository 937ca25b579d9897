package pgreplica.clustertests.differential;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P14;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.SqlFailure;

/** The part "server" of ./dev differential: settings, files, processes and statements of servers that run. */
@Tag("cluster")
class DifferentialTest {
    /** Values that a node does not leave as they are, and with which plain replication still works. */
    private static final Map<String, String> OVERRIDDEN = Map.of("restore_command", "false",
            "recovery_min_apply_delay", "1", "full_page_writes", "off", "restart_after_crash", "off", "log_hostname",
            "on", "wal_receiver_create_temp_slot", "on");

    /** Whether these are there depends on how a standby was made. */
    private static final Set<String> LEFT_BY_A_COPY = Set.of("backup_label.old", "backup_manifest");

    private static final List<String> STATEMENTS = List.of("select pg_is_in_recovery()",
            "show transaction_read_only", "show default_transaction_read_only", "show in_hot_standby",
            "insert into t values (1)", "select count(*) > 0 from t", "select * from t where false for update",
            "select nextval('s') > 0", "select txid_current() > 0", "create temporary table mine (i int)",
            "begin read only; insert into t values (2)", "rollback", "begin; lock t; commit", "end",
            "select pg_advisory_lock(1)", "listen c", "notify c", "unlisten *", "vacuum t", "analyze t",
            "reindex table concurrently t", "checkpoint", "begin; insert into t values (3); prepare transaction 'p'",
            "abort", "commit prepared 'p'", "select lo_unlink(lo_create(0))",
            "select pg_logical_emit_message(false, 'p', 'm') is null", "select pg_create_restore_point('r') is null",
            "select pg_backup_start('b', true) is null", "select labelfile is null from pg_backup_stop(false)",
            "select pg_wal_replay_pause()", "select pg_wal_replay_resume()",
            "select pg_create_physical_replication_slot('own')", "select pg_drop_replication_slot('own')",
            "set statement_timeout = 50; select pg_sleep(60)", "show statement_timeout",
            "set synchronous_commit = local; insert into t values (4)", "show synchronous_commit", "discard all");

    @Test
    @Guards(P14)
    void aRunningNodeDiffersAsThePageSays() throws Exception {
        var control = new TreeMap<String, String>();
        var comparison = Comparison.of("server", DifferentialTest::configure, side -> {
            var primary = side.primary();
            var standby = side.standby();
            primary.sql("create table t (i int); create index on t (i); create sequence s; insert into t values (0)");
            side.awaitReplay(standby);
            lookAt(side, primary, "primary");
            lookAt(side, standby, "standby");
            noteStatements(side, standby, "standby");
            noteStatements(side, primary, "primary");
            noteRefusals(side, primary);
            noteUnlogged(side, primary);
            side.makeSynchronous();
            noteStatements(side, primary, "synchronous primary");
            noteUnconfirmedCommits(side, primary);

            // For the negative control. The nodes come second, so it gets their value.
            primary.sql("alter database postgres set work_mem = 4321");
            control.put("setting work_mem of the primary", primary.sql("show work_mem").single());
        });
        comparison.isAsThePageSays();
        negativeControl(comparison, control);
    }

    /** A further difference is noticed, and so is a page that lists too little or too much. */
    private static void negativeControl(Comparison real, Map<String, String> further) throws IOException {
        var page = ListedDifferences.page();
        var changed = new TreeMap<>(real.nodes());
        changed.putAll(further);
        assertThat(complaints(page, real, changed))
                .containsExactly("not listed: setting work_mem of the primary: 4096 => 4321kB");
        assertThat(complaints(page.replaceAll("(?m)^server: setting log_hostname .*\n", ""), real, real.nodes()))
                .containsExactly("not listed: setting log_hostname of the primary: on => off",
                        "not listed: setting log_hostname of the standby: on => off");
        assertThat(complaints(page + "server: setting fsync *\n", real, real.nodes()))
                .containsExactly("listed, but not found: setting fsync *");
    }

    private static List<String> complaints(String page, Comparison real, Map<String, String> nodes) {
        return ListedDifferences.in(page, real.part(), Comparison.VERSION).complaints(real.plain(), nodes);
    }

    private static void configure(ClusterBuilder builder) {
        OVERRIDDEN.forEach(builder::set);
        builder.set("max_prepared_transactions", "2");
    }

    private static void lookAt(Side side, Node node, String role) throws IOException {
        var of = " of the " + role;
        for (var row : node.sql("select name, setting from pg_settings where name <> 'port'").values()) {
            side.note("setting " + row.get(0) + of, row.get(1));
        }
        for (var type : node.sql("select distinct backend_type from pg_stat_activity"
                + " where backend_type not in ('client backend', 'autovacuum worker')").column(0)) {
            side.note("process " + type + of, "runs");
        }
        side.note("process pg_replica" + of, node.processesTitled(": pg_replica ").isEmpty() ? "absent" : "runs");
        for (var row : node.sql("select slot_name, slot_type from pg_replication_slots where not temporary").values()) {
            side.note("slot " + row.get(0) + of, row.get(1));
        }
        for (var line : Exec.run(node.command("pg_controldata", node.files().data().toString())).lines().toList()) {
            var field = line.split(": +", 2);
            if (!field[0].matches("(?i).*(checkpoint|loc's|location|identifier|modified|nonce|counter).*")) {
                side.note("pg_controldata " + field[0] + of, field[1]);
            }
        }
        try (var files = Files.list(node.files().data())) {
            for (var file : files.toList()) {
                var name = file.getFileName().toString();
                // A node writes its files under such a name first.
                if (LEFT_BY_A_COPY.contains(name) || name.matches(".*\\.(tmp|new)")) continue;
                if (name.startsWith("pg_replica")) {
                    side.note("file " + name + of, "there");
                    continue;
                }
                var attributes = Files.readAttributes(file, PosixFileAttributes.class);
                side.note("file " + name + of,
                        (attributes.isDirectory() ? "directory " : attributes.isRegularFile() ? "file " : "special ")
                                + PosixFilePermissions.toString(attributes.permissions()));
            }
        }
    }

    private static void noteStatements(Side side, Node node, String role) throws IOException, SqlFailure {
        try (var session = Side.session(node)) {
            for (var sql : STATEMENTS) side.note(sql + " on the " + role, Side.outcome(session, sql));
            side.note("cancel on the " + role, Side.outcomeOfCancel(node, session, "select pg_sleep(60)", "PgSleep"));
        }
    }

    private static void noteRefusals(Side side, Node primary) throws IOException, SqlFailure {
        try (var session = Side.session(primary)) {
            side.note("pg_promote()", Side.outcome(session, "select pg_promote()"));
            var passwords = Files.readString(primary.files().passfile());
            Files.writeString(primary.files().passfile(), "*:*:*:replicator:pg_replica-" + "0".repeat(64));
            side.note("ALTER ROLE with a derived password",
                    Side.outcome(session, "begin; alter role replicator password 'new'"));
            Side.outcome(session, "rollback");
            Files.writeString(primary.files().passfile(), passwords);
            side.setEverywhere("lock_timeout", "1h");
            var autoConf = primary.files().data().resolve("postgresql.auto.conf");
            var settings = Files.readString(autoConf);
            side.note("ALTER SYSTEM RESET ALL", Side.outcome(session, "alter system reset all"));
            Files.writeString(autoConf, settings);
            side.note("ALTER SYSTEM of a shared setting", Side.outcome(session, "alter system reset lock_timeout"));
            side.note("ALTER SYSTEM of another setting", Side.outcome(session, "alter system reset work_mem"));
            side.note("pg_read_all_data reads pg_user_mapping", Side.outcome(session,
                    "do $$ begin set local role pg_read_all_data; perform umoptions from pg_user_mapping; end $$"));
        }
        for (var name : List.of("backup", "n2_i1_t3")) {
            side.noteSuccess("replication connection named " + name, Side.client(primary, "psql", "-Xc",
                    "IDENTIFY_SYSTEM", "replication=true application_name=" + name));
        }
    }

    private static void noteUnlogged(Side side, Node primary) throws IOException, SqlFailure {
        try (var session = Side.session(primary)) {
            for (var allowed : List.of("off", "on")) {
                var with = " with allow_unlogged " + allowed;
                session.query("begin; set local pg_replica.allow_unlogged = " + allowed, LIMIT);
                side.note("an unlogged table" + with, Side.outcome(session,
                        "create unlogged table u (); select relpersistence from pg_class where relname = 'u'"));
                session.query("create publication everything for all tables", LIMIT);
                side.note("an unlogged table under a publication" + with,
                        Side.outcome(session, "create unlogged table v ()"));
                session.query("rollback; begin; set local pg_replica.allow_unlogged = " + allowed, LIMIT);
                session.query("create table w (); create publication everything for all tables", LIMIT);
                side.note("SET UNLOGGED under a publication" + with,
                        Side.outcome(session, "alter table w set unlogged"));
                session.query("rollback", LIMIT);
            }
        }
    }

    private static void noteUnconfirmedCommits(Side side, Node primary) throws IOException, SqlFailure {
        for (var level : List.of("on", "off")) {
            try (var session = Side.session(primary)) {
                side.note("unconfirmed commit with synchronous_commit " + level, side.outcomeOfUnconfirmed(session,
                        "set synchronous_commit = " + level + "; insert into t values (5)"));
            }
        }
    }
}
