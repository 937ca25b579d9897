package pgreplica.http;

import java.util.ArrayList;
import java.util.List;

/**
 * The answers of the health port. It runs in that port's worker, and remembers nothing from one request to the next.
 *
 * <p>Each {@code char} of a text in this package is one byte, because a server's messages may be in any encoding.
 *
 * @param verdict  the host's answer, if the request is a health check
 * @param readable its answer to /read-only, which the page shows
 */
public record HealthPort(Verdict verdict, Verdict readable, Facts facts, Page page) {
    /** The whole response to what a client has sent so far; empty while the request is not complete. */
    public String respond(String received) {
        return switch (Request.read(received)) {
            case Request.Incomplete _ -> "";
            case Request.Refused(var method, var status, var reason) -> Answer.refusal(status, reason).text(method);
            case Request.Valid(var method, var path) -> answer(path).text(method);
        };
    }

    private Answer answer(String path) {
        if (verdict.status() == 400) return Answer.refusal(400, verdict.reason());
        if (!verdict.equals(Verdict.NONE)) return Answer.json(verdict.status(), health(verdict));
        return switch (path) {
            case "/cluster" -> Answer.json(200, "{\"members\": " + new Json().table(redacted("members")) + "}");
            case "/history" -> Answer.json(200, new Json().table(redacted("history")).toString());
            case "/metrics" -> Metrics.of(facts);
            case "/overview" -> Answer.json(200, overview());
            case "/ui" -> page.answer();
            case "/ui/" -> new Answer(302, "text/plain", "Location: ../ui\r\n", "");
            default -> Answer.refusal(404, "there is /primary, /replica, /read-only, /synchronous, /asynchronous, "
                    + "/health, /readiness, /liveness, /cluster, /history, /overview and /metrics, and for people /ui");
        };
    }

    private Table redacted(String table) {
        return facts.table(table).redacted(facts.redaction());
    }

    private String health(Verdict shown) {
        boolean standby = facts.server().recovering();
        var wal = facts.wal();
        var json = new Json().raw("{\"node\": ").text(facts.names().node());
        json.raw(", \"role\": ").text(standby ? "standby" : "primary");
        json.raw(", \"state\": ").text(state(facts.server()));
        json.raw(", \"timeline\": ").number(wal.timeline());
        json.raw(", \"flushed_lsn\": ").text(wal.flushed().toString());
        json.raw(", \"replayed_lsn\": ").text(wal.replayed().toString());
        if (standby && wal.lagBytes() >= 0) json.raw(", \"lag_bytes\": ").number(wal.lagBytes());
        if (!standby) json.raw(", \"lease_left_ms\": ").number(facts.server().leaseLeftMillis());
        if (shown.status() == 200 && !facts.names().clusterId().isEmpty()) {
            json.raw(", \"cluster_id\": ").text(facts.names().clusterId());
            json.raw(", \"postmaster_start_us\": ").number(facts.names().startedMicros());
        }
        if (shown.status() != 200) json.raw(", \"reason\": ").text(facts.redaction().of(shown.reason()));
        return json.raw("}").toString();
    }

    private static String state(Facts.Server server) {
        if (server.stopping()) return "stopping";
        if (!server.recovering()) return server.fenceOpen() ? "primary" : "fenced primary";
        if (server.streaming()) return "streaming";
        return server.takesSessions() ? "waiting" : "starting";
    }

    /** All that the page shows, in one answer, so that its parts fit together. */
    private String overview() {
        var status = redacted("status");
        var problems = problems(List.of(redacted("findings"), redacted("others")));
        var json = new Json().raw("{\"at\": ").text(Numbers.moment(facts.nowMillis()));
        json.raw(", \"version\": ").text(facts.names().version());
        json.raw(", \"server_version\": ").text(facts.names().serverVersion());
        json.raw(", \"worker_alive\": " + facts.worker().alive());
        json.raw(", \"worker_heartbeat_age_ms\": ").number(facts.worker().heartbeatAgeMillis());
        json.raw(",\n\"verdict\": ").raw(verdict(status, problems));
        json.raw(",\n\"status\": ");
        json.raw(status.rows().isEmpty() ? "null" : new Json().row(status, status.rows().get(0)).toString());
        json.raw(",\n\"members\": ").table(redacted("members"));
        json.raw(",\n\"history\": ").table(redacted("history"));
        json.raw(",\n\"rule\": ").raw(currentRule(facts.table("rules")));
        json.raw(",\n\"problems\": ").raw(problems);
        json.raw(", \"check_age_ms\": ").number(facts.checkAgeMillis());
        long asked = Numbers.leading(facts.table("findings").first("asked_at"));
        json.raw(", \"others_age_ms\": ").number(asked == 0 ? -1 : Math.max(0, facts.nowMillis() - asked));
        return json.raw(",\n\"server\": ").raw(health(readable)).raw("\n}").toString();
    }

    /** The node worker's verdict, unless that is out of date or check() has found more. */
    private String verdict(Table status, String problems) {
        var said = redacted("verdict");
        String node = facts.names().node();
        String fault = said.rows().isEmpty() ? node + " knows no cluster yet"
                : !facts.worker().alive() ? node + " has no current view of the cluster"
                        : status.first("state").equals("primary") && !facts.server().fenceOpen()
                                ? node + " refuses writes"
                                : "";
        String headline = fault.isEmpty() ? said.first("headline") : fault;
        String advice = fault.isEmpty() ? said.first("advice")
                : "Ask another node. If this stays, see pg_replica.check() and the server log on " + node + ".";
        if (advice.isEmpty() && !problems.equals("[]")) {
            headline += ", but check() finds a problem";
            advice = "Mend the problems that check() finds.";
        }
        var json = new Json().raw("{\"healthy\": " + advice.isEmpty()).raw(", \"headline\": ").text(headline);
        json.raw(", \"outlook\": ").text(fault.isEmpty() ? said.first("outlook") : "");
        json.raw(", \"loss\": ").text(fault.isEmpty() ? said.first("loss") : "");
        return json.raw(", \"advice\": ").text(advice).raw("}").toString();
    }

    /** The rule by which this node decides, if it is the one that does. */
    private static String currentRule(Table rules) {
        for (var row : rules.rows()) {
            if (rules.is(row, "current")) return new Json().row(rules, row).toString();
        }
        return "null";
    }

    /**
     * The problems that check() has found, without their values: strangers must not see paths and options. One that
     * several nodes find, such as a difference between them, is listed once.
     */
    private String problems(List<Table> tables) {
        var problems = new ArrayList<List<String>>();
        var nodes = new ArrayList<String>();
        for (var findings : tables) {
            for (var row : findings.rows()) {
                if (findings.is(row, "ok")) continue;
                var problem = List.of(findings.value(row, "setting"), findings.value(row, "problem"),
                        findings.value(row, "fix"));
                String node = findings.columns().contains("node") ? findings.value(row, "node") : facts.names().node();
                int known = problems.indexOf(problem);
                if (known < 0) {
                    problems.add(problem);
                    nodes.add(node);
                } else if (!(", " + nodes.get(known)).endsWith(", " + node)) {
                    nodes.set(known, nodes.get(known) + ", " + node);
                }
            }
        }
        var rows = new ArrayList<List<String>>();
        for (var problem : problems)
            rows.add(List.of(problem.get(0), problem.get(1), problem.get(2), nodes.get(rows.size())));
        return new Json().table(new Table(List.of("setting", "problem", "fix", "nodes"), rows)).toString();
    }
}
