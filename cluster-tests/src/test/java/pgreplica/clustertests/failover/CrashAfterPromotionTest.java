package pgreplica.clustertests.failover;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P7;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.regex.Pattern;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;

/**
 * A new primary crashes before its first checkpoint. pg_control says then that its data is consistent where its
 * promotion ended, although later pages may be on disk.
 */
@Tag("cluster")
class CrashAfterPromotionTest {
    private static final Pattern CONSISTENT = Pattern.compile("consistent recovery state reached at (\\S+)");

    @Test
    @Guards(P7)
    void nobodyReadsFromACrashedNewPrimaryBeforeItIsConsistent() throws IOException {
        try (var cluster = Cluster.of(3).create()) {
            cluster.startAll();
            var first = cluster.awaitWhole().awaitPrimary();
            cluster.prepareLedger();
            var standbys = cluster.others(first);
            for (var standby : standbys) standby.freezeTitled("checkpointer");
            Checks.switchOver(first, standbys.getFirst());
            var promoted = cluster.awaitPrimaryOtherThan(first);
            cluster.others(promoted).forEach(Node::thaw);
            cluster.awaitWhole();

            promoted.sql("create table later as select i from generate_series(1, 1000) i");
            var end = promoted.sql("select pg_current_wal_flush_lsn()").single();
            cluster.others(promoted).forEach(standby -> Checks.awaitReceived(standby, promoted));
            promoted.kill();
            var second = cluster.awaitPrimaryOtherThan(promoted);
            long mark = promoted.logMark();
            promoted.start().awaitAccepting(LIMIT);
            var consistent = CONSISTENT.matcher(promoted.logSince(mark));
            assertThat(consistent.find()).as(promoted::describe).isTrue();
            assertThat(second.sql("select '" + consistent.group(1) + "' >= '" + end + "'::pg_lsn").single())
                    .as(promoted::describe).isEqualTo("t");
        }
    }
}
