package pgreplica.clustertests.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.clustertests.upgrade.FormerReleaseTest;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.ServerCopy;

/** What an administrator does to the WAL of one node costs no commit, and the node can be brought back. */
@Tag("cluster")
class DamagedWalTest {
    @Test
    @Guards(P3)
    void aStandbyIsNotPromotedAfterPgResetwal() {
        try (var cluster = Quorums.of(3).start()) {
            var primary = cluster.awaitPrimary();
            var reset = cluster.others(primary).getLast();
            Quorums.awaitOneMind(cluster, 1, cluster.others(primary));
            stopAfterCheckpoint(primary, reset);
            resetWal(reset);
            reset.start().awaitAccepting(Cluster.PRIMARY_LIMIT);
            primary.sql("create table acknowledged ()");
            primary.kill();
            primary.start();

            var next = cluster.awaitPrimary();
            assertThat(next.sql("select to_regclass('acknowledged')").single()).isEqualTo("acknowledged");
            awaitCalledACopy(next, reset);
            Checks.logOfRenewal(cluster, next, reset);
            Checks.allNodesIdentical(cluster);
        }
    }

    @Test
    @Guards(P3)
    @Tag("turn")
    void aStandbyThatHasWrittenInSingleUserModeIsACopy() throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitPrimary();
            var standby = cluster.others(primary).getLast();
            stopAfterCheckpoint(primary, standby);
            Files.delete(standby.files().data().resolve("standby.signal"));
            writeAsSingleUser(standby);
            awaitCalledACopy(primary, standby.start());
        }
    }

    /** That release starts such data, and so removes the sign of the reset from pg_control. */
    @Test
    @Guards(P3)
    @Tag("long")
    void aStandbyThatWasResetUnderRelease140IsCloned() {
        var former = FormerReleaseTest.buildNamedBy("PGREPLICA_1_4_0");
        try (var cluster = Cluster.of(3).untraced().start()) {
            var primary = cluster.awaitPrimary();
            var reset = cluster.others(primary).getLast();
            stopAfterCheckpoint(primary, reset);
            resetWal(reset);
            primary.sql("create table acknowledged ()");
            cluster.install(former);
            reset.start().awaitAccepting(LIMIT).stop();
            cluster.install(ServerCopy.builtFor(primary.version()).orElseThrow());
            long mark = reset.logMark();
            reset.start().awaitLog("pg_resetwal was run on its data", mark, LIMIT);
            cluster.awaitWhole();
            assertThat(reset.sql("select to_regclass('acknowledged')").single()).isEqualTo("acknowledged");
        }
    }

    /** Single-user mode removes the sign of the reset from pg_control. */
    @Test
    @Guards(P11)
    @Tag("turn")
    void theOnlyDataCanBeAdoptedAfterPgResetwalAndARepair() {
        try (var cluster = Cluster.of(1).start()) {
            var node = cluster.awaitPrimary();
            node.stop();
            resetWal(node);
            writeAsSingleUser(node);
            awaitCalledACopy(node, node.start());
            var offer = node.sql("select pg_replica.adopt()").single();
            node.sql(offer.substring(offer.lastIndexOf("SELECT")));
            cluster.awaitPrimary().sql("insert into repaired default values");
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void reinitReplacesTheOnlyStandbyAfterItsWalFilesWereDeleted() {
        try (var cluster = Quorums.of(2).start()) {
            var primary = cluster.awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            standby.stop();
            Exec.run(List.of("find", standby.files().data() + "/pg_wal", "-name", "?".repeat(24), "-delete"));
            standby.start();
            var starts = "select string_agg(state, ' ' order by state) from pg_replica.members()";
            Await.condition("it is seen to start", Cluster.PRIMARY_LIMIT,
                    () -> primary.sql(starts).single().endsWith("primary starting")
                            && primary.sql("select leader is not null from pg_replica.status()").single().equals("t"),
                    cluster::describe);
            Checks.logOfRenewal(cluster, primary, standby);
            cluster.awaitPrimary().sql("create table committed ()");
        }
    }

    private static void stopAfterCheckpoint(Node primary, Node standby) {
        Checks.checkpoint(primary);
        var replayed = "select pg_last_wal_replay_lsn() >= '"
                + primary.sql("select pg_current_wal_flush_lsn()").single()
                + "'";
        Await.condition(replayed, Cluster.PRIMARY_LIMIT, () -> standby.sql(replayed).single().equals("t"),
                standby::describe);
        standby.stop();
    }

    private static void resetWal(Node node) {
        Exec.run(node.command("pg_resetwal", "-f", "-D", node.files().data().toString()));
    }

    private static void writeAsSingleUser(Node node) {
        Exec.run(node.command("postgres", "--single", "-D", node.files().data().toString(), "-c",
                "config_file=" + node.files().config(), "postgres"), Map.of(), "create table repaired ()\n");
    }

    private static void awaitCalledACopy(Node asked, Node node) {
        var called = "select count(*) from pg_replica.members() where node = '" + node + "' and reason ~ 'reinit'";
        Await.condition("members() says what to do", Cluster.PRIMARY_LIMIT,
                () -> asked.sql(called).single().equals("1"), node::describe);
    }
}
