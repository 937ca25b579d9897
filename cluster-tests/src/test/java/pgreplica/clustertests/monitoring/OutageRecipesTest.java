package pgreplica.clustertests.monitoring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.concurrent.CompletableFuture;

import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.PrintedOutput;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;

/** The common outages of troubleshooting.md look as they are printed, and the printed commands end them. */
@Tag("cluster")
@Tag("turn")
class OutageRecipesTest {
    private static final String PAGE = "troubleshooting.md";
    private static final String FIRST = "First look";
    private static final String UNREACHABLE = "A node is unreachable";
    private static final String NOT_PROMOTED = "No node is promoted";
    private static final String HANG = "Commits hang";
    private static final String REFUSED = "A standby cannot connect";

    private final Cluster cluster = Cluster.of(3).configInside().start();
    private final Node n1 = cluster.node("n1");
    private final Node n2 = cluster.node("n2");
    private final Node n3 = cluster.node("n3");

    @AfterEach
    void removeCluster() {
        cluster.close();
    }

    @Test
    @Guards(P11)
    void oneStandbyFailsAndThenTheOther() throws IOException {
        awaitOutput(FIRST, n1);
        follow(FIRST, 1, n1);
        n3.kill();
        awaitOutput(UNREACHABLE, n1);
        assertThat(PrintedOutput.in(PAGE, FIRST).getFirst().matches(recipe(FIRST, 0).outputOn(cluster, n1)))
                .as("it still looks healthy").isFalse();
        n2.kill();
        awaitOutput("There is no primary", n1);
        follow(UNREACHABLE, 1, n2);
        cluster.awaitPrimary().sql("create table afterwards ()");
    }

    @Test
    @Guards(P11)
    void thePrimaryCrashes() throws IOException {
        awaitOutput(FIRST, n1);
        n1.kill();
        awaitOutput("The primary has changed", n2);
    }

    @Test
    @Guards(P11)
    void thePrimaryFailsInMaintenanceMode() throws IOException {
        n1.sql("select pg_replica.pause()");
        n1.kill();
        awaitOutput(NOT_PROMOTED, n2);
        awaitAnswer(n2, "select count(*) from pg_replica.check() where fix ~ '" + NOT_PROMOTED + "'", "1");
        follow(NOT_PROMOTED, 1, n2);
        cluster.awaitPrimary().sql("create table afterwards ()");
    }

    @Test
    @Guards(P11)
    void synchronousStandbysAreLockedOut() throws IOException {
        var first = commitWithoutStandbys("first");
        awaitOutput(HANG, n1);
        follow(REFUSED, 0, n1);
        first.join();

        var second = commitWithoutStandbys("second");
        follow(HANG, 1, n1);
        second.join();
        follow(REFUSED, 0, n1);
        awaitSynchronousStandbys();
        follow(HANG, 2, n1);
        for (var node : cluster.nodes()) awaitAnswer(node, "show pg_replica.sync_mode", "auto");

        n1.sql("call pg_replica.set('pg_replica.sync_mode', 'quorum')");
        var third = commitWithoutStandbys("third");
        var earlier = CompletableFuture.runAsync(() -> n1.sql("postgres", "call pg_replica.set('jit', 'off')", LIMIT),
                task -> Thread.ofVirtual().start(task));
        awaitAnswer(n1, "select count(*) from pg_stat_activity where wait_event = 'SyncRep' and query ~ '^call'", "1");
        assertThatThrownBy(() -> n1.sql("call pg_replica.set('pg_replica.sync_mode', 'quorum_available')"))
                .hasMessageContaining("an earlier set() has not ended");
        follow(HANG, 3, n1);
        third.join();
        follow(REFUSED, 0, n1);
        earlier.join();
        follow(HANG, 4, n1);
        awaitSynchronousStandbys();
        awaitAnswer(n1, "show pg_replica.sync_mode", "quorum");
        awaitAnswer(n1, "show pg_replica.share_settings", "on");
    }

    /** Locks the standbys out, and returns a commit that waits for them. */
    private CompletableFuture<Void> commitWithoutStandbys(String table) {
        awaitSynchronousStandbys();
        n1.sql("alter role replicator nologin");
        n1.sql("select pg_terminate_backend(pid, 10000) from pg_stat_replication");
        var commit = CompletableFuture.runAsync(
                () -> n1.sql("postgres", "create table " + table + " ()", LIMIT),
                task -> Thread.ofVirtual().start(task));
        awaitAnswer(n1, "select count(*) from pg_stat_activity where wait_event = 'SyncRep' and query ~ '^create'",
                "1");
        return commit;
    }

    private void awaitSynchronousStandbys() {
        awaitAnswer(n1, "select count(*) from pg_stat_replication where sync_state = 'quorum'", "2");
    }

    private void awaitAnswer(Node node, String query, String answer) {
        Await.condition(query + " says " + answer, Cluster.PRIMARY_LIMIT,
                () -> node.sql(query).single().equals(answer), cluster::describe);
    }

    /** Repeats the first command of an entry until it gives the printed output. */
    private void awaitOutput(String heading, Node node) throws IOException {
        var recipe = recipe(heading, 0);
        var printed = PrintedOutput.in(PAGE, heading).getFirst();
        Await.condition("the output\n" + printed.text(), Cluster.PRIMARY_LIMIT,
                () -> printed.matches(recipe.outputOn(cluster, node)), () -> recipe.outputOn(cluster, node));
    }

    private void follow(String heading, int block, Node node) throws IOException {
        recipe(heading, block).followOn(cluster, node);
    }

    private static Recipe recipe(String heading, int block) throws IOException {
        return Recipe.in(PAGE, heading).get(block).withoutDebian();
    }
}
