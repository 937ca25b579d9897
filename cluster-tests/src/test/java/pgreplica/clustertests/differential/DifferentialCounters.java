package pgreplica.clustertests.differential;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.warm.Debts;

/** The part "counters" of ./dev differential: what autovacuum knows on a new primary. */
@Tag("cluster")
class DifferentialCounters {
    private static final String DEAD = "select pg_stat_get_dead_tuples('orders'::regclass)";

    @Test
    void aNewPrimaryCountsAsThePageSays() throws Exception {
        Comparison.of("counters", builder -> builder.set("autovacuum", "off"), side -> {
            var former = side.primary();
            int orders = Debts.owe(former, "postgres", "orders");
            for (var standby : side.cluster().others(former)) {
                side.awaitReplay(standby);
                if (!side.isPlain()) Debts.awaitListed(standby, orders, 2000);
            }
            former.kill();
            var next = side.replace(former);
            side.awaitOfNodes("the counters are in effect", () -> !next.sql(DEAD).single().equals("0"));
            side.note("dead rows after a crash of the primary", next.sql(DEAD).single());
        }).isAsThePageSays();
    }
}
