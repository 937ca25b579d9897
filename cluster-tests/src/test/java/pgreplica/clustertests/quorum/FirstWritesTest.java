package pgreplica.clustertests.quorum;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Links;
import pgreplica.clustertests.support.Quorums;
import pgreplica.clustertests.support.SentStatement;
import pgreplica.clustertests.support.SentStatement.Outcome;
import pgreplica.clustertests.support.SharedCluster;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;

/** A write waits between the promotion and the opening of the fence. ./dev differential installs the extensions. */
@Tag("cluster")
@Tag("turn")
@Guards(P11)
class FirstWritesTest {
    @Test
    void aClientWaitsForTheFence() throws Exception {
        try (var cluster = Quorums.of(3).set("pg_replica.election_timeout", "5s").create();
                var links = new Links(cluster)) {
            start(cluster, links).sql("app", "create table t (i int); grant all on t to app;"
                    + " create function f() returns void language sql as 'insert into t values (2)'");
            var promoted = promoteWithoutStandby(cluster, links);
            var direct = SentStatement.send(promoted, "create temporary table u ()");
            var inFunction = SentStatement.send(promoted, "select f()");
            awaitWaiting(promoted, "usename = 'app'", 2);

            links.toServer(promoted).silentAfter(Long.MAX_VALUE);
            assertThat(direct.await()).isEqualTo(Outcome.ACKNOWLEDGED);
            assertThat(inFunction.await()).isEqualTo(Outcome.ACKNOWLEDGED);
        }
    }

    @Test
    void pgCronRunsItsJobWithoutAnError() throws Exception {
        try (var cluster = with("pg_cron"); var links = new Links(cluster)) {
            start(cluster, links).sql("create extension pg_cron; create table t (i int);"
                    + " select cron.schedule('@reboot', 'insert into t values (1)')");
            var promoted = promoteWithoutStandby(cluster, links);
            awaitWaiting(promoted, "backend_type = 'pg_cron launcher'", 1);
            assertThat(SentStatement.send(promoted, "create temporary table u ()").await())
                    .as("a client waits less long").isEqualTo(Outcome.REFUSED);

            links.toServer(promoted).silentAfter(Long.MAX_VALUE);
            awaitTrue(promoted, "select count(*) > 0 from t");
            assertThat(promoted.log()).doesNotContainPattern("pg_cron launcher.* exited with exit code 1");
        }
    }

    @Test
    @Tag("long")
    void aWorkerIsRefusedAfterAMinute() throws Exception {
        try (var cluster = with("pg_cron"); var links = new Links(cluster)) {
            var primary = start(cluster, links);
            primary.sql("create extension pg_replica; create extension pg_cron; create table t (i int);"
                    + " select cron.schedule('@reboot', 'insert into t values (1)')");
            var promoted = promoteWithoutStandby(cluster, links);
            long mark = promoted.logMark();
            // A primary that has lacked standbys for 10 s would hand over to the remaining one.
            var standby = cluster.others(primary).stream().filter(node -> node != promoted).findFirst().orElseThrow();
            standby.sql("alter system set pg_replica.priority = 0");
            standby.sql("select pg_reload_conf()");
            awaitTrue(promoted, "select priority = 0 from pg_replica.members() where node = '" + standby + "'");
            Await.staysTrue("the launcher waits", Duration.ofSeconds(50),
                    () -> !promoted.logSince(mark).contains("cannot write"), promoted::describe);
            awaitWaiting(promoted, "backend_type = 'pg_cron launcher'", 1);
            promoted.awaitLog("cannot write", mark, Await.scaled(Duration.ofSeconds(20)));

            links.toServer(promoted).silentAfter(Long.MAX_VALUE);
            awaitTrue(promoted, "select count(*) > 0 from t");
        }
    }

    @Test
    void aWaitingWorkerDoesNotHoldUpAStop() throws Exception {
        try (var cluster = with("pg_cron"); var links = new Links(cluster)) {
            start(cluster, links).sql("create extension pg_cron");
            var promoted = promoteWithoutStandby(cluster, links);
            awaitWaiting(promoted, "backend_type = 'pg_cron launcher'", 1);

            promoted.signalPostmaster("INT");
            Await.condition("the server stops", Await.scaled(Duration.ofSeconds(40)),
                    () -> promoted.postmaster().isEmpty(),
                    promoted::describe);
        }
    }

    /** Without the record of its last run, the built-in job is due. */
    @Test
    void theSchedulerOfTimescaleDbRunsAJobThatIsDue() throws Exception {
        var runs = "_timescaledb_internal.bgw_job_stat";
        try (var cluster = with("timescaledb"); var links = new Links(cluster)) {
            var primary = start(cluster, links);
            primary.sql("postgres", "create extension timescaledb", LIMIT);
            awaitTrue(primary, "select count(*) > 0 and bool_and(last_finish > last_start) from " + runs);
            primary.sql("delete from " + runs);
            var promoted = promoteWithoutStandby(cluster, links);
            awaitWaiting(promoted, "backend_type ~ 'Scheduler' and backend_xid is not null", 1);

            links.toServer(promoted).silentAfter(Long.MAX_VALUE);
            awaitTrue(promoted, "select count(*) > 0 from " + runs);
        }
    }

    private static Cluster with(String extension) throws Exception {
        SharedCluster.use(shared -> assumeTrue(shared.awaitPrimary().sql("select name from pg_available_extensions")
                .column(0).contains(extension), "this server has no " + extension));
        return Quorums.of(3).set("shared_preload_libraries", extension + ",pg_replica")
                .set("max_worker_processes", "16").set("cron.use_background_workers", "on")
                .set("timescaledb.telemetry_level", "off").create();
    }

    private static Node start(Cluster cluster, Links links) {
        links.between();
        cluster.startAll();
        return cluster.awaitWhole().awaitPrimary();
    }

    /** No standby reaches the promoted server, so its fence stays closed. */
    private static Node promoteWithoutStandby(Cluster cluster, Links links) {
        var primary = cluster.awaitPrimary();
        var standbys = cluster.others(primary);
        for (var standby : standbys) {
            Checks.awaitReceived(standby, primary);
            links.toServer(standby).silentAfter(0);
        }
        primary.kill();
        return Await.value("a standby is promoted", LIMIT, () -> standbys.stream()
                .filter(node -> node.sql("select pg_is_in_recovery()").single().equals("f")).findFirst(),
                cluster::describe);
    }

    private static void awaitWaiting(Node node, String who, int processes) {
        awaitTrue(node, "select count(*) = " + processes + " from pg_stat_activity"
                + " where wait_event_type = 'Extension' and xact_start is not null and " + who);
    }

    private static void awaitTrue(Node node, String query) {
        Await.condition(query, LIMIT, () -> node.sql(query).single().equals("t"), node::describe);
    }
}
