package pgreplica.clustertests.sites;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.Comparator;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Layout;
import pgreplica.harness.Node;
import pgreplica.harness.Writer;

/** Each layout of docs/layouts.md is set up by its printed commands, and loses a zone. */
@Tag("cluster")
@Tag("long")
class ZoneLayoutsTest {
    private static final String PAGE = "layouts.md";

    @Test
    @Guards({P3, P11})
    void threeZones() throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            setUp(cluster, 1, "a", "b", "c");
            loseAndGoOn(cluster, List.of(cluster.awaitPrimary()));
        }
    }

    @Test
    @Guards({P3, P11})
    void fiveNodesInThreeZones() throws IOException {
        try (var cluster = Cluster.of(5).start()) {
            setUp(cluster, 2, "a", "a", "b", "b", "c");
            loseAndGoOn(cluster, pairOfThePrimary(cluster));
        }
    }

    @Test
    @Guards({P3, P11})
    void twoDataCentersAndAWitness() throws IOException {
        try (var cluster = Cluster.of(5).layout(Layout.WITNESS).start()) {
            setUp(cluster, 2, "a", "a", "b", "b", "c");
            loseAndGoOn(cluster, pairOfThePrimary(cluster));
        }
    }

    @Test
    @Guards({P3, P11})
    void twoDataCentersAlone() throws IOException {
        try (var cluster = Cluster.of(5).start()) {
            var main = cluster.nodes().subList(0, 3);
            var smaller = cluster.nodes().subList(3, 5);
            nameZones(cluster, "a", "a", "a", "b", "b");
            awaitFinding(cluster, "pg_replica.sync_standbys = 3");
            Recipe.in(PAGE, "Two data centers alone").getFirst().followOn(cluster, cluster.awaitPrimary());
            setUp(cluster, 3, "a", "a", "a", "b", "b");
            loseAndGoOn(cluster, smaller);
            smaller.forEach(Node::start);
            cluster.awaitWhole();
            awaitConfirming(cluster, 3);

            var steps = Recipe.in(PAGE, "Take over in the smaller data center");
            try (var writer = cluster.startWriter()) {
                // The first survivor falls behind, so it matters which one is chosen.
                smaller.getFirst().freezeTitled("walreceiver");
                writer.awaitRows(50);
                main.forEach(Node::freeze);
                main.forEach(Node::kill);
                var chosen = smaller.stream().max(Comparator.comparingLong(
                        node -> Long.parseLong(steps.getFirst().outputOn(cluster, node).strip().split("\\|")[1])))
                        .orElseThrow();
                assertThat(chosen).isEqualTo(smaller.getLast());
                var other = smaller.getFirst();
                other.kill();
                Await.condition(chosen + " goes on alone", LIMIT,
                        () -> steps.get(1).outputOn(cluster, chosen).contains("goes on alone"), chosen::describe);
                awaitCommitWithoutLoss(writer, chosen);
                Recipe.freshData(cluster, other);
                other.start().awaitStreaming(LIMIT);
            }
        }
    }

    @Test
    @Guards(P11)
    void aStandbyForReportsAndThenADelayedOne() throws IOException {
        try (var cluster = Cluster.of(3).start(); var outside = Cluster.of(1).plain().create()) {
            var primary = cluster.awaitPrimary();
            var standby = outside.nodes().getFirst();
            ExternalStandby.attach(cluster, primary, Sites.where(cluster.nodes()), outside, standby);
            Recipe.in(PAGE, "A standby for reports").getFirst().followOn(outside, standby);
            Await.condition("queries may hold up the replay", LIMIT,
                    () -> standby.sql("show max_standby_streaming_delay").single().equals("1h"), standby::describe);
            Checks.switchOver(primary, cluster.others(primary).getFirst());
            Sites.insert(cluster.awaitWhole(), 1);
            Sites.awaitRows(outside, 1);

            var delayed = Recipe.in(PAGE, "A delayed standby");
            delayed.getFirst().followOn(outside, standby);
            delayed.get(1).followOn(cluster, cluster.awaitPrimary());
            cluster.awaitPrimary().sql("app", "delete from rows");
            Await.condition("the standby holds the deletion back", LIMIT, () -> standby
                    .sql("select wait_event from pg_stat_activity").column(0).contains("RecoveryApplyDelay"),
                    standby::describe);
            delayed.get(2).followOn(outside, standby);
            standby.sql("alter system reset recovery_min_apply_delay");
            standby.sql("select pg_reload_conf()");
            Await.condition("its replay is paused", LIMIT,
                    () -> standby.sql("select pg_get_wal_replay_pause_state()").single().equals("paused"),
                    standby::describe);
            assertThat(Sites.rows(standby)).isEqualTo(1);
            delayed.get(3).followOn(outside, standby);
            Sites.awaitRows(outside, 0);
        }
    }

    @Test
    @Guards(P11)
    void anotherRegion() throws IOException {
        try (var first = Cluster.of(1).start(); var second = Sites.found(1)) {
            var remote = second.nodes().getFirst();
            var lag = Recipe.in(Sites.PAGE, "Start the standby cluster").get(1);
            Sites.name(second, "host=a1,a2,a3", first);
            Sites.follow("Start the standby cluster", 0, second);
            Sites.insert(first, 1);
            Sites.awaitFollowing(second, first);
            Sites.awaitRows(second, 1);
            assertThat(lag.outputOn(second, remote)).containsPattern("following +\\| +\\d+");
            first.killAll();
            Sites.follow("When the first site is lost", 0, second);
            Sites.insert(second, 2);
            assertThat(Sites.rows(remote)).isEqualTo(2);
        }
    }

    private static void setUp(Cluster cluster, int confirming, String... zones) throws IOException {
        nameZones(cluster, zones);
        awaitFinding(cluster, "(?s)" + zones[zones.length - 1] + ": [^;]*n" + zones.length + ".*ok +\\| t");
        awaitConfirming(cluster, confirming);
    }

    private static void nameZones(Cluster cluster, String... zones) throws IOException {
        var recipes = Recipe.in(PAGE, "Name the zones");
        var primary = cluster.awaitPrimary();
        for (int i = 0; i < zones.length; i++) {
            var node = cluster.voters().get(i);
            if (cluster.nodes().contains(node)) {
                recipes.get(0).with("east", zones[i]).with("db1", node.toString()).followOn(cluster, primary);
            } else {
                recipes.get(1).with("east", zones[i]).followOn(cluster, node);
            }
        }
    }

    private static void awaitFinding(Cluster cluster, String pattern) throws IOException {
        var check = Recipe.in(PAGE, "Name the zones").get(2);
        var primary = cluster.awaitPrimary();
        Await.condition("check() says " + pattern, LIMIT,
                () -> Pattern.compile(pattern).matcher(check.outputOn(cluster, primary)).find(),
                () -> check.outputOn(cluster, primary));
    }

    /** All standbys are in the sync set, and commits wait for this many of them. */
    private static void awaitConfirming(Cluster cluster, int standbys) {
        var names = "ANY " + standbys + " \\([^,]*(,[^,]*){" + (cluster.nodes().size() - 2) + "}\\)";
        Await.condition("commits wait for " + standbys + " standbys", LIMIT,
                () -> cluster.awaitPrimary().sql("show synchronous_standby_names").single().matches(names),
                cluster::describe);
    }

    /** The zone of n1 and n2, or that of n3 and n4. */
    private static List<Node> pairOfThePrimary(Cluster cluster) {
        int first = cluster.nodes().indexOf(cluster.awaitPrimary()) < 2 ? 0 : 2;
        return cluster.nodes().subList(first, first + 2);
    }

    /** The nodes of a zone fail at one moment, and none of them notices the failure of another. */
    private static void loseAndGoOn(Cluster cluster, List<Node> zone) {
        try (var writer = cluster.startWriter()) {
            writer.awaitRows(50);
            zone.forEach(Node::freeze);
            zone.forEach(Node::kill);
            awaitCommitWithoutLoss(writer, cluster.awaitPrimary());
        }
    }

    private static void awaitCommitWithoutLoss(Writer writer, Node primary) {
        writer.awaitRowAfter(System.nanoTime(), primary.name()::equals, LIMIT);
        assertThat(writer.stop().acknowledgedButMissingFrom(primary)).isEmpty();
    }
}
