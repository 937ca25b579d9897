package pgreplica.clustertests.sites;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.security.EncryptionTest.STREAM;
import static pgreplica.clustertests.security.EncryptionTest.check;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Layout;

/** With no setting, the traffic between two sites is encrypted. */
@Tag("cluster")
@Tag("turn")
class EncryptedSitesTest {
    @Test
    @Guards({P11, P12})
    void theSecondSiteIsEncryptedAndTakesOverBesideAWitness() throws IOException {
        try (var first = Cluster.of(3).layout(Layout.WITNESS).start(); var second = Sites.found(1)) {
            var primary = first.awaitPrimary();
            var servers = List.of(primary, first.others(primary).getFirst());
            var follower = second.nodes().getFirst();
            follower.sql("alter system set pg_replica.other_cluster = '" + Sites.where(first.voters()) + "'");
            follower.sql("select pg_reload_conf()");
            primary.sql("create extension if not exists pg_replica");
            Sites.follow("Start the standby cluster", 0, second);
            Sites.awaitFollowing(second, first);

            assertThat(check().outputOn(first, primary)).containsPattern(STREAM.replace("\\w+", "follower_\\w+") + "t");
            assertThat(check().outputOn(second, follower)).doesNotContain("| f");
            servers.reversed().forEach(node -> node.kill());
            Await.condition("the witness says what it is", LIMIT,
                    () -> follower.sql("select coalesce(reason, '') from pg_replica.status()").single()
                            .contains("is a witness"),
                    follower::describe);
            Sites.follow("When the first site is lost", 0, second);
            second.awaitPrimary().sql("create table written ()");
        }
    }
}
