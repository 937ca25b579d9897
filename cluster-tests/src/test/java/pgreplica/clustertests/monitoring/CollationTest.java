package pgreplica.clustertests.monitoring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P15;
import static pgreplica.harness.Await.LIMIT;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.clients.ReadPoolTest;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.PgInstall;
import pgreplica.harness.run.Ports;

/** One server of three runs with a later libc: two real ones, of two Debians. */
@Tag("cluster")
class CollationTest {
    /**
     * n3 would be preferred for its priority, and is passed over; members() and check() say why. After a reload that
     * allows the mismatch n3 is promoted, and says what is to be done. Then it is the other two that sort differently.
     */
    @Test
    @Guards({P11, P15})
    void aNodeWithOtherCollationsIsPromotedOnlyIfAllowed() {
        try (var cluster = Cluster.of(3).create()) {
            var later = PgInstall.systemWithLaterLibc(cluster.blueprint().version());
            assumeTrue(later.isPresent(), "there is no server of this version with another libc");
            Node n3 = cluster.node("n3");
            n3.inSystem(later.get()).reconfigure(Map.of("pg_replica.priority", "200"));
            cluster.startAll();
            cluster.awaitWhole();
            cluster.prepareLedger();
            var former = cluster.awaitPrimary();
            assertThat(former).as("who founded the cluster").isNotSameAs(n3);

            var ours = collations(former);
            var theirs = collations(n3);
            assertThat(theirs).isNotEqualTo(ours).startsWith("libc ");
            Await.condition("members() says why n3 is not promoted", LIMIT,
                    () -> reason(former, "n3").contains("it sorts text by " + theirs), cluster::describe);
            assertThat(reason(former, "n3")).contains("the cluster's data is sorted by " + ours)
                    .contains("pg_replica.allow_collation_mismatch = on");
            assertThat(check(n3)).startsWith("f|").contains(ours).contains("Install the same libraries");
            assertThat(check(former)).isEqualTo("t");
            assertThat(n3.log()).contains("this node is not promoted: collation mismatch: it sorts text by");

            former.kill();
            var promoted = cluster.awaitPrimaryOtherThan(former);
            assertThat(promoted).isNotSameAs(n3);
            former.start();
            cluster.awaitWhole();

            n3.reconfigure(Map.of("pg_replica.priority", "200", "pg_replica.allow_collation_mismatch", "on"));
            n3.sql("select pg_reload_conf()");
            Await.condition("n3 may be promoted", LIMIT, () -> reason(promoted, "n3").isEmpty(), cluster::describe);
            assertThat(check(n3)).startsWith("t|").contains("REINDEX");
            promoted.kill();
            assertThat(cluster.awaitPrimaryOtherThan(promoted)).isSameAs(n3);
            assertThat(n3.sql("select reason from pg_replica.history() order by at desc limit 1").single())
                    .contains("REINDEX the indexes on text");
            Await.condition("the others are those that sort otherwise", LIMIT,
                    () -> reason(n3, former.name()).contains("it sorts text by " + ours), cluster::describe);
        }
    }

    /** The steps of "Upgrades of the operating system" in upgrades.md. */
    @Test
    @Guards(P15)
    void aStandbyWithOtherCollationsIsNotReadAndAnUpgradeLeavesOneThatIs() {
        try (var cluster = Cluster.of(3).create()) {
            var later = PgInstall.systemWithLaterLibc(cluster.blueprint().version());
            assumeTrue(later.isPresent(), "there is no server of this version with another libc");
            var addresses = new HashMap<Node, String>();
            var ports = Ports.reserve(3, cluster.blueprint().home()).iterator();
            for (var node : cluster.nodes()) {
                addresses.put(node, "127.0.0.1:" + ports.next());
                node.reconfigure(Map.of("pg_replica.http_listen", addresses.get(node)));
            }
            cluster.startAll();
            cluster.prepareLedger();
            var former = cluster.awaitWhole().awaitPrimary();
            var first = cluster.others(former).getFirst();
            var second = cluster.others(former).getLast();
            Consumer<List<Node>> awaitPool = wanted -> Await.condition("the read pool is " + wanted, LIMIT,
                    () -> cluster.nodes().stream().allMatch(
                            node -> ReadPoolTest.says(addresses.get(node), "/replica") == wanted.contains(node)),
                    cluster::describe);
            Consumer<Node> upgrade = node -> {
                node.stop();
                node.inSystem(later.get()).start().awaitStreaming(LIMIT);
            };

            upgrade.accept(first);
            Await.condition("it could be read", LIMIT, () -> ReadPoolTest.says(addresses.get(first), "/readiness")
                    && check(first).startsWith("f|"), cluster::describe);
            awaitPool.accept(List.of(second));

            former.sql("call pg_replica.set('pg_replica.allow_collation_mismatch', 'on')");
            awaitPool.accept(List.of(first, second));
            former.sql("select pg_replica.switchover('" + first.name() + "')");
            cluster.awaitWhole();
            awaitPool.accept(List.of(former, second));
            upgrade.accept(second);
            awaitPool.accept(List.of(former, second));
            upgrade.accept(former);
            first.sql("call pg_replica.set('pg_replica.allow_collation_mismatch', null)");
            awaitPool.accept(List.of(former, second));
        }
    }

    private static String collations(Node node) {
        return node.sql("select value from pg_replica.check() where setting = 'collations'").single();
    }

    private static String check(Node node) {
        return node.sql("select concat_ws('|', ok, problem, fix) from pg_replica.check() where setting = 'collations'")
                .single();
    }

    private static String reason(Node asked, String about) {
        return asked.sql("select coalesce(reason, '') from pg_replica.members() where node = '" + about + "'").single();
    }
}
