package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import pgreplica.base.LogPosition;
import pgreplica.base.Lsn;
import pgreplica.cluster.ClusterCommand;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.SyncWish;
import pgreplica.node.report.Publisher;

/** Tables that are published only when they change are up to date all the same, on every node. */
class PublisherTest {
    private static List<List<String>> table(SmallCluster cluster, String node, String name) {
        var page = cluster.last(node, Action.Publish.class, publish -> publish.page() == Action.Page.SETTLED)
                .orElseThrow();
        return page.tables().stream().filter(table -> table.name().equals(name)).findFirst().orElseThrow().rows();
    }

    @Test
    void everyNodeShowsTheLastAppointmentWithItsFork() {
        var cluster = new SmallCluster(3);
        cluster.run(8000);
        for (int i = 0; i < 3; i++) {
            var primary = cluster.open().orElseThrow().name();
            cluster.kill(primary);
            cluster.run(4000);
            cluster.start(primary);
            cluster.run(4000);
            var latest = cluster.member("n1").state.cluster().latest().orElseThrow();
            for (var node : List.of("n1", "n2", "n3")) {
                assertThat(table(cluster, node, "history").getLast()).as(node)
                        .contains(latest.timeline().toString(), latest.fork().orElseThrow().toString());
            }
        }
    }

    @Test
    void onlyTheLeaderMarksTheRuleThatDecides() {
        var cluster = new SmallCluster(3);
        cluster.run(8000);
        var primary = cluster.open().orElseThrow().name();
        for (var node : List.of("n1", "n2", "n3")) {
            var current = table(cluster, node, "rules").stream().filter(row -> row.getLast().equals("true")).toList();
            if (node.equals(primary))
                assertThat(current).singleElement().satisfies(row -> assertThat(row.getFirst()).isEqualTo("30"));
            else assertThat(current).isEmpty();
        }
    }

    /** While nothing changes, only the moving page is published again, which shows that the node lives. */
    @Test
    void theSettledPageIsPublishedOnce() {
        var cluster = new SmallCluster(3);
        cluster.run(8000);
        cluster.done.clear();
        cluster.run(5000);
        var pages = cluster.done.stream().map(SmallCluster.Done::action).filter(Action.Publish.class::isInstance)
                .map(action -> ((Action.Publish) action).page()).toList();
        assertThat(pages).contains(Action.Page.MOVING).doesNotContain(Action.Page.SETTLED);
    }

    private static List<Action.Publish> moving(SmallCluster cluster, String node) {
        return cluster.done.stream().filter(one -> one.node().name().equals(node)).map(SmallCluster.Done::action)
                .filter(Action.Publish.class::isInstance).map(Action.Publish.class::cast)
                .filter(publish -> publish.page() == Action.Page.MOVING).toList();
    }

    private static String fenced(SmallCluster cluster, String node) {
        var table = moving(cluster, node).getLast().tables().getFirst();
        return table.rows().getFirst().get(table.columns().indexOf("fenced"));
    }

    @Test
    void positionsArePublishedOnceAnElectionTimeoutWhileTheyMove() {
        var cluster = SmallCluster.founded(3);
        for (int i = 0; i < 100; i++) {
            var primary = cluster.member("n1");
            primary.end = new Lsn(primary.end.value() + 100);
            cluster.run(100);
        }
        for (var node : List.of("n1", "n2")) assertThat(moving(cluster, node)).as(node).hasSizeBetween(8, 11);
    }

    @Test
    void aCalmNodePublishesRarely() {
        var cluster = SmallCluster.founded(3);
        cluster.run(12_000);
        for (var node : List.of("n1", "n2")) assertThat(moving(cluster, node)).as(node).hasSizeBetween(3, 4);
    }

    @Test
    void aChangeIsPublishedAtOnce() {
        var cluster = SmallCluster.founded(3);
        cluster.run(2000);
        cluster.done.clear();
        cluster.kill("n1");
        cluster.run(10);
        assertThat(moving(cluster, "n2")).as("who is primary").isNotEmpty();
    }

    @Test
    void aPrimaryWithoutALeaseShowsItselfFenced() {
        var cluster = SmallCluster.founded(3);
        cluster.run(3000);
        assertThat(fenced(cluster, "n1")).isEqualTo("false");
        cluster.loses = (from, sent) -> true;
        cluster.run(2000);
        assertThat(fenced(cluster, "n1")).isEqualTo("true");
    }

    @Test
    void aWitnessSortsNothing() {
        var cluster = SmallCluster.founded(3);
        cluster.upgrade("n2", "libc 2.41");
        cluster.run(2000);
        assertThat(table(cluster, "n2", "checks").getFirst().get(2)).isEqualTo("false");
        assertThat(table(cluster, "n2", "checks").getFirst().getLast()).startsWith("Install the same libraries");
        cluster.give("n2", new Event.Configured(SyncWish.OFF, true));
        assertThat(table(cluster, "n2", "checks").getFirst().get(2)).isEqualTo("true");
        assertThat(table(cluster, "n2", "checks").getFirst().getLast()).startsWith("REINDEX");
        cluster.give("n2", new Event.Configured(SyncWish.OFF, false));
        cluster.inside("n2", turn -> {
            turn.settings = SmallCluster.asWitness(turn.settings);
            turn.reported = turn.reported.withSettled(Optional.empty());
            Publisher.publish(turn);
        });
        assertThat(table(cluster, "n2", "checks").getFirst().get(2)).isEqualTo("true");
    }

    @Test
    void aHistoryOfLongReasonsFitsTheHostsPage() {
        var cluster = SmallCluster.founded(3);
        var why = "w".repeat(750);
        cluster.inside("n2", turn -> {
            var at = new LogPosition(turn.term(), 1);
            for (int i = 0; i < 200; i++) {
                var parent = turn.cluster.latest().orElseThrow().timeline();
                var next = turn.cluster.nextTimeline();
                turn.cluster = turn.cluster.apply(at, new ClusterCommand.Appoint(turn.self(), next, parent, "", i, why))
                        .apply(at, new ClusterCommand.RecordFork(next, parent, new Lsn(Long.MAX_VALUE)));
            }
            Publisher.publish(turn);
        });
        var tables = cluster.last("n2", Action.Publish.class, it -> it.page() == Action.Page.SETTLED).orElseThrow()
                .tables();
        var history = tables.getFirst().rows();
        assertThat(history).hasSize(200);
        assertThat(history.getFirst().get(5)).isEqualTo("...");
        assertThat(history.getLast().get(5)).isEqualTo(why);
        int bytes = tables.stream().flatMap(table -> table.rows().stream())
                .mapToInt(row -> 4 + 4 * row.size() + String.join("", row).length()).sum();
        assertThat(bytes).as("of 128 kB, with room for longer names and for check()").isLessThan(100_000);
    }
}
