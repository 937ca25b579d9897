package pgreplica.clustertests.quorum;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.Layout;
import pgreplica.harness.Node;
import pgreplica.harness.Writer;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Cgroups;
import pgreplica.harness.run.ProcessTable;

/** What the next primary waits for, with two data nodes, a witness and {@code quorum_available}. */
@Tag("cluster")
class SuccessorWithAWitnessTest {
    private static final String ALONE = "commits wait for no standby";
    private static final String TIMELINE = "select timeline_id from pg_control_checkpoint()";

    private static ClusterBuilder pair() {
        return Cluster.of(3).layout(Layout.WITNESS).syncMode("quorum_available");
    }

    private static void awaitTwoCopies(Node primary) {
        Await.condition("commits wait for the standby", LIMIT, () -> primary
                .sql("select count(*) from pg_replica.members() where can_take_over").single().equals("1")
                && primary.sql("show synchronous_standby_names").single().startsWith("ANY 1"), primary::describe);
    }

    @Test
    @Guards(P11)
    void afterACleanSwitchoverNoCommitIsOnOneNodeAlone() {
        try (var cluster = pair().start()) {
            var former = cluster.awaitPrimary();
            var next = cluster.others(former).getFirst();
            awaitTwoCopies(former);
            long mark = next.logMark();
            Checks.switchOver(former, next);
            cluster.awaitWhole();
            assertThat(next.logSince(mark)).doesNotContain(ALONE);
        }
    }

    /** The checkpoint takes a minute, which is twice as long as a commit is waited for here. */
    @ParameterizedTest
    @ValueSource(strings = {"crash", "reboot"})
    @Guards(P11)
    void commitsGoOnDuringTheCheckpointAfterThePromotion(String event) {
        assumeTrue(Account.isRoot() && Cgroups.canLimitWrites(), "needs the right to mount and to make cgroups");
        try (var cluster = pair().ownDisks(true).set("shared_buffers", "256MB").set("max_wal_size", "4GB")
                .set("checkpoint_timeout", "1h").start()) {
            var former = cluster.awaitPrimary();
            var next = cluster.others(former).getFirst();
            former.sql("postgres", "create table big with (fillfactor = 10, autovacuum_enabled = off) as select id, "
                    + "0 as n, repeat('x', 900) from generate_series(1, 12000) as id", LIMIT);
            // Otherwise the update's scan would change every page, by its hint bits.
            former.sql("postgres", "select count(*) from big", LIMIT);
            former.sql("postgres", "checkpoint", LIMIT);
            awaitReplayed(next, former);
            next.sql("postgres", "checkpoint", LIMIT);
            // Every other page, so that the kernel cannot merge the writes.
            former.sql("postgres", "update big set n = 1 where id % 2 = 0", LIMIT);
            awaitReplayed(next, former);
            awaitTwoCopies(former);
            cluster.syncDisks();
            var before = next.sql(TIMELINE).single();
            var writer = cluster.startWriter(Writer.Options.pinnedTo(next).connections(1));

            try (var limits = new Cgroups()) {
                limits.limitVolume(next.processes().stream().map(ProcessTable.Entry::pid).toList(),
                        cluster.diskOf(next).orElseThrow().deviceNumber(), 125 << 20, 100);
                if (event.equals("reboot")) {
                    Checks.switchOver(former, next);
                    former.awaitStreaming(LIMIT).stop();
                } else {
                    former.kill();
                }
                writer.awaitRowAfter(System.nanoTime(), _ -> true, Cluster.PRIMARY_LIMIT);
                writer.awaitRowAfter(System.nanoTime() + 2_000_000_000L, _ -> true, Cluster.PRIMARY_LIMIT);
                assertThat(next.sql(TIMELINE).single()).as(next::describe).isEqualTo(before);
            }
            Await.condition("the checkpoint has ended long before its hour", LIMIT,
                    () -> !next.sql(TIMELINE).single().equals(before), next::describe);
        }
    }

    private static void awaitReplayed(Node standby, Node primary) {
        var end = primary.sql("select pg_current_wal_flush_lsn()").single();
        Await.condition(standby + " has replayed " + end, LIMIT,
                () -> standby.sql("select pg_last_wal_replay_lsn() >= '" + end + "'").single().equals("t"),
                standby::describe);
    }
}
