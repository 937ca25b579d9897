package pgreplica.clustertests.differential;

import static pgreplica.clustertests.support.Guarantee.P14;
import static pgreplica.harness.Await.LIMIT;

import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Node;

/** The part "slots" of ./dev differential: failover slots of PostgreSQL 17 and later. */
@Tag("cluster")
class DifferentialSlots {
    private static final String SYNC = "select pg_sync_replication_slots()";
    private static final String POSITION = "select confirmed_flush_lsn from pg_replication_slots"
            + " where failover and not temporary";

    @Test
    @Guards(P14)
    void aSlotThatIsAheadOfThePrimaryDiffersAsThePageSays() throws Exception {
        Comparison.of("slots", builder -> builder.set("wal_level", "logical").set("hot_standby_feedback", "on")
                .set("sync_replication_slots", "off").set("autovacuum", "off"), side -> {
                    side.useSlots();
                    var former = side.primary();
                    var ahead = side.standby();
                    former.sql("select pg_create_logical_replication_slot('cdc', 'pgoutput', failover => true)");
                    for (var standby : side.cluster().others(former)) advanceAndCopy(side, standby);
                    side.switchOver();
                    for (var standby : Map.of("former primary", former, "standby that is ahead", ahead).entrySet()) {
                        var node = standby.getValue();
                        side.awaitReplay(node);
                        var before = node.sql(POSITION).single();
                        try (var session = Side.session(node)) {
                            side.note("synchronization on the " + standby.getKey(), Side.outcome(session, SYNC));
                        }
                        side.note("position is kept on the " + standby.getKey(),
                                node.sql(POSITION).single().equals(before));
                    }
                    var uncopied = "select pg_create_logical_replication_slot('audit', 'pgoutput') is null";
                    var last = side.primary();
                    last.sql(uncopied);
                    last.stop();
                    try (var session = Side.session(side.replace(last))) {
                        side.note("making a slot again that was left behind", Side.outcome(session, uncopied));
                    }
                }).isAsThePageSays();
    }

    private static void advanceAndCopy(Side side, Node standby) {
        var primary = side.primary();
        Await.condition(standby + " has the slot", LIMIT, () -> {
            primary.sql("checkpoint");
            primary.sql("select pg_replication_slot_advance('cdc', pg_current_wal_flush_lsn())");
            side.awaitReplay(standby);
            standby.sql(SYNC);
            return standby.sql(POSITION).values().equals(primary.sql(POSITION).values());
        }, standby::describe);
        // Saves the slot's position.
        primary.sql("checkpoint");
    }
}
