package pgreplica.http;

import java.util.ArrayList;
import java.util.List;
import java.util.function.LongFunction;

/** This server in the text format of Prometheus (0.0.4). */
final class Metrics {
    /** The causes in history() that nobody has asked for. */
    private static final List<String> UNPLANNED = List.of("crash", "silent host", "ill health", "unreachable");

    private final StringBuilder out = new StringBuilder();

    private Metrics() {}

    static Answer of(Facts facts) {
        var metrics = new Metrics();
        metrics.info(facts.names(), facts.table("status").first("sync_mode"));
        metrics.server(facts.server());
        // The published state of consensus counts only while the node worker is alive to update it.
        metrics.consensus(facts.worker().alive() ? facts.table("status") : Table.NONE);
        metrics.wal(facts.wal());
        metrics.members(facts.table("members"));
        metrics.rule(facts.table("rules"));
        metrics.lastFailover(facts.table("history"));
        metrics.worker(facts.worker());
        metrics.number("weaker_commits_total", facts.server().weakerCommits(),
                "Commits that a session's synchronous_commit spared the wait for standbys.");
        if (facts.checkAgeMillis() >= 0) metrics.findings(facts.table("findings"), facts.checkAgeMillis());
        return new Answer(200, "text/plain; version=0.0.4; charset=utf-8", "", metrics.out.toString());
    }

    /** @param inEffect the sync mode in effect; empty until the node worker has published it */
    private void info(Facts.Names names, String inEffect) {
        String mode = inEffect.isEmpty() ? names.syncMode() : inEffect;
        begin("info", "Which node this is, and what runs there.");
        sample("info", label("node", names.node()) + "," + label("version", names.version()) + ","
                + label("server_version", names.serverVersion()) + "," + label("sync_mode", mode), "1");
    }

    private void server(Facts.Server server) {
        boolean primary = !server.recovering();
        flag("primary", primary && server.fenceOpen() && !server.stopping(),
                "Whether this server accepts writes now, even if its commits wait for standbys.");
        flag("standby", !primary, "Whether this server is a standby, or still starting.");
        flag("fenced", primary && !server.fenceOpen(),
                "Whether this server is no standby and refuses writes all the same.");
        seconds("lease_left_seconds", server.leaseLeftMillis(),
                "For how long this server may commit, unless the lease is renewed.");
        flag("takes_sessions", server.takesSessions(), "Whether this server takes new sessions.");
        flag("streaming", server.streaming(), "Whether this standby receives WAL from the primary.");
        flag("synchronous", server.synchronous(), "Whether commits may wait for this standby.");
    }

    private void consensus(Table status) {
        number("term", Numbers.leading(status.first("term")), "Term of consensus; 0: not known.");
        flag("leader_known", !status.first("leader").isEmpty(), "Whether this node knows a leader of consensus.");
        flag("leader", status.first("raft_role").equals("leader"), "Whether this node leads the consensus.");
        flag("following", status.first("state").equals("following"),
                "Whether this server receives WAL from another cluster, which has the primary.");
        flag("paused", status.first("paused").equals("true"), "Whether an operator has paused automatic failover.");
    }

    private void rule(Table rules) {
        long current = 0;
        for (var row : rules.rows()) {
            if (rules.is(row, "current")) current = Numbers.leading(rules.value(row, "id"));
        }
        number("failover_rule", current,
                "The rule of pg_replica.rules() that decides now; 0: this node does not lead.");
    }

    /** After all nodes have restarted no cause is known, and only another primary than before counts. */
    private void lastFailover(Table history) {
        var last = Table.NONE;
        String former = "";
        for (var row : history.rows()) {
            String cause = history.value(row, "cause");
            boolean moved = !history.value(row, "node").equals(former);
            if (UNPLANNED.contains(cause) || (cause.equals("unknown") && moved))
                last = new Table(history.columns(), List.of(row));
            former = history.value(row, "node");
        }
        begin("last_failover_time_seconds", "When the last unplanned failover was, since 1970; 0: none is known.");
        sample("last_failover_time_seconds",
                label("timeline", last.first("timeline")) + "," + label("cause", last.first("cause")),
                Numbers.shortSeconds(Numbers.leading(last.first("at"))));
    }

    private void wal(Facts.Wal wal) {
        number("timeline", wal.timeline(), "Timeline of this server.");
        number("flushed_lsn_bytes", wal.flushed().value(), "End of the WAL that is on disk here.");
        number("replayed_lsn_bytes", wal.replayed().value(), "End of the WAL that is replayed here.");
        if (wal.lagBytes() >= 0) number("lag_bytes", wal.lagBytes(), "WAL of the primary that is not replayed here.");
    }

    private void members(Table members) {
        ofMembers("member_last_heard_seconds", members, "last_heard_ms", Numbers::shortSeconds,
                "Since when nothing was heard from a node.");
        ofMembers("member_lag_bytes", members, "lag_bytes", Numbers::unsigned,
                "WAL of the primary that a node has not received.");
        ofMembers("member_replay_lag_bytes", members, "replay_lag_bytes", Numbers::unsigned,
                "WAL that a node has received and not replayed.");
        ofMembers("member_warm_ratio", members, "warm_percent", percent -> Numbers.shortSeconds(10 * percent),
                "The share of the primary's cached pages that a standby has in memory.");
        // Marks the nodes that need an operator if they stay as they are, like the query in docs/monitoring.md.
        begin("member_problem", "Whether a node is not as it should be.");
        for (var row : members.rows()) {
            boolean well = List.of("primary", "streaming", "following", "witness").contains(members.value(row, "state"))
                    && members.value(row, "reason").isEmpty();
            sample("member_problem", label("member", members.value(row, "node")), well ? "0" : "1");
        }
    }

    /** A column of members(), for the nodes that have a value in it. */
    private void ofMembers(String name, Table members, String column, LongFunction<String> shown, String help) {
        begin(name, help);
        for (var row : members.rows()) {
            var value = members.value(row, column);
            if (value.isEmpty()) continue;
            sample(name, label("member", members.value(row, "node")), shown.apply(Numbers.leading(value)));
        }
    }

    private void worker(Facts.Worker worker) {
        flag("worker_alive", worker.alive(), "Whether the node worker turns its loop.");
        seconds("worker_heartbeat_age_seconds", worker.heartbeatAgeMillis(),
                "Since when the node worker has not turned its loop.");
        seconds("leader_silence_max_seconds", worker.leaderSilenceMillis(),
                "The longest time without a message from the leader in the last 5 to 10 minutes.");
        number("worker_starts_total", worker.starts(), "Starts of the node worker since the server started.");
    }

    /** Several rows of check() may have one name, and Prometheus wants one sample for it: that of the worst. */
    private void findings(Table findings, long ageMillis) {
        var names = new ArrayList<String>();
        var problems = new ArrayList<String>();
        for (var row : findings.rows()) {
            var name = findings.value(row, "setting");
            if (!names.contains(name)) names.add(name);
            if (!findings.is(row, "ok")) problems.add(name);
        }
        // A missing node is in member_problem already, and would raise a second alert on each node that is left.
        number("problems", problems.size() - (problems.contains("redundancy") ? 1 : 0),
                "How many problems check() named here when it was looked at last, apart from redundancy.");
        seconds("check_age_seconds", ageMillis, "Since when check() was not looked at.");
        begin("check_problem", "Whether check() named a problem here, for each thing that it looks at.");
        for (var name : names) sample("check_problem", label("check", name), problems.contains(name) ? "1" : "0");
    }

    private void flag(String name, boolean value, String help) {
        number(name, value ? 1 : 0, help);
    }

    private void number(String name, long value, String help) {
        begin(name, help);
        sample(name, "", Numbers.unsigned(value));
    }

    private void seconds(String name, long millis, String help) {
        begin(name, help);
        sample(name, "", Numbers.seconds(millis));
    }

    private void begin(String name, String help) {
        out.append("# HELP pg_replica_").append(name).append(' ').append(help);
        out.append("\n# TYPE pg_replica_").append(name).append(name.endsWith("_total") ? " counter\n" : " gauge\n");
    }

    private void sample(String name, String labels, String value) {
        out.append("pg_replica_").append(name);
        if (!labels.isEmpty()) out.append('{').append(labels).append('}');
        out.append(' ').append(value).append('\n');
    }

    private static String label(String name, String value) {
        return name + "=\"" + value.replace("\\", "\\\\").replace("\"", "\\\"").replace('\n', ' ') + "\"";
    }
}
