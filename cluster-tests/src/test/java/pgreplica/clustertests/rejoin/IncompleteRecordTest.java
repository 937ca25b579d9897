package pgreplica.clustertests.rejoin;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P7;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.IncompleteRecord;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;

/** The primary dies when all WAL ends at the end of a segment, in the middle of a record. */
@Tag("cluster")
class IncompleteRecordTest {
    private static final String GIVEN_UP = "ends with an incomplete record";

    @Test
    @Guards(P11)
    @Tag("essential")
    @Tag("not-witness")
    void allNodesFollowTheNextPrimary() throws IOException {
        try (var cluster = Cluster.of(3).syncMode("quorum").defaultSegments().set("autovacuum", "off").start()) {
            var former = cluster.awaitWhole().awaitPrimary();
            IncompleteRecord.killWithin(former, cluster.others(former));
            var next = cluster.awaitPrimaryOtherThan(former);
            next.sql("postgres", "create table confirmed as select 1", LIMIT);
            former.start();
            cluster.awaitWhole();
            next.sql("select pg_switch_wal()");
            next.sql("insert into confirmed values (2)");
            var replayed = "select pg_last_wal_replay_lsn() >= '"
                    + next.sql("select pg_current_wal_flush_lsn()").single() + "'";
            for (var node : cluster.others(next)) {
                Await.condition(node + " has replayed the next segment", LIMIT,
                        () -> node.sql(replayed).single().equals("t"), cluster::describe);
                assertThat(node.sql("select count(*) from confirmed").single()).isEqualTo("2");
                assertThat(node.log()).contains(GIVEN_UP).doesNotContain("could not open file \"pg_wal");
            }
        }
    }

    @Test
    @Guards({P7, P11})
    void aFormerPrimaryEqualsANewOneThatHasWrittenPastThatSegment() throws IOException {
        try (var pair = CrashedPair.start(true, "create table kept (i int)")) {
            IncompleteRecord.killWithin(pair.former, List.of(pair.successor));
            var fork = pair.promote();
            pair.successor.sql("app",
                    "insert into kept values (1); select pg_switch_wal(); insert into kept values (2)");
            assertThat(pair.retract(fork)).isEmpty();
            assertThat(pair.differences(FileComparison.DATABASES)).isEmpty();
            assertThat(pair.former.log()).contains(GIVEN_UP);
        }
    }
}
