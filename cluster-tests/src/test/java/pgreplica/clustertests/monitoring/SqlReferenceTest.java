package pgreplica.clustertests.monitoring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.support.Guarantee.P11;

import java.io.IOException;
import java.util.List;
import java.util.regex.Pattern;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.clustertests.support.SharedCluster;

/** The signatures, columns and examples of sql-functions.md, compared with the catalog. */
@Tag("cluster")
class SqlReferenceTest {
    private static final String PAGE = "sql-functions.md";
    /** All but the helpers of set(). */
    private static final String ROUTINES = " from pg_proc where pronamespace = 'pg_replica'::regnamespace"
            + " and proname not in ('prepare_settings', 'apply_setting')";

    @Test
    @Guards(P11)
    void signaturesAreThoseOfTheCatalog() throws Exception {
        var printed = Pattern.compile("(?s)```sql\n(.*?)\n```").matcher(Recipe.page(PAGE)).results()
                .flatMap(block -> block.group(1).replaceAll("\n +", " ").lines()).toList();
        SharedCluster.use(cluster -> {
            var declared = cluster.awaitPrimary().sql("select concat(proname, '(', pg_get_function_arguments(oid), ')',"
                    + " ' RETURNS ' || pg_get_function_result(oid))" + ROUTINES).column(0);
            assertThat(printed).hasSizeGreaterThan(20).containsExactlyInAnyOrderElementsOf(declared.stream()
                    .map(it -> it.replaceAll("(, )?OUT [^,)]+|\\bIN |::\\w+", "").replace(" DEFAULT ", " = "))
                    .toList());
        });
    }

    @Test
    @Guards(P11)
    void everyColumnIsNamed() throws Exception {
        SharedCluster.use(cluster -> {
            var columns = cluster.awaitPrimary().sql("select proname || '()', unnest(proargnames[pronargs + 1:])"
                    + ROUTINES + " union all select 'overview', attname from pg_attribute"
                    + " where attrelid = 'pg_replica.overview'::regclass").values();
            assertThat(columns).hasSizeGreaterThan(50).allSatisfy(column -> assertThat(
                    Recipe.section(PAGE, Pattern.quote(column.getFirst()))).contains("`" + column.getLast() + "`"));
        });
    }

    /** A call that changes the cluster is only planned here. The tests of its own subject run it. */
    @Test
    @Guards(P11)
    void everyRoutineHasAnExampleThatTheServerAccepts() throws Exception {
        SharedCluster.use(cluster -> {
            var node = cluster.awaitPrimary();
            for (var name : node.sql("select distinct proname" + ROUTINES + " and prokind = 'f'").column(0)) {
                node.sql("explain " + example(name));
            }
            for (var name : List.of("members", "status", "history", "rules", "url", "restart")) {
                assertThat(node.sql(example(name)).values()).as(name).isNotEmpty();
            }
            node.sql(example("wait_for").replace("0/3000148@2", node.sql(example("last_commit")).single()));
            assertThatThrownBy(() -> cluster.others(node).getFirst().sql(example("set")))
                    .hasMessageContaining("must be called on the primary");
        });
    }

    private static String example(String routine) throws IOException {
        var example = String.join(" ", Recipe.blocksIn(PAGE, Pattern.quote(routine + "()")).getFirst());
        assertThat(example).contains("pg_replica." + routine + "(");
        return example;
    }
}
