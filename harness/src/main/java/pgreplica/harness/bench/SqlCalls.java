package pgreplica.harness.bench;

import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.List;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** The SQL routines that can be repeated at once. */
final class SqlCalls {
    /** Only the session's process works for these. */
    private static final List<String> LOCAL = List.of("select 1", "table pg_replica.overview",
            "select pg_replica.members()", "select pg_replica.status()", "select pg_replica.history()",
            "select pg_replica.rules()", "select pg_replica.connection_string()", "select pg_replica.url()",
            "select pg_replica.last_commit()", "begin; select pg_replica.commit_token(); commit");
    private static final List<String> OF_ALL_NODES = List.of("select pg_replica.check()",
            "select pg_replica.restart(dry_run => true)", "select pg_replica.pause(), pg_replica.resume()",
            "call pg_replica.set('work_mem', '8MB')", "call pg_replica.prepare_settings()",
            "select pg_replica.apply_setting('work_mem')");

    private SqlCalls() {}

    static void make(CallSite site) {
        CallMeter.make(() -> {
            try (var session = Session.open(site.cluster.awaitPrimary().superuser("postgres"), LIMIT)) {
                make(site, session);
            }
        });
    }

    private static void make(CallSite site, Session session) throws IOException, SqlFailure {
        var backend = CallMeter.cpuOf(session.backendPid());
        for (var sql : LOCAL) site.repeat(name(sql), backend, () -> session.query(sql, LIMIT));
        var wait = "call pg_replica.wait_for('" + session.query("select pg_replica.last_commit()", LIMIT).single()
                + "')";
        site.repeat("wait_for()", backend, () -> session.query(wait, LIMIT));
        session.query("begin", LIMIT);
        var question = "select pg_replica.was_committed('"
                + session.query("select pg_replica.commit_token()", LIMIT).single() + "')";
        session.query("commit", LIMIT);
        site.repeat("was_committed()", backend, () -> session.query(question, LIMIT));
        var all = CallMeter.cpuOf(site.cluster.nodes());
        for (var sql : OF_ALL_NODES) site.repeat(name(sql), all, () -> session.query(sql, LIMIT));
    }

    private static String name(String sql) {
        return sql.replaceAll("(\\w+ )?pg_replica\\.", "");
    }
}
