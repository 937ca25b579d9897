package pgreplica.clustertests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.clients.Payers.COMMITTED;
import static pgreplica.clustertests.support.Guarantee.P17;
import static pgreplica.harness.Await.LIMIT;

import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.wire.Session;

/**
 * Applications pay through one sequence of faults: each success has its row, and no error has one. Most faults strike
 * while all of them are inside COMMIT, so every one meets both outcomes in each run. ./dev clients runs this.
 */
@Tag("cluster")
@Tag("long")
class CommitsInDoubtTest {
    private static final String NOT_COMMITTED = "40001 ";
    /** A transaction waits here before it has an ID. */
    private static final int BEFORE_WRITE = 1;
    private static final int IN_COMMIT = 2;
    /** A payment shows its ID as application_name, and waits while the test holds one of the two advisory locks. */
    private static final String TABLES = """
            create extension pg_replica;
            create table burned ();
            set role app;
            create table payments (id text);
            create function pass() returns trigger language plpgsql as $$ begin
                perform set_config('application_name', new.id, false), pg_advisory_xact_lock_shared(tg_argv[0]::int);
                return new;
            end $$;
            create trigger early before insert on payments for each row execute function pass(1);
            create constraint trigger late after insert on payments initially deferred
                for each row execute function pass(2)""";

    private final List<String> inDoubt = new ArrayList<>();
    private Cluster cluster;
    private Payers payers;
    private Node primary;

    @Test
    @Guards(P17)
    void eachSuccessHasItsRowAndNoErrorHasOne() throws Exception {
        assumeTrue(Account.isRoot(), "network namespaces need root");
        assumeTrue(System.getProperty("pgreplica.node") != null && System.getProperty("pgreplica.drivers") != null,
                "./dev clients runs this test");
        try (var started = Cluster.of(3).namespaces().syncMode("quorum").start(); var all = new Payers(started)) {
            cluster = started;
            payers = all;
            cluster.awaitWhole().awaitPrimary().sql("app", TABLES);
            payers.start();
            awaitCalm();

            connectionsBreakBeforeTheCommit();
            connectionsBreakAfterTheCommit();
            twoFailoversPassBeforeTheQuestion();
            thePrimaryCrashesAfterTheCommit();
            theHostIsLostWithTheOnlyCopy();
            thePrimaryFreezesBeforeTheCommit();
            for (int round = 0; round < Integer.getInteger("pgreplica.rounds", 1); round++) faultsAtAnyMoment();

            var committed = inDoubt.stream().filter(id -> payers.outcomes.get(id).equals(COMMITTED)).count();
            System.out.printf("PostgreSQL %s: of %d payments at least %d were in doubt, and %d of those committed%n",
                    primary.version(), payers.outcomes.size(), inDoubt.size(), committed);
        }
    }

    /** The sessions are still open on the server, and would commit after the answer if the question left them. */
    private void connectionsBreakBeforeTheCommit() throws Exception {
        try (var _ = hold(IN_COMMIT)) {
            var ids = awaitAllIn("advisory");
            payers.breakConnections();
            expect(ids, NOT_COMMITTED);
        }
        awaitCalm();
    }

    private void connectionsBreakAfterTheCommit() throws Exception {
        var ids = commitWithoutAnswer();
        payers.breakConnections();
        cluster.heal();
        expect(ids, COMMITTED);
        awaitCalm();
    }

    /** Meanwhile other transactions commit under the IDs of the lost ones, which only the history tells apart. */
    private void twoFailoversPassBeforeTheQuestion() throws Exception {
        List<String> ids;
        try (var gate = hold(BEFORE_WRITE)) {
            awaitAllIn("advisory");
            primary.sql("alter role app connection limit 0");
            ids = commitOnThePrimaryAlone(gate);
        }
        primary.kill();
        var second = cluster.awaitPrimaryOtherThan(primary);
        cluster.heal();
        second.sql("app",
                "do $$ begin for i in 1..100 loop insert into burned default values; commit; end loop; end $$");
        primary.start();
        cluster.awaitWhole();
        Checks.awaitReceived(primary, second);
        second.kill();
        cluster.awaitPrimaryOtherThan(second).sql("alter role app connection limit -1");
        expect(ids, NOT_COMMITTED);
        second.start();
        awaitCalm();
    }

    private void thePrimaryCrashesAfterTheCommit() throws Exception {
        var ids = commitWithoutAnswer();
        primary.kill();
        expect(ids, COMMITTED);
        cluster.heal();
        primary.start();
        awaitCalm();
    }

    private void theHostIsLostWithTheOnlyCopy() throws Exception {
        List<String> ids;
        try (var gate = hold(BEFORE_WRITE)) {
            awaitAllIn("advisory");
            ids = commitOnThePrimaryAlone(gate);
        }
        cluster.isolateCompletely(primary);
        expect(ids, NOT_COMMITTED);
        cluster.heal();
        awaitCalm();
    }

    private void thePrimaryFreezesBeforeTheCommit() throws Exception {
        try (var _ = hold(IN_COMMIT)) {
            var ids = awaitAllIn("advisory");
            primary.freeze();
            expect(ids, NOT_COMMITTED);
        }
        primary.thaw();
        awaitCalm();
    }

    private void faultsAtAnyMoment() throws Exception {
        payers.breakConnections();
        awaitCalm();
        primary.kill();
        awaitPayments(Payers.WITH_LIBRARIES);
        primary.start();
        awaitCalm();
        primary.freeze();
        awaitPayments(Payers.WITH_LIBRARIES);
        primary.thaw();
        awaitCalm();
        cluster.isolateCompletely(primary);
        awaitPayments(Payers.WITH_LIBRARIES);
        cluster.heal();
        awaitCalm();
    }

    private Session hold(int lock) throws Exception {
        var gate = Session.open(primary.superuser("app"), LIMIT);
        gate.query("select pg_advisory_lock(" + lock + ")", LIMIT);
        return gate;
    }

    /** Returns the IDs of the payments, once that of each payer has this wait event. */
    private List<String> awaitAllIn(String event) {
        var waiting = "select application_name from pg_stat_activity where usename = 'app' and wait_event = '" + event
                + "'";
        Await.condition("all payers wait for " + event, LIMIT,
                () -> primary.sql(waiting).values().size() == Payers.WITH_LIBRARIES.size() + 1, payers::describe);
        return primary.sql(waiting).column(0);
    }

    /** One payment of each payer is committed, but nothing that the primary sends reaches the payers any more. */
    private List<String> commitWithoutAnswer() throws Exception {
        List<String> ids;
        try (var _ = hold(IN_COMMIT)) {
            ids = awaitAllIn("advisory");
            cluster.blueprint().network().cut(primary.spec().number(), 0);
        }
        Await.condition("the payments are committed", LIMIT, () -> rows().containsAll(ids), payers::describe);
        return ids;
    }

    /** One payment of each payer waits in COMMIT for standbys that have not even seen its transaction ID. */
    private List<String> commitOnThePrimaryAlone(Session gate) throws Exception {
        cluster.cutData(primary);
        gate.query("select pg_advisory_unlock_all()", LIMIT);
        return awaitAllIn("SyncRep");
    }

    private void expect(List<String> ids, String outcome) {
        var ofLibraries = ids.stream().filter(id -> !id.startsWith(Payers.LOOP)).toList();
        Await.condition(ofLibraries + " end", LIMIT, () -> payers.outcomes.keySet().containsAll(ofLibraries),
                payers::describe);
        for (var id : ofLibraries) assertThat(payers.outcomes.get(id)).as(id).startsWith(outcome);
        inDoubt.addAll(ofLibraries);
    }

    /** Waits until all pay again, and holds all outcomes so far against the rows. */
    private void awaitCalm() {
        primary = cluster.awaitWhole().awaitPrimary();
        awaitPayments(Payers.WITH_LIBRARIES);
        awaitPayments(List.of(Payers.LOOP));
        var outcomes = Map.copyOf(payers.outcomes);
        var rows = rows().stream().collect(Collectors.groupingBy(id -> id, Collectors.counting()));
        outcomes.forEach((id, outcome) -> {
            assertThat(outcome).as(id).doesNotStartWith("08007");
            assertThat(rows.getOrDefault(id, 0L)).as("the rows of %s: %s", id, outcome)
                    .isEqualTo(outcome.equals(COMMITTED) ? 1 : 0);
        });
    }

    /** Each payer commits twice, since the first of the two may have been under way. */
    private void awaitPayments(Collection<String> names) {
        var before = names.stream().collect(Collectors.toMap(name -> name, this::commitsOf));
        Await.condition(names + " commit", LIMIT,
                () -> names.stream().allMatch(name -> commitsOf(name) > before.get(name) + 1), payers::describe);
    }

    private long commitsOf(String name) {
        return payers.outcomes.entrySet().stream()
                .filter(outcome -> outcome.getKey().startsWith(name) && outcome.getValue().equals(COMMITTED)).count();
    }

    private List<String> rows() {
        return primary.sql("app", "table payments").column(0);
    }
}
