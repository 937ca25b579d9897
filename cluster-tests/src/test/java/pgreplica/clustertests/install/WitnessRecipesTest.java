package pgreplica.clustertests.install;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;

import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Habits;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Layout;
import pgreplica.harness.Node;
import pgreplica.harness.Writer;

/**
 * The recipes that stop a node, with quorum and a witness. No commit returns while a data node is down, so a step that
 * needs one would hang. After each recipe, writes must go on without a loss.
 */
@Tag("cluster")
@Tag("quorum")
@Tag("long")
class WitnessRecipesTest {

    private final Cluster cluster = Cluster.of(3).layout(Layout.WITNESS).syncMode("quorum").configInside().create();
    private Node primary;
    private Node standby;
    private Writer writer;

    @BeforeEach
    void startWriting() {
        cluster.nodes().forEach(node -> node.launchedBy(Habits.pgCtl(node)));
        cluster.startAll();
        cluster.awaitWhole().prepareLedger();
        writer = cluster.startWriter();
        awaitSynchronousWrites();
    }

    @AfterEach
    void removeCluster() {
        cluster.close();
    }

    @Test
    @Guards({P3, P11})
    void theNodesAreRestartedForAnUpgrade() throws IOException {
        var recipes = Recipe.in("upgrades.md", "Restart by hand");
        var first = primary;
        recipes.getFirst().followOn(cluster, standby);
        recipes.getLast().followOn(cluster, primary);
        assertNothingIsLost();
        assertThat(primary).isNotEqualTo(first);
    }

    @Test
    @Guards({P3, P11})
    void aSettingIsLoweredByARollingRestart() throws IOException {
        call("runbooks.md", "Lower max_connections", 0);
        cluster.awaitPrimaryOtherThan(primary);
        assertNothingIsLost();
        assertThat(cluster.nodes()).allMatch(node -> node.sql("show max_connections").single().equals("50"));
    }

    @Test
    @Guards({P3, P11})
    void thePrimaryAndThenTheWholeClusterAreStopped() throws IOException {
        primary.restart();
        awaitSynchronousWrites();

        var last = primary;
        call("operations.md", "Maintenance mode", 0);
        cluster.voters().forEach(Node::stop);
        cluster.voters().reversed().forEach(Node::start);
        awaitSynchronousWrites();
        assertThat(primary).isEqualTo(last);
        call("operations.md", "Maintenance mode", 1);

        cluster.otherVoters(primary).forEach(Node::stop);
        primary.stop();
        cluster.voters().reversed().forEach(Node::start);
        assertNothingIsLost();
    }

    @Test
    @Guards({P3, P11})
    void theStandbyIsReinitializedAndThenItsHostIsReplaced() throws IOException {
        standby.stop();
        Recipe.freshData(cluster, standby);
        standby.start();
        awaitSynchronousWrites();

        standby.stop();
        Recipe.freshDataInPlace(cluster, standby);
        standby.wipeState();
        standby.start();
        assertNothingIsLost();
    }

    private void call(String page, String heading, int block) throws IOException {
        for (var sql : Recipe.blocksIn(page, heading).get(block)) primary.sql("postgres", sql, LIMIT);
    }

    private void awaitSynchronousWrites() {
        primary = cluster.awaitWhole().awaitPrimary();
        standby = cluster.others(primary).getFirst();
        Await.condition(standby + " confirms commits", LIMIT,
                () -> primary.sql("select sync_state from pg_stat_replication").column(0).contains("quorum"),
                cluster::describe);
        writer.awaitRows(20);
    }

    private void assertNothingIsLost() {
        awaitSynchronousWrites();
        writer.stop();
        assertThat(writer.acknowledgedButMissingFrom(primary)).isEmpty();
    }
}
