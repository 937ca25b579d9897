package pgreplica.clustertests.monitoring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.clustertests.upgrade.FormerReleaseTest;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.ServerCopy;

/** The view overview: what psql prints of it, who may read it, and what an update makes of users' views. */
@Tag("cluster")
@Tag("turn")
class OverviewTest {
    private static final String OVERVIEW = "table pg_replica.overview";

    @Test
    @Guards(P11)
    void aHealthyADegradedAndALostClusterFitIntoEightyColumns() {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var left = cluster.others(primary).getFirst();
            var dead = cluster.others(primary).getLast();
            awaitRow(left, primary + ",primary,primary,\\d+,,");
            awaitRow(left, dead + ",standby,streaming,\\d+,0 bytes,");

            dead.kill();
            awaitRow(left, dead + ",,unreachable,\\d+,,last seen \\d+ s ago");
            awaitRow(left, primary + ",primary,primary,\\d+,,one more failure leaves no majority");
            var problems = "select setting from pg_replica.check() where not ok";
            Await.condition("check() has one problem", LIMIT,
                    () -> left.sql(problems).column(0).equals(List.of("redundancy")),
                    () -> left.sql(problems).values().toString());

            primary.kill();
            awaitRow(left, left + ",standby,.*,no majority of the cluster answers: n\\d, n\\d are unreachable");
        }
    }

    @Test
    @Tag("essential")
    @Guards(P12)
    void itHasTheRightsOfMembersAndUsersViewsOutlastTheUpdate() {
        try (var cluster = Cluster.of(1).start()) {
            var node = cluster.awaitPrimary();
            node.sql("""
                    drop extension pg_replica; create extension pg_replica version '1.4.0';
                    create role reader; alter default privileges grant all on tables to reader;
                    create view nodes as select * from pg_replica.members();
                    create view primaries as select *, to_jsonb(h) -> 'node' as whole from pg_replica.history() h""");
            var before = node.sql("select * from primaries, (select node, replay_lag_bytes from nodes) n").values();
            node.sql("alter extension pg_replica update");
            assertThat(node.sql("select * from primaries, (select node, replay_lag_bytes from nodes) n").values())
                    .isEqualTo(before).isNotEmpty();
            assertThat(node.sql("select cause from pg_replica.history()").values()).isNotEmpty();

            assertThat(psql(node, "set role pg_monitor", OVERVIEW)).contains("(1 row)");
            assertThatThrownBy(() -> psql(node, "set role reader", OVERVIEW))
                    .hasMessageContaining("permission denied for function members");
            node.sql("grant execute on function pg_replica.members to reader");
            assertThat(psql(node, "set role reader", OVERVIEW)).contains("(1 row)");
            assertThat(node.sql("select has_table_privilege('reader', 'pg_replica.overview', 'trigger')").single())
                    .isEqualTo("f");

            node.sql("alter system set autovacuum_multixact_freeze_max_age = 300000000");
            node.sql("select pg_reload_conf()");
            Await.condition("a long name stays in one line", LIMIT,
                    () -> psql(node, OVERVIEW).contains("autovacuum_multixact_freeze_max_age"),
                    () -> psql(node, OVERVIEW));

            node.sql("create view mine as " + OVERVIEW);
            node.sql("create database restored");
            var dump = run(node, "pg_dump", List.of()).replaceAll("(?m)^\\\\.*", "");
            node.sql("restored", dump);
            assertThat(node.sql("restored", "select from public.mine, public.nodes, public.primaries").values())
                    .isNotEmpty();
        }
    }

    @Test
    @Tag("long")
    @Guards(P11)
    void anUpgradedWitnessGetsItAndSeesWhatTheDataNodesSee() throws IOException {
        var former = FormerReleaseTest.buildNamedBy("PGREPLICA_FORMER");
        try (var cluster = Cluster.of(3).configInside().untraced().create()) {
            var witness = cluster.node("n3");
            cluster.install(former);
            Recipe.in("upgrades.md", "Major upgrades by hand").get(1).with("/new/bin/", "").with("/new/data", "$PGDATA")
                    .followOn(cluster, witness);
            witness.reconfigure(Map.of("pg_replica.witness", "on"));
            cluster.startAll();
            cluster.awaitPrimary();
            cluster.node("n2").awaitStreaming(LIMIT);
            cluster.nodes().reversed().forEach(Node::stop);
            cluster.install(ServerCopy.builtFor(witness.version()).orElseThrow());
            cluster.startAll();
            var primary = cluster.awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            var outdated = "select name from pg_available_extensions where installed_version <> default_version";
            assertThat(witness.sql(outdated).column(0)).containsExactly("pg_replica");

            primary.sql("create extension pg_replica");
            primary.sql("call pg_replica.set('pg_replica.sync_mode', 'quorum')");
            Await.condition("the witness has synchronous_standby_names", LIMIT,
                    () -> witness.sql("show synchronous_standby_names").single().startsWith("ANY"), witness::describe);
            witness.stop();
            Recipe.in("upgrades.md", "Update a witness").getFirst().followOn(cluster, witness);
            witness.start();
            awaitRow(witness, "n3,witness,witness,\\d*,,");
            assertThat(witness.sql(outdated).values()).isEmpty();

            Await.condition("the witness goes by the primary's mode", LIMIT,
                    () -> witness
                            .sql("select problem from pg_replica.check() where setting = 'redundancy'")
                            .column(0).contains("one more failure blocks commits"),
                    witness::describe);
            awaitRow(witness, primary + ",primary,primary,\\d+,,");
            primary.sql("call pg_replica.set('pg_replica.sync_mode', 'quorum_available')");
            awaitRow(witness, primary + ",primary,primary,\\d+,,");

            standby.sql("select pg_wal_replay_pause()");
            primary.sql("create table waits ()");
            awaitRow(witness, standby + ",standby,streaming,.*,replay is paused or blocked");
            standby.sql("select pg_wal_replay_resume()");
            awaitRow(witness, standby + ",standby,streaming,\\d+,0 bytes,");
            assertThat(witness.sql("select setting, problem from pg_replica.check() where not ok").values()).isEmpty();

            // The failover needs the vote of the witness.
            primary.kill();
            assertThat(cluster.awaitPrimary()).isEqualTo(standby);
        }
    }

    private static void awaitRow(Node node, String pattern) {
        var rows = "select format('%s,%s,%s,%s,%s,%s', node, role, state, timeline, lag,"
                + " replace(attention, chr(10), ' ')) from pg_replica.overview";
        Await.condition("the overview has " + pattern, LIMIT,
                () -> node.sql(rows).column(0).stream().anyMatch(row -> row.matches(pattern)),
                () -> psql(node, OVERVIEW));
        assertThat(psql(node, OVERVIEW).lines()).allSatisfy(line -> assertThat(line).hasSizeLessThanOrEqualTo(80));
    }

    private static String psql(Node node, String... statements) {
        return run(node, "psql", List.of("-X", "-c", String.join("; ", statements)));
    }

    private static String run(Node node, String program, List<String> options) {
        var target = node.superuser("postgres");
        var command = new ArrayList<>(node.command(program, "-h", target.host(), "-p", String.valueOf(target.port()),
                "-U", target.user(), "-d", "postgres"));
        command.addAll(options);
        return Exec.run(command);
    }
}
