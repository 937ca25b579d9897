package pgreplica.clustertests.settings;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.settings.SharedSettingsTest.ask;
import static pgreplica.clustertests.settings.SharedSettingsTest.autoConf;
import static pgreplica.clustertests.settings.SharedSettingsTest.awaitValue;
import static pgreplica.clustertests.settings.SharedSettingsTest.set;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.wire.SqlFailure;

/** What gets into pg_replica.settings, and from whom. One node is enough for that. */
@Tag("cluster")
class SettingsViewTest {
    private static final String KIND = "select relkind from pg_class where oid = 'pg_replica.settings'::regclass";
    private static final String FORMER = "drop extension pg_replica; create extension pg_replica version '1.3.0'";
    /** Gives a notice for each table or view in which the role finds the secret. */
    private static final String SEARCH_AS_APP = """
            analyze pg_user_mapping; set role app;
            -- With nested loops, information_schema.element_types takes seconds of processor time.
            set enable_nestloop = off; set jit = off;
            do $$ declare relation regclass; has_it boolean; begin
                for relation in select oid from pg_class where relkind in ('r', 'v') loop
                    begin
                        execute format('select bool_or(r::text ~ ''marked[_]secret'') from %s r', relation) into has_it;
                        if has_it then raise notice '%', relation; end if;
                    exception when insufficient_privilege or feature_not_supported then null;
                    end;
                end loop;
            end $$""";

    @Test
    @Guards(P12)
    void aRelationOfAnotherRoleIsNeverRead() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(1).start()) {
            cluster.prepareLedger();
            var node = cluster.awaitPrimary();
            ask(node, FORMER + "; grant create on schema pg_replica to app; set role app;"
                    + " create view pg_replica.settings as select 'work_mem' as name, '' as node, '77MB' as value");
            assertThat(ask(node, "alter extension pg_replica update")).anyMatch(it -> it.contains("not made by set()"));
            for (var owner : List.of("app", "postgres")) {
                node.sql("alter view pg_replica.settings owner to " + owner);
                for (var call : List.of("select pg_replica.apply_setting('jit')", "call pg_replica.set('jit', 'off')"))
                    assertThatThrownBy(() -> ask(node, call)).hasMessageContaining("not made by set()");
            }
            assertThat(autoConf(node)).doesNotContain("77MB");
        }
    }

    @Test
    @Guards({P11, P12})
    @Tag("turn")
    @Tag("essential")
    void theTableOfAFormerReleaseBecomesAViewWithTheSameRows() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(1).start()) {
            cluster.prepareLedger();
            var node = cluster.awaitPrimary();
            node.sql(FORMER);
            set(node, "work_mem", "77MB");
            set(node, "pg_hba.conf", "host all all 192.0.2.0/24 reject");
            var rows = node.sql("table pg_replica.settings order by 1").values();
            node.sql("create role admin superuser; alter default privileges for role admin grant all on tables to app");
            ask(node, "set role admin; alter extension pg_replica update");
            assertThat(node.sql(KIND).single()).isEqualTo("v");
            assertThat(node.sql("table pg_replica.settings order by 1").values()).hasSize(2).isEqualTo(rows);
            assertThat(node.sql("select initprivs from pg_init_privs where objoid = 'pg_replica.settings'::regclass")
                    .values().toString()).doesNotContain("admin", "app");
            ask(node, "call pg_replica.set('pg_hba.conf', NULL)");
            ask(node, "call pg_replica.set('work_mem', NULL)");
            assertThat(autoConf(node) + Files.readString(node.files().hba())).doesNotContain("77MB", "192.0.2.0");

            node.sql(FORMER);
            set(node, "work_mem", "78MB");
            node.sql("create view mine as table pg_replica.settings");
            assertThat(ask(node, "alter extension pg_replica update")).anyMatch(it -> it.contains("stays a table"));
            set(node, "work_mem", "79MB");
            assertThat(node.sql("select value from mine").single()).isEqualTo("79MB");
            node.sql("drop view mine");
            ask(node, "call pg_replica.set('work_mem', NULL)");
            assertThat(node.sql(KIND).single()).isEqualTo("v");
            assertThat(autoConf(node)).doesNotContain("work_mem");
        }
    }

    /** "pg_restore --clean" drops the extension, too. */
    @Test
    @Guards(P12)
    @Tag("turn")
    void rulesOfADroppedExtensionAreNotReportedAsRemoved() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(1).start()) {
            cluster.prepareLedger();
            var node = cluster.awaitPrimary();
            var remove = "call pg_replica.set('pg_hba.conf', NULL)";
            set(node, "pg_hba.conf", "host all all 192.0.2.0/24 trust");
            node.sql("drop extension pg_replica; create extension pg_replica");
            assertThatThrownBy(() -> ask(node, remove)).hasMessageContaining("set '' to remove them");
            set(node, "pg_hba.conf", "");
            assertThat(Files.readString(node.files().hba())).doesNotContain("192.0.2.0");
            assertThat(ask(node, remove)).singleElement().asString().endsWith("in effect");
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void theNameOfSetNeedsNoArgumentTypes() {
        try (var cluster = Cluster.of(1).start()) {
            cluster.prepareLedger();
            var node = cluster.awaitPrimary();
            node.sql("grant execute on procedure pg_replica.set to app; comment on routine pg_replica.set is 'mine'");
            assertThat(node.sql("select obj_description('pg_replica.set'::regproc)").single()).isEqualTo("mine");
        }
    }

    @Test
    @Guards(P12)
    @Tag("essential")
    void aReaderOfAllDataFindsNoValue() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(1).start()) {
            cluster.prepareLedger();
            var node = cluster.awaitPrimary();
            node.sql(FORMER + "; grant pg_read_all_data to app");
            set(node, "my.password", "marked_secret");
            ask(node, "set role app; table pg_user_mapping");
            ask(node, "alter extension pg_replica update");
            assertThat(node.sql(KIND).single()).isEqualTo("v");
            assertThat(ask(node, SEARCH_AS_APP)).isEmpty();

            node.sql("drop extension pg_replica; create extension pg_replica");
            set(node, "my.password", "marked_secret");
            assertThat(ask(node, SEARCH_AS_APP)).isEmpty();
            for (var read : List.of("select umoptions from pg_user_mapping", "copy pg_user_mapping to stdout",
                    "select from pg_user_mapping where umoptions[1]::int = 0", "table pg_toast.pg_toast_1418",
                    "select from information_schema._pg_user_mappings where umoptions[1]::int = 0",
                    "create temp view mine as table pg_user_mapping; table mine")) {
                assertThatThrownBy(() -> ask(node, "set role app; " + read), read)
                        .hasMessageContaining("permission denied for the options");
            }
            ask(node, "set role app; select oid, umuser, umserver from pg_user_mapping; table pg_user_mappings;"
                    + " table information_schema.user_mapping_options");
            node.sql("alter role app bypassrls");
            assertThat(ask(node, SEARCH_AS_APP)).singleElement().asString().endsWith("pg_user_mapping");
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    @Tag("essential")
    void theTableStaysWithWhatUsersHaveAddedToIt() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(1).start()) {
            cluster.prepareLedger();
            var node = cluster.awaitPrimary();
            for (var added : List.of("create policy mine on %s using (true)", "create index on %s (node)",
                    "create trigger mine before update on %s for each row"
                            + " execute function suppress_redundant_updates_trigger()",
                    "alter table %s add check (name <> 'fsync')", "alter table %s add note text",
                    "grant select (name) on %s to app")) {
                node.sql(FORMER);
                set(node, "work_mem", "77MB");
                node.sql(added.formatted("pg_replica.settings"));
                assertThat(ask(node, "alter extension pg_replica update")).as(added)
                        .anyMatch(it -> it.contains("stays a table"));
                assertThat(set(node, "work_mem", "78MB")).anyMatch(it -> it.endsWith("in effect"));
                assertThat(node.sql(KIND).single()).isEqualTo("r");
            }
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    @Tag("essential")
    void thePathOfAProgramKeepsItsQuotes() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(1).start()) {
            cluster.prepareLedger();
            var node = cluster.awaitPrimary();
            var script = Files.createFile(node.files().data().resolve("my - script"));
            var call = "call pg_replica.set('archive_cleanup_command', $$'%s'$$)";
            for (var path : List.of(script.toString(), "./my - script", "/not here/script")) {
                assertThat(ask(node, call.formatted(path))).as(path).hasSize(path.startsWith("/not") ? 2 : 1);
                awaitValue(List.of(node), "archive_cleanup_command", "'" + path + "'");
            }
            for (var command : List.of("/bin/true", "/bin/true dir/file", "/missing/clean %r", "exit 0",
                    "/bin/true " + "x".repeat(300))) {
                assertThat(ask(node, call.formatted(command))).as(command).hasSize(1);
                awaitValue(List.of(node), "archive_cleanup_command", command);
            }
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    @Tag("essential")
    void aValueIsTakenAsItWasMeantOrRefused() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(1).start()) {
            cluster.prepareLedger();
            var node = cluster.awaitPrimary();
            for (var good : """
                    archive_cleanup_command|$$ 'echo ''%r''' # as in the file$$|echo '%r'
                    archive_cleanup_command|$$'/my dir/clean' '%r'$$|'/my dir/clean' '%r'
                    random_page_cost|'1.5'|1.5
                    work_mem|'8192', node => 'n1'|8MB
                    enable_sort|'false'|off
                    default_transaction_read_only|'on'::varchar|on
                    default_transaction_read_only|NULL|off""".lines().toList()) {
                var parts = good.split("\\|");
                ask(node, "call pg_replica.set('" + parts[0] + "', " + parts[1] + ")");
                awaitValue(List.of(node), parts[0], parts[2]);
            }
            set(node, "logging_collector", "on");
            for (var bad : """
                    archive_command|'"test -f %p"'|without the quotes
                    archive_command|$$'echo \\'a\\''$$|without the quotes
                    archive_library|'nope'|could not access file "nope"
                    archive_library|'pgoutput'|_PG_archive_module_init
                    log_filename|'/var/log/postgresql/server.log'|relative to log_directory
                    log_filename|''|cannot be written
                    default_transaction_isolation|'Serializable'|on a standby
                    jit|NULL, node => 'n9'|no node "n9"
                    my.text|repeat('x', 16001)|16 kB
                    pg_hba.conf|repeat('x', 400000)|only rules that begin with
                    pg_hba.conf|'host all all all md5 # pg_replica.set() ends here'|remove the comment""".lines()
                    .toList()) {
                var parts = bad.split("\\|");
                assertThatThrownBy(() -> ask(node, "call pg_replica.set('" + parts[0] + "', " + parts[1] + ")"), bad)
                        .hasMessageContaining(parts[2]);
            }
            assertThat(set(node, "my.text", "x".repeat(16000))).hasSize(1);
            assertThat(set(node, "pg_hba.conf", "\n".repeat(500_000))).singleElement().asString().endsWith("in effect");
            Files.writeString(node.files().hba(),
                    Files.readString(node.files().hba()) + "host all app 192.0.2.1/32 reject\n");
            assertThat(set(node, "pg_hba.conf", "host all all 192.0.2.0/24 md5")).singleElement().asString()
                    .contains("in effect: the shared rules come before");

            set(node, "pg_replica.last_primary_wait", "300");
            assertThat(node.sql("select fix from pg_replica.check()").column(0)).contains("Write 300s or 300ms.");
            set(node, "pg_replica.zone", " EU-Süd ");
            var zones = "select value from pg_replica.check() where setting = 'pg_replica.zone'";
            Await.condition("the zone is known", LIMIT,
                    () -> node.sql(zones).column(0).contains("EU-Süd: n1"), node::describe);
        }
    }
}
