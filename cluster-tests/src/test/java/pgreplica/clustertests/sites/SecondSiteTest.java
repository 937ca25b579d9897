package pgreplica.clustertests.sites;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.sites.Sites.PAGE;
import static pgreplica.clustertests.sites.Sites.awaitFollowing;
import static pgreplica.clustertests.sites.Sites.awaitRows;
import static pgreplica.clustertests.sites.Sites.count;
import static pgreplica.clustertests.sites.Sites.each;
import static pgreplica.clustertests.sites.Sites.follow;
import static pgreplica.clustertests.sites.Sites.found;
import static pgreplica.clustertests.sites.Sites.insert;
import static pgreplica.clustertests.sites.Sites.name;
import static pgreplica.clustertests.sites.Sites.rows;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P2;
import static pgreplica.clustertests.support.Guarantee.P4;
import static pgreplica.clustertests.support.Guarantee.P7;
import static pgreplica.clustertests.support.Guarantee.P8;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.clients.Tokens;
import pgreplica.clustertests.differential.Comparison;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.clustertests.support.Speed;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.Node;
import pgreplica.harness.chaos.Snapshots;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.Ports;

/** A cluster follows another one, takes its place, and gives it back, by the commands of docs/second-site.md. */
@Tag("cluster")
class SecondSiteTest {
    /** A node's primary_slot_name is that of its own cluster, where the other site has a slot of another name. */
    @Test
    @Guards(P11)
    @Tag("essential")
    void theSecondSiteStreamsWithLogicalWal() throws IOException {
        var site = Cluster.of(1).set("wal_level", "logical");
        try (var first = site.start(); var second = found(Cluster.of(1).set("wal_level", "logical"))) {
            name(second, "host=a1,a2,a3", first);
            follow("Start the standby cluster", 0, second);
            awaitFollowing(second, first);
            insert(first, 1);
            awaitRows(second, 1);
        }
    }

    /** The standby of the first site is the control: it logs in three times meanwhile. */
    @Test
    @Tag("turn")
    void theSecondSiteIsNotKeptWarm() throws IOException {
        try (var first = Cluster.of(2).set("log_connections", "on").start();
                var second = found(Cluster.of(2).set("log_connections", "on"))) {
            name(second, "host=a1,a2,a3", first);
            follow("Start the standby cluster", 0, second);
            awaitFollowing(second, first);
            var primary = first.awaitPrimary();
            var marks = second.nodes().stream().collect(Collectors.toMap(node -> node, Node::logMark));
            var login = "application_name=pg_replica_warm";
            long mark = primary.logMark();
            Await.condition("three logins", LIMIT, () -> primary.logSince(mark).split(login).length > 3,
                    primary::describe);
            marks.forEach((node, since) -> assertThat(node.logSince(since)).doesNotContain(login));
            assertThat(count(second.nodes(), "select count(warm_percent) from pg_replica.members()")).isZero();
        }
    }

    /** PostgreSQL lets nobody drop a synchronized slot on a standby, and its catalog_xmin reaches the other site. */
    @Test
    @Guards(P11)
    @Tag("long")
    void logicalSlotsThatStayAtTheFormerSiteCanBeDropped() throws IOException {
        assumeTrue(Comparison.VERSION >= 17, "earlier versions do not synchronize slots");
        Function<Integer, ClusterBuilder> site = nodes -> Cluster.of(nodes).set("wal_level", "logical")
                .set("hot_standby_feedback", "on").set("sync_replication_slots", "on");
        try (var first = site.apply(2).start(); var second = found(site.apply(1))) {
            var primary = first.awaitPrimary();
            name(second, "host=a1,a2,a3", first);
            name(first, "host=b1,b2,b3", second);
            follow("Start the standby cluster", 0, second);
            awaitFollowing(second, first);
            copyLogicalSlot(first);
            primary.sql("select pg_replica.follow_cluster()");
            follow("Planned switchover between sites", 1, second);
            awaitFollowing(first, second);
            assertThatThrownBy(() -> second.awaitPrimary()
                    .sql("select pg_create_logical_replication_slot('cdc', 'pgoutput')"))
                    .as("its reader must not go on there").hasMessageContaining("already exists");
            second.awaitPrimary().sql("select pg_drop_replication_slot('cdc')");
            Await.condition("the former primary has dropped its slot, and the copy does not count as one", LIMIT,
                    () -> count(List.of(primary), "select count(*) from pg_replication_slots where failover") == 0
                            && count(first.nodes(),
                                    "select count(*) from pg_replication_slots where failover and not synced") == 1,
                    first::describe);
            var marks = first.nodes().stream().collect(Collectors.toMap(node -> node, Node::logMark));
            for (var node : first.others(primary)) {
                assertThat(node.sql("select value from pg_replica.check() where not ok").column(0)).contains("cdc");
                node.sql("select pg_drop_replication_slot('cdc')");
            }
            Await.condition("the slot sync workers wait", LIMIT, () -> count(first.nodes(),
                    "select count(*) from pg_stat_activity where backend_type = 'slotsync worker'"
                            + " and wait_event = 'Extension'") == 2,
                    first::describe);
            marks.forEach((node, mark) -> assertThat(node.logSince(mark)).doesNotContain("follows no primary"));

            follow("Planned switchover between sites", 0, second);
            follow("Planned switchover between sites", 1, first);
            copyLogicalSlot(first);
        }
    }

    private static void copyLogicalSlot(Cluster site) {
        var primary = site.awaitWhole().awaitPrimary();
        primary.sql("select pg_create_logical_replication_slot('cdc', 'pgoutput', failover => true)");
        Await.condition("the standby has the slot", LIMIT, () -> {
            primary.sql("select pg_replication_slot_advance('cdc', pg_log_standby_snapshot())");
            return count(site.nodes(), "select count(*) from pg_replication_slots where synced and not temporary") == 1;
        }, site::describe);
    }

    /** The lost host is the first in the client's list, and in pg_replica.other_cluster. */
    @Test
    @Guards(P11)
    @Tag("long")
    @Tag("speed")
    void thePrintedStringsGetPastALostHostAndALostSite() throws IOException {
        assumeTrue(Account.isRoot(), "network namespaces need root");
        try (var first = Cluster.of(3).namespaces().start(); var second = found(1)) {
            var lost = first.awaitWhole().awaitPrimary();
            var remote = second.nodes().getFirst();
            assertThat(lost).isEqualTo(first.nodes().getFirst());
            lost.sql("app", "set role app;"
                    + " create table orders (server inet default inet_server_addr())");
            name(second, "host=a1,a2,a3", first);
            follow("Start the standby cluster", 0, second);
            awaitFollowing(second, first);
            var client = startClient(first, second);
            try {
                awaitOrder(remote, lost);
                long begun = first.isolateCompletely(lost);
                var next = first.awaitPrimaryOtherThan(lost);
                awaitOrder(next, next);
                assertThat(Duration.ofNanos(System.nanoTime() - begun)).isLessThan(Speed.limit(Duration.ofSeconds(10)));
                awaitOrder(remote, next);

                first.others(lost).forEach(first::isolateCompletely);
                remote.sql("postgres", "select pg_replica.promote_cluster(allow_loss => true)", LIMIT);
                awaitOrder(remote, remote);
            } finally {
                client.destroy();
            }
        }
    }

    /** The page's psql inserts orders, and is started again after an error. */
    private static Process startClient(Cluster first, Cluster second) throws IOException {
        Function<Node, String> address = node -> node.spec().host() + ":" + node.spec().port();
        var psql = Recipe.blocksIn(PAGE, "Start the standby cluster").getLast().getFirst()
                .replace("a1,a2,a3,b1,b2,b3", each(first, address) + "," + each(second, address));
        var loop = "while sleep 0.05; do echo 'insert into orders default values \\watch 0.05' | " + psql + "; done";
        return Exec.builder(List.of("timeout", "600", "sh", "-c", loop + " >/dev/null 2>&1"),
                Map.of("PGUSER", "app", "PGPASSWORD", first.blueprint().passwords().application())).start();
    }

    private static void awaitOrder(Node reader, Node primary) {
        var query = "select from orders where server = '" + primary.spec().host() + "' limit 1";
        Await.condition("an order was committed on " + primary.spec().host(), LIMIT,
                () -> !reader.sql("app", query).values().isEmpty(), reader::describe);
    }

    /** One server each: the whole story is in the other test. */
    @Test
    @Guards({P2, P4})
    @Tag("turn")
    void theSecondSiteTakesOver() throws IOException {
        try (var first = Cluster.of(1).start(); var second = found(1)) {
            name(second, "host=a1,a2,a3", first);
            name(first, "host=b1,b2,b3", second);
            assertThatThrownBy(() -> second.nodes().getFirst().sql("select pg_replica.follow_cluster()"))
                    .hasMessageContaining("all data of this cluster would be replaced");
            insert(first, 1);
            assertThatThrownBy(() -> follow("Start the standby cluster", 0, first)).as("on the wrong site")
                    .hasMessageContaining("there are tables here");
            var discard = "select pg_replica.discard_and_follow('"
                    + second.awaitPrimary().sql("select cluster_id from pg_replica.status()").single() + "')";
            assertThatThrownBy(() -> first.awaitPrimary().sql(discard)).hasMessageContaining("not the cluster_id");
            follow("Start the standby cluster", 0, second);
            awaitFollowing(second, first);
            insert(first, 2);
            awaitRows(second, 2);
            awaitMetricsWithoutProblem(second);
            findsThePrimary(second, first);
            assertThatThrownBy(() -> second.nodes().getFirst().sql("select pg_replica.promote_cluster()"))
                    .hasMessageContaining("the other cluster has a primary");

            var token = Tokens.committedOn(first.awaitPrimary());
            first.nodes().getFirst().kill();
            follow("When the first site is lost", 0, second);
            insert(second, 3);
            var taker = second.awaitPrimary();
            assertThat(Tokens.ask(taker, token)).as("of the other site").isEqualTo(Tokens.CANNOT_BE_KNOWN);
            assertThat(Tokens.ask(taker, Tokens.committedOn(taker))).isEqualTo("t");
            assertThat(rows(second.awaitPrimary())).isEqualTo(3);

            first.startAll();
            awaitReplaced(first);
            findsThePrimary(first, second);
            second.nodes().getFirst().kill();
            assertThatThrownBy(() -> first.nodes().getFirst().sql("select pg_replica.promote_cluster()"))
                    .hasMessageContaining("the other cluster has taken over");
            follow("When the first site is back", 1, first);
            insert(first, 4);
            assertThat(rows(first.awaitPrimary())).as("without the third").isEqualTo(3);
        }
    }

    /** The first host in pg_replica.other_cluster is a standby, which refuses a rewind. */
    @Test
    @Guards(P11)
    @Tag("turn")
    void aRewindFindsThePrimaryOfTheOtherSite() throws IOException {
        try (var first = Cluster.of(1).start(); var second = found(2)) {
            var former = first.awaitPrimary();
            name(second, "host=a1,a2,a3", first);
            name(first, "host=b1,b2,b3", second);
            follow("Start the standby cluster", 0, second);
            insert(first, 1);
            awaitFollowing(second, first);
            awaitRows(second, 1);
            former.freezeTitled("walsender");
            insert(first, 2);
            former.kill();
            follow("When the first site is lost", 0, second);
            var primary = second.awaitWhole().awaitPrimary();
            first.startAll();
            awaitReplaced(first);
            var hosts = Sites.where(List.of(second.others(primary).getFirst(), primary));
            former.sql("alter system set pg_replica.other_cluster = '" + hosts + "'");
            former.sql("select pg_reload_conf()");
            long mark = former.logMark();
            former.sql("select pg_replica.follow_cluster(allow_loss => true)");
            awaitFollowing(first, second);
            assertThat(former.logSince(mark)).contains("pg_rewind: Done");
            awaitRows(first, 1);
        }
    }

    /**
     * The first site starts from the same snapshot again and again, so each time it begins one timeline at one fork.
     */
    @Test
    @Guards({P7, P8})
    void aTimelineThatWasGivenTwiceIsNotFollowed() throws IOException {
        try (var first = Cluster.of(1).start(); var second = found(1)) {
            var source = first.nodes().getFirst();
            var follower = second.nodes().getFirst();
            name(second, "host=a1,a2,a3", first);
            follow("Start the standby cluster", 0, second);
            awaitFollowing(second, first);
            insert(first, 1);
            source.stop();
            Snapshots.take(source);
            source.start();
            first.awaitPrimary().sql("create table forgotten as select generate_series(1, 1000)");
            insert(first, 2);
            awaitRows(second, 2);
            var timeline = "select max(timeline) from pg_replica.history()";
            var given = source.sql(timeline).single();

            // The second site sees nothing until the first one has more WAL than before.
            follower.freeze();
            source.kill();
            Snapshots.restore(source);
            source.start();
            first.awaitPrimary().sql("create table more as select generate_series(1, 10000)");
            assertThat(source.sql(timeline).single()).isEqualTo(given);
            long mark = follower.logMark();
            follower.thaw();
            awaitRefusal(second);
            assertThat(follower.logSince(mark)).doesNotContain("started streaming");
            assertThat(rows(follower)).isEqualTo(2);

            // This time the first site leaves the timeline before the end of the follower's WAL.
            follower.stop();
            source.kill();
            Snapshots.restore(source);
            source.start();
            first.awaitPrimary();
            source.restart();
            first.awaitPrimary().sql("checkpoint");
            follower.start();
            awaitRefusal(second);
            assertThat(rows(follower)).isEqualTo(2);
        }
    }

    /** Each start is a promotion, and with an archive that renames the former timeline's last segment to .partial. */
    @Test
    @Guards({P7, P11})
    void aFollowerThatMissedTwoPromotionsComesBack() throws IOException {
        try (var first = Cluster.of(1).set("archive_mode", "on").set("archive_command", "true").start();
                var second = found(1)) {
            var source = first.nodes().getFirst();
            var follower = second.nodes().getFirst();
            name(second, "host=a1,a2,a3", first);
            follow("Start the standby cluster", 0, second);
            awaitFollowing(second, first);
            follower.stop();
            for (int row = 1; row <= 2; row++) {
                insert(first, row);
                source.kill();
                source.start();
                first.awaitPrimary();
            }
            insert(first, 3);
            follower.start();
            awaitRows(second, 3);
        }
    }

    /** The second site hears nothing of how far the first one has archived, and its own archive may be another one. */
    @Test
    @Guards(P4)
    @Tag("turn")
    void aTakeoverAsksForANewBaseBackup() throws IOException {
        Function<String, ClusterBuilder> site = command -> Cluster.of(1).set("archive_mode", "on")
                .set("archive_command", command);
        try (var first = site.apply("false").start(); var second = found(site.apply("true"))) {
            var gap = "select count(*) from pg_replica.check() where setting = 'archive gap' and not ok";
            name(second, "host=a1,a2,a3", first);
            follow("Start the standby cluster", 0, second);
            awaitFollowing(second, first);
            insert(first, 1);
            first.awaitPrimary().sql("select pg_switch_wal()");
            insert(first, 2);
            awaitRows(second, 2);
            assertThat(count(second.nodes(), gap)).isZero();
            first.awaitPrimary().kill();
            second.nodes().getFirst().sql("postgres", "select pg_replica.promote_cluster(allow_loss => true)", LIMIT);
            var next = second.awaitPrimary();
            Await.condition("check() asks for a backup", LIMIT, () -> count(second.nodes(), gap) == 1, next::describe);
            next.sql("postgres", "select pg_backup_start('new', true); select pg_backup_stop(false)", LIMIT);
            Await.condition("the backup is seen", LIMIT, () -> count(second.nodes(), gap) == 0, next::describe);
        }
    }

    private static void awaitRefusal(Cluster cluster) {
        Await.condition("members() says why it does not follow", LIMIT, () -> count(cluster.nodes(),
                "select count(*) from pg_replica.members() where reason like '%has another timeline%'") == 1,
                cluster::describe);
    }

    @Test
    @Tag("long")
    @Guards({P2, P4, P11})
    void theSitesChangePlaces() throws IOException {
        try (var first = Cluster.of(3).start(); var second = found(3)) {
            name(second, "host=a1,a2,a3", first);
            name(first, "host=b1,b2,b3", second);
            follow("Start the standby cluster", 0, second);
            awaitFollowing(second, first);
            insert(first, 1);

            var lost = first.awaitPrimary();
            lost.kill();
            first.awaitPrimaryOtherThan(lost);
            insert(first, 2);
            awaitRows(second, 2);

            first.killAll();
            second.nodes().getLast().kill();
            awaitLeaderOtherThan(second.nodes().getLast(), second);
            follow("When the first site is lost", 0, second);
            assertThat(rows(second.awaitPrimary())).isEqualTo(2);
            second.nodes().getLast().start();
            second.awaitWhole();
            var killed = second.awaitPrimary();
            killed.kill();
            second.awaitPrimaryOtherThan(killed);
            killed.start();
            insert(second, 3);
            second.awaitWhole();

            first.startAll();
            awaitReplaced(first);
            assertThat(first.writableNodes()).isEmpty();
            giveUpWhatIsLeft(first);
            awaitFollowing(first, second);
            awaitRows(first, 3);

            insert(second, 4);
            var leaving = second.awaitPrimary();
            long mark = leaving.logMark();
            follow("Planned switchover between sites", 0, second);
            follow("Planned switchover between sites", 1, first);
            assertThat(rows(first.awaitPrimary())).isEqualTo(4);
            awaitFollowing(second, first);
            insert(first, 5);
            awaitRows(second, 5);
            assertThat(leaving.logSince(mark)).contains("received fast shutdown request", "was shut down at")
                    .doesNotContain("immediate shutdown", "rewinding to ");
        }
    }

    /** The page's connection string, with the site that has no primary listed first. */
    private static void findsThePrimary(Cluster without, Cluster with) throws IOException {
        Function<Node, String> socket = node -> node.files().socket().toString().replace("/", "%2F") + ":"
                + node.spec().port();
        Recipe.in(PAGE, "Start the standby cluster").getLast()
                .with("a1,a2,a3,b1,b2,b3", each(without, socket) + "," + each(with, socket))
                .with("psql ", "psql -c 'begin; create table found (); rollback' ")
                .followOn(with, with.nodes().getFirst());
    }

    /** The last moments before the kill may have left some WAL of the server's own. */
    private static void giveUpWhatIsLeft(Cluster cluster) throws IOException {
        try {
            follow("When the first site is back", 0, cluster);
        } catch (AssertionError refused) {
            cluster.nodes().getFirst().sql("select pg_replica.follow_cluster(allow_loss => true)");
        }
    }

    private static void awaitLeaderOtherThan(Node lost, Cluster cluster) {
        var query = "select count(*) from pg_replica.status() where leader <> '" + lost.name() + "'";
        Await.condition("another node leads", Cluster.PRIMARY_LIMIT,
                () -> count(cluster.nodes().subList(0, 1), query) == 1, cluster::describe);
    }

    private static void awaitReplaced(Cluster cluster) {
        Await.condition("they know that they were replaced", LIMIT, () -> count(cluster.nodes(),
                "select count(*) from pg_replica.rules() where current and id = 23") > 0, cluster::describe);
    }

    /** Waits until the metrics show no problem, so that no alert would fire. */
    private static void awaitMetricsWithoutProblem(Cluster cluster) {
        var node = cluster.nodes().getFirst();
        int port = Ports.reserve(1, cluster.blueprint().home()).getFirst();
        node.reconfigure(Map.of("pg_replica.http_listen", "127.0.0.1:" + port));
        node.sql("select pg_reload_conf()");
        Await.condition(node + " says that it follows", Cluster.PRIMARY_LIMIT,
                () -> metrics(port).contains("\npg_replica_following 1\n"), () -> metrics(port));
        assertThat(metrics(port)).contains("\npg_replica_member_problem{member=\"" + node.name() + "\"} 0\n");
    }

    static String metrics(int port) {
        try (var answer = URI.create("http://127.0.0.1:" + port + "/metrics").toURL().openStream()) {
            return new String(answer.readAllBytes(), StandardCharsets.UTF_8);
        } catch (IOException notYet) {
            return "";
        }
    }
}
