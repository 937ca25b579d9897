package pgreplica.clustertests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowableOfType;
import static pgreplica.clustertests.support.Guarantee.P4;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.stream.Collectors;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.SentStatement;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.Rows;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** The functions for clients: url(), last_commit() and wait_for(). An ordinary role calls the last two. */
@Tag("cluster")
class OwnWritesTest {
    private static final String SUCCESS = "00000";
    private static final String NOT_HERE = "55000";
    private static final String CANCELED = "57014";
    private static final String IN_TRANSACTION = "25001";

    @Test
    @Guards(P4)
    @Tag("essential")
    void aClientSeesItsCommitOrIsToldThatItIsLost() throws Exception {
        try (var cluster = Cluster.of(3).syncMode("off").start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            primary.sql("app", "create extension pg_replica; create table own (i int); alter table own owner to app");
            var standby = cluster.others(primary).getFirst();
            urlNamesTheServers(cluster, primary);
            waitsWithoutASnapshot(primary, standby);
            refusesWhatCannotWork(primary, standby);
            coversACommitThatIsStillReplayed(primary, standby);
            knowsALostPosition(cluster, primary);
        }
    }

    private static void urlNamesTheServers(Cluster cluster, Node primary) {
        var hosts = cluster.nodes().stream().map(node -> node.spec().host() + ":" + node.spec().port())
                .collect(Collectors.joining(","));
        primary.sql("create database \"a/b ?%\"");
        primary.sql("a/b ?%", "create extension pg_replica");
        var url = "postgresql://" + hosts + "/a%2Fb%20%3F%25?target_session_attrs=read-write&connect_timeout=2";
        // A node comes last until the primary hears it again after its clone.
        Supplier<String> answer = () -> primary.sql("a/b ?%", "select pg_replica.url()").single();
        Await.condition("url() is " + url, LIMIT, () -> answer.get().equals(url), answer);
        assertThat(Exec.run(cluster.blueprint().install().command("psql", "-XAt", "-U", "app", "-d", url, "-c",
                "select current_database(), pg_is_in_recovery()"),
                Map.of("PGPASSWORD", cluster.blueprint().passwords().application()), "").strip()).isEqualTo("a/b ?%|f");

        assertThat(primary.sql("a/b ?%", """
                alter function pg_replica.members rename to real_members;
                create function pg_replica.members() returns table (node text, state text, address text) as $$
                    values ('a', 'unreachable', 'a:1'), ('b', 'witness', 'b:2'), ('c', 'removed', 'c:3'),
                        ('d', 'unlisted', null), ('f', 'primary', 'fe80::1%eth0:5'), ('e', 'cloning', 'fd00::2:6')
                $$ language sql;
                select pg_replica.url()""").single()).startsWith("postgresql://[fd00::2]:6,[fe80::1%25eth0]:5,a:1/");
    }

    private static void waitsWithoutASnapshot(Node primary, Node standby) throws Exception {
        ask(standby, waitFor(lastCommit(primary)));
        standby.sql("select pg_wal_replay_pause()");
        Await.condition("replay is paused", LIMIT,
                () -> standby.sql("select pg_get_wal_replay_pause_state()").single().equals("paused"),
                standby::describe);
        try (var open = SentStatement.open(primary); var reader = SentStatement.open(standby)) {
            // Neither this commit nor the open transaction behind it flushes its WAL.
            ask(primary, "set synchronous_commit = off; insert into own values (1)");
            open.query("begin; insert into own values (2)", LIMIT);
            var position = lastCommit(primary);
            assertThat(ask(primary, "select pg_current_wal_flush_lsn() >= '" + lsnOf(position) + "'").single())
                    .isEqualTo("t");
            assertThat(refusal(standby, "call pg_replica.wait_for('" + position + "', '30 ms')"))
                    .hasMessageContaining("within the timeout").returns(CANCELED, SqlFailure::sqlState);

            var cancelled = waiting(standby, reader, position);
            standby.sql("select pg_cancel_backend(" + reader.backendPid() + ")");
            assertThat(outcome(cancelled)).isEqualTo(CANCELED);

            assertThat(reader.query("begin; select count(*) from own", LIMIT).single()).isEqualTo("0");
            var replayed = waiting(standby, reader, position);
            standby.sql("select pg_wal_replay_resume()");
            assertThat(outcome(replayed)).isEqualTo(SUCCESS);
            assertThat(reader.query("select i from own", LIMIT).single()).isEqualTo("1");
        }
    }

    private static void refusesWhatCannotWork(Node primary, Node standby) throws Exception {
        var call = waitFor(lastCommit(primary));
        ask(primary, call);
        ask(standby, "do $$ begin " + call + "; perform from own; end $$");
        ask(standby, "call pg_replica.wait_for(pg_replica.last_commit(), '0')");
        for (var withSnapshot : List.of("begin isolation level repeatable read; " + call,
                "begin; declare held cursor for table own; " + call, "begin; do $$ begin " + call + "; end $$")) {
            assertThat(refusal(standby, withSnapshot)).hasMessageContaining("holds a snapshot")
                    .returns(IN_TRANSACTION, SqlFailure::sqlState);
        }
        assertThat(refusal(primary, "insert into own values (3) returning pg_replica.last_commit()"))
                .returns(IN_TRANSACTION, SqlFailure::sqlState);
        for (var ahead : List.of("FFFF/0", "0/1@99")) {
            assertThat(refusal(primary, waitFor(ahead))).returns(NOT_HERE, SqlFailure::sqlState);
        }
        // The standby is past this LSN, but on an earlier timeline.
        assertThat(refusal(standby, "call pg_replica.wait_for('0/1@99', '5 ms')"))
                .returns(CANCELED, SqlFailure::sqlState);
        for (var arguments : List.of("''", "'0/1@'", "'0/1@x'", "'@1'", "null", "'0/1', null")) {
            assertThat(refusal(standby, "call pg_replica.wait_for(" + arguments + ")").sqlState()).startsWith("22");
        }
    }

    /** The rows of a commit are visible while replay still removes the files that it has dropped. */
    private static void coversACommitThatIsStillReplayed(Node primary, Node standby) throws Exception {
        primary.sql("app", "create schema work; do $$ begin for i in 1..300 loop "
                + "execute format('create table work.t%s ()', i); end loop; end $$");
        try (var writer = Session.open(primary.superuser("app"), LIMIT); var reader = SentStatement.open(standby)) {
            var beforeCommit = writer.query("begin; drop schema work cascade; insert into own values (9); "
                    + "select pg_current_wal_insert_lsn()", LIMIT).single();
            var position = new FutureTask<>(() -> reader.query("do $$ begin while not exists (select from own "
                    + "where i = 9) loop end loop; end $$; select pg_replica.last_commit()", LIMIT).single());
            Thread.ofPlatform().daemon().start(position);
            writer.query("commit", LIMIT);
            assertThat(ask(primary, "select '" + lsnOf(position.get()) + "' > pg_lsn '" + beforeCommit + "'").single())
                    .isEqualTo("t");
        }
    }

    private static void knowsALostPosition(Cluster cluster, Node former) throws Exception {
        var standbys = cluster.others(former);
        var kept = lastCommit(former);
        for (var standby : standbys) ask(standby, waitFor(kept));
        Checks.commitUnreplicated(former, 1);
        var lost = lastCommit(former);
        try (var one = SentStatement.open(standbys.getFirst()); var other = SentStatement.open(standbys.getLast())) {
            var waits = List.of(waiting(standbys.getFirst(), one, lost), waiting(standbys.getLast(), other, lost));
            former.kill();
            for (var wait : waits) assertThat(outcome(wait)).isEqualTo(NOT_HERE);
        }
        var promoted = cluster.awaitPrimaryOtherThan(former);
        promoted.sql("app", "insert into own values (4); select pg_switch_wal()");
        var later = lastCommit(promoted);
        for (var node : standbys) {
            for (var position : List.of(later, kept, lsnOf(lost))) ask(node, waitFor(position));
            assertThat(refusal(node, waitFor(lost))).returns(NOT_HERE, SqlFailure::sqlState);
        }
    }

    private static String waitFor(String position) {
        return "call pg_replica.wait_for('" + position + "', '50 s')";
    }

    private static String lastCommit(Node node) throws IOException, SqlFailure {
        return ask(node, "select pg_replica.last_commit()").single();
    }

    private static String lsnOf(String position) {
        return position.substring(0, position.indexOf('@'));
    }

    /** Returns when the session waits for the position. The result is the SQLSTATE that ends the wait. */
    private static Future<String> waiting(Node node, Session session, String position) {
        var state = new FutureTask<>(() -> {
            var failure = catchThrowableOfType(SqlFailure.class, () -> session.query(waitFor(position), LIMIT));
            return failure == null ? SUCCESS : failure.sqlState();
        });
        Thread.ofPlatform().daemon().start(state);
        int version = Integer.parseInt(node.sql("show server_version_num").single()) / 10_000;
        var event = version >= 19 ? "WaitForWalReplay" : version >= 17 ? "PgReplicaReplay" : "Extension";
        var waits = "select from pg_stat_activity where backend_xmin is null and wait_event = '" + event
                + "' and pid = " + session.backendPid();
        Await.condition("the session waits in " + event + ", without a snapshot", LIMIT,
                () -> !node.sql(waits).values().isEmpty(), node::describe);
        return state;
    }

    /** The limit is below the timeout of the wait, so a wait that nothing ends is noticed. */
    private static String outcome(Future<String> wait) throws Exception {
        return wait.get(30, TimeUnit.SECONDS);
    }

    private static Rows ask(Node node, String sql) throws IOException, SqlFailure {
        try (var session = SentStatement.open(node)) {
            return session.query(sql, LIMIT);
        }
    }

    private static SqlFailure refusal(Node node, String sql) {
        var failure = catchThrowableOfType(SqlFailure.class, () -> ask(node, sql));
        assertThat(failure).as(sql).isNotNull();
        return failure;
    }
}
