package pgreplica.clustertests.differential;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import pgreplica.harness.Await;
import pgreplica.harness.Node;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/**
 * The part "extensions" of ./dev differential: libraries that set hooks or signal handlers, beside ours. Their packages
 * are named in tools/dev/differential.sh.
 */
@Tag("cluster")
@Timeout(1800)
class DifferentialExtensions {
    private static final String PRELOADED = "pg_stat_statements,pg_stat_kcache,pg_qualstats,pg_wait_sampling,pgaudit,"
            + "pg_cron,auto_explain,pg_prewarm,set_user,plpgsql_check,pg_partman_bgw";
    private static final String SLEEP = "select pg_sleep(600)";
    private static final String COMMIT = "insert into t values (1)";

    /** @param use loads the library into a session, and shows that it works */
    private record Extension(String name, String use) {}

    private static final List<Extension> EXTENSIONS = List.of(
            new Extension("postgis", "select st_npoints(st_buffer(st_point(0, 0), 1))"),
            new Extension("pllua", "do language pllua 'print(1 + 1)'"),
            new Extension("pg_stat_statements",
                    "select count(*) > 0 from pg_stat_statements where query like 'insert into t %'"),
            new Extension("pg_stat_kcache", "select count(*) > 0 from pg_stat_kcache()"),
            new Extension("pg_qualstats", "select count(*) >= 0 from pg_qualstats()"),
            new Extension("pg_wait_sampling", "select count(*) > 0 from pg_wait_sampling_current"),
            new Extension("pgaudit", "set pgaudit.log = ddl; set pgaudit.log_client = on;"
                    + " set pgaudit.log_level = notice; create temporary table audited (); reset pgaudit.log"),
            new Extension("pg_cron", "select cron.unschedule(cron.schedule('0 0 1 1 *', 'select 1'))"),
            new Extension("pg_prewarm", "select pg_prewarm('t') >= 0"),
            new Extension("hypopg", "select count(*) from hypopg_create_index('create index on t (i)')"),
            new Extension("set_user", "select set_user('app')"),
            new Extension("plpgsql_check", "select count(*) from plpgsql_check_function('f()')"),
            new Extension("pg_partman", "select run_maintenance()"));

    /** Hooks are called in the opposite order of the libraries, so each mode has another one. */
    @Test
    void extensionsWorkAsOnPlainServers() throws Exception {
        var plain = new TreeMap<String, String>();
        var nodes = new TreeMap<String, String>();
        for (var mode : List.of("off", "quorum")) {
            plain.putAll(seen(true, mode, PRELOADED));
            nodes.putAll(seen(false, mode, mode.equals("off") ? PRELOADED + ",pg_replica" : "pg_replica," + PRELOADED));
        }
        assertThat(plain).allSatisfy((name, outcome) -> assertThat(outcome).as(name)
                .matches(name.matches(".*(cancel|timeout).*") ? "57014 .*" : "ok .*|true|false"));
        new Comparison("extensions", plain, nodes).isAsThePageSays();
    }

    private static Map<String, String> seen(boolean plain, String mode, String libraries) throws Exception {
        return Comparison.seen(plain, builder -> builder.syncMode(mode).set("shared_preload_libraries", libraries)
                .set("max_worker_processes", "16").set("cron.use_background_workers", "on")
                .set("auto_explain.log_min_duration", "10s"), side -> act(side, mode));
    }

    private static void act(Side side, String mode) throws IOException, SqlFailure {
        var primary = side.primary();
        primary.sql("create table t (i int); grant all on t to app;"
                + " create function f() returns int language plpgsql as 'begin return 1; end'");
        for (var extension : EXTENSIONS) primary.sql("postgres", "create extension " + extension.name(), LIMIT);
        if (mode.equals("quorum")) side.makeSynchronous();
        for (var extension : EXTENSIONS) {
            useAndInterrupt(side, mode, extension, true);
            useAndInterrupt(side, mode, extension, false);
        }
        // Such a job runs whenever pg_cron's launcher starts.
        primary.sql("select cron.schedule('@reboot', 'insert into t values (-1)')");
        side.switchOver();
        var next = side.primary();
        side.note("pg_cron runs its job on the next primary in " + mode, Await.comesTrue(LIMIT,
                () -> next.sql("select count(*) > 0 from t where i = -1").single().equals("t")));
        side.note("a process crashed in " + mode,
                side.cluster().nodes().stream().anyMatch(node -> node.log().contains("was terminated by signal")));
    }

    /** A library and pg_replica may each set a handler in a session, and either can be first. */
    private static void useAndInterrupt(Side side, String mode, Extension extension, boolean commitFirst)
            throws IOException, SqlFailure {
        var name = extension.name() + (commitFirst ? " after a commit" : " before a commit") + " in " + mode;
        var primary = side.primary();
        try (var session = Side.session(primary)) {
            if (commitFirst) session.query(COMMIT, LIMIT);
            side.note(name + ", use", Side.outcome(session, extension.use()));
            interrupt(side, name, primary, session);
            side.note(name + ", commit", Side.outcome(session, COMMIT));
            interrupt(side, name + ", another", primary, session);
            if (mode.equals("quorum")) side.note(name + ", unconfirmed", side.outcomeOfUnconfirmed(session, COMMIT));
        }
    }

    private static void interrupt(Side side, String name, Node node, Session session) {
        side.note(name + ", cancel", Side.outcomeOfCancel(node, session, SLEEP, "PgSleep"));
        side.note(name + ", timeout", Side.outcome(session, "set local statement_timeout = 50; " + SLEEP));
    }
}
