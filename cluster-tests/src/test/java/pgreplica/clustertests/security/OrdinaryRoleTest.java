package pgreplica.clustertests.security;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowableOfType;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Loops;
import pgreplica.clustertests.support.Quorums;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;
import pgreplica.harness.wire.Target;

/** A role with all that default privileges, a database and the predefined roles give has no say in the cluster. */
@Tag("cluster")
@Timeout(900)
class OrdinaryRoleTest {
    private static final String DENIED = "42501";

    /** PostgreSQL's manual says that the three roles for the server's files and programs amount to a superuser. */
    private static final String ROLE = """
            drop extension if exists pg_replica;
            create role owner login createdb bypassrls;
            alter database postgres owner to owner;
            do $$ declare it text; begin
                for it in select rolname from pg_roles
                    where rolname ~ '^pg_' and rolname !~ '_server_|database_owner' loop
                    execute format('grant %I to owner', it);
                end loop;
                foreach it in array '{schemas,tables,sequences,functions,types}'::text[] loop
                    execute format('alter default privileges grant all on %s to owner with grant option', it);
                    execute format('alter default privileges grant all on %s to public', it);
                end loop;
            end $$;
            create extension pg_replica""";

    private static final String HARMLESS = ".*\\.\"?(status|members|history|rules|check|url|connection_string"
            + "|last_commit|wait_for|commit_token|was_committed)\\b.*";

    @Test
    @Guards(P12)
    @Tag("turn")
    void nothingOfTheRoleIsReadOrRunForTheCluster() throws Exception {
        try (var cluster = Quorums.of(3).start()) {
            var primary = cluster.awaitPrimary();
            primary.sql(ROLE);
            // The test's own questions must not find the traps.
            primary.sql(
                    "alter role current_user set search_path = pg_catalog; alter role current_user set role = none");
            try (var owner = open(primary)) {
                for (var call : primary.sql(HostileOwnerTest.CALLS).column(0)) {
                    if (!call.matches(HARMLESS)) assertThat(outcome(owner, call)).as(call).isEqualTo(DENIED);
                }
                for (var sql : List.of("create table pg_replica.settings ()", "drop extension pg_replica",
                        "create function pg_replica.switchover(text) returns int return 1")) {
                    assertThat(outcome(owner, sql)).as(sql).isEqualTo(DENIED);
                }
                owner.query(HostileOwnerTest.TRAPS + "; grant usage on schema trap to public;"
                        + " alter database postgres set search_path = trap, pg_catalog;"
                        + " alter database postgres set role = owner", LIMIT);
                takesNoRelationOfTheRole(cluster, owner);

                primary.sql("call pg_replica.set('work_mem', '5MB')");
                ignoresTheSearchPath(primary);
                for (var sql : List.of("update pg_replica.settings set value = '7MB'",
                        "delete from pg_replica.settings", "truncate pg_replica.settings",
                        "delete from pg_user_mapping",
                        "drop user mapping for public server pg_replica_settings",
                        "insert into pg_replica.settings values ('work_mem', 'n2', '7MB')",
                        "create trigger t before insert on pg_replica.settings"
                                + " execute function suppress_redundant_updates_trigger()")) {
                    assertThat(outcome(owner, sql)).as(sql).isNotEmpty();
                }
            }

            Checks.switchOver(primary, cluster.others(primary).getFirst());
            var second = cluster.awaitWhole().awaitPrimary();
            second.kill();
            cluster.awaitPrimaryOtherThan(second).sql("call pg_replica.set('jit', 'off')");
            second.start();
            for (var node : cluster.awaitWhole().nodes()) {
                node.sql("select pg_replica.apply_setting('work_mem'), pg_replica.check()");
                assertThat(node.sql("show work_mem").single()).isEqualTo("5MB");
                assertThat(node.log()).doesNotContain(HostileOwnerTest.CAUGHT, "changed to \"7MB\"");
            }
        }
    }

    /** These calls run queries that a cluster of one node, as in HostileOwnerTest, does not need. */
    private static void ignoresTheSearchPath(Node primary) throws IOException, SqlFailure {
        try (var superuser = Session.open(primary.superuser("postgres"), LIMIT)) {
            superuser.query("set search_path = trap, pg_catalog", LIMIT);
            for (var call : List.of("check()", "failover(dry_run => true)", "restart(dry_run => true)",
                    "apply_setting('work_mem')")) {
                assertThat(outcome(superuser, "select * from pg_replica." + call)).as(call).isNotIn("P0001", "42703");
            }
            assertThat(superuser.query("show search_path", LIMIT).single()).isEqualTo("trap, pg_catalog");
        }
    }

    /** Default privileges gave CREATE on the schema to such a role up to release 1.3.0. */
    private static void takesNoRelationOfTheRole(Cluster cluster, Session owner) throws IOException, SqlFailure {
        var primary = cluster.awaitPrimary();
        primary.sql("grant create on schema pg_replica to owner");
        var row = " pg_replica.settings as select 'work_mem' as name, '' as node, '7MB' as value";
        for (var kind : List.of("table", "view")) {
            owner.query("create " + kind + row + (kind.equals("view") ? " where trap.called()" : ""), LIMIT);
            var position = primary.sql("select pg_replica.last_commit()").single();
            for (var node : cluster.nodes()) {
                node.sql("call pg_replica.wait_for('" + position + "')");
                try (var superuser = Session.open(node.superuser("postgres"), LIMIT)) {
                    outcome(superuser, "select pg_replica.apply_setting('work_mem')");
                    assertThat(outcome(superuser, "call pg_replica.set('jit', 'off')")).as(kind).isNotEmpty();
                }
            }
            owner.query("drop " + kind + " pg_replica.settings", LIMIT);
        }
    }

    /** Each node has a sqlsmith of its own, which connects again whenever its session ends. */
    @Test
    @Guards({P11, P12})
    @Tag("long")
    void randomQueriesDoNoHarmThroughSwitchovers(@TempDir Path directory) throws Exception {
        assumeTrue(Exec.attempt(List.of("sh", "-c", "command -v sqlsmith")).ok(), "no sqlsmith");
        long seed = Loops.SEED;
        System.out.println("sqlsmith runs with -Dpgreplica.seed=" + seed);
        var smiths = new ArrayList<Process>();
        try (var cluster = Quorums.of(3).set("log_min_error_statement", "panic").start()) {
            cluster.awaitPrimary().sql(ROLE + "; create table orders as select i, i::text as note, now() as at"
                    + " from generate_series(1, 50) i");
            cluster.awaitPrimary().sql("call pg_replica.set('work_mem', '5MB')");
            for (var node : cluster.nodes()) {
                smiths.add(new ProcessBuilder("sqlsmith", "--verbose", "--seed=" + (seed + smiths.size()),
                        "--target=host=%s port=%d user=owner dbname=postgres".formatted(node.files().socket(),
                                node.spec().port()))
                        .redirectErrorStream(true).redirectOutput(directory.resolve(node.name()).toFile()).start());
            }
            for (int round = 0; round < Integer.getInteger("pgreplica.switchovers", Loops.rounds(3, 9)); round++) {
                var primary = cluster.awaitWhole().awaitPrimary();
                awaitQueries(cluster.nodes().stream().map(node -> directory.resolve(node.name())).toList());
                Checks.switchOver(primary, cluster.nodes().get((cluster.nodes().indexOf(primary) + 1) % 3));
            }
            for (var node : cluster.awaitWhole().nodes()) {
                assertThat(node.log()).doesNotContain("terminated by signal", "PANIC:");
                assertThat(node.sql("show work_mem").single()).isEqualTo("5MB");
            }
        } finally {
            smiths.forEach(Process::destroyForcibly);
        }
    }

    /** sqlsmith prints a dot for each query that has succeeded. */
    private static void awaitQueries(List<Path> outputs) {
        var before = outputs.stream().map(OrdinaryRoleTest::dots).toList();
        for (var output : outputs) {
            Await.condition("sqlsmith makes progress", Await.scaled(Duration.ofMinutes(3)),
                    () -> dots(output) > before.get(outputs.indexOf(output)) + 100, () -> read(output));
        }
    }

    private static long dots(Path output) {
        return read(output).chars().filter(letter -> letter == '.').count();
    }

    private static String read(Path file) {
        try {
            return Files.readString(file);
        } catch (IOException failure) {
            throw new HarnessException("cannot read " + file, failure);
        }
    }

    private static Session open(Node node) throws IOException, SqlFailure {
        return Session.open(new Target(node.files().socket().toString(), node.spec().port(), "postgres", "owner", ""),
                LIMIT);
    }

    /** The SQLSTATE, or nothing after a success. */
    private static String outcome(Session session, String sql) {
        var failure = catchThrowableOfType(SqlFailure.class, () -> session.query(sql, LIMIT));
        return failure == null ? "" : failure.sqlState();
    }
}
