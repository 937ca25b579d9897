package pgreplica.clustertests.server;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.clustertests.support.Guarantee.P8;

import java.io.IOException;
import java.util.List;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.differential.Side;
import pgreplica.clustertests.install.JoinTest;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;

/** With default settings no table loses its rows at a restart (decision 55). */
@Tag("cluster")
class UnloggedTest {
    private static final String SETTING = "pg_replica.allow_unlogged";
    private static final String ALLOW = "set " + SETTING + " = on; ";
    private static final String UNLOGGED = "select count(*) from pg_class where relpersistence = 'u'";
    private static final String PARTITIONED = "create table e.x (i int) partition by list (i); ";
    private static final List<String> FORMS = List.of(
            "create unlogged table a (i serial primary key, t text); insert into a default values",
            "create unlogged table b as select 1", "select 1 into unlogged c", "create unlogged sequence d",
            "create schema e create unlogged table e (i int) create unlogged sequence s",
            "explain analyze create unlogged table f as select 1", "explain (analyze on) select 1 into unlogged g",
            "create table h (i serial); alter table h add j int, set unlogged",
            "create sequence i; alter sequence i set unlogged",
            "create table j (i int generated always as identity (unlogged))",
            "prepare k as select 1 into unlogged k; execute k",
            "prepare l as select 1; create unlogged table l as execute l",
            "do 'begin create unlogged table m (); end'",
            "create table n (i int) partition by list (i); create unlogged table n1 partition of n default");

    @Test
    @Guards(P3)
    @Tag("essential")
    void whatIsDeclaredUnloggedIsLogged() throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            var first = cluster.awaitWhole().awaitPrimary();
            for (var form : FORMS) {
                assertThat(said(first, "begin; " + ALLOW + form + "; " + UNLOGGED + "; rollback")).as(form)
                        .doesNotContain("NOTICE", "ERROR").doesNotEndWith("0");
                assertThat(said(first, form)).as(form).contains("NOTICE", SETTING).doesNotContain("ERROR");
                assertThat(first.sql(UNLOGGED).single()).as(form).isEqualTo("0");
            }
            aCachedStatementFollowsTheSetting(first);
            aDumpIsRestoredAsLogged(first);
            errorsNameTheSetting(first);
            whatIsUnloggedStaysSo(first);
            assertThat(said(first, "create role u; set role u; " + ALLOW)).contains("permission denied");

            first.sql(ALLOW + "create unlogged table child (i int references older); create unlogged sequence alone");
            var recipe = Recipe.in("differences.md", "Unlogged tables").getFirst().with("-d app", "-d postgres");
            for (int depth = 0; depth < 2; depth++) recipe.outputOn(cluster, first);
            assertThat(recipe.outputOn(cluster, first)).isEmpty();
            assertThat(first.sql(UNLOGGED).single()).isEqualTo("0");

            first.kill();
            assertThat(cluster.awaitPrimaryOtherThan(first)
                    .sql("select count(*) = 1 and nextval('a_i_seq') > 1 from a, b, older").single()).isEqualTo("t");
        }
    }

    private static void aCachedStatementFollowsTheSetting(Node node) {
        node.sql("create function make() returns \"char\" language plpgsql as $$ begin drop table if exists made;"
                + " create unlogged table made (); return relpersistence from pg_class where relname = 'made';"
                + " end $$");
        assertThat(said(node, "set client_min_messages = error; select make(); " + ALLOW + "select make(); reset "
                + SETTING + "; select make()")).isEqualTo("p\nu\np");
    }

    private static void aDumpIsRestoredAsLogged(Node node) {
        node.sql(ALLOW + "create unlogged table older (i serial primary key); insert into older default values");
        node.sql("create database copy");
        var dump = Exec.run(Side.client(node, "pg_dump", "-t", "older", "postgres"));
        assertThat(dump).contains("CREATE UNLOGGED TABLE");
        assertThat(Exec.attempt(Side.client(node, "psql", "-Xv", "ON_ERROR_STOP=1", "copy"), Map.of(), dump))
                .matches(Exec.Result::ok);
        assertThat(node.sql("copy", UNLOGGED).single()).isEqualTo("0");
        assertThat(node.sql("copy", "table older").single()).isEqualTo("1");
    }

    /** PostgreSQL accepts each of these. */
    private static void errorsNameTheSetting(Node node) {
        var publish = "create publication p for all tables; ";
        for (var statement : List.of("create unlogged table x (i int references older)",
                "create unlogged table x (i int); alter table x add foreign key (i) references older",
                "create unlogged table x (i int); " + publish + "delete from x",
                "create unlogged table x (i int); " + publish + "update x set i = 1",
                publish + "create unlogged table x ()",
                "create publication p for tables in schema public; create unlogged table x as select",
                publish + "create table x (); alter table x set unlogged",
                "create publication p for tables in schema public; create table x (); alter table x set unlogged",
                PARTITIONED + "create publication p for table e.x; create unlogged table y partition of e.x default",
                PARTITIONED + "create publication p for tables in schema e; create table y partition of e.x default;"
                        + " alter table y set unlogged",
                PARTITIONED + "create publication p for table e.x; create table y partition of e.x default"
                        + " partition by list (i); create unlogged table z partition of y default",
                "prepare x as select 1 into unlogged x; explain analyze execute x")) {
            assertThat(said(node, "begin; " + ALLOW + statement)).as(statement).doesNotContain("ERROR");
            assertThat(said(node, "begin; " + statement)).as(statement).containsSubsequence("ERROR", SETTING);
        }
        assertThat(said(node, "begin; " + publish + "create unlogged table if not exists a ();"
                + " create unlogged sequence x; explain create unlogged table y as select")).doesNotContain("ERROR");
        assertThat(said(node, "begin; " + PARTITIONED + "create publication p for table a; alter table b set unlogged;"
                + " create unlogged table y partition of e.x default; create unlogged table z () inherits (a)"))
                .as("tables that no publication takes").doesNotContain("ERROR");
        assertThat(said(node, "begin; create publication p for table a; alter table a set unlogged"))
                .as("PostgreSQL refuses this, too").contains("ERROR");
        assertThat(said(node, "create unlogged table pg_temp.x ()")).contains("only temporary relations");
    }

    private static void whatIsUnloggedStaysSo(Node node) {
        assertThat(said(node, "begin; create publication p for all tables; alter table older set unlogged;"
                + " alter sequence older_i_seq set unlogged; select string_agg(relpersistence::text, '') from pg_class"
                + " where relname in ('older', 'older_i_seq'); rollback")).doesNotContain("NOTICE")
                .endsWith("uu");
    }

    @Test
    @Guards(P8)
    void foundRefusesUnloggedRelations() {
        try (var cluster = JoinTest.ordinaryServers(3)) {
            var server = cluster.nodes().getFirst().start().awaitAccepting(Cluster.PRIMARY_LIMIT);
            var found = "select pg_replica.found('" + JoinTest.listOf(cluster.nodes()) + "')";
            server.sql("create extension pg_replica");
            server.sql("create database shop");
            // An empty table would lose the rows that it gets later.
            for (var use : List.of("create unlogged sequence s; select nextval('s')",
                    "drop sequence s; create unlogged table t (i int)", "insert into t values (1)")) {
                server.sql("shop", use);
                assertThat(said(server, found)).as(use).containsSubsequence("ERROR", "some: shop.", SETTING);
            }
            server.sql("alter database postgres " + ALLOW);
            assertThat(said(server, found)).contains("empties the unlogged tables", "keeps its data");
            server.sql("alter database postgres reset all");
            server.sql("shop", "alter table t set logged");
            assertThat(said(server, found)).contains("keeps its data");
        }
    }

    private static String said(Node node, String sql) {
        return Exec.attempt(Side.client(node, "psql", "-XAtqc", sql, "postgres")).output().strip();
    }
}
