package pgreplica.clustertests.failover;

import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;

/** The node that is to take over is never promoted, because its startup process hangs (lesson 24). */
@Tag("cluster")
class HungPromotionTest {
    @Test
    @Guards(P11)
    @Tag("turn")
    void anotherNodeTakesOverAndItComesBack() {
        try (var cluster = Cluster.of(3).set("pg_replica.election_timeout", "600ms").start()) {
            var primary = cluster.awaitPrimary();
            var stuck = cluster.others(primary).getFirst();
            var other = cluster.others(primary).getLast();
            long mark = stuck.logMark();
            stuck.freezeTitled("startup");
            stuck.reconfigure(Map.of("pg_replica.priority", "200"));
            stuck.sql("select pg_reload_conf()");
            Await.condition(stuck + " is preferred", Cluster.PRIMARY_LIMIT, () -> primary
                    .sql("select priority from pg_replica.members() where node = '" + stuck + "'").single()
                    .equals("200"),
                    cluster::describe);
            primary.kill();
            stuck.awaitLog(stuck + " is elected primary", mark, Cluster.PRIMARY_LIMIT);
            // After thirty election timeouts, counted anew if there is an election meanwhile.
            Await.condition(other + " takes over", LIMIT, other::isWritable, cluster::describe);
            stuck.awaitStreaming(LIMIT);
        }
    }
}
