package pgreplica.clustertests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.clients.Tokens.ASK_AGAIN;
import static pgreplica.clustertests.clients.Tokens.REPORT;
import static pgreplica.clustertests.clients.Tokens.TAKE;
import static pgreplica.clustertests.clients.Tokens.answer;
import static pgreplica.clustertests.clients.Tokens.ask;
import static pgreplica.clustertests.clients.Tokens.begin;
import static pgreplica.clustertests.clients.Tokens.open;
import static pgreplica.clustertests.clients.Tokens.question;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.clustertests.support.Guarantee.P17;
import static pgreplica.harness.Await.LIMIT;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.clustertests.support.SentStatement;
import pgreplica.clustertests.support.SharedCluster;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.wire.Session;

/** What commit_token(), was_committed() and pg_replica.report_commit_token tell a client. */
@Tag("cluster")
class CommitOutcomeTest {
    private static final String TOKEN = "[0-9a-f.]{20,80}";

    @Test
    @Guards(P17)
    @Tag("essential")
    void aLostTransactionIsNotTakenForTheOneThatGotItsId() throws Exception {
        try (var cluster = Cluster.of(3).syncMode("off").set("autovacuum", "off").start()) {
            var former = cluster.awaitWhole().awaitPrimary();
            var expected = new LinkedHashMap<String, String>();
            expected.put(Tokens.committedOn(former), "t");
            expected.put(Tokens.endedBy("rollback", former), "f");
            String lostId;
            try (var unfinished = open(former); var lost = open(former)) {
                // This transaction's ID is in no WAL record but the token's.
                unfinished.query(REPORT + "; create temporary table scratch (i int)", LIMIT);
                unfinished.query("begin; savepoint s; insert into scratch values (1); rollback to s", LIMIT);
                expected.put(unfinished.commitToken(), "f");
                var position = former.sql("select pg_replica.last_commit()").single();
                for (var standby : cluster.others(former)) standby.sql("call pg_replica.wait_for('" + position + "')");

                former.freezeTitled("walsender");
                expected.put(begin(lost), "f");
                lostId = answer(lost, "select pg_current_xact_id()");
                lost.query("commit", LIMIT);
                unfinished.query("commit", LIMIT);
                former.kill();
            }
            var promoted = cluster.awaitPrimaryOtherThan(former);
            for (int i = 0; i < 5; i++) expected.put(Tokens.committedOn(promoted), "t");
            assertThat(promoted.sql("select pg_xact_status('" + lostId + "')").single()).as("of a stranger")
                    .isEqualTo("committed");
            assertAnswers(promoted, expected);

            former.start();
            cluster.awaitWhole();
            Checks.switchOver(promoted, former);
            assertAnswers(cluster.awaitPrimaryOtherThan(promoted), expected);
        }
    }

    private static void assertAnswers(Node primary, Map<String, String> expected) throws Exception {
        for (var entry : expected.entrySet()) {
            assertThat(ask(primary, entry.getKey())).as(entry.getKey() + " of " + expected).isEqualTo(entry.getValue());
        }
    }

    @Test
    @Guards(P17)
    void noAnswerIsGivenThatCouldStillChange() throws Exception {
        try (var cluster = Quorums.of(3).set("pg_replica.allow_weaker_commit", "on").start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var standbys = cluster.others(primary).toArray(Node[]::new);
            var prepared = Tokens.endedBy("prepare transaction 'in doubt'", primary);
            assertThat(ask(primary, prepared)).isEqualTo(ASK_AGAIN);
            primary.sql("commit prepared 'in doubt'");
            assertThat(ask(primary, prepared)).isEqualTo("t");

            try (var waits = open(primary); var weak = open(primary)) {
                weak.query("set synchronous_commit = off", LIMIT);
                Quorums.stopReceiving(standbys);
                var unflushed = begin(weak);
                weak.query("commit", LIMIT);
                assertThat(answer(weak, question(unflushed))).as("no standby has it").isEqualTo(ASK_AGAIN);

                var waiting = begin(waits);
                var commit = SentStatement.send(primary, waits, "commit").awaitWaiting();
                assertThatThrownBy(() -> weak.query(question(waiting), LIMIT))
                        .hasMessageContaining("Its commit waits for a standby");
                Quorums.thaw(standbys);
                assertThat(commit.await()).isEqualTo(SentStatement.Outcome.ACKNOWLEDGED);
                for (var token : List.of(unflushed, waiting)) assertThat(answer(weak, question(token))).isEqualTo("t");
                assertThat(answer(weak, "show synchronous_commit")).isEqualTo("off");
            }

            var token = Tokens.committedOn(primary);
            for (var standby : standbys) standby.kill();
            Await.condition("the primary is fenced", LIMIT, () -> !primary.isWritable(),
                    cluster::describe);
            assertThat(ask(primary, token)).isEqualTo(ASK_AGAIN);
        }
    }

    @Test
    @Guards({P12, P17})
    @Tag("essential")
    void anOpenTransactionIsEndedOnlyByARoleThatMayEndIt() throws Exception {
        SharedCluster.use(cluster -> {
            var primary = cluster.awaitPrimary();
            try (var own = open(primary); var other = Session.open(primary.superuser("postgres"), LIMIT)) {
                var others = begin(other);
                assertThat(ask(primary, others)).isEqualTo(ASK_AGAIN);
                other.query("commit", LIMIT);
                assertThat(ask(primary, others)).isEqualTo("t");

                var token = begin(own);
                var refusals = Map.of("pg_terminate_backend", ASK_AGAIN, "pg_xact_status", "42501");
                for (var function : refusals.keySet()) {
                    primary.sql("revoke execute on function " + function + " from public");
                    assertThat(ask(primary, token)).as(function).isEqualTo(refusals.get(function));
                    primary.sql("grant execute on function " + function + " to public");
                }
                assertThat(answer(own, "select 'still open'")).isEqualTo("still open");
                assertThat(ask(primary, token)).isEqualTo("f");
                assertThatThrownBy(() -> own.query("commit", LIMIT));
                assertThat(ask(primary, token)).isEqualTo("f");
            }
        });
    }

    @Test
    @Guards(P17)
    void aTokenIsOfTheWholeTransactionAndMisuseIsRefused() throws Exception {
        SharedCluster.use(cluster -> {
            var primary = cluster.awaitPrimary();
            try (var session = open(primary); var standby = open(cluster.others(primary).getFirst())) {
                var token = answer(session, "begin; savepoint s; " + TAKE);
                session.query("rollback to s; commit", LIMIT);
                assertThat(answer(session, question(token))).isEqualTo("t");

                session.query("set default_transaction_read_only = on", LIMIT);
                var readOnly = begin(session);
                session.query("commit", LIMIT);
                assertThat(answer(session, question(readOnly))).isEqualTo("t");

                assertThat(answer(standby, question(token))).isEqualTo(ASK_AGAIN);
                assertThat(answer(standby, "begin; " + TAKE)).isEqualTo("25006");
                assertThat(answer(session, TAKE)).as("in autocommit mode").isEqualTo("25P01");
                assertThat(answer(session, "begin; " + question(token))).isEqualTo("25001");
            }
        });
    }

    @Test
    @Guards(P17)
    @Tag("essential")
    void theTokenComesWithTheFirstWriteAndIsTakenBackAtTheEnd() throws Exception {
        SharedCluster.use(cluster -> {
            var primary = cluster.awaitPrimary();
            try (var session = open(primary); var standby = open(cluster.others(primary).getFirst())) {
                session.query("create temporary table scratch (i int)", LIMIT);
                var write = "insert into scratch values (1)";
                assertThat(after(session, "begin; " + write)).as("off").isEmpty();
                assertThat(after(session, "commit; " + REPORT + "; " + write)).as("autocommit").isEmpty();

                assertThat(after(session, "begin; table scratch")).isEqualTo("none");
                var first = after(session, write);
                assertThat(first).matches(TOKEN).isEqualTo(after(session, write));
                assertThat(after(session, "commit and chain")).isEqualTo("none");
                var notified = after(session, "notify news");
                var chained = after(session, "commit and chain; " + write);
                assertThat(List.of(first, notified, chained)).doesNotHaveDuplicates().allMatch(it -> it.matches(TOKEN));

                assertThat(answer(session, "commit and chain; savepoint s; select 1 / 0")).isEqualTo("22012");
                assertThat(session.commitToken()).as("in a failed transaction").isEmpty();
                var undone = after(session, "rollback to s; " + write);
                assertThat(after(session, "rollback")).as("for the next client of a pooler").isEmpty();
                assertAnswers(primary, Map.of(first, "t", notified, "t", chained, "t", undone, "f"));

                var held = "declare held cursor with hold for select 1; close held";
                assertThat(after(session, "begin; " + held)).as("the commit runs its query").matches(TOKEN);
                assertThat(after(session, "commit; begin read only; " + held)).isEqualTo("none");
                assertThat(after(session, "commit; begin; declare plain cursor for select 1")).isEqualTo("none");
                assertThat(after(session, "reset all; " + write)).as("turned off on the way").isEmpty();

                standby.query(REPORT, LIMIT);
                assertThat(after(standby, "begin")).as("Pgpool-II would pass it on as the primary's").isEmpty();
            }
        });
    }

    private static String after(Session session, String sql) throws Exception {
        session.query(sql, LIMIT);
        return session.commitToken();
    }
}
