package pgreplica.clustertests.install;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.harness.Await.LIMIT;

import java.nio.file.Files;
import java.nio.file.StandardOpenOption;
import java.time.Duration;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.clustertests.support.SentStatement;
import pgreplica.clustertests.support.SharedCluster;
import pgreplica.harness.Await;
import pgreplica.harness.Blueprint;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.NodeStatus;

/** Settings and slots that are left over: from before a server joined, from changes by hand, and from a switchover. */
@Tag("cluster")
class LeftoversTest {
    @Test
    @Guards(P3)
    @Tag("turn")
    void neitherASwitchoverNorAResetOfAllSettingsLeavesAnythingBehind() throws Exception {
        try (var cluster = Quorums.of(3).set("hot_standby_feedback", "on").set("wal_receiver_status_interval", "1s")
                .start()) {
            var former = cluster.awaitPrimary();
            awaitHeldRows(former, 2);
            former.sql("checkpoint"); // saves the slots
            former.sql("select pg_replica.failover()");
            var next = cluster.awaitPrimaryOtherThan(former);
            cluster.awaitWhole();
            awaitHeldRows(next, 2);
            // Rows that the standbys' slots held here would hold VACUUM back on the new primary, for good.
            awaitHeldRows(former, 0);

            next.sql("app", "create table unseen (i int); grant insert on unseen to public");
            cluster.others(next).forEach(Quorums::stopReceiving);
            var insert = SentStatement.send(next, "insert into unseen values (1)").awaitWaiting();
            long logged = next.logMark();
            next.sql("alter system reset all");
            next.sql("select pg_reload_conf()");
            Await.condition("the setting is written again", LIMIT,
                    () -> next.sql(
                            "select count(*) from pg_file_settings "
                                    + "where name = 'synchronous_standby_names' and applied")
                            .single().equals("1"),
                    next::describe);
            assertThat(next.sql("app", "select count(*) from unseen").single()).isEqualTo("0");
            assertThat(insert.isAnswered()).isFalse();
            cluster.nodes().forEach(Quorums::thaw);
            assertThat(insert.await()).isEqualTo(SentStatement.Outcome.ACKNOWLEDGED);
            assertThat(next.logSince(logged)).doesNotContain("instead of acknowledging");
        }
    }

    private static void awaitHeldRows(Node node, int slots) {
        Await.condition(slots + " slots of " + node + " hold rows from VACUUM", LIMIT,
                () -> node.sql("select count(xmin) from pg_replication_slots where slot_name like 'pg\\_replica\\_%'")
                        .single()
                        .equals(Integer.toString(slots)),
                node::describe);
    }

    /**
     * Nobody reads from the slot any more, but through feedback it keeps rows on the new primary, which has no such
     * slot. The former primary has lost the list of its slots, and returns after the name was freed. So it does not
     * drop the slot.
     */
    @Test
    @Guards(P11)
    @Tag("long")
    void checkOnTheNewPrimaryNamesALogicalSlotThatTheFormerOneHas() throws Exception {
        try (var cluster = Cluster.of(3).set("wal_level", "logical").set("hot_standby_feedback", "on")
                .set("wal_receiver_status_interval", "1s").start()) {
            var former = cluster.awaitWhole().awaitPrimary();
            // A new slot begins at the standbys' xmin. If that is before CREATE EXTENSION, the next primary may prune
            // catalog rows that the slot needs, and PostgreSQL 16 and later invalidate it.
            var isPast = "select count(*) = %d from pg_replication_slots where xmin::text::bigint > %s"
                    .formatted(cluster.others(former).size(), former.sql("select txid_current()").single());
            Await.condition("the standbys' feedback is recent", LIMIT, () -> "t".equals(former.sql(isPast).single()),
                    cluster::describe);
            former.sql("select pg_create_logical_replication_slot('orders', 'test_decoding')");
            former.stop();
            var next = cluster.awaitPrimaryOtherThan(former);
            Await.condition("the name is taken", LIMIT, () -> !problem(next, "slots left behind").isEmpty(),
                    next::describe);
            next.sql("select pg_drop_replication_slot('orders')");
            Files.deleteIfExists(former.files().state().resolve("logical_slots"));
            former.start();
            cluster.awaitWhole();
            assertThat(problem(next, "rows kept for standbys")).isEmpty();
            // A million transactions, most of them inside of one.
            next.sql("postgres", """
                    do $$ begin
                        for i in 1..1000000 loop
                            begin
                                perform pg_logical_emit_message(true, '', '');
                            exception when data_exception then
                                null;
                            end;
                        end loop;
                    end $$""", Duration.ofMinutes(2));
            Await.condition("check() names the slot", LIMIT,
                    () -> problem(next, "rows kept for standbys").contains("\"orders\" on node \"" + former + '"'),
                    () -> next.sql("select * from pg_replica.check()").toString());
            former.sql("select pg_drop_replication_slot('orders')");
            Await.condition("it keeps nothing any more", LIMIT,
                    () -> problem(next, "rows kept for standbys").isEmpty(),
                    () -> next.sql("select * from pg_replication_slots").toString());
        }
    }

    /** The operator's ten slots, and as many as Postgres has by default. */
    @Test
    @Guards(P11)
    void aStandbyIsClonedBesideTheSlotsOfOthers() throws Exception {
        SharedCluster.use(cluster -> {
            var primary = cluster.awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            primary.sql(
                    "select pg_create_physical_replication_slot('others_' || i, true) from generate_series(1, 10) i");
            try {
                standby.stop();
                // pg_basebackup -R leaves such settings.
                Files.writeString(standby.files().data().resolve("postgresql.auto.conf"),
                        """
                                primary_conninfo = 'user=former password=Geheim4711 host=127.0.0.1 port=1'
                                restore_command = 'PGPASSWORD=Geheim4711 fetch %f %p'
                                """,
                        StandardOpenOption.APPEND);
                long logged = standby.logMark();
                standby.start();
                cluster.awaitWhole();
                assertThat(standby.logSince(logged)).doesNotContain("Geheim4711");
                primary.sql("select pg_replica.reinit('" + standby.name() + "')");
                standby.awaitLog("has prepared the data directory", logged, LIMIT);
                cluster.awaitWhole();
                assertThat(standby.logSince(logged)).as("writes out nothing that it throws away, and votes again soon")
                        .contains("restarts this server (immediate, then clones it)");
            } finally {
                standby.sql("alter system reset restore_command");
                primary.sql(
                        "select pg_drop_replication_slot(slot_name) from pg_replication_slots "
                                + "where slot_name like 'others%'");
            }
        });
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void checkNamesWhatCommitsWaitForAndTablesThatARestartEmpties() throws Exception {
        try (var cluster = Cluster.of(3).syncMode("off").start()) {
            var primary = cluster.awaitPrimary();
            assertThat(problem(primary, "unlogged tables")).isEmpty();
            primary.sql("set pg_replica.allow_unlogged = on; create unlogged table forgetful (i int)");
            assertThat(problem(primary, "unlogged tables")).contains("empty after every restart");
            primary.sql("drop table forgetful");

            assertThat(problem(primary, "synchronous_standby_names")).isEmpty();
            primary.sql("alter system set synchronous_standby_names = 'standby1'");
            primary.sql("select pg_reload_conf()");
            Await.condition("check() names the setting", LIMIT,
                    () -> problem(primary, "synchronous_standby_names").contains("sync_mode is off"),
                    primary::describe);
            var waiting = SentStatement.send(primary, "create table waits ()").awaitWaiting();
            Await.condition("check() tells of commits that hang", LIMIT,
                    () -> problem(primary, "waiting commits").contains("standby1"), primary::describe);
            assertThat(waiting.isAnswered()).isFalse();
            primary.sql("alter system reset synchronous_standby_names");
            primary.sql("select pg_reload_conf()");
            assertThat(waiting.await()).isEqualTo(SentStatement.Outcome.ACKNOWLEDGED);
            primary.awaitRole(NodeStatus.Role.PRIMARY, LIMIT);
            Await.condition("nothing waits any more", LIMIT, () -> problem(primary, "waiting commits").isEmpty(),
                    primary::describe);
        }
    }

    @Test
    @Guards(P11)
    void checkNamesWhatWillKeepNodesAndClientsOut() throws Exception {
        SharedCluster.use(cluster -> {
            var primary = cluster.awaitPrimary();
            assertThat(problem(primary, "rejoin") + problem(primary, "locales")).isEmpty();
            assertThat(problemAfter(primary, "alter role " + Blueprint.REPLICATION + " valid until '2001-02-03'",
                    "rejoin"))
                    .contains("valid until 2001-02-0");
            assertThat(problemAfter(primary, "update pg_database set datctype = 'xx_YY.UTF-8' where datname = 'app'",
                    "locales")).contains("database \"app\"", "xx_YY.UTF-8");

            // Only check() reads the changed file: the server is not reloaded.
            var hba = primary.files().hba();
            var rules = Files.readString(hba);
            var nodes = "host all " + Blueprint.REPLICATION + " 10.0.0.0/8 scram-sha-256\n";
            var name = "host app app app.test reject\n";
            Files.writeString(hba, rules + nodes + name);
            assertThat(problem(primary, "rejoin")).as("below the line for the nodes").isEmpty();
            Files.writeString(hba, rules + name + nodes);
            assertThat(problem(primary, "rejoin")).contains("app.test");
            Files.writeString(hba, rules);
        });
    }

    /** The same, if this were changed. */
    private static String problemAfter(Node node, String change, String setting) {
        return node.sql("begin; " + change + "; select string_agg(problem, '; ') from pg_replica.check() "
                + "where not ok and setting = '" + setting + "'; rollback").single();
    }

    /** The problem that check() reports for this setting; empty if there is none. */
    private static String problem(Node node, String setting) {
        return String.join("; ", node
                .sql("select problem from pg_replica.check() where not ok and setting = '" + setting + "'").column(0));
    }
}
