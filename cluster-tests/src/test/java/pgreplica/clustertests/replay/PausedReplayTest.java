package pgreplica.clustertests.replay;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.clustertests.support.SentStatement;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;

/** A standby whose replay is paused begins no stream. The pause ends only if commits need that. */
@Tag("cluster")
@Tag("long")
class PausedReplayTest {
    private static final String STATE = "select pg_get_wal_replay_pause_state()";

    @Test
    @Guards(P11)
    void thePauseEndsWhenANewPrimaryNeedsTheStandby() {
        try (var cluster = Quorums.of(3).start()) {
            var paused = failOverDuringPause(cluster);
            assertThat(paused.sql(STATE).single()).isEqualTo("not paused");
            assertThat(paused.log()).contains("resumes the paused replay");
        }
    }

    @Test
    @Guards(P11)
    void thePauseStaysWhereCommitsCanDoWithoutTheStandby() {
        try (var cluster = Cluster.of(3).syncMode("quorum_available").start()) {
            assertThat(failOverDuringPause(cluster).sql(STATE).single()).isEqualTo("paused");
        }
    }

    @Test
    @Guards(P11)
    void aFailoverSucceedsWhenAllStandbysArePaused() {
        try (var cluster = Quorums.of(3).start()) {
            pause(cluster.others(cluster.awaitWhole().awaitPrimary()).getFirst());
            assertThat(failOverDuringPause(cluster).sql(STATE).single()).isEqualTo("not paused");
        }
    }

    @Test
    @Guards(P11)
    void checkTellsAWaitForReplayFromOneForWal() throws Exception {
        try (var cluster = Quorums.of(3).start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var standbys = cluster.others(primary);
            standbys.forEach(PausedReplayTest::pause);
            standbys.forEach(Quorums::stopReceiving);
            var commit = SentStatement.send(primary, "set synchronous_commit = remote_apply; create table orders ()");
            awaitProblem(primary, "why the standbys do not stream");
            standbys.forEach(Quorums::thaw);
            assertThat(awaitProblem(primary, "to replay it")).contains("remote_apply").doesNotContain("do not stream");
            standbys.forEach(standby -> standby.sql("select pg_wal_replay_resume()"));
            assertThat(commit.await()).isEqualTo(SentStatement.Outcome.ACKNOWLEDGED);
        }
    }

    private static String awaitProblem(Node primary, String words) {
        return Await.value("check() says: " + words, LIMIT, () -> primary
                .sql("select problem || fix from pg_replica.check() where setting = 'waiting commits' and not ok")
                .column(0).stream().filter(said -> said.contains(words)).findFirst(), primary::describe);
    }

    private static Node failOverDuringPause(Cluster cluster) {
        var primary = cluster.awaitPrimary();
        Await.condition("both standbys are synchronous", LIMIT, () -> primary
                .sql("select count(*) from pg_stat_replication where sync_state = 'quorum'").single().equals("2"),
                cluster::describe);
        var paused = cluster.others(primary).getLast();
        paused.reconfigure(Map.of("pg_replica.priority", "0"));
        paused.sql("select pg_reload_conf()");
        pause(paused);
        primary.sql("create table orders ()");
        primary.kill();
        cluster.awaitPrimaryOtherThan(primary).sql("insert into orders default values");
        return paused;
    }

    private static void pause(Node standby) {
        standby.sql("select pg_wal_replay_pause()");
        Await.condition("it pauses", LIMIT, () -> standby.sql(STATE).single().equals("paused"),
                standby::describe);
    }
}
