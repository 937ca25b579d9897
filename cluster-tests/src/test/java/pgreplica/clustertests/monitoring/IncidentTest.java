package pgreplica.clustertests.monitoring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.harness.Await.LIMIT;

import java.util.function.Consumer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.ProcessTable;
import pgreplica.harness.wire.Session;

/** Afterwards history() and the server log tell why the primary has changed, and who has called what. */
@Tag("cluster")
@Tag("turn")
class IncidentTest {
    @ParameterizedTest
    @CsvSource({"auto, no data loss, no data loss(: .* were not acknowledged)?",
            "off, no data loss detected, (the data loss is not known|data loss: at least).*"})
    @Guards(P11)
    void eachChangeOfThePrimaryHasItsCause(String mode, String planned, String sudden) {
        try (var cluster = Cluster.of(3).syncMode(mode).set("pg_replica.election_timeout", "2s").start()) {
            change(cluster, node -> node.sql("select pg_replica.failover()"), "switchover", planned);
            change(cluster, node -> node.sql("postgres", "select pg_replica.restart(false, true)", LIMIT), "restart",
                    planned);
            change(cluster, Node::stop, "stop", planned).start();
            change(cluster, Node::kill, "crash", sudden).start();
            change(cluster, Node::freeze, "silent host", sudden).thaw();
        }
    }

    @Test
    @Guards(P11)
    void aPrimaryThatComesBackTellsARestartFromACrash() {
        try (var cluster = Cluster.of(3).set("pg_replica.election_timeout", "2s").start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            primary.sql("select pg_replica.pause()");
            primary.restart();
            cluster.awaitWhole();
            long mark = primary.logMark();
            ProcessTable.signal("KILL", primary.processesTitled("checkpointer"));
            primary.awaitLog("is the new primary", mark, LIMIT);
            assertThat(cluster.awaitPrimary().sql("select cause from pg_replica.history()").column(0))
                    .containsExactly("founding", "stop", "crash");
        }
    }

    /** Only one session has the setting. The weaker commit that set() makes for itself does not count. */
    @Test
    @Guards(P3)
    void weakerCommitsMayHaveBeenLost() {
        try (var cluster = Cluster.of(3).start()) {
            var first = cluster.awaitWhole().awaitPrimary();
            first.sql("create extension if not exists pg_replica");
            first.sql("call pg_replica.set('pg_replica.sync_mode', 'quorum')");
            assertThat(first.sql("select weaker_commits > 0 from pg_replica.status()").single()).isEqualTo("t");
            awaitLastCommitKnown(cluster, first);
            change(cluster, Node::kill, "crash", "no data loss.*").start();

            var second = cluster.awaitWhole().awaitPrimary();
            second.sql("set pg_replica.allow_weaker_commit = on; set synchronous_commit = off; create table weak ()");
            awaitLastCommitKnown(cluster, second);
            change(cluster, Node::kill, "crash", "the data loss is not known: " + second + " allowed weaker commits");
        }
    }

    /** The word of the last commit travels with the primary's position. */
    private static void awaitLastCommitKnown(Cluster cluster, Node primary) {
        for (int round = 0; round < 2; round++) {
            primary.sql("select pg_logical_emit_message(true, '', '')");
            String known = "select replayed_lsn >= '" + primary.sql("select pg_current_wal_lsn()").single()
                    + "' from pg_replica.members() where node = '" + primary + "'";
            for (var standby : cluster.others(primary))
                Await.condition(standby + " has heard of the commit", LIMIT,
                        () -> standby.sql(known).single().equals("t"), cluster::describe);
        }
    }

    /** Returns the former primary. */
    private static Node change(Cluster cluster, Consumer<Node> event, String cause, String loss) {
        var former = cluster.awaitWhole().awaitPrimary();
        event.accept(former);
        var next = cluster.awaitPrimaryOtherThan(former);
        assertThat(next.sql("select cause from pg_replica.history() order by timeline desc limit 1").single())
                .isEqualTo(cause);
        var summary = ".*" + next + " is the new primary, after about \\d+ ms without one: replaces " + former
                + ".*, cause: " + cause + ", WAL ends here at \\S+, " + loss;
        Await.condition("one line tells it all", LIMIT,
                () -> next.log().lines().filter(line -> line.matches(summary)).count() == 1, next::log);
        assertThat(next.log()).doesNotContainPattern("] rule (10|25|30|60|140):");
        return former;
    }

    @Test
    @Guards({P11, P12})
    void callsAreLoggedWithRoleAndAddressAndWithoutSecrets() throws Exception {
        try (var cluster = Cluster.of(1).start()) {
            cluster.prepareLedger();
            var node = cluster.awaitPrimary();
            node.sql("app", "create extension if not exists pg_replica; create role operator role app;"
                    + " grant execute on all functions in schema pg_replica to operator");
            long mark = node.logMark();
            try (var session = Session.open(node.application(), LIMIT)) {
                session.query("select pg_replica.pause() -- hush", LIMIT);
                session.query("select pg_replica.switchover('n1', dry_run => true), pg_replica.restart(true)", LIMIT);
                session.query("set role operator; select pg_replica.switchover('n1', true)", LIMIT);
            }
            node.sql("call pg_replica.set('application_name', 'hush')");
            assertThat(node.logSince(mark).lines().filter(line -> line.contains("hush")))
                    .allMatch(line -> line.contains("parameter \"application_name\" changed"));
            assertThatThrownBy(() -> node.sql("select pg_replica.join('', 'hush')")).isNotNull();
            assertThat(node.logSince(mark).lines().filter(line -> line.contains(") called by "))
                    .map(line -> line.replaceFirst(".*pg_replica: ", ""))).containsExactly(
                            "pause() called by role \"app\" from 127.0.0.1",
                            "switchover(n1, allow_loss) called by role \"operator\" (logged in as \"app\")"
                                    + " from 127.0.0.1",
                            "set(application_name) called by role \"postgres\" from [local]",
                            "join() called by role \"postgres\" from [local]");
        }
    }
}
