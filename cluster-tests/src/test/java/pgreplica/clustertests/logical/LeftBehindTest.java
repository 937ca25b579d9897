package pgreplica.clustertests.logical;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.clustertests.upgrade.FormerReleaseTest;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Layout;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.ProcessTable;
import pgreplica.harness.run.ServerCopy;

/** A logical reader never misses a row without an error. */
@Tag("cluster")
@Tag("essential")
@Tag("not-witness")
@Tag("not-priority-0")
@Tag("not-five")
class LeftBehindTest {
    private static final String CREATE = "select pg_create_logical_replication_slot('cdc', 'test_decoding')";
    private static final String CREATE_COPIED = CREATE.replace(")", ", failover => true)");
    private static final String TABLE_SYNC = "pg_16400_sync_16390_7000000000000000001";

    @Test
    @Guards({P3, P11})
    void aSlotIsKeptOrItsReaderFailsUntilTheRepair() throws IOException {
        try (var cluster = Cluster.of(3).set("wal_level", "logical").start()) {
            var first = cluster.awaitWhole().awaitPrimary();
            var other = cluster.others(first).getFirst();
            first.sql("create table orders (id int)");
            first.sql(CREATE.replace("cdc", TABLE_SYNC));
            first.sql(CREATE);
            first.sql("insert into orders values (1)");
            plannedChangesAreRefused(cluster, first, other);

            first.sql("select pg_replica.pause()");
            first.restart();
            assertThat(cluster.awaitWhole().awaitPrimary()).isEqualTo(first);
            first.sql("select pg_replica.resume()");
            assertThat(first.sql("select data from pg_logical_slot_peek_changes('cdc', null, null)").column(0))
                    .anyMatch(change -> change.contains("INSERT: id[integer]:1"));
            assertReaderMayBeginNow(first);

            first.sql("select pg_replica.failover()");
            var second = cluster.awaitPrimaryOtherThan(first);
            assertReaderFails(second);
            cluster.awaitWhole().others(second).forEach(LeftBehindTest::awaitNameIsTaken);
            letsSessionsInAfterItsAssistantHasForked(first);
            Checks.switchOver(second, first);
            assertReaderFails(cluster.awaitPrimaryOtherThan(second));

            // The standbys know the name from their own disks.
            cluster.awaitWhole();
            cluster.others(first).forEach(Node::kill);
            first.kill();
            cluster.others(first).forEach(Node::start);
            var third = cluster.awaitPrimaryOtherThan(first);
            assertReaderFails(third);

            var repair = Recipe.blocksIn("logical-replication.md", "Repair a slot that was left behind").getFirst();
            third.sql(String.join(" ", repair));
            assertThat(read(third).ok()).isTrue();
            third.sql("insert into orders values (2)");
            assertThat(read(third).output()).contains("INSERT: id[integer]:2");
            assertThat(leftBehind(third)).isEmpty();

            // A slot that its owner has dropped does not come back, also where its name was kept before.
            third.sql("select pg_drop_replication_slot('cdc')");
            first.start();
            cluster.awaitWhole();
            Await.condition(first + " has no such slot", LIMIT,
                    () -> first.sql("select from pg_replication_slots where slot_name = 'cdc'").values().isEmpty(),
                    first::describe);
            Checks.switchOver(third, first);
            assertThat(read(cluster.awaitPrimaryOtherThan(third)).ok()).isTrue();
        }
    }

    /** The drop of its slot has attached the assistant to the shared statistics, which each new session needs. */
    private static void letsSessionsInAfterItsAssistantHasForked(Node former) {
        var killed = new ArrayList<Long>();
        Await.condition("the assistant has forked a dozen times", LIMIT, () -> {
            var family = former.processesTitled("pg_replica assistant");
            var children = former.processes().stream()
                    .filter(entry -> family.contains(entry.parent()) && family.contains(entry.pid()))
                    .map(ProcessTable.Entry::pid).filter(pid -> !killed.contains(pid)).toList();
            for (long pid : children) ProcessHandle.of(pid).ifPresent(ProcessHandle::destroyForcibly);
            killed.addAll(children);
            return killed.size() >= 14;
        }, former::describe);
        former.sql("select 1");
    }

    private static void plannedChangesAreRefused(Cluster cluster, Node primary, Node standby) {
        var starts = "select pg_postmaster_start_time()";
        var before = cluster.nodes().stream().map(node -> node.sql(starts).single()).toList();
        for (var call : List.of("switchover('" + standby + "')", "restart(all_servers => true)"))
            assertThatThrownBy(() -> standby.sql("select pg_replica." + call))
                    .hasMessageContainingAll("nothing copies cdc.", "pause()", "failover()");
        assertThat(cluster.nodes().stream().map(node -> node.sql(starts).single())).isEqualTo(before);
        assertThat(primary.sql("select value from pg_replica.check() where setting = 'logical slots'").single())
                .isEqualTo("cdc");
    }

    @Test
    @Guards({P3, P11})
    void onlyAFailoverSlotCostsSomethingAndCountsAsLeftBehindUntilItIsCopied() {
        var builder = Cluster.of(3).set("wal_level", "logical").set("hot_standby_feedback", "off")
                .set("wal_receiver_status_interval", "1s");
        assumeTrue(builder.majorVersion() >= 17, "slots survive a failover since 17");
        try (var cluster = builder.start()) {
            var first = cluster.awaitWhole().awaitPrimary();
            var lacking = cluster.others(first).getFirst();
            var having = cluster.others(first).getLast();
            var held = "select count(xmin), count(catalog_xmin) from pg_replication_slots where plugin is null";
            var workers = "select from pg_stat_activity where application_name like '%slotsync worker'";
            Await.condition("the slot sync worker waits", LIMIT, () -> !having.sql("select from pg_stat_activity"
                    + " where backend_type = 'slotsync worker' and wait_event = 'Extension'").values().isEmpty(),
                    having::describe);
            assertThat(first.sql(workers).values()).isEmpty();
            assertThat(first.sql(held).values()).containsExactly(List.of("0", "0"));
            assertThat(having.sql("show hot_standby_feedback").single()).isEqualTo("off");

            lacking.sql("alter system set sync_replication_slots = off");
            lacking.restart();
            cluster.awaitWhole();
            first.sql(CREATE_COPIED);
            Await.condition("one standby has a copy, and the primary keeps the catalogs for it", LIMIT, () -> {
                first.sql("select pg_replication_slot_advance('cdc', pg_log_standby_snapshot())");
                return first.sql(held).values().equals(List.of(List.of("0", "1"))) && !having
                        .sql("select from pg_replication_slots where synced and not temporary").values().isEmpty();
            }, cluster::describe);
            assertThatThrownBy(() -> first.sql("select pg_replica.switchover('" + lacking + "')"))
                    .hasMessageContaining(lacking + " lacks 1 of the primary's 1 failover slots (cdc)");

            first.sql("create table orders as select 1 as id");
            Checks.switchOver(first, having);
            assertThat(read(cluster.awaitPrimaryOtherThan(first)).output()).contains("INSERT: id[integer]:1");
            cluster.awaitWhole();
            having.sql("select pg_replica.switchover('" + lacking + "', allow_loss => true)");
            assertReaderFails(cluster.awaitPrimaryOtherThan(having));
            cluster.awaitWhole().others(lacking).forEach(LeftBehindTest::awaitNameIsTaken);
            Checks.switchOver(lacking, having);
            assertReaderFails(cluster.awaitPrimaryOtherThan(lacking));

            having.sql("select pg_drop_replication_slot('cdc')");
            having.sql(CREATE_COPIED);
            awaitCopy(having, first);
        }
    }

    /** PostgreSQL would leave out all that the new primary writes up to the reader's position. */
    @Test
    @Guards({P3, P11})
    void aReaderThatGotWalWhichWasGivenUpFails() {
        var builder = Cluster.of(3).layout(Layout.WITNESS).set("wal_level", "logical");
        assumeTrue(builder.majorVersion() >= 17, "slots survive a failover since 17");
        try (var cluster = builder.start()) {
            var first = cluster.awaitWhole().awaitPrimary();
            var second = cluster.others(first).getFirst();
            first.sql("create table orders (id int)");
            first.sql(CREATE_COPIED);
            awaitCopy(first, second);

            // The control: a reader resumes at the fork and confirms nothing, and then resumes after the fork.
            first.sql("select pg_replica.switchover('" + second + "')");
            cluster.awaitPrimaryOtherThan(first);
            var fork = cluster.awaitWhole().awaitPrimary().sql("select max(fork_lsn) from pg_replica.history()");
            var server = second.superuser("postgres");
            Exec.attempt(second.command("psql", "-X", "-h", server.host(), "-p", Integer.toString(server.port()), "-U",
                    server.user(), "-d", "dbname=postgres replication=database", "-c",
                    "START_REPLICATION SLOT cdc LOGICAL " + fork.single()));
            Await.condition("that reader is gone", LIMIT, () -> second
                    .sql("select from pg_replication_slots where slot_name = 'cdc' and active").values().isEmpty(),
                    second::describe);
            second.sql("insert into orders values (1)");
            var position = flushed(second);
            second.sql("insert into orders values (2)");
            assertThat(stream(second, "--startpos=" + position).output()).contains("INSERT: id[integer]:2");

            awaitCopy(second, first);
            first.stop();
            second.sql("insert into orders select generate_series(1, 1000)");
            position = flushed(second);
            assertThat(read(second).output()).contains("INSERT: id[integer]:1000");
            second.kill();
            first.start().awaitAccepting(LIMIT);
            var why = "select from pg_replica.check() where setting = 'primary' and problem ~ 'rule (90|95): '";
            Await.condition("the commits are missed", LIMIT, () -> !first.sql(why).values().isEmpty(),
                    cluster::describe);
            first.sql("select pg_replica.failover(allow_loss => true)");
            cluster.awaitPrimaryOtherThan(second).sql("insert into orders values (-1)");
            first.sql("insert into orders select generate_series(2001, 4000)");
            var output = stream(first, "--startpos=" + position).output();
            assertThat(output.lines().limit(5)).anyMatch(line -> line.contains("\"cdc\" was left behind"));
            assertReaderFails(first);
        }
    }

    @Test
    @Guards(P11)
    void aReaderMayBeginPastAForkThatLostNothing() {
        var builder = Cluster.of(3).set("wal_level", "logical");
        assumeTrue(builder.majorVersion() >= 17, "slots survive a failover since 17");
        try (var cluster = builder.start()) {
            var first = cluster.awaitWhole().awaitPrimary();
            first.sql("create table orders (id int)");
            first.sql(CREATE_COPIED);
            cluster.others(first).forEach(standby -> awaitCopy(first, standby));
            first.kill();
            assertReaderMayBeginNow(cluster.awaitPrimaryOtherThan(first));
        }
    }

    /** As Debezium does after a snapshot. */
    private static void assertReaderMayBeginNow(Node primary) {
        primary.sql("insert into orders select generate_series(100, 110)");
        var position = flushed(primary);
        primary.sql("insert into orders values (7)");
        assertThat(stream(primary, "--startpos=" + position).output()).contains("INSERT: id[integer]:7");
    }

    @Test
    @Guards({P3, P11})
    @Tag("long")
    void aFailoverFromTheFormerReleaseKeepsTheNameTaken() throws IOException {
        var former = FormerReleaseTest.buildNamedBy("PGREPLICA_FORMER");
        try (var cluster = Cluster.of(3).set("wal_level", "logical").untraced().build(former).start()) {
            var first = cluster.awaitWhole().awaitPrimary();
            first.sql("create extension if not exists pg_replica");
            first.sql(CREATE);
            cluster.install(ServerCopy.builtFor(first.version()).orElseThrow());
            for (var standby : cluster.others(first)) {
                standby.restart();
                cluster.awaitWhole();
            }
            first.kill();
            var second = cluster.awaitPrimaryOtherThan(first);
            assertReaderFails(second);
            first.start();
            cluster.awaitWhole().others(second).forEach(LeftBehindTest::awaitNameIsTaken);
        }
    }

    private static void awaitCopy(Node primary, Node standby) {
        Await.condition(standby + " has a copy", LIMIT, () -> {
            primary.sql("select pg_replication_slot_advance('cdc', pg_log_standby_snapshot())");
            return !standby.sql("select from pg_replication_slots where synced and not temporary").values().isEmpty()
                    && primary.sql("select from pg_replica.check() where setting = 'failover slots' and problem ~ '"
                            + standby + "'").values().isEmpty();
        }, standby::describe);
    }

    /** Since 16 a reader that comes to a standby, such as its former primary, could make a new slot there. */
    private static void awaitNameIsTaken(Node standby) {
        Await.condition(standby + " keeps the name taken", LIMIT, () -> standby
                .sql("select slot_type from pg_replication_slots where slot_name = 'cdc'").column(0)
                .equals(List.of("physical")), standby::describe);
        assertThat(standby.sql("select setting from pg_replica.check() where not ok and value ~ 'cdc'").values())
                .isEmpty();
    }

    private static void assertReaderFails(Node primary) {
        assertThat(read(primary).output()).as(primary::describe)
                .containsAnyOf("cannot use physical replication slot", "cannot read from logical replication slot");
        assertThatThrownBy(() -> primary.sql(CREATE)).hasMessageContaining("already exists");
        assertThat(leftBehind(primary)).containsExactly("cdc");
    }

    private static List<String> leftBehind(Node primary) {
        return primary.sql("select value from pg_replica.check() where setting = 'slots left behind' and not ok")
                .column(0);
    }

    /** A reader that makes its slot if there is none, as Debezium does, and reads up to now. */
    private static Exec.Result read(Node primary) {
        return stream(primary, "--create-slot", "--if-not-exists");
    }

    private static Exec.Result stream(Node primary, String... options) {
        var server = primary.superuser("postgres");
        var arguments = new ArrayList<>(List.of("--slot=cdc", "--start", "--no-loop", "--file=-", "--dbname=postgres",
                "-h", server.host(), "-p", Integer.toString(server.port()), "-U", server.user(),
                "--endpos=" + flushed(primary)));
        arguments.addAll(List.of(options));
        return Exec.attempt(primary.command("pg_recvlogical", arguments.toArray(String[]::new)));
    }

    private static String flushed(Node primary) {
        return primary.sql("select pg_current_wal_flush_lsn()").single();
    }
}
