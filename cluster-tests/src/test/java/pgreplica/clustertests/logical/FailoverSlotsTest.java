package pgreplica.clustertests.logical;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.clustertests.support.Speed;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.ProcessTable;

/** A subscriber outside the cluster goes on after a failover (lesson 37): 17 and later. */
@Tag("cluster")
@Tag("essential")
class FailoverSlotsTest {
    private static final String DATABASE = "app";
    private static final String SLOT = "audit";
    /** On the primary: a session of the slot sync worker of a standby. */
    private static final String SYNCS_SLOTS = "application_name like '%slotsync worker'";

    @Test
    @Guards({P3, P11})
    @Tag("not-witness")
    void aSubscriberHasAllThatThePrimaryHasAfterEachFailover() {
        try (var cluster = publisher("quorum").start(); var subscriber = Cluster.of(1).plain().start()) {
            var replica = subscribe(subscriber, cluster);
            var writer = cluster.startWriter().awaitRows(50);
            for (int round = 0; round < 2; round++) {
                var former = cluster.awaitPrimary();
                awaitCopied(cluster);
                writer.awaitRows(50);
                if (round == 0) former.kill();
                else former.stop();
                var next = cluster.awaitPrimaryOtherThan(former);
                writer.awaitRows(50);
                assertThat(writer.acknowledgedButMissingFrom(next)).isEmpty();
                // One node of three is down, and the subscriber goes on.
                awaitSame(replica, next);
                former.start();
                cluster.awaitWhole();
            }
            writer.stop();
            awaitSame(replica, cluster.awaitPrimary());
            // Also to the one that was stopped: its own slots are still there, as they would not be after a rewind.
            awaitCopied(cluster);
            for (var node : cluster.nodes()) {
                assertThat(node.sql("select * from pg_replica.check() where not ok").values()).as("check() on " + node)
                        .isEmpty();
            }
            copiesSlotsWhenAsked(cluster.others(cluster.awaitPrimary()).getFirst());
        }
    }

    /** The lost host is the first of the list, and a subscription ignores connect_timeout. */
    @Test
    @Guards(P11)
    @Tag("long")
    @Tag("not-witness")
    @Tag("speed")
    void thePrintedSubscriptionGetsPastALostHost() throws IOException {
        assumeTrue(Account.isRoot(), "network namespaces need root");
        try (var cluster = publisher("off").namespaces().start(); var subscriber = Cluster.of(1).plain().start()) {
            var lost = cluster.awaitWhole().awaitPrimary();
            assertThat(lost).isEqualTo(cluster.nodes().getFirst());
            cluster.prepareLedger();
            subscriber.prepareLedger();
            lost.sql(DATABASE, "create role subscriber login replication password 'p' in role app;"
                    + " create publication " + SLOT + " for all tables");
            var hosts = cluster.nodes().stream().map(node -> node.spec().host()).collect(Collectors.joining(","));
            var printed = Recipe.blocksIn("logical-replication.md", "Subscriptions that survive a failover").get(1);
            var replica = subscriber.nodes().getFirst();
            replica.sql(DATABASE, String.join(" ", printed).replace("orders", SLOT).replace("db1,db2,db3",
                    hosts + " password=p"));
            insert(lost, 1);
            awaitSame(replica, lost);
            awaitCopied(cluster);

            long begun = cluster.isolateCompletely(lost);
            var next = cluster.awaitPrimaryOtherThan(lost);
            insert(next, 2);
            awaitSame(replica, next);
            assertThat(Duration.ofNanos(System.nanoTime() - begun)).as(replica::log)
                    .isLessThan(Speed.limit(Duration.ofSeconds(10)));
        }
    }

    /**
     * The primary has a commit that no standby has. Had the subscriber got it, it would not only have a row too much:
     * it would leave out what the next primary writes at the same place.
     */
    @Test
    @Guards(P3)
    void aSubscriberGetsNothingThatAFailoverLoses() {
        try (var cluster = publisher("off").start(); var subscriber = Cluster.of(1).plain().start()) {
            var replica = subscribe(subscriber, cluster);
            var former = cluster.awaitPrimary();
            insert(former, 1);
            awaitSame(replica, former);
            awaitCopied(cluster);
            former.sql(DATABASE,
                    "select pg_create_logical_replication_slot('another', 'test_decoding', failover => true)");
            former.freezeTitled("walsender replicator");
            insert(former, 2);
            // Were it handed out, both would have it well before.
            assertThatThrownBy(() -> former.sql(DATABASE, "set statement_timeout = '2s'; "
                    + "select * from pg_logical_slot_get_changes('another', null, null)"))
                    .hasMessageContaining("statement timeout");
            former.kill();
            var next = cluster.awaitPrimaryOtherThan(former);
            for (int i = 3; i < 10; i++) insert(next, i);
            awaitSame(replica, next);
            assertThat(rows(replica)).doesNotContain(List.of("0", "2"));
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void withAWitnessAReaderGoesOnAfterAFailover() {
        try (var cluster = publisher("quorum_available").create()) {
            cluster.node("n3").reconfigure(Map.of("pg_replica.witness", "on"));
            cluster.startAll();
            cluster.prepareLedger();
            var first = cluster.awaitPrimary();
            var second = cluster.node("n2").awaitStreaming(LIMIT);
            first.sql(DATABASE,
                    "select pg_create_logical_replication_slot('" + SLOT + "', 'test_decoding', failover => true)");
            Await.condition("the slot is copied", LIMIT, () -> {
                first.sql("select pg_log_standby_snapshot()");
                read(first, SLOT);
                return !second.sql("select from pg_replication_slots where synced and not temporary").values()
                        .isEmpty();
            }, second::describe);
            first.kill();
            cluster.awaitPrimaryOtherThan(first);
            for (int id = 1; id <= 3; id++) {
                insert(second, id);
                assertThat(read(second, SLOT)).isEqualTo("1");
            }
        }
    }

    /** As in an update of the packages of one server after the other, while the slot's reader is stopped. */
    @Test
    @Guards(P11)
    @Tag("not-witness")
    void aSlotWhoseReaderRestsComesBackToAFormerPrimary() {
        try (var cluster = publisher("quorum").start()) {
            var first = cluster.awaitWhole().awaitPrimary();
            cluster.prepareLedger();
            first.sql(DATABASE,
                    "select pg_create_logical_replication_slot('" + SLOT + "', 'test_decoding', failover => true)");
            var changes = "select count(*) from pg_logical_slot_get_changes('" + SLOT + "', null, null)";
            awaitCopied(cluster, () -> first.sql(DATABASE, changes));
            insert(first, 1);
            long mark = first.logMark();
            first.stop();
            var second = cluster.awaitPrimaryOtherThan(first);
            insert(second, 2);
            first.start().awaitLog("which this node had as primary", mark, LIMIT);
            cluster.awaitWhole();
            second.sql("select pg_replica.switchover('" + first + "')");
            assertThat(cluster.awaitPrimaryOtherThan(second).sql(DATABASE, changes + " where data like '%INSERT%'")
                    .single()).isEqualTo("2");
        }
    }

    /** The next primary's copy is older than the former primary's slot, and no reader moves it on. */
    @Test
    @Guards(P11)
    void aSlotWhoseReaderRestsHoldsUpNoOtherSlot() {
        try (var cluster = publisher("off").start()) {
            var first = cluster.awaitPrimary();
            var second = cluster.others(first).getFirst();
            for (var slot : List.of("resting", SLOT))
                first.sql(DATABASE,
                        "select pg_create_logical_replication_slot('" + slot + "', 'test_decoding', failover => true)");
            Await.condition("both slots are copied", LIMIT, () -> {
                first.sql("select pg_log_standby_snapshot()");
                read(first, "resting");
                read(first, SLOT);
                return second.sql("select from pg_replication_slots where synced and not temporary").values()
                        .size() == 2;
            }, second::describe);
            stopSlotSync(second);
            insert(first, 1);
            assertThat(read(first, "resting")).isEqualTo("1");
            // A shutdown can be an immediate one on a busy machine.
            Checks.checkpoint(first);
            Checks.switchOver(first, second);
            cluster.awaitPrimaryOtherThan(first);
            cluster.awaitWhole();
            insert(second, 2);
            assertThat(read(second, SLOT)).isEqualTo("2");
            var position = "select confirmed_flush_lsn from pg_replication_slots where slot_name = '" + SLOT + "'";
            Await.condition("the other slot is synchronized", LIMIT,
                    () -> first.sql(position).single().equals(second.sql(position).single()), first::describe);
            assertThat(first.log()).doesNotContain("cannot synchronize local slot");
            Checks.switchOver(second, first);
            assertThat(read(cluster.awaitPrimaryOtherThan(second), "resting")).as("the second row").isEqualTo("1");
        }
    }

    /** Consumes the slot's changes, and returns the number of inserts. */
    private static String read(Node primary, String slot) {
        return primary.sql(DATABASE, "select count(*) from pg_logical_slot_get_changes('" + slot
                + "', null, null) where data like '%INSERT%'").single();
    }

    /** The standby of the highest priority has no persistent copy, as after a clone while the reader rests. */
    @Test
    @Guards(P11)
    @Tag("turn")
    @Tag("not-witness")
    @Tag("not-priority-0")
    void aStopHandsOverToTheStandbyThatHasTheSlot() {
        try (var cluster = publisher("off").start()) {
            var first = cluster.awaitWhole().awaitPrimary();
            var lacking = cluster.others(first).getFirst();
            lacking.reconfigure(Map.of("sync_replication_slots", "off", "pg_replica.priority", "200"));
            lacking.restart();
            cluster.awaitWhole().prepareLedger();
            first.sql(DATABASE,
                    "select pg_create_logical_replication_slot('" + SLOT + "', 'test_decoding', failover => true)");
            var lacks = lacking + " lacks 1 of the primary's 1 failover slots";
            Await.condition("only " + lacking + " lacks the slot", LIMIT, () -> {
                first.sql(DATABASE, "select pg_log_standby_snapshot()");
                first.sql(DATABASE, "select count(*) from pg_logical_slot_get_changes('" + SLOT + "', null, null)");
                return first.sql("select problem from pg_replica.check() where setting = 'failover slots'").column(0)
                        .equals(List.of(lacks));
            }, first::describe);
            assertThatThrownBy(() -> first.sql("select pg_replica.switchover('" + lacking + "', dry_run => true)"))
                    .hasMessageContaining(lacks);
            first.stop();
            assertThat(cluster.awaitPrimaryOtherThan(first)).isNotEqualTo(lacking);
        }
    }

    /** A process that waits for the frozen primary's answer neither holds up the promotion nor stays. */
    @Test
    @Guards(P11)
    @Tag("not-witness")
    void aFrozenPrimaryHoldsUpNobody() {
        try (var cluster = publisher("quorum").start(); var subscriber = Cluster.of(1).plain().start()) {
            var replica = subscribe(subscriber, cluster);
            var former = cluster.awaitPrimary();
            awaitCopied(cluster);
            var writer = cluster.startWriter().awaitRows(50);
            ProcessTable.signal("STOP",
                    former.sql("select pid from pg_stat_activity where " + SYNCS_SLOTS).column(0).stream()
                            .map(Long::valueOf).toList());
            for (var standby : cluster.others(former)) {
                Await.condition(standby + " waits for an answer", LIMIT,
                        () -> standby.sql("select coalesce(max(wait_event), '') from "
                                + "pg_stat_activity where backend_type = 'slotsync worker'").single()
                                .startsWith("Libpqwalreceiver"),
                        standby::describe);
            }
            var logged = cluster.others(former).stream().collect(Collectors.toMap(node -> node, Node::logMark));
            former.freeze();
            var next = cluster.awaitPrimaryOtherThan(former);
            writer.awaitRows(50).stop();
            // Not a session of its there: where its copy is ahead of the new primary's, it ends and comes back.
            var other = cluster.others(next).stream().filter(node -> !node.equals(former)).findFirst().orElseThrow();
            other.awaitLog("slot sync worker started", logged.get(other), LIMIT);
            // The subscriber knows no limit for a server that accepts its connection and does not answer.
            former.thaw();
            cluster.awaitWhole();
            awaitSame(replica, next);
            awaitCopied(cluster);
        }
    }

    /** Where an operator's job does what the worker does otherwise. */
    private static void copiesSlotsWhenAsked(Node standby) {
        stopSlotSync(standby);
        standby.sql("select pg_sync_replication_slots()");
    }

    private static void stopSlotSync(Node standby) {
        standby.sql("alter system set sync_replication_slots = off");
        standby.sql("select pg_reload_conf()");
        // PostgreSQL's worker runs on if it reads the new setting in WaitForStandbyConfirmation().
        Await.condition("the slot sync worker of " + standby + " has ended", LIMIT, () -> standby
                .sql("select pg_terminate_backend(pid) from pg_stat_activity where backend_type = 'slotsync worker'")
                .values().isEmpty(), standby::describe);
    }

    private static ClusterBuilder publisher(String syncMode) {
        var builder = Cluster.of(3).syncMode(syncMode);
        assumeTrue(builder.majorVersion() >= 17, "slots survive a failover since 17");
        // Since 19 the first logical slot turns logical decoding on.
        return builder.majorVersion() >= 19 ? builder.set("wal_level", "replica").set("sync_replication_slots", "on")
                : builder.set("wal_level", "logical");
    }

    private static Node subscribe(Cluster subscriber, Cluster cluster) {
        var primary = cluster.awaitPrimary();
        cluster.prepareLedger();
        primary.sql(DATABASE, "alter role app replication; create publication everything for all tables");
        subscriber.prepareLedger();
        var replica = subscriber.nodes().getFirst();
        replica.sql(DATABASE, "create subscription " + SLOT + " connection '" + cluster.uri()
                + "' publication everything with (failover = true)");
        return replica;
    }

    /** Postgres keeps a copy once it can be decoded from, for which it needs a record of the running transactions. */
    private static void awaitCopied(Cluster cluster) {
        awaitCopied(cluster, () -> {});
    }

    private static void awaitCopied(Cluster cluster, Runnable reader) {
        var primary = cluster.awaitPrimary();
        for (var standby : cluster.others(primary)) {
            Await.condition(SLOT + " is copied to " + standby, LIMIT, () -> {
                primary.sql("select pg_log_standby_snapshot()");
                reader.run();
                return standby.sql("select count(*) from pg_replication_slots where slot_name = '" + SLOT
                        + "' and synced and not temporary").single().equals("1");
            }, () -> primary.describe() + standby.describe());
        }
    }

    private static void insert(Node primary, int id) {
        primary.sql(DATABASE, "insert into ledger (connection, id, node) values (0, " + id + ", 'test')");
    }

    /** Waits until the subscriber has the rows that the primary has now, and no others. */
    private static void awaitSame(Node replica, Node primary) {
        var before = rows(primary);
        Await.condition("the subscriber has " + before.size() + " rows of " + primary, LIMIT,
                () -> rows(replica).containsAll(before), () -> primary.describe() + replica.log());
        var extra = rows(replica);
        extra.removeAll(rows(primary));
        assertThat(extra).as("rows that only the subscriber has").isEmpty();
    }

    /** Not Set.copyOf(), which takes quadratic time for rows whose hash codes are this close together. */
    private static Set<List<String>> rows(Node node) {
        return new HashSet<>(node.sql(DATABASE, "select connection, id from ledger").values());
    }
}
