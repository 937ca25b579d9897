package pgreplica.clustertests.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P16;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.clustertests.support.Guarantee.P4;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Layout;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;

/** After a power failure or a stop, a standby with old data does not take the place of a primary that starts later. */
@Tag("cluster")
@Tag("turn")
class OldDataTest {
    @Test
    @Guards({P4, P11})
    void aStandbyThatWasOffWaitsForThePrimaryUntilAnOperatorAcceptsTheLoss() {
        try (var cluster = Cluster.of(3).syncMode("off").set("pg_replica.last_primary_wait", "0").create()) {
            var primary = cluster.node("n1");
            var standby = cluster.node("n2");
            var witness = cluster.node("n3");
            witness.reconfigure(Map.of("pg_replica.witness", "on"));
            cluster.startAll();
            cluster.awaitPrimary().sql("create extension pg_replica");
            primary.sql("create table orders(i int)");
            Checks.awaitReceived(standby.awaitStreaming(LIMIT), primary);

            losePowerWhileItIsOff(cluster, standby, 1);
            primary.start();
            assertThat(cluster.awaitPrimary().sql("select count(*) from orders").single()).isEqualTo("1");
            Checks.awaitReceived(standby.awaitStreaming(LIMIT), primary);

            losePowerWhileItIsOff(cluster, standby, 2);
            standby.sql("select pg_replica.failover(allow_loss => true)");
            assertThat(cluster.awaitPrimary().sql("select count(*) from orders").single()).isEqualTo("1");
        }
    }

    private static void losePowerWhileItIsOff(Cluster cluster, Node standby, int order) {
        var primary = cluster.awaitPrimary();
        var isLevel = "select received_lsn >= pg_current_wal_flush_lsn() from pg_replica.members() where node = '"
                + standby + "'";
        Await.condition("the primary knows what " + standby + " has", LIMIT,
                () -> "t".equals(primary.sql(isLevel).single()), primary::describe);
        standby.stop();
        long mark = primary.logMark();
        primary.sql("insert into orders values (" + order + ")");
        primary.awaitLog("the next primary must have the WAL up to", mark, LIMIT);
        cluster.killAll();
        cluster.others(primary).forEach(Node::start);
        awaitRule(standby, 95);
        assertThat(whyNoPrimary(standby)).contains("failover(allow_loss => true)", standby + " has less");
        assertThat(cluster.primary()).isEmpty();
    }

    @Test
    @Guards({P4, P11})
    void afterAStartOfAllServersTheLastPrimaryIsWaitedForAsLongAsTheSettingSays() {
        try (var cluster = Cluster.of(3).syncMode("off").start()) {
            var primary = cluster.awaitPrimary();
            var standbys = cluster.others(primary);
            cluster.killAll();
            standbys.forEach(Node::start);
            awaitRule(standbys.getFirst(), 97);
            assertThat(cluster.primary()).isEmpty();

            for (var standby : standbys) {
                standby.awaitAccepting(LIMIT).sql("alter system set pg_replica.last_primary_wait = '1s'");
                standby.sql("select pg_reload_conf()");
            }
            assertThat(
                    cluster.awaitPrimary().sql("select reason from pg_replica.history() order by timeline desc limit 1")
                            .single())
                    .contains("the data loss is not known");
        }
    }

    /** "A node lost its data" of docs/troubleshooting.md. Rule 95 needs standbys that run when the primary stops. */
    @ParameterizedTest
    @CsvSource({"95, state", "97, state", "97, identity", "95, both", "97, both"})
    @Guards(P16)
    void aLastPrimaryWithoutItsStateDirectoryKeepsItsCommitsForAdoption(int rule, String lost) throws IOException {
        try (var cluster = Cluster.of(3).syncMode("off").start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var standbys = cluster.others(primary);
            var rules = lockOutTheStandbys(primary);
            primary.sql("create table orders as select generate_series(1, 100)");
            if (rule == 97) standbys.forEach(Node::kill);
            primary.stop();
            lose(primary, lost);
            Files.writeString(primary.files().hba(), rules);
            if (rule == 97) standbys.forEach(Node::start);
            awaitRule(standbys.getFirst(), rule);

            primary.start();
            awaitRule(primary, rule);
            primary.sql("select pg_replica.adopt('" + AdoptTest.awaitConsent(primary) + "')");
            assertThat(cluster.awaitWhole().awaitPrimary().sql("select count(*) from orders").single())
                    .isEqualTo("100");
        }
    }

    @Test
    @Guards(P16)
    void aLastPrimaryWhoseDataWasCopiedAfterACrashKeepsItsCommitsForAdoption() throws IOException {
        try (var cluster = Cluster.of(3).syncMode("off").start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var rules = lockOutTheStandbys(primary);
            primary.sql("create table orders as select generate_series(1, 100)");
            cluster.killAll();
            Files.writeString(primary.files().hba(), rules);
            replaceDataByACopy(primary);
            cluster.startAll();

            awaitRule(primary, 97);
            primary.sql("select pg_replica.adopt('" + AdoptTest.awaitConsent(primary) + "')");
            assertThat(cluster.awaitWhole().awaitPrimary().sql("select count(*) from orders").single())
                    .isEqualTo("100");
        }
    }

    @Test
    @Guards(P11)
    void aLastPrimaryWhoseDataWasCopiedWithoutItsWalIsNotWaitedFor() throws IOException {
        try (var cluster = Cluster.of(3).syncMode("off").start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            primary.sql("create table orders as select generate_series(1, 100)");
            cluster.others(primary).forEach(standby -> Checks.awaitReceived(standby, primary));
            cluster.killAll();
            replaceDataByACopy(primary);
            Exec.run(List.of("find", primary.files().data() + "/pg_wal", "-name", "0*", "-delete"));
            cluster.startAll();

            assertThat(cluster.awaitPrimaryOtherThan(primary).sql("select count(*) from orders").single())
                    .isEqualTo("100");
        }
    }

    /** The wait is longer than the 30 election timeouts after which rule 50 gives a promotion up. */
    @Test
    @Guards(P4)
    void theLeaderThatHasWaitedForTheLastPrimaryCompletesItsPromotion() {
        try (var cluster = Cluster.of(3).syncMode("off").set("pg_replica.election_timeout", "1s")
                .set("autovacuum", "off")
                .set("pg_replica.last_primary_wait", "35s").start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var ahead = cluster.others(primary).getFirst();
            cluster.others(primary).getLast().kill();
            // Only the node with these Raft entries can win the election.
            primary.sql("select pg_replica.pause()");
            primary.sql("select pg_replica.resume()");
            primary.sql("create table orders as select generate_series(1, 100)");
            Checks.awaitReceived(ahead, primary);
            primary.kill();
            ahead.kill();
            cluster.others(primary).forEach(Node::start);

            awaitRule(ahead, 97);
            Await.condition("the wait ends", Await.scaled(Duration.ofSeconds(70)), () -> cluster.primary().isPresent(),
                    cluster::describe);
            assertThat(cluster.awaitPrimary().sql("select count(*) from orders").single()).isEqualTo("100");
        }
    }

    private static void replaceDataByACopy(Node node) throws IOException {
        var original = Files.move(node.files().data(), node.files().home().resolve("original"));
        Exec.run(List.of("cp", "-a", original.toString(), node.files().data().toString()));
    }

    @Test
    @Guards(P11)
    void aLastPrimaryWithoutStateAndIdentityKeepsItsDataIfTheLossIsAccepted() throws IOException {
        try (var cluster = Cluster.of(3).syncMode("off").start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var rules = lockOutTheStandbys(primary);
            primary.sql("create table orders as select generate_series(1, 100)");
            cluster.others(primary).forEach(Node::kill);
            primary.stop();
            lose(primary, "both");
            Files.writeString(primary.files().hba(), rules);
            cluster.startAll();

            awaitRule(primary, 97);
            cluster.others(primary).getFirst().sql("select pg_replica.failover(allow_loss => true)");
            assertThat(cluster.awaitPrimary()).isNotEqualTo(primary);
            var reason = "select reason from pg_replica.status()";
            Await.condition("the former primary has compared its WAL", LIMIT,
                    () -> primary.sql(reason).toString().contains("is not known to have all of it"),
                    () -> primary.sql(reason).toString());
            assertThat(primary.sql("select count(*) from orders").single()).isEqualTo("100");
        }
    }

    /** With an archive, PostgreSQL writes the shutdown checkpoint into a new segment. */
    @ParameterizedTest
    @CsvSource({"state, off", "identity, off", "both, on"})
    @Guards(P11)
    void aLastPrimaryWhoseFurtherWalHasNoCommitIsNotWaitedFor(String lost, String archive) throws IOException {
        try (var cluster = Cluster.of(3).syncMode("off").set("archive_mode", archive).set("archive_command", "true")
                .set("autovacuum", "off").start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var standbys = cluster.others(primary);
            primary.sql("create table orders as select generate_series(1, 100)");
            standbys.forEach(standby -> Checks.awaitReceived(standby, primary));
            standbys.forEach(Node::stop);
            primary.stop();
            lose(primary, lost);
            cluster.startAll();

            assertThat(cluster.awaitPrimary().sql("select count(*) from orders").single()).isEqualTo("100");
        }
    }

    /** By default no time limit ends this wait. */
    @Test
    @Guards(P3)
    void aPrimaryThatCommittedAloneAndLostItsStateDirectoryIsNotCloned() {
        try (var cluster = Cluster.of(3).layout(Layout.WITNESS).set("pg_replica.last_primary_wait", "0").start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            standby.kill();
            primary.sql("create table orders as select generate_series(1, 100)");
            primary.kill();
            primary.wipeState();
            standby.start();
            primary.start();

            awaitRule(standby, 90);
            primary.sql("select pg_replica.adopt('" + AdoptTest.awaitConsent(primary) + "')");
            assertThat(cluster.awaitPrimary().sql("select count(*) from orders").single()).isEqualTo("100");
        }
    }

    private static void lose(Node node, String lost) throws IOException {
        if (!lost.equals("identity")) node.wipeState();
        if (!lost.equals("state")) Files.delete(node.files().data().resolve("pg_replica.identity"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"off", "quorum"})
    @Guards(P16)
    void aPrimaryThatIsStoppedWhileItsStandbysAreLockedOutIsWaitedFor(String mode) throws IOException {
        try (var cluster = Cluster.of(3).syncMode(mode).set("pg_replica.allow_weaker_commit", "on").start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var rules = lockOutTheStandbys(primary);
            primary.sql("set synchronous_commit = local; create table orders as select generate_series(1, 100)");
            primary.stop();

            awaitRule(cluster.others(primary).getFirst(), 95);
            Files.writeString(primary.files().hba(), rules);
            primary.start();
            assertThat(cluster.awaitWhole().awaitPrimary().sql("select count(*) from orders").single())
                    .isEqualTo("100");
        }
    }

    /** Returns the former text of pg_hba.conf. */
    static String lockOutTheStandbys(Node primary) throws IOException {
        var rules = Files.readString(primary.files().hba());
        Files.writeString(primary.files().hba(), "host replication all all reject\n" + rules);
        primary.sql("select pg_reload_conf()");
        Await.condition("no standby streams", LIMIT, () -> "0".equals(primary
                .sql("select count(pg_terminate_backend(pid)) from pg_stat_replication").single()),
                primary::describe);
        return rules;
    }

    static void awaitRule(Node node, int rule) {
        node.awaitAccepting(LIMIT);
        Await.condition("check() on " + node + " names rule " + rule, LIMIT,
                () -> whyNoPrimary(node).contains("rule " + rule + ": "), () -> whyNoPrimary(node));
    }

    private static String whyNoPrimary(Node node) {
        return node.sql("select coalesce(problem, '') from pg_replica.check() where setting = 'primary'").single();
    }
}
