package pgreplica.clustertests.upgrade;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.harness.Await.LIMIT;

import java.util.List;

import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.Session;

/** What CREATE EXTENSION and ALTER EXTENSION UPDATE make of privileges, and what a dump then has. */
@Tag("cluster")
@Tag("essential")
class ExtensionUpdateTest {
    private static final String UPDATE = "alter extension pg_replica update";
    private static final String DEFAULTS = """
            alter default privileges grant all on functions to everywhere;
            alter default privileges grant all on schemas to everywhere, public;""";
    private static final String GRANTS = """
            grant execute on all routines in schema pg_replica to "Team Lead" with grant option;
            grant usage on schema pg_replica to watcher;
            set role "Team Lead";
            grant execute on function pg_replica.members, pg_replica.switchover to watcher;
            reset role;
            grant execute on function pg_replica.members to public;
            revoke execute on function pg_replica.members, pg_replica.rules from pg_monitor;""";
    /** Lines that describe the extension and each of its objects, with no OID in them. */
    private static final String SCHEMA = """
            with objects as (
                select classid, objid, pg_describe_object(classid, objid, 0) as name,
                    coalesce(proacl, relacl, nspacl) as acl, coalesce(proowner, relowner, nspowner) as owner,
                    coalesce(pg_get_functiondef(p.oid), pg_get_viewdef(c.oid)) as definition, reloptions
                from (select classid, objid from pg_depend join pg_extension e on e.oid = refobjid
                        where extname = 'pg_replica' and deptype = 'e'
                    union select tableoid, oid from pg_proc where pronamespace = 'pg_replica'::regnamespace
                    union select tableoid, oid from pg_class where relnamespace = 'pg_replica'::regnamespace
                    union select tableoid, oid from pg_extension where extname = 'pg_replica') o
                left join pg_proc p on (p.tableoid, p.oid) = (classid, objid)
                left join pg_class c on (c.tableoid, c.oid) = (classid, objid)
                left join pg_namespace n on (n.tableoid, n.oid) = (classid, objid))
            select concat_ws(' | ', name, owner::regrole, definition, reloptions, acl is null) from objects
            union all select name || ' comment ' || description
                from objects join pg_description on (classoid, objoid) = (classid, objid)
            union all select name || ' grant ' || unnest(acl) from objects
            union all select name || ' initial grant ' || unnest(initprivs)
                from objects join pg_init_privs on (classoid, objoid) = (classid, objid)
            union all select format('%s needs %s %s', name, deptype, pg_describe_object(refclassid, refobjid, 0))
                from objects join pg_depend using (classid, objid)
            union all select format('%s needs %s %s', name, deptype, refobjid::regrole)
                from objects join pg_shdepend using (classid, objid)
                where dbid = (select oid from pg_database where datname = current_database())
            union all select (to_jsonb(e) - 'oid')::text from pg_extension e where extname = 'pg_replica'""";

    private static Cluster cluster;
    private static Node node;

    @BeforeAll
    static void start() {
        cluster = Cluster.of(1).start();
        node = cluster.awaitPrimary();
        node.sql("create database updated");
        sql("create role everywhere; create role watcher; create role \"Team Lead\"; create role admin superuser");
    }

    @AfterAll
    static void stop() {
        cluster.close();
    }

    @BeforeEach
    void reset() {
        sql("drop extension if exists pg_replica; alter default privileges revoke all on functions from everywhere;"
                + " alter default privileges revoke all on schemas from everywhere, public;"
                + " alter default privileges revoke all on tables from everywhere, public;"
                + " alter default privileges grant execute on functions to public");
    }

    /**
     * An update leaves the rights to read that default privileges gave in an earlier transaction, so those are set
     * after the first release is created, or in the same transaction.
     */
    @Test
    @Guards(P12)
    void aNewDatabaseEqualsOneThatWasUpdatedFromTheFirstRelease() {
        var first = "create extension pg_replica version '1.0.0';";
        for (var before : List.of("", "set local role admin;",
                DEFAULTS + "alter default privileges grant all on tables to everywhere, public;",
                "alter default privileges revoke execute on functions from public;")) {
            reset();
            sql(before + "create extension pg_replica");
            var fresh = sql(SCHEMA);
            assertThat(fresh).hasSizeGreaterThan(150).anyMatch(line -> line.contains("initial grant pg_monitor=X"))
                    .noneMatch(line -> line.contains("everywhere"));

            reset();
            sql(before + first + UPDATE);
            assertThat(sql(SCHEMA)).as(before).containsExactlyInAnyOrderElementsOf(fresh);

            reset();
            sql((before.contains("admin") ? before : "") + first);
            sql(before + UPDATE);
            assertThat(sql(SCHEMA)).as("later: " + before).containsExactlyInAnyOrderElementsOf(fresh);
        }
    }

    /** Releases before 1.3.0 dump the extension WITH SCHEMA public, and each one names the arguments that it had. */
    @Test
    @Guards(P12)
    @Tag("turn")
    void aDumpOfEachReleaseIsRestoredWithItsGrants() {
        for (var release : formerReleases()) {
            reset();
            sql("create extension pg_replica version '" + release + "';" + GRANTS);
            var granted = callable("Team Lead");
            var dumped = String.join("\n", statements());
            reset();
            sql(dumped + "reset all");
            assertThat(callable("Team Lead")).as(release).containsAll(granted);
            assertThat(callable("pg_monitor")).as(release).contains("status").doesNotContain("rules");
        }
    }

    @Test
    @Guards(P12)
    @Tag("turn")
    void aDumpIsTheSameAfterAnUpdateFromEachRelease() {
        for (var release : formerReleases()) {
            var create = "create extension pg_replica schema pg_catalog version '" + release + "';";
            for (var history : List.of(DEFAULTS + create, create + DEFAULTS,
                    "set role admin;" + create + "reset role;")) {
                reset();
                sql(history + GRANTS);
                var before = dump();
                assertThat(before).contains("GRANT ALL ON FUNCTION pg_replica.members() TO watcher;");
                sql(UPDATE);
                assertThat(dump()).as(history).isEqualTo(before);
                assertThat(callable("everywhere")).as(history).doesNotContain("switchover", "reinit", "adopt");
                sql("drop owned by \"Team Lead\"");
                assertThat(dump()).as(history).noneMatch(line -> line.contains("Team Lead"));
            }
        }
    }

    /** ALTER EXTENSION ADD records grants as the extension's own, as the updates of 1.1.0 and 1.3.0 did. */
    @Test
    @Guards(P12)
    void grantsThatAnEarlierUpdateHasHiddenAreDumpedAgain() {
        sql("create extension pg_replica version '1.3.0';" + GRANTS);
        var right = dump();
        sql("create role gone; create role going");
        for (var function : List.of("members", "switchover")) {
            sql("grant execute on # to gone, going; alter extension pg_replica drop #; alter extension pg_replica add #"
                    .replace("#", "function pg_replica." + function));
        }
        sql("drop owned by gone; drop role gone");
        assertThat(dump()).doesNotContain("GRANT ALL ON FUNCTION pg_replica.members() TO watcher;");
        sql(UPDATE);
        sql("revoke all on all functions in schema pg_replica from going; drop role going");
        assertThat(dump()).isEqualTo(right);
    }

    @Test
    @Guards(P12)
    void defaultPrivilegesLetNobodyAct() throws Exception {
        var mayCreate = "select has_schema_privilege('everywhere', 'pg_replica', 'create')";
        try (var session = Session.open(node.superuser("updated"), LIMIT)) {
            session.query(DEFAULTS + "create extension pg_replica", LIMIT);
            assertThat(session.notices()).isEmpty();
            assertThat(callable("everywhere")).containsExactly("apply_setting", "commit_token", "connection_string",
                    "last_commit", "wait_for", "was_committed");
            assertThat(sql("select proname from pg_proc where proacl::text ~ 'everywhere'")).isEmpty();
            assertThat(sql(mayCreate)).containsExactly("f");

            sql("drop extension pg_replica; create extension pg_replica version '1.3.0'");
            sql("set role everywhere; create function pg_replica.pause(int) returns int return 1");
            session.query(UPDATE, LIMIT);
            sql("drop function pg_replica.pause(int)");
            assertThat(session.notices()).anyMatch(notice -> notice.contains("pause(integer) belongs to everywhere"));
            assertThat(session.notices()).anyMatch(notice -> notice.matches("(?s).*revoked .*adopt.* everywhere.*"));
            assertThat(callable("everywhere")).as("a monitor goes on working").isEqualTo(callable("pg_monitor"))
                    .contains("members");
            assertThat(sql(mayCreate)).containsExactly("f");
        }
    }

    @Test
    @Guards(P12)
    void theUpdateNamesWhatItsNewColumnsWouldShiftInADump() throws Exception {
        var numbered = "view numbered as select node, ordinality + 1 as n from pg_replica.members() with ordinality;";
        sql("create extension pg_replica version '1.4.0'; create " + numbered + """
                create materialized view paired as select * from rows from (pg_replica.history(), abs(1));
                create function latest() returns bigint
                    return (select max(ordinality) from pg_replica.history() with ordinality);
                create view plain as select * from pg_replica.members(), abs(1) with ordinality""");
        try (var session = Session.open(node.superuser("updated"), LIMIT)) {
            session.query(UPDATE, LIMIT);
            // Two updates add columns to members(), and each warns of its view.
            assertThat(session.notices()).filteredOn(notice -> notice.contains("public.numbered")).hasSize(2);
            assertThat(session.notices()).hasSize(4).asString().contains("view public.numbered must be created again",
                    "materialized view public.paired", "function public.latest()");
            assertThat(sql("select n from numbered")).containsExactly("2");
            var dumped = "select 'select n from (' || rtrim(pg_get_viewdef('numbered'), ';') || ') restored'";
            assertThatThrownBy(() -> sql(sql(dumped).getFirst())).hasMessageContaining("ambiguous");
            sql("create or replace " + numbered);
            assertThat(sql(sql(dumped).getFirst())).containsExactly("2");
        } finally {
            sql("drop extension pg_replica cascade");
        }
    }

    @Test
    @Guards(P12)
    void promoteClusterKeepsItsGrantsAndItsCallers() {
        sql("""
                create extension pg_replica version '1.8.0';
                grant execute on function pg_replica.promote_cluster(boolean) to watcher;
                create view promotion as select pg_replica.promote_cluster() as plain,
                    pg_replica.promote_cluster(false) as positional,
                    pg_replica.promote_cluster(allow_loss => false)""");
        try {
            sql(UPDATE);
            assertThat(sql("select concat_ws(', ', plain, positional, promote_cluster) from promotion"))
                    .containsExactly("node n1 is primary, node n1 is primary, node n1 is primary");
            assertThat(callable("watcher")).contains("promote_cluster");
            sql("revoke execute on function pg_replica.promote_cluster(boolean) from watcher");
            assertThat(callable("watcher")).doesNotContain("promote_cluster");
        } finally {
            sql("drop view promotion");
        }
    }

    private static List<String> formerReleases() {
        var releases = sql("select version from pg_available_extension_versions v join pg_available_extensions"
                + " using (name) where name = 'pg_replica' and version <> default_version");
        assertThat(releases).contains("1.0.0", "1.3.0", "1.8.0", "2.0.0");
        return releases;
    }

    private static List<String> callable(String role) {
        return sql("select proname from pg_proc where pronamespace = 'pg_replica'::regnamespace"
                + " and has_function_privilege('" + role + "', oid, 'execute') order by 1");
    }

    /** Without the arguments and columns to which releases have added. */
    private static List<String> dump() {
        return statements().stream()
                .map(line -> line.replaceAll("(members|history|switchover|promote_cluster)\\(.*\\)", "$1()"))
                .toList();
    }

    /** The lines of a dump, without comments and psql's commands. */
    private static List<String> statements() {
        var target = node.superuser("updated");
        return Exec.run(node.command("pg_dump", "-h", target.host(), "-p", String.valueOf(target.port()), "-U",
                target.user(), "updated")).lines().filter(line -> !line.matches("|--.*|\\\\.*")).toList();
    }

    private static List<String> sql(String sql) {
        return node.sql("updated", sql, LIMIT).column(0);
    }
}
