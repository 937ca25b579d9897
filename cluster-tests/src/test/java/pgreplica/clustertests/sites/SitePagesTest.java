package pgreplica.clustertests.sites;

import static pgreplica.clustertests.support.Guarantee.P11;

import java.io.IOException;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Pages;
import pgreplica.harness.Cluster;

/** The status pages of a standby cluster promise no failover, and show the loss of the other site. */
@Tag("cluster")
@Tag("turn")
class SitePagesTest {
    private static final String BY_HAND = "No node here is promoted until you call pg_replica.promote_cluster().";

    @Test
    @Guards(P11)
    void allPagesAgreeWithTheOverview() throws IOException {
        try (var first = Cluster.of(1).start(); var second = Cluster.of(3).create(); var pages = new Pages(second)) {
            second.startAll();
            second.awaitWhole().awaitPrimary().sql("create extension if not exists pg_replica");
            first.awaitPrimary().sql("create extension if not exists pg_replica");
            Sites.name(second, "host=a1,a2,a3", first);
            Sites.follow("Start the standby cluster", 0, second);
            Sites.awaitFollowing(second, first);
            pages.awaitAgreed(second.nodes(), "This cluster follows another one", BY_HAND, "can be lost");
            pages.keepPicture("site", false);

            first.killAll();
            pages.awaitAgreed(second.nodes(), "This standby cluster receives no WAL", BY_HAND,
                    "When the first site is lost");
            pages.keepPicture("site-lost", true);
        }
    }
}
