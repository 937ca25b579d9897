package pgreplica.clustertests.sites;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P2;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Ports;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** A site that starts while the other one does not answer. The core's DarkSiteTest has clusters of several nodes. */
@Tag("cluster")
class DarkSiteOnServersTest {
    private static final String HEADING = "When a site starts without its link";

    @Test
    @Guards({P2, P11})
    void aSiteWaitsForAnAnswerOrAConsent() throws IOException {
        try (var first = Cluster.of(1).start(); var second = Sites.found(1)) {
            var a1 = pair(first, second);
            var b1 = second.nodes().getFirst();

            b1.stop();
            powerCycle(a1);
            assertWaits(a1);
            b1.start();
            first.awaitPrimary();
            Sites.awaitFollowing(second, first);

            int timeline = Integer.parseInt(a1.sql("select timeline from pg_replica.status()").single());
            a1.kill();
            Sites.follow("When the first site is lost", 0, second);
            second.awaitPrimary().kill();
            a1.start();
            assertWaits(a1);
            Sites.follow(HEADING, 0, first);
            assertThat(first.awaitPrimary().sql("select timeline from pg_replica.status()").single())
                    .isEqualTo(String.valueOf(timeline + 1));

            b1.start();
            second.awaitPrimary();
            a1.awaitLog("writes are refused here: the other cluster has taken over", 0, LIMIT);

            // The first site is retired, and its successor has never answered.
            a1.kill();
            int unused = Ports.reserve(1, second.blueprint().home()).getFirst();
            b1.sql("alter system set pg_replica.other_cluster = 'host=127.0.0.1 port=" + unused + "'");
            powerCycle(b1);
            second.awaitPrimary();
        }
    }

    /** PostgreSQL then knows too little of the running transactions to admit a session before its promotion. */
    @Test
    @Guards({P2, P11})
    @Tag("turn")
    void aSiteThatAdmitsNoSessionTakesTheConsentFromAFile() throws IOException, SqlFailure {
        try (var first = Cluster.of(1).start(); var second = Sites.found(1)) {
            var a1 = pair(first, second);
            a1.sql("create table imported ()");
            try (var importer = Session.open(a1.superuser("postgres"), LIMIT)) {
                importer.query("begin;" + "savepoint s; insert into imported default values;".repeat(100), LIMIT);
                a1.sql("checkpoint");
                second.nodes().getFirst().kill();
                a1.kill();
            }
            long mark = a1.logMark();
            a1.start().awaitLog("delete the file other_site", mark, LIMIT);
            assertThatThrownBy(() -> a1.sql("select")).hasMessageContaining("not yet accepting connections");

            Recipe.in("second-site.md", HEADING).get(1)
                    .with("/var/lib/postgresql/15/main.pg_replica/state", a1.files().state().toString())
                    .followOn(first, a1);
            first.awaitPrimary();
        }
    }

    /** Returns the first site's primary, when it has noted that the second site answers. */
    private static Node pair(Cluster first, Cluster second) throws IOException {
        var a1 = first.awaitPrimary();
        a1.sql("create extension if not exists pg_replica");
        Sites.name(second, "host=a1,a2,a3", first);
        Sites.follow("Start the standby cluster", 0, second);
        Sites.awaitFollowing(second, first);
        Sites.name(first, "host=b1,b2,b3", second);
        Await.condition("the answer is noted", LIMIT, () -> Files.exists(a1.files().state().resolve("other_site")),
                a1::describe);
        return a1;
    }

    private static void powerCycle(Node node) {
        node.kill();
        node.start();
    }

    /** The port there refuses connections, so the first look fails at once. */
    private static void assertWaits(Node node) {
        var printsTheCall = "select count(*) from pg_replica.rules() where current "
                + "and why like '%pg_replica.promote_cluster(other_site_lost => true)%'";
        Await.condition(node + " prints the call", LIMIT, () -> Sites.count(List.of(node), printsTheCall) == 1,
                node::describe);
        Await.staysTrue(node + " takes no writes", Duration.ofSeconds(2), () -> !node.isWritable(), node::describe);
    }
}
