package pgreplica.clustertests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.clients.Tokens.CANNOT_BE_KNOWN;
import static pgreplica.clustertests.clients.Tokens.answer;
import static pgreplica.clustertests.clients.Tokens.ask;
import static pgreplica.clustertests.clients.Tokens.committedOn;
import static pgreplica.clustertests.clients.Tokens.open;
import static pgreplica.clustertests.clients.Tokens.question;
import static pgreplica.clustertests.support.Guarantee.P17;
import static pgreplica.harness.Await.LIMIT;

import java.util.ArrayList;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.SharedCluster;
import pgreplica.harness.Cluster;
import pgreplica.harness.chaos.Snapshots;

/** Tokens of which was_committed() can know nothing. */
@Tag("cluster")
class ForeignTokenTest {
    @Test
    @Guards(P17)
    void aDamagedTokenIsRefusedAndEndsNoSession() throws Exception {
        SharedCluster.use(cluster -> {
            try (var writer = open(cluster.awaitPrimary()); var asker = open(cluster.awaitPrimary())) {
                var token = Tokens.begin(writer);
                var damaged = new ArrayList<>(
                        List.of("none", "0/3000148@2", "ä", token + "0", token + " " + token,
                                "f".repeat(100_000), "-1.-1.-1.-1.-1", "ffffffffffffffff.".repeat(5)));
                for (int i = 0; i < token.length(); i++) {
                    damaged.add(token.substring(0, i));
                    damaged.add(token.substring(0, i) + (token.charAt(i) == '1' ? '2' : '1') + token.substring(i + 1));
                }
                for (var text : damaged) assertThat(answer(asker, question(text))).as(text).isEqualTo(CANNOT_BE_KNOWN);
                assertThat(answer(asker, "select pg_replica.was_committed(null)")).isEqualTo(CANNOT_BE_KNOWN);
                writer.query("commit", LIMIT);
                assertThat(answer(asker, question(token))).isEqualTo("t");
            }
        });
    }

    @Test
    @Guards(P17)
    void aPastedTokenGetsItsAnswerOrIsToldItsForm() throws Exception {
        SharedCluster.use(cluster -> {
            var token = committedOn(cluster.awaitPrimary());
            try (var asker = open(cluster.awaitPrimary())) {
                for (var form : List.of(" %s", "%s ", "%s\n", "\t%s\r\n"))
                    assertThat(answer(asker, question(form.formatted(token)))).as(form).isEqualTo("t");
                for (var form : List.of("%s)", "%s):", "\"%s\"", "%s.", "\uFEFF%s", "%S", "%.9s", "")) {
                    assertThatThrownBy(() -> asker.query(question(form.formatted(token)), LIMIT)).as(form)
                            .hasMessageContaining("not in the form of a commit token");
                }
                assertThatThrownBy(() -> asker.query(question("1" + token), LIMIT))
                        .hasMessageContaining("another cluster");
            }
        });
    }

    /** Both clusters come from copies of one data directory, so they use the same timelines and transaction IDs. */
    @Test
    @Guards(P17)
    void aTokenOfAnotherClusterOrOfAForgottenTimelineIsRefused() throws Exception {
        try (var cluster = Cluster.of(1).start(); var other = Cluster.of(1).start()) {
            for (var each : List.of(cluster, other)) each.prepareLedger();
            var node = cluster.awaitPrimary();
            var kept = committedOn(node);
            assertThat(ask(other.awaitPrimary(), kept)).isEqualTo(CANNOT_BE_KNOWN);
            assertThat(ask(node, committedOn(other.awaitPrimary()))).isEqualTo(CANNOT_BE_KNOWN);

            node.stop();
            Snapshots.take(node);
            node.start();
            var forgotten = committedOn(cluster.awaitPrimary());
            var timeline = "select timeline || ' ' || fork_lsn from pg_replica.history() order by at desc limit 1";
            var first = node.sql(timeline).single();
            node.stop();
            Snapshots.restore(node);
            node.start();
            for (int i = 0; i < 5; i++) committedOn(cluster.awaitPrimary());
            assertThat(node.sql(timeline).single()).as("the same number, from the same position").isEqualTo(first);
            assertThat(ask(node, forgotten)).isEqualTo(CANNOT_BE_KNOWN);
            assertThat(ask(node, kept)).isEqualTo("t");
        }
    }

    /** PostgreSQL discards the status of transactions a million at a time. */
    @Test
    @Guards(P17)
    @Tag("turn")
    void aTransactionWhoseStatusIsDiscardedIsNotCalledRolledBack() throws Exception {
        try (var cluster = Cluster.of(1).start()) {
            cluster.prepareLedger();
            var node = cluster.awaitPrimary();
            var old = committedOn(node);
            node.sql("alter database template0 allow_connections true");
            node.sql("postgres", "do $$ begin while pg_current_xact_id() < '1100000' loop commit; end loop; end $$",
                    LIMIT.multipliedBy(2));
            for (var database : node.sql("select datname from pg_database").column(0)) {
                node.sql(database, "vacuum freeze", LIMIT);
            }
            try (var session = open(node)) {
                assertThatThrownBy(() -> session.query(question(old), LIMIT))
                        .hasMessageContaining("discarded its status");
            }
            assertThat(ask(node, old)).isEqualTo(CANNOT_BE_KNOWN);
        }
    }
}
