package pgreplica.clustertests.monitoring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P12;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;

/** The view overview: what psql prints of it, who may read it, and what an update makes of users' views. */
@Tag("cluster")
@Tag("turn")
@Timeout(180)
class OverviewTest {
    private static final Duration LIMIT = Duration.ofSeconds(40);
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
            awaitRow(left, dead + ",,unreachable,\\d+,,not heard for \\d+ s");
            awaitRow(left, primary + ",primary,primary,\\d+,,one more failure leaves no majority");
            var problems = "select setting from pg_replica.check() where not ok";
            Await.condition("check() has one problem", LIMIT,
                    () -> left.sql(problems).column(0).equals(List.of("redundancy")),
                    () -> left.sql(problems).values().toString());

            primary.kill();
            awaitRow(left, left + ",standby,.*,no majority of the cluster answers: n\\d, n\\d are missing");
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

            node.sql("create view mine as " + OVERVIEW);
            node.sql("create database restored");
            var dump = run(node, "pg_dump", List.of()).replaceAll("(?m)^\\\\.*", "");
            node.sql("restored", dump);
            assertThat(node.sql("restored", "select from public.mine, public.nodes, public.primaries").values())
                    .isNotEmpty();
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
