package pgreplica.clustertests.fencing;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowableOfType;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P2;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Libpq;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** A fenced primary refuses what a standby refuses, also where no transaction id is needed for it. */
@Tag("cluster")
@Tag("essential")
class FencedFunctionsTest {
    private static final String SUCCESS = "00000";
    private static final String READ_ONLY = "25006";

    /** of_an_extension() stands for C code that calls nextval() by itself. */
    private static final String OBJECTS = """
            create sequence numbers;
            create table sample (i int, list int[]);
            create index ranges on sample using brin (i);
            create index lists on sample using gin (list);
            create function of_an_extension(regclass) returns bigint language internal as 'nextval_oid';
            create function await_fence() returns void language plpgsql as
                'begin while not (select fenced from pg_replica.status()) loop perform pg_sleep(0.05); end loop; end';
            select nextval('numbers'), lo_from_bytea(4711, 'x'), pg_replication_origin_create('sample')""";

    /** Each function gets four sets of arguments, so that one of them is likely to be good. */
    private static final String CALLS = """
            with samples (type, each) as (values
                ('regclass'::regtype, '{numbers,ranges,lists,sample}'::text[]), ('oid', '{4711,0,4712,11}'),
                ('text', '{sample,other,PG_VERSION,sample}'), ('name', '{pgoutput,sample,other,pgoutput}'),
                ('bool', '{t,t,t,f}'), ('int2', '{1,1,1,1}'), ('int4', '{0,0,262144,131072}'), ('int8', '{0,1,2,3}'),
                ('float8', '{0,0,0,0}'), ('numeric', '{0,0,0,0}'), ('bytea', '{x,x,x,x}'), ('xid', '{3,3,3,3}'),
                ('xid8', '{3,3,3,3}'), ('pg_lsn', '{0/1,0/1,0/1,0/1}'), ('interval', '{0,0,0,0}'),
                ('timestamptz', '{epoch,epoch,epoch,epoch}'), ('regnamespace', '{public,public,public,public}'),
                ('text[]', '{"{}","{}","{}","{}"}'), ('"char"', '{r,r,r,r}'))
            select distinct format('select %I(%s)', proname, (
                    select string_agg(format('%s%L::%s', case when provariadic <> 0 and place = pronargs
                        then 'variadic ' end, each[n], type), ', ' order by place)
                    from unnest(proargtypes::regtype[]) with ordinality a (type, place) join samples using (type)))
            from pg_proc, generate_series(1, 4) n
            where pronamespace = 'pg_catalog'::regnamespace and prokind = 'f'
                and (provolatile = 'v' or proname ~ 'xact_id|txid|wal')
                and proargtypes::regtype[] <@ array(select type from samples)
                and proname !~ '^pg_(sleep|promote|sync_replication_slots|wal_replay_|is_wal_replay|get_wal_replay)'
            order by 1""";

    private static final List<String> OTHERS = List.of("select of_an_extension('numbers')", "listen news",
            "notify news", "lock sample", "lock sample in row exclusive mode", "table sample",
            "select from sample for share", "explain select nextval('numbers')",
            "select pg_replica.apply_setting('jit')",
            "do $$ declare n int; begin n := nextval('numbers'); end $$");

    /** They only tell where the WAL ends. Operators compare servers by it, and pg_rewind asks its source. */
    private static final String POSITIONS = "select pg_(current_wal_(flush_|insert_)?lsn|walfile_name(_offset)?)\\(.*";

    /** Since 19. The first only reads, and a standby refuses the second with a warning instead of an error. */
    private static final String NOT_COMPARABLE = "select pg_(get_multixact|clear_extended)_stats\\(.*";

    @Test
    @Guards({P2, P11})
    void aFencedPrimaryRefusesWhatAStandbyRefuses() throws Exception {
        try (var cluster = Cluster.of(3).set("wal_level", "logical").set("max_prepared_transactions", "2").start()) {
            var primary = cluster.awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            primary.sql(OBJECTS);
            primary.sql("begin; insert into sample values (1); prepare transaction 'order'");
            standby.sql("call pg_replica.wait_for('" + primary.sql("select pg_replica.last_commit()").single() + "')");
            var calls = new ArrayList<>(primary.sql(CALLS).column(0));
            assertThat(calls).hasSizeGreaterThan(250);
            // A logical slot would wait for the prepared transaction, and on a standby for the primary.
            calls.removeIf(call -> call.contains("create_logical_replication_slot"));
            // Only a standby gives advisory locks. NewSessionsTest has them all, because each refusal takes a while.
            calls.removeIf(call -> call.matches(".*advisory(_xact)?_lock.*"));
            calls.addAll(OTHERS);
            var onStandby = outcomes(standby, calls);
            assertThat(refusalOfSet(standby)).isEqualTo(READ_ONLY);
            otherErrorsThroughLibpq(primary, standby);

            fence(cluster, primary);
            var onFenced = outcomes(primary, calls);
            assertThat(calls).filteredOn(call -> !call.matches(POSITIONS) && !call.matches(NOT_COMPARABLE))
                    .filteredOn(call -> onStandby.get(call).equals(SUCCESS) != onFenced.get(call).equals(SUCCESS))
                    .map(call -> call + ": " + onStandby.get(call) + " on a standby, " + onFenced.get(call) + " here")
                    .isEmpty();
            assertThat(onFenced).containsEntry("select nextval('numbers'::regclass)", READ_ONLY)
                    .containsEntry("select pg_current_wal_lsn()", SUCCESS).containsEntry("table sample", SUCCESS);
            assertThat(outcomes(primary, List.of("select pg_replica.last_commit()"))).containsValue(READ_ONLY);
            assertThat(refusalOfSet(primary)).isEqualTo(READ_ONLY);
            if (Integer.parseInt(primary.version()) >= 19)
                primary.sql("wait for lsn '0/1' with (mode 'primary_flush')");
        }
    }

    /** Takes the primary's majority away. Sessions that were made before are ended after a refused transaction. */
    private static void fence(Cluster cluster, Node primary) throws IOException, SqlFailure {
        try (var pooled = Session.open(primary.application(), LIMIT);
                var single = new Libpq(primary.superuser("postgres"));
                var block = new Libpq(primary.superuser("postgres"));
                var committing = new Libpq(primary.superuser("postgres"));
                var manager = new Libpq(primary.superuser("postgres"));
                var slow = open(primary)) {
            var insert = "insert into sample values (2)";
            assertThat(committing.run("begin; " + insert)).containsExactly(SUCCESS);
            var number = CompletableFuture
                    .supplyAsync(() -> refusal(slow, "begin; select await_fence(), nextval('numbers')"));
            Await.condition("a statement waits", LIMIT,
                    () -> !primary.sql("select from pg_stat_activity where wait_event = 'PgSleep'").values().isEmpty(),
                    primary::describe);
            long mark = primary.logMark();
            cluster.otherVoters(primary).forEach(Node::kill);
            primary.awaitLog("writes are refused here", mark, LIMIT);
            for (var refusal : List.of(number.join(), refusal(pooled, "notify news")))
                assertThat(refusal).returns(READ_ONLY, SqlFailure::sqlState).returns(false, SqlFailure::isFatal);
            assertThat(single.run(insert, "")).containsExactly(READ_ONLY, Libpq.LOST);
            assertThat(block.run("begin", insert, "rollback", ""))
                    .containsExactly(SUCCESS, READ_ONLY, SUCCESS, Libpq.LOST);
            assertThat(committing.run("commit", "")).containsExactly(READ_ONLY, Libpq.LOST);
            assertThat(manager.run("commit prepared 'order'", "")).containsExactly("08006", Libpq.LOST);
            assertThat(refusal(pooled, "notify news")).as("for a pool that uses the connection once more")
                    .returns(READ_ONLY, SqlFailure::sqlState).returns(true, SqlFailure::isFatal);
        }
    }

    private static void otherErrorsThroughLibpq(Node primary, Node standby) {
        var wait = "call pg_replica.wait_for('FF/0', '10 ms')";
        try (var writer = new Libpq(primary.superuser("postgres"));
                var reader = new Libpq(standby.superuser("postgres"))) {
            assertThat(writer.run(wait, "select pg_terminate_backend(pg_backend_pid())"))
                    .containsExactly("55000", Libpq.LOST);
            assertThat(reader.run("delete from sample", wait, "begin isolation level repeatable read; select", wait))
                    .containsExactly(READ_ONLY, "57014", SUCCESS, "25001");
        }
    }

    /** It commits, so it cannot run in a transaction block as the others do. */
    private static String refusalOfSet(Node node) throws IOException, SqlFailure {
        try (var session = open(node)) {
            return refusal(session, "call pg_replica.set('jit', 'off')").sqlState();
        }
    }

    private static Session open(Node node) throws IOException, SqlFailure {
        return Session.open(node.superuser("postgres"), LIMIT);
    }

    private static SqlFailure refusal(Session session, String sql) {
        return catchThrowableOfType(SqlFailure.class, () -> session.query(sql, LIMIT));
    }

    /** No transaction commits: a client has the result before that. All run in one session, which is not ended. */
    private static Map<String, String> outcomes(Node node, List<String> calls) throws IOException, SqlFailure {
        var outcomes = new TreeMap<String, String>();
        try (var session = open(node)) {
            for (var call : calls) {
                var refusal = refusal(session, "begin; " + call);
                outcomes.put(call, refusal == null ? SUCCESS : refusal.sqlState());
                session.query("rollback", LIMIT);
            }
        }
        return outcomes;
    }
}
