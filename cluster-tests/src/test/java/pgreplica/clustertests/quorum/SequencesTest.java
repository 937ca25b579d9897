package pgreplica.clustertests.quorum;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P21;
import static pgreplica.harness.Await.LIMIT;

import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.concurrent.CompletableFuture;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.clustertests.support.SentStatement;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Namespaces;
import pgreplica.harness.wire.Session;

/** A number that a query has got from nextval() never comes again. */
@Tag("cluster")
@Tag("quorum")
class SequencesTest {
    private static final String SCHEMA = """
            create sequence confirmed; create sequence shared;
            create function next_number() returns bigint language plpgsql as $$ begin return nextval('shared'); end $$;
            create procedure take(out n bigint) language plpgsql as $$ begin n := nextval('shared'); end $$;
            create procedure take_and_undo(out n bigint) language plpgsql
                as $$ begin n := nextval('shared'); rollback; end $$;
            create view numbers as select nextval('shared');
            create table orders (id bigint default nextval('shared'));
            create function add_order() returns bigint
                begin atomic insert into orders values (nextval('shared')) returning id; end;
            create table invoices (id bigint default next_number());
            create table lines (id bigint default nextval('shared'), n int); alter table lines owner to app;
            grant pg_execute_server_program to app;
            create table parts (i int) partition by list (i);
            do $$ begin for i in 1..300 loop
                execute format('create table part_%s partition of parts for values in (%s)', i, i);
            end loop; end $$;
            grant all on all tables in schema public to app; grant all on all sequences in schema public to app""";
    private static final List<String> QUERIES = List.of("select nextval('shared')",
            "begin; select nextval('shared')",
            "begin; select nextval(lower('SHARED')::regclass), nextval('confirmed')",
            "begin; select next_number()",
            "begin; table numbers",
            "begin; call take(null)",
            "call take_and_undo(null)",
            "begin; declare c cursor for select nextval('shared'); fetch c",
            "declare c cursor with hold for select nextval('shared')",
            "begin; prepare p as select nextval('shared'); execute p",
            "begin; copy (select nextval('shared')) to stdout",
            "begin; do $$ begin raise notice '%', nextval('shared'); end $$",
            "begin; insert into orders values (0) returning nextval('shared')",
            "begin; prepare i as insert into orders values (0) returning nextval('shared'); execute i",
            "begin; prepare a(bigint) as insert into orders values ($1) returning id; execute a(nextval('shared'))",
            "begin; select add_order()",
            "begin; lock parts in access share mode; select nextval('shared')");

    @Test
    @Guards(P21)
    @Tag("essential")
    @Tag("not-witness")
    void aQueryWaitsForTheRecordOfItsNumberAndADefaultDoesNot() throws Exception {
        try (var cluster = Cluster.of(3).start()) {
            var primary = pausedWithSchema(cluster);
            primary.sql("app", "checkpoint");
            primary.sql("app", "select nextval('confirmed')");

            try (var importer = SentStatement.open(primary); var other = SentStatement.open(primary)) {
                other.query("create temporary sequence own", LIMIT);
                primary.freezeTitled("walsender");
                // This transaction has the WAL record for the numbers of all the queries.
                for (var free : List.of("begin", "insert into orders default values returning id", "table orders",
                        "with new as (insert into orders default values returning id) table new",
                        "insert into orders default values returning id; select 'nextval'",
                        "copy lines (n) from program 'echo 1'", "table lines",
                        "alter table lines add column k bigint default nextval('shared')", "table lines",
                        "insert into invoices default values returning id"))
                    importer.query(free, LIMIT);
                assertThat(other.query("select nextval('confirmed') + nextval('own')", LIMIT).single()).isEqualTo("3");

                var queries = new ArrayList<SentStatement>();
                for (var query : QUERIES) queries.add(SentStatement.send(primary, query));
                var fetched = CompletableFuture.supplyAsync(() -> fetchTheFirstOfTwo(primary));
                Await.condition("each query waits or has ended", LIMIT, () -> fetched.isDone() || waiting(primary)
                        + queries.stream().filter(SentStatement::isAnswered).count() == queries.size() + 1,
                        primary::describe);
                assertThat(fetched).as("a portal that is suspended").isNotDone();
                for (int i = 0; i < queries.size(); i++)
                    assertThat(queries.get(i).isAnswered()).as(QUERIES.get(i)).isFalse();
                queries.getFirst().cancel();
                assertThat(queries.removeFirst().await()).isEqualTo(SentStatement.Outcome.REFUSED);
                Quorums.thaw(primary);
                for (var query : queries) assertThat(query.await()).isEqualTo(SentStatement.Outcome.ACKNOWLEDGED);
                assertThat(fetched.join()).isPositive();

                // Nothing but the query flushes the last record of this import.
                primary.sql("select pg_replica.resume()");
                importer.query("insert into orders select from generate_series(1, 100)", LIMIT);
                long taken = Long.parseLong(other.query("select nextval('shared')", LIMIT).single());
                primary.kill();
                var next = cluster.awaitPrimaryOtherThan(primary).sql("app", "select nextval('shared')").single();
                assertThat(Long.parseLong(next)).isGreaterThan(taken);
            }
        }
    }

    @Test
    @Guards(P21)
    @Tag("not-witness")
    void aLaterStatementWaitsOnlyIfItMayHaveTakenANumber() throws Exception {
        try (var cluster = Cluster.of(3).start()) {
            var primary = pausedWithSchema(cluster);
            try (var reader = SentStatement.open(primary); var importer = SentStatement.open(primary)) {
                reader.query("begin; select nextval('shared')", LIMIT);
                var sessions = new LinkedHashMap<Session, String>();
                // The second statement of each pair calls nextval() without setting the call up again.
                for (var pair : List.of("select next_number()|select next_number()",
                        "declare c cursor for select nextval('shared') from generate_series(1, 2); fetch c|fetch c",
                        "declare c cursor for select nextval('shared'); select nextval('confirmed')|fetch c",
                        "declare c cursor for select nextval('shared'); declare d cursor for table numbers|fetch d")) {
                    var session = SentStatement.open(primary);
                    session.query("begin; " + pair.split("\\|", -1)[0], LIMIT);
                    sessions.put(session, pair.split("\\|", -1)[1]);
                }
                primary.freezeTitled("walsender");
                importer.query("begin; insert into orders select from generate_series(1, 100)", LIMIT);

                reader.query("select count(*) from orders", LIMIT);
                var queries = sessions.entrySet().stream()
                        .map(it -> SentStatement.send(primary, it.getKey(), it.getValue())).toList();
                Await.condition("each query waits or has ended", LIMIT,
                        () -> waiting(primary) + queries.stream().filter(SentStatement::isAnswered).count() == 4,
                        primary::describe);
                assertThat(queries).noneMatch(SentStatement::isAnswered);
                Quorums.thaw(primary);
                for (var query : queries) assertThat(query.await()).isEqualTo(SentStatement.Outcome.ACKNOWLEDGED);
            }
        }
    }

    /** The standbys need 16 s for the import, and a query gives up after 10 s without any confirmation. */
    @Test
    @Guards(P11)
    @Tag("turn")
    void aQueryOutwaitsStandbysThatLagBehindAnImport() throws Exception {
        assumeTrue(Account.isRoot(), "network namespaces need root");
        try (var cluster = Cluster.of(3).namespaces().set("pg_replica.election_timeout", "1s").start()) {
            var primary = pausedWithSchema(cluster);
            ((Namespaces) cluster.blueprint().network()).limitRate(primary.spec().number(), 20);
            try (var importer = SentStatement.open(primary)) {
                importer.query("begin; create table bulk as select repeat('x', 1000) from generate_series(1, 20000)",
                        LIMIT);
                assertThat(importer.query("select nextval('shared')", LIMIT).single()).isEqualTo("1");
            }
        }
    }

    private static Node pausedWithSchema(Cluster cluster) {
        var primary = cluster.awaitWhole().awaitPrimary();
        primary.sql("create extension if not exists pg_replica");
        // A primary whose commits wait for long would hand over.
        primary.sql("select pg_replica.pause()");
        primary.sql("app", SCHEMA);
        return primary;
    }

    private static int waiting(Node primary) {
        return primary.sql("select from pg_stat_activity where usename = 'app' and wait_event_type = 'Extension'")
                .values().size();
    }

    private static long fetchTheFirstOfTwo(Node primary) {
        var app = primary.application();
        try (var connection = DriverManager.getConnection("jdbc:postgresql://" + app.host() + ":" + app.port() + "/"
                + app.database(), app.user(), app.password()); var statement = connection.createStatement()) {
            connection.setAutoCommit(false);
            statement.setFetchSize(1);
            var rows = statement.executeQuery("select nextval('shared') from generate_series(1, 2)");
            rows.next();
            return rows.getLong(1);
        } catch (SQLException failure) {
            throw new AssertionError(failure);
        }
    }
}
