package pgreplica.clustertests.quorum;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P19;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

import pgreplica.clustertests.clients.ReadPoolTest;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.clustertests.support.SentStatement;
import pgreplica.clustertests.support.Speed;
import pgreplica.clustertests.upgrade.FormerReleaseTest;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.NodeStatus;
import pgreplica.harness.bench.StandbyBench;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.Ports;
import pgreplica.harness.run.ServerCopy;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;
import pgreplica.harness.wire.Target;

/** A standby shows a commit only when no failover can discard it. */
@Tag("cluster")
@Tag("quorum")
class StandbyReadsTest {
    private static final String COUNT = "select count(*) from orders";
    private static final String INSERT = "insert into orders values (1)";
    private static final String REFUSED = "57P03";
    private static final Duration WATCH = Duration.ofSeconds(1);

    @Test
    @Guards(P19)
    @Tag("essential")
    @Tag("not-five")
    @Tag("not-witness")
    void aCommitThatOneOfTwoStandbysHasIsNotShown() throws Exception {
        try (var cluster = Cluster.of(3).start()) {
            var primary = prepare(cluster, 1);
            var standby = cluster.others(primary).getFirst();
            var slow = cluster.others(primary).getLast();
            String health = "127.0.0.1:" + Ports.reserve(1, cluster.blueprint().home()).getFirst();
            standby.sql("alter system set pg_replica.http_listen = '" + health + "'");
            // A primary whose commits wait for long would hand over.
            primary.sql("select pg_replica.pause()");
            waitFor(cluster, primary, 2);
            for (int rows = 1; rows <= 3; rows++) {
                primary.sql("app", "set synchronous_commit = remote_apply; " + INSERT);
                assertThat(read(standby, COUNT)).as("after remote_apply").isEqualTo(String.valueOf(rows));
            }

            try (var report = Session.open(standby.application(), LIMIT)) {
                report.query("begin isolation level repeatable read; " + COUNT, LIMIT);
                var commit = commitWithout(List.of(slow), primary, standby);
                keepsShowing(standby, "3");
                standby.sql("call pg_replica.wait_for('" + standby.sql("select pg_replica.last_commit()").single()
                        + "', '0 s')");
                Await.condition("members() explains the wait", LIMIT,
                        () -> primary.sql("select m::text from pg_replica.members() m").column(0).toString()
                                .contains("a commit that too few standbys have confirmed"),
                        cluster::describe);

                // PostgreSQL begins the next stream only after it has replayed the commit.
                Quorums.endReceiving(standby);
                Await.condition("the commit is replayed", LIMIT, () -> standby.sql("app", COUNT).single().equals("4"),
                        cluster::describe);
                for (var way : List.of(COUNT, "copy orders to stdout", "select lo_get(4711)", "select definer()",
                        "table view_of_orders"))
                    assertThat(read(standby, way)).as(way).isEqualTo(REFUSED);
                assertThat(read(standby, "table view_of_no_table")).as("as pg_replica.overview").isEqualTo("1");
                assertThat(report.query(COUNT, LIMIT).single()).as("an earlier snapshot").isEqualTo("3");

                standby.restart();
                standby.awaitStreaming(LIMIT);
                assertThat(read(standby, COUNT)).as("after a restart").isEqualTo(REFUSED);
                Await.condition("it is ready", LIMIT, () -> ReadPoolTest.says(health, "/health"), cluster::describe);
                Await.condition("it leaves the read pool", LIMIT, () -> !ReadPoolTest.says(health, "/replica"),
                        cluster::describe);
                Quorums.thaw(slow);
                assertThat(commit.await()).isEqualTo(SentStatement.Outcome.ACKNOWLEDGED);
                awaitShown(cluster.nodes(), "4");
                assertThat(ReadPoolTest.says(health, "/replica")).as("it is back in the read pool").isTrue();
            }

            // A standby that holds a commit back stops, and shows it as soon as its own flush is enough.
            commitWithout(List.of(slow), primary, standby);
            standby.restart();
            standby.awaitStreaming(LIMIT);
            waitFor(cluster, primary, 1);
            awaitShown(List.of(standby), "5");
            Quorums.thaw(slow);
        }
    }

    /** TRUNCATE ignores snapshots. A superuser over TCP is an application like any other. */
    @Test
    @Guards(P19)
    @Tag("essential")
    @Tag("not-five")
    @Tag("not-witness")
    void anUnconfirmedTruncateIsNotShownAndHoldsUpNoDump() throws Exception {
        try (var cluster = Cluster.of(3).start()) {
            var primary = prepare(cluster, 1);
            var standby = cluster.others(primary).getFirst();
            var slow = cluster.others(primary).getLast();
            primary.sql("app", "create table kept as select 7; alter table kept owner to app; "
                    + "create role boss login superuser password 'boss'; create role plain login password 'plain'; "
                    + INSERT);
            primary.sql("select pg_replica.pause()");
            waitFor(cluster, primary, 2);
            awaitShown(cluster.nodes(), "1");
            try (var report = Session.open(standby.application(), LIMIT);
                    var dump = Session.open(overTcp(standby, "boss"), LIMIT)) {
                for (var session : List.of(report, dump))
                    session.query("begin isolation level repeatable read; select 1", LIMIT);
                var commit = commitWithout("truncate orders", List.of(slow), primary, standby);
                String position = standby.sql("select pg_last_wal_receive_lsn()").single();
                awaitTrue(standby, "select count(*) > 0 from pg_locks where mode = 'AccessExclusiveLock'");
                var copy = CompletableFuture.supplyAsync(() -> read(standby, "copy orders to stdout"),
                        Thread.ofVirtual()::start);
                awaitTrue(standby, "select count(*) > 0 from pg_locks where not granted");

                Quorums.endReceiving(standby);
                assertThat(copy.join()).as("a COPY that has waited for the lock").isEqualTo(REFUSED);
                assertThatThrownBy(() -> report.query(COUNT, LIMIT)).hasMessageContaining("cannot read here");
                assertThat(dump.query("table kept", LIMIT).single()).isEqualTo("7");
                assertThat(read(overTcp(standby, "boss"), COUNT)).isEqualTo(REFUSED);
                var wait = "call pg_replica.wait_for('" + position + "', '%s'); select 1";
                assertThat(read(standby.superuser("postgres"), wait.formatted("100 ms"))).isEqualTo("57014");
                Await.condition("ordinary roles cannot log in", LIMIT,
                        () -> read(overTcp(standby, "plain"), "select 1").equals(REFUSED), standby::describe);

                Quorums.thaw(slow);
                assertThat(commit.await()).isEqualTo(SentStatement.Outcome.ACKNOWLEDGED);
                assertThat(read(standby.superuser("postgres"), wait.formatted("1 min"))).isEqualTo("1");
                assertThat(read(overTcp(standby, "plain"), "select 1")).isEqualTo("1");
            }
        }
    }

    @Test
    @Guards({P11, P19})
    void fiveNodesFailOverAndALoneSurvivorAnswers() throws Exception {
        try (var cluster = Cluster.of(5).start()) {
            var first = prepare(cluster, 2);
            var rest = cluster.others(first);
            commitWithout(rest.subList(1, 4), first, rest.getFirst());
            keepsShowing(rest.getFirst(), "0");
            String timeline = rest.getFirst().sql("select received_tli from pg_stat_wal_receiver").single();
            first.kill();

            // The next primary does not serve with one standby, so a further failover could still discard the commit.
            var follower = rest.get(1);
            rest.getFirst().awaitRole(NodeStatus.Role.FENCED, LIMIT);
            Quorums.thaw(follower);
            Await.condition(follower + " has the commit, and streams the next timeline", LIMIT,
                    () -> follower.sql("app", COUNT).single().equals("1") && !follower
                            .sql("select from pg_stat_wal_receiver where received_tli > " + timeline).values()
                            .isEmpty(),
                    cluster::describe);
            assertThat(read(follower, COUNT)).isEqualTo(REFUSED);
            rest.forEach(Quorums::thaw);
            var second = cluster.awaitPrimaryOtherThan(first);
            int rows = Integer.parseInt(read(second, COUNT));
            awaitShown(rest, String.valueOf(rows));

            var standbys = rest.stream().filter(node -> !node.name().equals(second.name())).toList();
            var survivor = standbys.getFirst();
            second.sql("app", INSERT);
            awaitShown(rest, String.valueOf(rows + 1));
            commitWithout(standbys.subList(1, 3), second, survivor);
            standbys.subList(1, 3).forEach(Node::kill);
            second.kill();
            Await.condition("the survivor could go on alone", LIMIT, () -> {
                assertThat(read(survivor, COUNT)).isEqualTo(String.valueOf(rows + 1));
                return mayGoOnAlone(survivor);
            }, cluster::describe);
            var target = survivor.superuser("app");
            assertThat(Exec.run(survivor.command("pg_dump", "--host=" + target.host(), "--port=" + target.port(),
                    "--username=" + target.user(), "app"))).contains("COPY public.orders");

            survivor.sql("select pg_replica.force_new_cluster(true)");
            assertThat(read(cluster.awaitPrimary(), COUNT)).isEqualTo(String.valueOf(rows + 2));
        }
    }

    /**
     * A plain standby gets the WAL, and reports that it is written, flushed and replayed. The mark is the fifth packet,
     * and a question for it would be the sixth. Other load on the machine delays marks and so adds packets: beside
     * other tests, the best commit counts.
     */
    @Test
    @Guards(P11)
    @Tag("speed")
    void aCommitThatComesAloneIsShownWithoutAQuestion() {
        int commits = 31;
        try (var cluster = Cluster.of(5).start()) {
            var primary = prepare(cluster, 2);
            var ports = primary.sql("select client_port from pg_stat_replication").column(0);
            var packets = new ArrayList<Long>();
            for (int commit = 0; commit < commits; commit++) {
                long before = StandbyBench.packets(primary, ports);
                primary.sql("app", "select pg_sleep(0.005); " + INSERT);
                awaitTrue(primary, "select bool_and(replay_lsn = pg_current_wal_flush_lsn()) from pg_stat_replication");
                packets.add(StandbyBench.packets(primary, ports) - before);
            }
            assertThat(packets.stream().sorted().toList().get(Speed.isJudged() ? commits / 2 : 0)).as("of " + packets)
                    .isLessThanOrEqualTo(5L * ports.size());
        }
    }

    @Test
    @Guards(P19)
    void standbysAnswerWhileNobodyIsPromoted() throws Exception {
        try (var cluster = Cluster.of(5).start()) {
            var primary = prepare(cluster, 2);
            var standbys = cluster.others(primary);
            primary.sql("select pg_replica.pause()");
            // Three standbys find the commit in their sockets, and no mark follows it.
            commitWithout(standbys.subList(1, 4), primary, standbys.getFirst());
            String end = standbys.getFirst().sql("select pg_last_wal_receive_lsn()").single();
            awaitTrue(primary, "select bool_and(sent_lsn >= '" + end + "' and wait_event = 'WalSenderMain') "
                    + "from pg_stat_replication join pg_stat_activity using (pid)");
            primary.freezeTitled("walsender");
            standbys.forEach(Quorums::thaw);
            for (var standby : standbys) awaitTrue(standby, "select pg_last_wal_receive_lsn() >= '" + end + "'");
            primary.kill();
            for (var standby : standbys) {
                Await.condition(standby + " has replayed the commit for its vote", LIMIT,
                        () -> standby.sql("app", COUNT).single().equals("1"), cluster::describe);
            }
            awaitShown(standbys, "1");
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    @Guards(P11)
    @Tag("long")
    void standbysAnswerInAMixWithTheFormerRelease(boolean primaryIsNew) throws IOException {
        var former = FormerReleaseTest.buildNamedBy("PGREPLICA_FORMER");
        try (var cluster = Quorums.of(3).configInside().set("pg_replica.sync_standbys", "2").untraced().create()) {
            cluster.install(former);
            cluster.startAll();
            var first = prepare(cluster.awaitWhole(), 2);
            cluster.install(ServerCopy.builtFor(first.version()).orElseThrow());
            var upgraded = cluster.others(first).getFirst();
            upgraded.restart();
            cluster.awaitWhole();
            if (primaryIsNew) Checks.switchOver(first, upgraded);
            var primary = cluster.awaitWhole().awaitPrimary();
            assertThat(primary.sql("select count(distinct version) from pg_replica.members()").single()).isEqualTo("2");

            for (int rows = 1; rows <= 3; rows++) {
                primary.sql("app", INSERT);
                awaitShown(cluster.nodes(), String.valueOf(rows));
            }
            for (var standby : cluster.others(primary)) {
                assertThat(standby.sql("select least(last_msg_send_time, latest_end_time) > now() - interval '1 hour'"
                        + " from pg_stat_wal_receiver").single()).as("the times on " + standby).isEqualTo("t");
            }
        }
    }

    /** A member of pg_monitor can always log in, so it is the statement that must be refused. */
    private static Node prepare(Cluster cluster, int k) {
        var primary = cluster.awaitPrimary();
        primary.sql("create extension if not exists pg_replica");
        Quorums.awaitOneMind(cluster, k, cluster.others(primary));
        primary.sql("app", "create table orders (i int); alter table orders owner to app; "
                + "select lo_from_bytea(4711, 'x'); alter large object 4711 owner to app; "
                + "create function definer() returns bigint language sql security definer as '" + COUNT + "'; "
                + "create view view_of_orders as " + COUNT + "; create view view_of_no_table as select 1; "
                + "grant select on view_of_orders, view_of_no_table to app; grant pg_monitor to app");
        awaitShown(cluster.nodes(), "0");
        return primary;
    }

    private static void waitFor(Cluster cluster, Node primary, int k) {
        Quorums.reconfigure(cluster, Map.of("pg_replica.sync_standbys", String.valueOf(k)));
        Quorums.awaitOneMind(cluster, k, cluster.others(primary));
    }

    /** Returns when {@code standby} has flushed a commit that waits for the {@code others}. */
    private static SentStatement commitWithout(List<Node> others, Node primary, Node standby) throws Exception {
        return commitWithout(INSERT, others, primary, standby);
    }

    private static SentStatement commitWithout(String sql, List<Node> others, Node primary, Node standby)
            throws Exception {
        Quorums.stopReceiving(others.toArray(Node[]::new));
        var commit = SentStatement.send(primary, sql).awaitWaiting();
        awaitTrue(standby, "select pg_last_wal_receive_lsn() >= '"
                + primary.sql("select pg_current_wal_flush_lsn()").single() + "'");
        return commit;
    }

    private static void awaitTrue(Node node, String query) {
        Await.condition(node + ": " + query, LIMIT, () -> node.sql(query).single().equals("t"), node::describe);
    }

    private static void keepsShowing(Node standby, String rows) {
        Await.staysTrue(standby + " answers from what is confirmed", WATCH, () -> read(standby, COUNT).equals(rows),
                standby::describe);
    }

    private static void awaitShown(List<Node> nodes, String rows) {
        for (var node : nodes)
            Await.condition(node + " shows " + rows + " rows", LIMIT, () -> read(node, COUNT).equals(rows),
                    node::describe);
    }

    private static boolean mayGoOnAlone(Node node) {
        try {
            return !node.sql("select pg_replica.force_new_cluster()").single().isEmpty();
        } catch (HarnessException refused) {
            return false;
        }
    }

    /** What an ordinary role is told: the value, or the SQLSTATE. */
    private static String read(Node node, String sql) {
        return read(node.application(), sql);
    }

    private static Target overTcp(Node node, String role) {
        return new Target(node.spec().host(), node.spec().port(), "app", role, role);
    }

    private static String read(Target who, String sql) {
        try (var session = Session.open(who, LIMIT)) {
            return session.query(sql, LIMIT).single();
        } catch (SqlFailure refused) {
            return refused.sqlState();
        } catch (IOException failure) {
            return failure.toString();
        }
    }
}
