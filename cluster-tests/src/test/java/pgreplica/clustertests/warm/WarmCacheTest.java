package pgreplica.clustertests.warm;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.HealthPorts;
import pgreplica.harness.Launch;
import pgreplica.harness.Layout;
import pgreplica.harness.Node;
import pgreplica.harness.run.PageCache;
import pgreplica.harness.run.ProcessTable;
import pgreplica.harness.run.Volume;

/** A standby brings the primary's pages into its kernel's cache, and nothing depends on that. */
@Tag("cluster")
class WarmCacheTest {
    private static final int PAGES = 1000;
    private static final long BYTES = PAGES * 8192L;
    /** Pages of the catalogs that a session reads during a load count only in the next round. */
    private static final String WARM = ">= 90";

    @BeforeAll
    static void needsVolumes() {
        assumeTrue(Volume.isAvailable(), "this machine has no FUSE or no loop devices");
    }

    /** A table is four times as large as shared buffers, so most of it is only in the kernel's cache. */
    private static ClusterBuilder nodes() {
        return Cluster.of(3).ownVolumes().set("shared_buffers", "2MB").set("autovacuum", "off")
                .set("allow_in_place_tablespaces", "on");
    }

    /** Returns the path of its file. */
    private static String table(Node primary, String database, String name, String tablespace) {
        primary.sql(database, "create table " + name + " with (fillfactor = 10) tablespace " + tablespace
                + " as select i, repeat('x', 500) from generate_series(1, " + PAGES + ") i");
        primary.sql(database, "vacuum freeze " + name);
        return primary.sql(database, "select pg_relation_filepath('" + name + "')").single();
    }

    private static long cached(Node node, String file) {
        return PageCache.bytesOf(node.files().data().resolve(file));
    }

    private static Path list(Node primary) {
        return primary.files().data().resolve("pg_stat_tmp/pg_replica.pages");
    }

    /** The start replays nothing that would read the tables. */
    private static void reboot(Node standby, Node primary) {
        primary.sql("checkpoint");
        var end = primary.sql("select pg_current_wal_lsn()").single();
        Await.condition("the checkpoint is replayed", LIMIT,
                () -> standby.sql("select pg_last_wal_replay_lsn() >= '" + end + "'").single().equals("t"),
                standby::describe);
        standby.sql("checkpoint");
        standby.stop();
        PageCache.forget(standby.files().data());
        standby.start().awaitStreaming(LIMIT);
    }

    private static void awaitWarmth(Node asked, Node standby, String condition) {
        Await.condition(standby + ": warm_percent " + condition, LIMIT, () -> asked.sql("select count(*) from"
                + " pg_replica.members() where node = '" + standby + "' and warm_percent " + condition).single()
                .equals("1"),
                () -> asked.sql("select node, warm_percent from pg_replica.members()") + standby.describe());
    }

    private static void awaitCached(Node primary, String read, Node standby, String... files) {
        Await.condition(standby + " has the pages", LIMIT, () -> {
            primary.sql("app", read);
            return Arrays.stream(files).allMatch(file -> cached(standby, file) == BYTES);
        }, () -> Arrays.stream(files).map(file -> cached(standby, file)).toList() + standby.describe());
    }

    @Test
    @Tag("essential")
    void aRebootedStandbyLoadsWhatThePrimaryReads() throws IOException {
        try (var cluster = nodes().layout(Layout.named("priority-0")).create()) {
            var page = HealthPorts.give(cluster).getFirst();
            cluster.startAll();
            cluster.awaitWhole().prepareLedger();
            var primary = cluster.awaitWhole().awaitPrimary();
            var never = cluster.voters().getLast();
            var standby = cluster.others(primary).getFirst();
            primary.sql("create tablespace fast location ''");
            var unread = table(primary, "app", "unread", "pg_default");
            var goods = table(primary, "app", "goods", "pg_default");
            var prices = table(primary, "app", "prices", "fast");
            primary.sql("checkpoint");
            PageCache.forget(primary.files().data().resolve(unread));
            reboot(never, primary);
            reboot(standby, primary);

            awaitCached(primary, "select count(*) from goods union all select count(*) from prices", standby, goods,
                    prices);
            awaitWarmth(primary, standby, WARM);
            assertThat(cached(standby, unread)).isLessThan(BYTES / 4);
            assertThat(cached(never, goods)).as("with priority 0").isZero();
            var query = String.join(" ", Recipe.blocksIn("operations.md", "Reboot the hosts").getFirst());
            assertThat(primary.sql(query).values().toString())
                    .matches("\\[\\[" + standby + ", (9.|100)], \\[" + never + ", null]]");
            try (var metrics = URI.create(page.replace("/ui", "/metrics")).toURL().openStream()) {
                assertThat(new String(metrics.readAllBytes(), StandardCharsets.UTF_8))
                        .containsPattern("pg_replica_member_warm_ratio.member=." + standby + ".. (0.9|1\n)");
            }
        }
    }

    @Test
    @Tag("turn")
    void aPodWithoutRoomStaysColdAndIsTheSecondChoice() {
        try (var cluster = nodes().start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var small = cluster.others(primary).getFirst();
            var large = cluster.others(primary).getLast();
            var goods = table(primary, "app", "goods", "pg_default");
            small.launchedBy(Launch.inside(command -> {
                var words = new ArrayList<>(List.of("env", "PGREPLICA_MEMORY_REQUEST=1048576"));
                words.addAll(command);
                return words;
            }));
            reboot(small, primary);
            reboot(large, primary);
            awaitCached(primary, "select count(*) from goods", large, goods);
            awaitWarmth(primary, large, WARM);
            awaitWarmth(primary, small, "< 70");
            assertThat(cached(small, goods)).isZero();
            primary.sql("select pg_replica.failover()");
            assertThat(cluster.awaitPrimaryOtherThan(primary)).isEqualTo(large);
        }
    }

    /** Returns the child, which has the file open and has read a part of it. */
    private static long awaitLoad(Node primary, Node standby, String file) {
        return Await.value(standby + " loads " + file, LIMIT, () -> {
            primary.sql("doomed", "select count(*) from goods");
            return cached(standby, file) == 0 ? Optional.empty()
                    : standby.processesTitled("loads pages").stream().findFirst();
        }, standby::describe);
    }

    @Test
    @Tag("turn")
    void nobodyWaitsForAChildOrNoticesItsDeath() {
        try (var cluster = nodes().start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            var other = cluster.others(primary).getLast();
            primary.sql("create database doomed");
            var goods = table(primary, "doomed", "goods", "pg_default");
            var children = new ArrayList<Long>();
            for (var node : List.of(other, standby)) {
                reboot(node, primary);
                cluster.diskOf(node).orElseThrow().volume().limit(2 << 20, 1000);
                children.add(awaitLoad(primary, node, goods));
                ProcessTable.signal("STOP", List.of(children.getLast()));
                cluster.diskOf(node).orElseThrow().volume().liftLimit();
            }
            long mark = standby.logMark();

            primary.sql("drop database doomed with (force)");
            Debts.awaitListed(standby, Debts.owe(primary, "app", "orders"), 2000);
            assertThat(standby.files().data().resolve(goods)).doesNotExist();
            assertThat(children).allMatch(pid -> ProcessTable.find(pid).isPresent());
            Checks.switchOver(primary, standby);
            cluster.awaitWhole();
            other.stop();
            Await.condition("the children are gone", LIMIT,
                    () -> children.stream().allMatch(pid -> ProcessTable.find(pid).isEmpty()), standby::describe);
            assertThat(standby.logSince(mark)).doesNotContain("terminated by signal");
        }
    }

    /** The largest list names one page of a file, and otherwise files that do not exist. */
    @Test
    @Tag("turn")
    void aListWithNonsenseDoesNoHarm() throws IOException {
        try (var cluster = nodes().start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            var goods = table(primary, "app", "goods", "pg_default");
            awaitWarmth(primary, standby, "is not null");
            Await.condition("the worker is frozen between two rounds", LIMIT, () -> {
                primary.freezeTitled("pg_replica warm");
                var frozen = primary.processesTitled("pg_replica warm");
                if (frozen.size() > 1) ProcessTable.signal("CONT", frozen);
                return frozen.size() == 1;
            }, primary::describe);
            var list = ByteBuffer.allocate(17 << 20).put((byte) 1);
            list.putInt(1663).putInt(Integer.parseInt(goods.split("/")[1]))
                    .putInt(Integer.parseInt(goods.split("/")[2]))
                    .putLong(0).put(new byte[] {20, 7, 0});
            var runs = new byte[1000];
            Arrays.fill(runs, (byte) 7);
            while (list.remaining() > 2000)
                list.putInt(-1).putInt(-1).putInt(-1).putInt(2).putInt(-1).put(runs).put((byte) 0);
            Files.write(list(primary), list.array());
            Files.write(Debts.list(primary), list.array());
            reboot(standby, primary);
            long mark = standby.logMark();
            awaitWarmth(primary, standby, "= 100");
            assertThat(cached(standby, goods)).isEqualTo(8192);
            assertThat(Files.size(Debts.list(standby))).isLessThan(1 << 20);

            Files.write(list(primary), Files.readAllBytes(primary.files().data().resolve("global/pg_control")));
            awaitWarmth(primary, standby, "is null");
            ProcessTable.signal("CONT", primary.processesTitled("pg_replica warm"));
            Checks.switchOver(primary, standby);
            assertThat(standby.logSince(mark)).doesNotContain("terminated by signal");
        }
    }

    @Test
    @Tag("turn")
    void theSettingAndAWitnessLeaveItOut() {
        try (var cluster = nodes().layout(Layout.named("witness")).start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            awaitWarmth(primary, standby, "is not null");
            assertThat(cluster.voters().getLast().processesTitled("pg_replica warm")).isEmpty();
            standby.reconfigure(Map.of("pg_replica.keep_warm", "off"));
            standby.sql("select pg_reload_conf()");
            awaitWarmth(primary, standby, "is null");
            assertThat(Debts.list(standby)).doesNotExist();
        }
    }
}
