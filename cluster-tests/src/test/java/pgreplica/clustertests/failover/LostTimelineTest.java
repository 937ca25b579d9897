package pgreplica.clustertests.failover;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P5;
import static pgreplica.clustertests.support.Guarantee.P7;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Links;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;

/**
 * A new primary is lost when a standby has the history of its timeline, and no record of it. The startup process of
 * that standby wants to get there, and nobody can take it there any more.
 */
@Tag("cluster")
class LostTimelineTest {
    private static final int FILLED = 2_000_000;
    /** A connection gets a login and the histories through, and not a page of WAL that is this full. */
    private static final int PAGE_FILLED = 7_000;
    private static final int HISTORIES = 20_000;

    private Cluster cluster;
    private Links links;

    @AfterEach
    void down() {
        links.close();
        cluster.close();
    }

    @Test
    @Guards(P11)
    @Tag("essential")
    void aStandbyWaitingForALostTimelineFollowsTheFormerPrimary() {
        cluster = Cluster.of(3).defaultSegments().syncMode("quorum").create();
        links = new Links(cluster);
        links.between();
        cluster.startAll();
        var former = cluster.awaitWhole().awaitPrimary();
        cluster.prepareLedger();
        Checks.beginSegment(cluster, FILLED);
        former.sql("select pg_logical_emit_message(true, '', repeat('x', mod(8192 + " + PAGE_FILLED
                + " - mod(pg_current_wal_insert_lsn() - '0/0', 8192), 8192)::int))");
        cluster.others(former).forEach(standby -> Checks.awaitReceived(standby, former));

        // The new timeline's first page begins with what is here already, and nothing behind that arrives.
        var standbys = cluster.others(former);
        standbys.forEach(node -> links.toServer(node).silentAfter(PAGE_FILLED));
        int timeline = Checks.awaitStatus(former).server().orElseThrow().timeline();
        // The node with more WAL is preferred later.
        links.toServer(former).silentAfter(0);
        former.sql("select pg_switch_wal()");
        former.kill();
        Await.condition("a standby has the new history", Cluster.PRIMARY_LIMIT,
                () -> standbys.stream().anyMatch(node -> streamsWithHistoryBehind(timeline, node)), cluster::describe);
        // If it still streams the old timeline, it looks for a new one only when that connection ends.
        standbys.forEach(node -> links.toServer(node).silentAfter(PAGE_FILLED));
        var waiting = Await.value("a standby waits for the new timeline", Cluster.PRIMARY_LIMIT,
                () -> standbys.stream().filter(node -> asksBehind(timeline, node)).findFirst(), cluster::describe);
        var lost = standbys.stream().filter(node -> node != waiting).findFirst().orElseThrow();
        lost.kill();
        cluster.nodes().forEach(node -> links.toServer(node).silentAfter(Long.MAX_VALUE));

        former.start();
        Await.condition(former + " accepts writes again", LIMIT, former::isWritable, cluster::describe);
        lost.start();
        cluster.awaitWhole();
        Checks.allNodesIdentical(cluster);
    }

    /**
     * The standby is promoted before it has reached the fork of the lost timeline. That timeline has no part in its
     * history, and the primary from before is rewound to where this node's WAL ended.
     */
    @Test
    @Guards({P5, P7})
    @Tag("essential")
    @Tag("turn")
    void aStandbyWaitingForALostTimelineIsPromotedWhereItsWalEnds() {
        cluster = Cluster.of(3).syncMode("off").set("archive_mode", "on")
                .set("archive_command", "case %f in *.history) cp %p ..;; esac").create();
        links = new Links(cluster);
        links.between();
        cluster.startAll();
        var former = cluster.awaitWhole().awaitPrimary();
        cluster.prepareLedger();
        int timeline = Checks.awaitStatus(former).server().orElseThrow().timeline();
        var lost = cluster.others(former).getFirst();
        var behind = cluster.others(former).getLast();
        cluster.awaitWhole();
        lost.sql("alter system set archive_command = 'false'");
        lost.sql("select pg_reload_conf()");
        behind.stop();
        former.sql("create table of_others as select generate_series(1, 100000)");
        var end = former.sql("select pg_current_wal_flush_lsn()").single();
        Await.condition(lost + " has it", Cluster.PRIMARY_LIMIT,
                () -> lost.sql("select pg_last_wal_replay_lsn() >= '" + end + "'").single().equals("t"),
                cluster::describe);

        // Histories get through, and the WAL behind them does not.
        links.toServer(lost).silentAfter(HISTORIES);
        former.kill();
        behind.start().awaitAccepting(Cluster.PRIMARY_LIMIT);
        Await.condition(behind + " has heard of the new timeline", Cluster.PRIMARY_LIMIT, () -> behind.sql(
                "select count(*) from pg_ls_waldir() where name = '0000000" + (timeline + 1) + ".history'").single()
                .equals("1"), cluster::describe);
        lost.kill();
        links.toServer(lost).silentAfter(Long.MAX_VALUE);

        // The node still votes, but has no data that could be preferred.
        lost.wipeData();
        lost.start();
        // While it restarts to be cloned, there may be no majority.
        lost.awaitStreaming(LIMIT);
        // A clone can take less time than the lease that a new leader waits out.
        assertThat(cluster.awaitPrimary()).isSameAs(behind);
        behind.sql("create table of_its_own as select generate_series(1, 100000)");
        // Without this file, a restore to the latest timeline would end before it.
        var history = behind.files().home().resolve("%08X.history".formatted(timeline + 1));
        Await.condition("the history of the lost timeline is archived", LIMIT, () -> Files.exists(history),
                behind::describe);
        former.start();
        cluster.awaitWhole();
        Checks.allNodesIdentical(cluster);
    }

    /** The standby's WAL went past the fork before it heard of the new timeline, and then it crashed once more. */
    @Test
    @Guards(P11)
    @Tag("essential")
    void aStandbyPastTheForkOfALostTimelineStartsOnItsOwn() throws IOException {
        cluster = Cluster.of(3).start();
        links = new Links(cluster);
        var primary = cluster.awaitWhole().awaitPrimary();
        var standby = cluster.others(primary).getFirst();
        int timeline = Checks.awaitStatus(primary).server().orElseThrow().timeline();
        var passed = standby.sql("select pg_last_wal_replay_lsn()").single();
        primary.sql("create table behind_the_fork as select generate_series(1, 1000)");
        cluster.awaitWhole();
        standby.sql("checkpoint");
        standby.stop();

        var history = standby.files().data().resolve("pg_wal/%08X.history".formatted(timeline + 1));
        Files.writeString(history, timeline + "\t" + passed + "\tno recovery target specified\n");
        Account.forServers().own(history);
        standby.start().awaitStreaming(LIMIT);
        assertThat(history).doesNotExist();
        Checks.allNodesIdentical(cluster);
    }

    private static boolean streamsWithHistoryBehind(int timeline, Node standby) {
        return !standby.sql("select count(*) from pg_stat_wal_receiver, pg_ls_waldir() where status = 'streaming' "
                + "and name like '%.history' and name > '" + "%08X.history".formatted(timeline) + "'").single()
                .equals("0");
    }

    private static boolean asksBehind(int timeline, Node standby) {
        return standby.sql("select count(*) from pg_stat_wal_receiver where receive_start_tli > " + timeline).single()
                .equals("1");
    }
}
