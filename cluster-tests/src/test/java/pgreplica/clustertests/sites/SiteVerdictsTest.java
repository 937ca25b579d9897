package pgreplica.clustertests.sites;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P2;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Habits;
import pgreplica.clustertests.support.Recipe;
import pgreplica.clustertests.upgrade.FormerReleaseTest;
import pgreplica.harness.Await;
import pgreplica.harness.Blueprint;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.run.Ports;
import pgreplica.harness.run.ServerCopy;

/** What a standby cluster says of itself, and of the first site, rests on what it has tried. */
@Tag("cluster")
class SiteVerdictsTest {
    private static final String PROMOTE = "select pg_replica.promote_cluster()";
    private static final String DECLARE_LOST = "select pg_replica.promote_cluster(other_site_lost => true)";
    /** Longer than a stream may owe an answer, and a look at the other site takes. */
    private static final Duration LONG_SILENCE = Duration.ofSeconds(12);

    /** While the first site is paused, its standbys answer and have no primary, just as after a handover. */
    @Test
    @Guards(P2)
    void onlyASiteThatHasHandedOverIsTakenOverWithoutConsent() throws IOException {
        try (var first = Cluster.of(3).start(); var second = Sites.found(1)) {
            var follower = follow(second, first);
            Sites.name(first, "host=b1,b2,b3", second);
            assertThatThrownBy(() -> follower.sql(DECLARE_LOST)).hasMessageContaining("has a primary");

            var primary = first.awaitPrimary();
            primary.sql("select pg_replica.pause()");
            primary.kill();
            assertThatThrownBy(() -> follower.sql(PROMOTE)).hasMessageContainingAll("has not handed over",
                    "promote_cluster(other_site_lost => true)");
            assertThat(follower.isWritable()).isFalse();

            primary.start();
            first.awaitWhole().awaitPrimary().sql("select pg_replica.resume()");
            Sites.awaitFollowing(second, first);
            Sites.follow("Planned switchover between sites", 0, first);
            assertThat(follower.sql(PROMOTE).single()).isEqualTo("node n1 is primary");
        }
    }

    /** The list names both sites. A restarted node also shows that readers do not need the first site. */
    @Test
    @Guards(P2)
    void aClustersOwnNodesDoNotHandOverForTheOtherSite() throws IOException {
        try (var first = Cluster.of(1).start(); var second = Sites.found(1)) {
            var follower = follow(second, first);
            var primary = first.awaitPrimary();
            follower.sql(
                    "alter system set pg_replica.other_cluster = '" + Sites.where(List.of(primary, follower)) + "'");
            primary.kill();
            follower.restart();
            Await.condition("an ordinary role reads", LIMIT,
                    () -> !follower.sql("app", "set role app; select count(*) from ledger").single().isEmpty(),
                    follower::describe);
            assertThatThrownBy(() -> follower.sql(PROMOTE)).hasMessageContaining("has not handed over");
            assertThat(follower.isWritable()).isFalse();
        }
    }

    /** A standby cluster has the first site's version of the extension, and cannot update it. */
    @Test
    @Guards({P2, P11})
    @Tag("turn")
    void withAnOlderExtensionTheRefusalPrintsACallThatItHas() throws IOException {
        try (var first = Cluster.of(1).start(); var second = Sites.found(1)) {
            first.awaitPrimary().sql("drop extension pg_replica; create extension pg_replica version '1.8.0'");
            var follower = follow(second, first);
            first.killAll();
            var call = "promote_cluster(allow_loss => true)";
            assertThatThrownBy(() -> follower.sql(PROMOTE)).hasMessageContainingAll("has not handed over", call)
                    .message().doesNotContain("other_site_lost");
            assertThat(follower.sql("select pg_replica." + call).single()).contains("is primary", "are lost");
        }
    }

    /** The node that is asked and the leader run different releases. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    @Guards({P2, P11})
    @Tag("long")
    void aStandbyClusterOfTwoReleasesDoesNotGuess(boolean leaderIsNew) throws IOException {
        var former = FormerReleaseTest.buildNamedBy("PGREPLICA_FORMER");
        try (var first = Cluster.of(3).untraced().build(former).start();
                var second = Sites.found(Cluster.of(3).untraced().build(former))) {
            follow(second, first);
            Sites.name(first, "host=b1,b2,b3", second);
            var asked = second.others(second.node(leaderSeenBy(second.nodes().getFirst()))).getFirst();
            second.install(ServerCopy.builtFor(asked.version()).orElseThrow());
            for (var node : leaderIsNew ? second.others(asked) : List.of(asked)) {
                node.restart();
                Sites.awaitFollowing(second, first);
            }
            if (leaderSeenBy(asked).equals(asked.name())) {
                asked.freeze();
                var other = second.others(asked).getFirst();
                Await.condition("another node leads", LIMIT, () -> !leaderSeenBy(other).equals(asked.name()),
                        other::describe);
                asked.thaw();
                Sites.awaitFollowing(second, first);
            }

            first.killAll();
            assertThatThrownBy(() -> asked.sql(PROMOTE)).hasMessageContainingAll("has not handed over",
                    "other_site_lost");
            first.startAll();
            first.awaitWhole();
            Sites.awaitFollowing(second, first);
            Sites.follow("Planned switchover between sites", 0, first);
            assertThat(asked.sql(PROMOTE).single()).endsWith("is primary");
        }
    }

    private static String leaderSeenBy(Node node) {
        return Await.value("a node leads", LIMIT,
                () -> Optional.ofNullable(node.sql("select leader from pg_replica.status()").single()), node::describe);
    }

    /** The frozen servers keep their connections open, as after a loss of power. PostgreSQL would wait for an hour. */
    @Test
    @Guards(P11)
    void aSilentSiteIsTakenOverWithoutAllowLoss() throws IOException {
        try (var first = Cluster.of(3).start();
                var second = Sites.found(Cluster.of(1).set("wal_receiver_timeout", "1h")
                        .set("wal_receiver_status_interval", "1h"))) {
            var follower = follow(second, first);
            first.nodes().forEach(Node::freeze);
            Await.condition("the second site is promoted", Cluster.PRIMARY_LIMIT, () -> {
                try {
                    return follower.sql(DECLARE_LOST).single().contains("is primary");
                } catch (HarnessException refused) {
                    assertThat(refused.getMessage()).contains("wait 5 s").doesNotContain("follow_cluster");
                    return false;
                }
            }, follower::describe);
            Sites.insert(second, 1);
            assertThat(follower.log()).contains("WAL when it was last seen");
            first.killAll();
        }
    }

    /** The kernel takes the connections to the first address, and nobody reads from them. */
    @Test
    @Guards(P11)
    @Tag("turn")
    void thePrimaryIsFoundBehindAnAddressThatHangs() throws IOException {
        try (var first = Cluster.of(1).start();
                var second = Sites.found(1);
                var hanging = new ServerSocket(0, 50, InetAddress.getLoopbackAddress())) {
            var follower = follow(second, first);
            follower.sql("alter system set pg_replica.other_cluster = 'hostaddr=127.0.0.1,127.0.0.1 port="
                    + hanging.getLocalPort() + "," + first.awaitPrimary().spec().port() + "'");
            follower.restart();
            Sites.awaitFollowing(second, first);
            Sites.insert(first, 1);
            Sites.awaitRows(second, 1);
        }
    }

    /** libpq would say that the server has closed the connection, as if it were alive. */
    @Test
    @Guards(P11)
    @Tag("turn")
    void aSilentSiteIsCalledSilent() throws IOException {
        try (var first = Cluster.of(1).start(); var second = Sites.found(1)) {
            var follower = follow(second, first);
            var port = first.nodes().getFirst().spec().port();
            first.nodes().forEach(Node::freeze);
            var reason = Await.value("the node has given up a login", LIMIT,
                    () -> Optional.ofNullable(follower.sql("select reason from pg_replica.members()").single())
                            .filter(text -> text.contains("cannot be reached")),
                    follower::describe);
            assertThat(reason).contains("port " + port + ", does not answer").doesNotContain("closed", "reset");
            first.killAll();
        }
    }

    /** No new login gets through, and the primary has nothing to send for an hour. It answers when it is asked. */
    @Test
    @Guards(P2)
    void anIdleSiteThatOnlyTheStreamReachesIsNotTakenOver() throws IOException {
        try (var first = Cluster.of(1).set("wal_sender_timeout", "1h").set("autovacuum", "off").start();
                var second = Sites.found(Cluster.of(1).set("wal_receiver_timeout", "1h"))) {
            var follower = follow(second, first);
            int unused = Ports.reserve(1, second.blueprint().home()).getFirst();
            follower.sql("alter system set pg_replica.other_cluster = 'host=127.0.0.1 port=" + unused + "'");
            follower.sql("select pg_reload_conf()");
            Await.condition("no login gets through", LIMIT, () -> problems(follower).toString().contains("refused"),
                    follower::describe);
            Await.staysTrue("the stream counts", LONG_SILENCE,
                    () -> follower.sql("select state from pg_replica.status()").single().equals("following"),
                    follower::describe);
            assertThatThrownBy(() -> follower.sql(DECLARE_LOST)).hasMessageContaining("may still receive WAL");
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void aStandbyClusterTriesAndComparesItsOwnNodes() throws IOException {
        try (var first = Cluster.of(1).start(); var second = Sites.found(3)) {
            var asked = follow(second, first);
            var other = second.nodes().getLast();
            Await.condition("check() has compared all nodes", LIMIT, () -> problems(asked).isEmpty() && asked
                    .sql("select value from pg_replica.check() where setting = 'differences between nodes'").single()
                    .equals("none; compared: n1, n2, n3"), () -> problems(asked) + second.describe());

            var rules = Files.readString(other.files().hba());
            other.reconfigure(Map.of("statement_timeout", "1h"));
            Files.writeString(other.files().hba(), "host replication all all reject\n" + rules);
            other.sql("select pg_reload_conf()");
            awaitProblems(asked, "connection to " + other, "statement_timeout");
            var attention = "select coalesce(attention, '') from pg_replica.members() where node = '" + other + "'";
            Await.condition("the overview names it", LIMIT,
                    () -> asked.sql(attention).single().startsWith("if it is promoted, "), second::describe);

            other.stop();
            other.launchedBy(Habits.atHome(other)).start();
            Recipe.in(Sites.PAGE, "Upgrade both sites").get(1).followOn(second, other);

            first.killAll();
            awaitProblems(asked, "other cluster", "connection to " + other);
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void serversThatRefuseForOneCauseHaveOneRow() throws IOException {
        try (var first = Cluster.of(3).start(); var second = Sites.found(1)) {
            var follower = follow(second, first);
            for (var node : first.others(first.awaitPrimary())) {
                Files.writeString(node.files().hba(),
                        "host all " + Blueprint.REPLICATION + " all reject\n" + Files.readString(node.files().hba()));
                node.sql("select pg_reload_conf()");
            }
            var rows = "select value from pg_replica.check() where not ok";
            Await.condition("one row names both", LIMIT,
                    () -> follower.sql(rows).column(0).toString().matches("\\[[\\d.]+:\\d+, [\\d.]+:\\d+]")
                            && problems(follower).size() == 1,
                    () -> problems(follower).toString());
        }
    }

    private static Node follow(Cluster second, Cluster first) throws IOException {
        first.awaitPrimary().sql("create extension if not exists pg_replica");
        Sites.name(second, "host=a1,a2,a3", first);
        Sites.follow("Start the standby cluster", 0, second);
        Sites.awaitFollowing(second, first);
        return second.nodes().getFirst();
    }

    private static List<String> problems(Node node) {
        return node.sql("select setting || ': ' || problem from pg_replica.check() where not ok").column(0);
    }

    private static void awaitProblems(Node node, String one, String another) {
        Await.condition("check() reports " + one + " and " + another, LIMIT, () -> {
            var said = problems(node).toString();
            return said.contains(one + ": ") && said.contains(another + ": ");
        }, () -> problems(node).toString());
    }
}
