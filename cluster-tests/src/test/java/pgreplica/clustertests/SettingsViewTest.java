package pgreplica.clustertests;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.Guarantee.P11;
import static pgreplica.clustertests.Guarantee.P12;
import static pgreplica.clustertests.SharedSettingsTest.ask;
import static pgreplica.clustertests.SharedSettingsTest.autoConf;
import static pgreplica.clustertests.SharedSettingsTest.awaitValue;
import static pgreplica.clustertests.SharedSettingsTest.set;

import java.io.IOException;
import java.nio.file.Files;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.wire.SqlFailure;

/** What gets into pg_replica.settings, and from whom. One node is enough for that. */
@Tag("cluster")
@Timeout(300)
class SettingsViewTest {
    private static final String KIND = "select relkind from pg_class where oid = 'pg_replica.settings'::regclass";
    private static final String FORMER = "drop extension pg_replica; create extension pg_replica version '1.3.0'";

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
    @Tag("turn")
    void theUpdateShowsNoValueToAReaderOfAllData() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(1).start()) {
            cluster.prepareLedger();
            var node = cluster.awaitPrimary();
            node.sql(FORMER + "; grant pg_read_all_data to app");
            set(node, "work_mem", "77MB");
            assertThat(ask(node, "alter extension pg_replica update")).anyMatch(it -> it.contains("stays a table"));
            set(node, "work_mem", "78MB");
            assertThat(node.sql("table pg_user_mapping").values()).isEmpty();

            ask(node, "create publication everything for all tables");
            set(node, "work_mem", "79MB");
            assertThat(node.sql(KIND).single()).isEqualTo("v");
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

            set(node, "pg_replica.last_primary_wait", "300");
            assertThat(node.sql("select fix from pg_replica.check()").column(0)).contains("Write 300s or 300ms.");
            set(node, "pg_replica.zone", " EU-Süd ");
            var zones = "select value from pg_replica.check() where setting = 'pg_replica.zone'";
            Await.condition("the zone is known", Cluster.WHOLE_LIMIT,
                    () -> node.sql(zones).column(0).contains("eu-s\\xc3\\xbcd: n1"), node::describe);
        }
    }
}
