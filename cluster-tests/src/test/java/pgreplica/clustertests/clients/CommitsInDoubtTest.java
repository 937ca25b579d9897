package pgreplica.clustertests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.clients.Payers.COMMITTED;
import static pgreplica.clustertests.clients.Payers.NOT_COMMITTED;
import static pgreplica.clustertests.clients.Payers.UNKNOWN;
import static pgreplica.clustertests.support.Guarantee.P17;
import static pgreplica.harness.Await.LIMIT;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

import org.assertj.core.api.SoftAssertions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.clients.Payers.Payer;
import pgreplica.clustertests.clients.Payers.Payment;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.Session;

/**
 * Holds each library to clients/README.md. All {@link Payers} share one cluster and one sequence of faults, and each
 * has the plain driver beside it as its control. Most faults strike while all of them are inside COMMIT, so every payer
 * meets every outcome in each run. ./dev clients runs this.
 */
@Tag("cluster")
@Tag("long")
class CommitsInDoubtTest {
    /** A transaction waits here before it has an ID. */
    private static final int BEFORE_WRITE = 1;
    private static final int IN_COMMIT = 2;
    /** These close the connection themselves, so HikariCP keeps it. One more 40001 may follow theirs. */
    private static final Set<String> LENT_ONCE_MORE = Set.of("Java:HikariCP.commit", "Java:HikariCP.setAutoCommit");
    /** A payment shows its ID as application_name, and waits while the test holds one of the two advisory locks. */
    private static final String TABLES = """
            create extension pg_replica;
            create table burned ();
            set role app;
            create table payments (id text);
            create table receipts (id serial, payment text);
            create function pass() returns trigger language plpgsql as $$ begin
                perform set_config('application_name', new.id, false), pg_advisory_xact_lock_shared(tg_argv[0]::int);
                return new;
            end $$;
            create trigger early before insert on payments for each row execute function pass(1);
            create constraint trigger late after insert on payments initially deferred
                for each row execute function pass(2)""";

    /** All findings are reported together, since a run takes minutes. */
    private final SoftAssertions judge = new SoftAssertions();
    /** The outcome of these payments is unknown to their libraries. */
    private final List<Payment> unknown = new ArrayList<>();
    private Cluster cluster;
    private Payers payers;
    private Node primary;
    /** The payments that the present fault strikes, one of each payer. */
    private List<Payment> struck;
    /** A filter of ss for their connections. */
    private String struckSockets;
    private int inDoubt;

    @Test
    @Guards(P17)
    void eachSuccessHasItsRowAndNoErrorHasOne() throws Exception {
        assumeTrue(Account.isRoot(), "network namespaces need root");
        assumeTrue(PrintedClients.areInstalled(), "./dev clients runs this test");
        try (var started = Cluster.of(3).namespaces().syncMode("quorum").set("max_connections", "600")
                .set("pg_replica.http_listen", "*:8008").set("pg_replica.election_timeout", "3s").start();
                var proxy = new PrintedClients(started);
                var all = new Payers(started)) {
            cluster = started;
            payers = all;
            cluster.awaitWhole().awaitPrimary().sql("app", TABLES);
            payers.start(proxy.startHaproxy());
            awaitCalm();

            connectionsBreakBeforeTheCommit();
            connectionsBreakAfterTheCommit();
            theQuestionIsRefused();
            connectionsBreakInAStatement();
            twoFailoversPassBeforeTheQuestion();
            thePrimaryCrashesAfterTheCommit();
            theHostIsLostWithTheOnlyCopy();
            thePrimaryFreezesBeforeTheCommit();
            for (int round = 0; round < Integer.getInteger("pgreplica.rounds", 1); round++) faultsAtAnyMoment();
            eachPoolIsWhole();
            eachOutcomeFitsTheRows();

            System.out.printf("PostgreSQL %s: %d payers with a library; of %d payments at least %d were in doubt%n",
                    primary.version(), payers.resolving.size(), payers.payments.size(), inDoubt);
        } catch (HarnessException stuck) {
            judge.fail(stuck.getMessage(), stuck);
        }
        judge.assertAll();
    }

    /** The sessions are still open on the server, and would commit after the answer if the question left them. */
    private void connectionsBreakBeforeTheCommit() throws Exception {
        try (var _ = strikeAt(IN_COMMIT)) {
            breakConnections(struckSockets);
            expect(NOT_COMMITTED);
        }
        compareWithControls();
    }

    private void connectionsBreakAfterTheCommit() throws Exception {
        commitWithoutAnswer();
        breakConnections(struckSockets);
        cluster.heal();
        expect(COMMITTED);
        compareWithControls();
    }

    /** Frameworks may report another error than the 08007, so the token has to come from the log. */
    private void theQuestionIsRefused() throws Exception {
        primary.sql("app", "revoke execute on function pg_replica.was_committed from public");
        commitWithoutAnswer();
        breakConnections(struckSockets);
        cluster.heal();
        awaitEnd(struck);
        unknown.addAll(struck);
        primary.sql("app", "grant execute on function pg_replica.was_committed to public");
        for (var payment : ofLibraries(struck))
            judge.assertThat(payment.endedWith(COMMITTED)).as("%s", payment).isFalse();
        compareWithControls();
        payers.resolving.stream().collect(Collectors.groupingBy(Payer::program)).forEach((program, its) -> {
            var answers = program.loggedTokens().stream()
                    .map(token -> primary.sql("app", Tokens.question(token)).single()).toList();
            judge.assertThat(answers).as("the answers for the tokens in the log of %s", its.getFirst().label())
                    .hasSameSizeAs(its).containsOnly("t");
        });
    }

    /** No commit is in doubt, but the pools must learn of the loss as they do with the plain driver. */
    private void connectionsBreakInAStatement() throws Exception {
        try (var _ = strikeAt(BEFORE_WRITE)) {
            breakConnections(struckSockets);
            awaitEnd(ofLibraries(struck));
        }
        compareWithControls();
    }

    /** Meanwhile other transactions commit under the IDs of the lost ones, which only the history tells apart. */
    private void twoFailoversPassBeforeTheQuestion() throws Exception {
        try (var gate = strikeAt(BEFORE_WRITE)) {
            primary.sql("alter role app connection limit 0");
            commitOnThePrimaryAlone(gate);
        }
        primary.kill();
        var second = cluster.awaitPrimaryOtherThan(primary);
        cluster.heal();
        second.sql("app", "do $$ begin for i in 1..%d loop insert into burned default values; commit; end loop; end $$"
                .formatted(2 * struck.size()), LIMIT);
        primary.start();
        cluster.awaitWhole();
        Checks.awaitReceived(primary, second);
        second.kill();
        cluster.awaitPrimaryOtherThan(second).sql("alter role app connection limit -1");
        expect(NOT_COMMITTED);
        second.start();
        compareWithControls();
    }

    private void thePrimaryCrashesAfterTheCommit() throws Exception {
        commitWithoutAnswer();
        primary.kill();
        expect(COMMITTED);
        breakConnections(struckSockets);
        cluster.heal();
        primary.start();
        compareWithControls();
    }

    private void theHostIsLostWithTheOnlyCopy() throws Exception {
        try (var gate = strikeAt(BEFORE_WRITE)) {
            commitOnThePrimaryAlone(gate);
        }
        cluster.isolateCompletely(primary);
        expect(NOT_COMMITTED);
        breakConnections(struckSockets);
        cluster.heal();
        compareWithControls();
    }

    private void thePrimaryFreezesBeforeTheCommit() throws Exception {
        try (var _ = strikeAt(IN_COMMIT)) {
            primary.freeze();
            expect(NOT_COMMITTED);
        }
        primary.thaw();
        compareWithControls();
    }

    private void faultsAtAnyMoment() {
        amidPayments(() -> breakConnections(""), () -> {});
        amidPayments(primary::kill, primary::start);
        amidPayments(primary::freeze, primary::thaw);
        amidPayments(() -> cluster.isolateCompletely(primary), cluster::heal);
    }

    /** The libraries commit again before the fault is mended. */
    private void amidPayments(Runnable fault, Runnable mend) {
        var firsts = payers.resolving.stream().map(payer -> payers.pay(payer, 10)).toList();
        Await.condition("the payments have begun", LIMIT, () -> firsts.stream().anyMatch(each -> each.next != null),
                payers::describe);
        fault.run();
        awaitCommits(payers.resolving);
        mend.run();
        awaitCalm();
    }

    /** Both connections of each pool are in a payment at the same time. */
    private void eachPoolIsWhole() throws Exception {
        try (var _ = hold(IN_COMMIT)) {
            var twice = new ArrayList<>(payers.resolving);
            twice.addAll(payers.resolving);
            awaitAllAtTheGate(twice);
        }
        awaitCalm();
    }

    private void eachOutcomeFitsTheRows() {
        var rows = rows().stream().collect(Collectors.groupingBy(id -> id, Collectors.counting()));
        for (var payment : payers.payments) {
            long count = rows.getOrDefault(payment.id, 0L);
            boolean resolved = payment.payer.control() != null && !unknown.contains(payment);
            boolean denied = payment.endedWith(NOT_COMMITTED) || payment.endedWith("rolled-back");
            boolean fits = payment.endedWith(COMMITTED) ? count == 1 : count <= (resolved || denied ? 0 : 1);
            if (!fits || payment.endedWith("wrong") || (resolved && payment.endedWith(UNKNOWN)))
                judge.fail("%d rows for %s", count, payment);
        }
    }

    private Session hold(int lock) throws Exception {
        var gate = Session.open(primary.superuser("app"), LIMIT);
        gate.query("select pg_advisory_lock(" + lock + ")", LIMIT);
        return gate;
    }

    /** One payment of each payer waits for this lock. With a library, two more will follow it at once. */
    private Session strikeAt(int lock) throws Exception {
        var gate = hold(lock);
        struck = awaitAllAtTheGate(payers.all());
        for (var payment : ofLibraries(struck)) payment.followers = 2;
        struckSockets = primary.sql("select 'sport = :' || client_port from pg_stat_activity "
                + "where wait_event = 'advisory'").column(0).stream().collect(Collectors.joining(" or ", "( ", " )"));
        return gate;
    }

    /** A payment that fails on its way, as on a connection that has died in the pool, is replaced. */
    private List<Payment> awaitAllAtTheGate(List<Payer> who) {
        var payments = new ArrayList<Payment>();
        for (var payer : who) payments.add(payers.pay(payer, 0));
        Await.condition("all payers wait for the lock", LIMIT, () -> {
            payments.replaceAll(this::replacedIfEnded);
            return areAllIn("advisory", payments);
        }, payers::describe);
        return payments;
    }

    private Payment replacedIfEnded(Payment payment) {
        return payment.outcome == null ? payment : payers.pay(payment.payer, 0);
    }

    /** Aborts the clients' sockets to the primary. A session that waits for a lock does not notice that. */
    private void breakConnections(String filter) {
        Exec.run(List.of("ss", "--kill", "--tcp", "--numeric", "dst " + Jdbc.at(primary) + " " + filter));
    }

    private boolean areAllIn(String event, List<Payment> payments) {
        return Set
                .copyOf(primary.sql("select application_name from pg_stat_activity where wait_event = '" + event + "'")
                        .column(0))
                .containsAll(ids(payments));
    }

    /** One payment of each payer is committed, but nothing that the primary sends reaches the payers any more. */
    private void commitWithoutAnswer() throws Exception {
        try (var _ = strikeAt(IN_COMMIT)) {
            cluster.blueprint().network().cutPort(primary.spec().number(), 0, primary.spec().port());
        }
        Await.condition("the payments are committed", LIMIT, () -> rows().containsAll(ids(struck)), payers::describe);
    }

    /** One payment of each payer waits in COMMIT for standbys that have not even seen its transaction ID. */
    private void commitOnThePrimaryAlone(Session gate) throws Exception {
        cluster.cutData(primary);
        gate.query("select pg_advisory_unlock_all()", LIMIT);
        Await.condition("all payers wait for standbys", LIMIT, () -> areAllIn("SyncRep", struck), payers::describe);
    }

    private void expect(String outcome) {
        awaitEnd(ofLibraries(struck));
        for (var payment : ofLibraries(struck)) judge.assertThat(payment.outcome).as(payment.id).startsWith(outcome);
        inDoubt += payers.resolving.size();
    }

    /** A library goes on at once, and the plain driver only when the cluster is whole. Yet it gets no more errors. */
    private void compareWithControls() {
        awaitCalm();
        for (var payment : ofLibraries(struck)) {
            var control = struck.stream().filter(each -> each.payer.equals(payment.payer.control())).findAny()
                    .orElseThrow();
            if (control.endedWith(COMMITTED)) judge.fail("the fault has missed %s", control);
            var errors = new ArrayList<>(errorsSince(payment));
            var retry = payment.next;
            if (payment.endedWith(NOT_COMMITTED) && LENT_ONCE_MORE.contains(payment.payer.toString())) {
                errors.stream().skip(1).filter(each -> each.endedWith(NOT_COMMITTED)).findFirst()
                        .ifPresent(errors::remove);
                if (retry.endedWith(NOT_COMMITTED)) retry = retry.next;
            }
            if (payment.endedWith(NOT_COMMITTED) && !retry.endedWith(COMMITTED))
                judge.fail("the retry after %s fails: %s", payment, retry);
            else if (errors.size() > errorsSince(control).size())
                judge.fail("%s is worse than %s", errorsSince(payment), errorsSince(control));
        }
    }

    private List<Payment> errorsSince(Payment first) {
        return payers.payments.stream().dropWhile(each -> !each.equals(first))
                .filter(each -> each.payer.equals(first.payer) && !each.endedWith(COMMITTED)).toList();
    }

    private void awaitCalm() {
        primary = cluster.awaitWhole().awaitPrimary();
        Await.condition("all payments have ended", LIMIT, payers::areIdle, payers::describe);
        awaitCommits(payers.all());
    }

    /** Each payer tries until it has committed. */
    private void awaitCommits(List<Payer> who) {
        var latest = new HashMap<Payer, Payment>();
        for (var payer : who) latest.put(payer, payers.pay(payer, 0));
        Await.condition("all payers commit", LIMIT, () -> {
            latest.values().removeIf(payment -> payment.endedWith(COMMITTED));
            latest.replaceAll((_, each) -> each.endedWith(COMMITTED) ? each : replacedIfEnded(each));
            return latest.isEmpty();
        }, payers::describe);
    }

    private void awaitEnd(List<Payment> payments) {
        Await.condition("the payments end", LIMIT, () -> payments.stream().allMatch(each -> each.outcome != null),
                payers::describe);
    }

    private static List<Payment> ofLibraries(List<Payment> payments) {
        return payments.stream().filter(payment -> payment.payer.control() != null).toList();
    }

    private static List<String> ids(List<Payment> payments) {
        return payments.stream().map(payment -> payment.id).toList();
    }

    private List<String> rows() {
        return primary.sql("app", "table payments").column(0);
    }
}
