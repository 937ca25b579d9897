package pgreplica.clustertests.failover;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.time.Duration;
import java.util.HashMap;

import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.bench.FollowingLoad;
import pgreplica.harness.run.Cgroups;

/** Every server has a limit that its clients exceed as soon as it is the primary. */
@Tag("cluster")
@Tag("long")
@Tag("speed")
class OverloadTest {
    private static final Duration LOADED = Duration.ofSeconds(40);

    @BeforeEach
    void needCgroups() {
        assumeTrue(Cgroups.areAvailable(), "needs the right to make cgroups");
    }

    @Test
    @Guards(P11)
    void aCpuLimitMovesThePrimaryOnceAtMost() {
        try (var cluster = Cluster.of(3).start(); var load = new FollowingLoad(cluster, FollowingLoad.Limit.CPU)) {
            assertThat(load.failoversWithin(LOADED)).as(cluster::describe).isLessThanOrEqualTo(1);
            assertThat(load.commits()).isPositive();
            assertThat(cluster.nodes()).allMatch(node -> node.log().contains("stalled for lack of CPU time"));
            Await.condition("check() names the throttling", LIMIT,
                    () -> cluster.nodes().stream().anyMatch(OverloadTest::complains), cluster::describe);
            expectStreamingAndFailover(load, cluster);
        }
    }

    /** A stall can cause an election, after which the standbys are outdated until they have logged in and caught up. */
    private static void expectStreamingAndFailover(FollowingLoad load, Cluster cluster) {
        var commitsAtStart = new HashMap<Long, Integer>();
        Await.condition("a WAL sender has streamed during 50 commits", LIMIT, () -> {
            var primary = load.lastPromoted();
            int commits = load.commits();
            return primary.processesTitled("walsender").stream().filter(primary.processesTitled("streaming")::contains)
                    .anyMatch(sender -> commits - commitsAtStart.computeIfAbsent(sender, _ -> commits) >= 50);
        }, cluster::describe);
        assertThat(load.killPrimary()).isLessThan((double) Cluster.PRIMARY_LIMIT.toMillis());
    }

    @Test
    @Guards(P11)
    void aProcessLimitMovesThePrimaryOnceAtMost() {
        try (var cluster = Cluster.of(3).start();
                var load = new FollowingLoad(cluster, FollowingLoad.Limit.PROCESSES)) {
            assertThat(load.failoversWithin(LOADED)).as(cluster::describe).isLessThanOrEqualTo(1);
            assertThat(load.commits()).isPositive();
            assertThat(cluster.nodes()).anyMatch(node -> node.log().contains("could not fork new process"));
            var primary = load.lastPromoted();
            if (primary.processesTitled("walsender").isEmpty()) expectWaitForCommitsOf(primary, cluster);
            else assertThat(load.killPrimary()).isLessThan((double) Cluster.PRIMARY_LIMIT.toMillis());
        }
    }

    /** The standbys can lose the race for the processes of a new primary. Here they are made to. */
    @Test
    @Guards(P11)
    void aPrimaryWithNoProcessLeftForWalSendersIsWaitedFor() {
        try (var cluster = Cluster.of(3).syncMode("off").start();
                var load = new FollowingLoad(cluster, FollowingLoad.Limit.PROCESSES)) {
            var first = load.lastPromoted();
            Await.comesTrue(LOADED, () -> !load.lastPromoted().equals(first));
            var primary = load.lastPromoted();
            Await.condition("clients have all processes", Await.scaled(Duration.ofMinutes(2)), () -> {
                primary.processesTitled("walsender")
                        .forEach(sender -> ProcessHandle.of(sender).ifPresent(ProcessHandle::destroy));
                return !Await.comesTrue(Duration.ofSeconds(8), () -> !primary.processesTitled("walsender").isEmpty());
            }, cluster::describe);
            expectWaitForCommitsOf(primary, cluster);
        }
    }

    /** Clients have left no process for a WAL sender, so their commits are on the primary alone. */
    private static void expectWaitForCommitsOf(Node primary, Cluster cluster) {
        var standbys = cluster.others(primary);
        assertThat(primary.log()).contains("could not fork new process", "the next primary must have the WAL up to");
        primary.kill();
        Await.condition("the standbys wait for its commits", Cluster.PRIMARY_LIMIT,
                () -> standbys.stream().anyMatch(node -> node.log().contains("(" + primary + " had WAL up to")),
                cluster::describe);
        long mark = primary.logMark();
        primary.start().awaitLog("writes are accepted here", mark, LIMIT);
    }

    private static boolean complains(Node node) {
        return !node.sql("postgres", "select value from pg_replica.check() where setting = 'CPU limit' and not ok",
                LIMIT).values().isEmpty();
    }
}
