package pgreplica.http;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.List;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import pgreplica.base.Redaction;
import pgreplica.base.Lsn;

/** The health port's answers to good requests and to bad ones. The host's yes and no are tested in http_test.c. */
class HealthPortTest {
    private static final Verdict YES = new Verdict(200, "");
    private static final Table MEMBERS = table("at|node|last_heard_ms|lag_bytes|reason|version|voter",
            "1700000000042|n1|0|||1.0.0|true", "|n2|1500|16|a \"n1\"\n\u00ff||false");
    private static final Table FINDINGS = table("setting|value|ok|problem|fix",
            "rejoin|/etc/secret|false|no node can be rewound|...", "fsync|on|true||", "rejoin||false|another|...");

    private final TreeMap<String, Table> tables = new TreeMap<>();
    private Verdict verdict = Verdict.NONE;
    private boolean standby;
    private boolean fenceOpen = true;
    private boolean workerAlive = true;

    private static Table table(String columns, String... rows) {
        return new Table(cells(columns), List.of(rows).stream().map(HealthPortTest::cells).toList());
    }

    private static List<String> cells(String row) {
        return List.of(row.split("\\|", -1));
    }

    private String send(String bytes) {
        var names = new Facts.Names("n1", "1.0.0", "15.1 (\"own\" build)", "quorum", standby ? "" : "c1",
                1_600_000_000_000_007L);
        var facts = new Facts(names, 1_700_000_000_042L,
                new Facts.Server(false, standby, true, fenceOpen, standby, standby, 700, 0),
                new Facts.Wal(3, new Lsn(0x200000001L), new Lsn(-2), standby ? 16 : 0),
                new Facts.Worker(workerAlive, 5, 1, 412), 61_500, tables);
        return new HealthPort(verdict, YES, facts, new Page("<script nonce=\"NONCE\">", "c0ffee")).respond(bytes);
    }

    private String ask(String method, String target) {
        return send(method + " " + target + " HTTP/1.1\r\nHost: n1:8008\r\nAccept: */*\r\n\r\n");
    }

    private String get(String target) {
        return ask("GET", target);
    }

    @Test
    void messagesShowNoValues() {
        var redaction = new Redaction(List.of("n1"));
        for (var message : List.of("invalid sslmode value: \"prefer&sslpassword=Phrase\"",
                "missing \"=\" after \"Phrase\" in connection info string", "invalid value: \"a\"Phrase\",Phrase\"",
                "syntax error in file \"/Phrase\" line 3, near token \"'a Phrase'\"", "cut short: \"a Phrase",
                "could not load library: /Phrase.so: no such file", "Set it to 'sslmode=require sslkey=Phrase'",
                "pg_replica.clone_command failed: key Phrase is wrong", "at postgresql://user:Phrase@host")) {
            assertThat(redaction.of(message)).doesNotContain("Phrase");
            tables.put("members", table("node|reason|takeover_obstacle", "n2|" + message + "|" + message));
            tables.put("status", table("reason|fence_reason", message + "|" + message));
            tables.put("history", table("reason", message));
            tables.put("findings", table("setting|ok|problem|fix", "next start|false|" + message + "|" + message));
            verdict = Verdict.NONE;
            for (var path : List.of("/cluster", "/history", "/overview", "/metrics"))
                assertThat(get(path)).startsWith("HTTP/1.1 200").doesNotContain("Phrase");
            verdict = new Verdict(503, message);
            assertThat(get("/primary")).doesNotContain("Phrase");
        }
        assertThat(redaction.of("node \"n1\" refuses \"admin\": it is at 0/3000; call failover(allow_loss => true)"))
                .isEqualTo("node \"n1\" refuses \"...\": it is at 0/3000; call failover(allow_loss => true)");
    }

    @Test
    void adviceKeepsTheSectionOfTheManualThatItPointsTo() {
        var redaction = new Redaction(List.of("n1"));
        var advice = "If this stays, see \"No node is promoted\" in troubleshooting.md.";
        assertThat(redaction.of(advice)).isEqualTo(advice);
        for (var message : List.of("invalid value \"Phrase\" in notes.md", "see \"Phrase\" in the file notes.md",
                "see \"Phrase\" in postgresql.conf", "see \"Phrase\" in notes", "see \"Phrase")) {
            assertThat(redaction.of(message)).doesNotContain("Phrase");
        }
    }

    @Test
    void aHealthCheckHasTheStatusAndTheReasonOfTheHost() {
        verdict = YES;
        assertThat(get("/primary")).isEqualTo("""
                HTTP/1.1 200 OK\r
                Content-Type: application/json\r
                Content-Length: 211\r
                Cache-Control: no-store\r
                Connection: close\r
                \r
                {"node": "n1", "role": "primary", "state": "primary", "timeline": 3, "flushed_lsn": "2/1", \
                "replayed_lsn": "FFFFFFFF/FFFFFFFE", "lease_left_ms": 700, "cluster_id": "c1", \
                "postmaster_start_us": 1600000000000007}
                """);
        fenceOpen = false;
        verdict = new Verdict(503, "the lease ran out");
        assertThat(get("/primary")).startsWith("HTTP/1.1 503 ")
                .contains("\"fenced primary\"", "\"reason\": \"the lease ran out\"}").doesNotContain("cluster_id");
        standby = true;
        assertThat(get("/primary")).contains("\"standby\", \"state\": \"streaming\"", "\"lag_bytes\": 16")
                .doesNotContain("lease_left_ms");
        verdict = new Verdict(400, "no limit");
        assertThat(get("/replica?zone=a")).startsWith("HTTP/1.1 400 ").contains("text/plain").endsWith("\nno limit\n");
    }

    @Test
    void onlyMethodsThatReadAreAllowed() {
        verdict = YES;
        assertThat(ask("HEAD", "/primary")).startsWith("HTTP/1.1 200 ").endsWith("\r\n\r\n")
                .doesNotContain("Content-Length: 0\r\n");
        assertThat(ask("OPTIONS", "/primary")).startsWith("HTTP/1.1 200 ").endsWith("\r\n\r\n")
                .contains("Content-Length: 0\r\n");
        for (var method : List.of("POST", "get", "DELETE")) {
            assertThat(ask(method, "/primary")).startsWith("HTTP/1.1 405 ").contains("Allow: GET, HEAD, OPTIONS\r\n");
        }
    }

    @Test
    void aRequestIsWaitedForUpToItsLimit() {
        verdict = YES;
        var good = "OPTIONS / HTTP/1.0\r\n\r\n";
        for (int i = 0; i < good.length(); i++) assertThat(send(good.substring(0, i))).isEmpty();
        assertThat(send(good)).startsWith("HTTP/1.1 200 ");
        assertThat(send("GET / HTTP/1.0\n\n")).startsWith("HTTP/1.1 200 ");
        assertThat(send("a".repeat(8191))).isEmpty();
        assertThat(send("a".repeat(8192))).startsWith("HTTP/1.1 431 ");
    }

    @Test
    void aBadRequestIsRefusedWhateverTheHostSays() {
        verdict = YES;
        for (var target : List.of("/".repeat(256), "primary", "/a b", "/\u00c3\u00a4", "/\t", "")) {
            assertThat(get(target)).as(target).startsWith("HTTP/1.1 400 ");
        }
        assertThat(send("\r\n\r\n")).startsWith("HTTP/1.1 400 ");
        assertThat(send("GET / HTTP/2.0\r\n\r\n")).startsWith("HTTP/1.1 400 ");
        // TLS and Postgres clients wait for an answer before they say more.
        assertThat(send("\26\3\1\2")).startsWith("HTTP/1.1 400 ").contains("without TLS");
        assertThat(send("\0\0\0\10\4\322\26/")).startsWith("HTTP/1.1 400 ");
    }

    @Test
    void anUnknownPathNamesTheKnownOnes() {
        assertThat(get("/nothing")).startsWith("HTTP/1.1 404 ").contains("/primary");
        assertThat(get("/metrics/")).startsWith("HTTP/1.1 404 ");
        assertThat(get("//metrics?a=b")).startsWith("HTTP/1.1 200 ");
    }

    @Test
    void tablesAreJson() {
        assertThat(get("/history")).endsWith("\r\n\r\n[]\n");
        tables.put("members", MEMBERS);
        tables.put("history", table("node|lag_seconds|zone|leader", "1.10|1.5|Z\\xc3\\xbc \\x5cx41|true"));
        assertThat(get("/cluster")).endsWith("""
                \r
                {"members": [{"at": "2023-11-14T22:13:20.042Z", "node": "n1", "last_heard_ms": 0, "lag_bytes": null, \
                "reason": null, "version": "1.0.0", "voter": true},
                 {"at": null, "node": "n2", "last_heard_ms": 1500, "lag_bytes": 16, \
                "reason": "a \\"n1\\"\\u000a\\u00ff", "version": null, "voter": false}]}
                """);
        assertThat(get("/history")).endsWith("\n[{\"node\": \"1.10\", \"lag_seconds\": 1.5, "
                + "\"zone\": \"Z\u00c3\u00bc \\\\x41\", \"leader\": \"true\"}]\n");
    }

    @Test
    void textIsUtf8WhateverItWas() {
        for (var valid : List.of("f\303\274r", "\340\240\200", "\355\237\277", "\360\220\200\200",
                "\364\217\277\277")) {
            assertThat(new Json().text(valid)).hasToString("\"" + valid + "\"");
        }
        assertThat(new Json().text("\303(")).hasToString("\"\\u00c3(\"");
        for (var invalid : List.of("\303", "\300\200", "\340\237\277", "\355\240\200", "\360\217\277\277",
                "\364\220\200\200", "\365\200\200\200")) {
            assertThat(new Json().text(invalid).toString()).matches("\"(\\\\u00..){" + invalid.length() + "}\"");
        }
    }

    @Test
    void momentsAreThoseOfTheCalendar() {
        var iso = DateTimeFormatter.ofPattern("uuuu-MM-dd'T'HH:mm:ss.SSS'Z'").withZone(ZoneOffset.UTC);
        // Up to the year 2445, in steps of ten days and an odd rest.
        for (long millis = 0; millis < 15_000_000_000_000L; millis += 876_543_211) {
            assertThat(Numbers.moment(millis)).isEqualTo(iso.format(Instant.ofEpochMilli(millis)));
        }
    }

    @Test
    void theOverviewHasAllThatThePageShowsAndNoValuesOfSettings() {
        assertThat(get("/overview")).contains("Content-Type: application/json\r\n",
                "\r\n\r\n{\"at\": \"2023-11-14T22:13:20.042Z\", ", "\"lease_left_ms\": 700", "\"status\": null",
                "\"rule\": null", "\"members\": []", "\"problems\": [], \"check_age_ms\": -1");
        tables.put("status", table("term", "7"));
        tables.put("rules", table("id|current", "10|false", "30|true"));
        tables.put("findings", FINDINGS);
        assertThat(get("/overview")).contains("\"status\": {\"term\": 7}", "\"rule\": {\"id\": 30, \"current\": true}",
                "\"problems\": [{\"setting\": \"rejoin\", \"problem\": \"no node can be rewound\", \"fix\": \"...\","
                        + " \"nodes\": \"n1\"},\n {\"setting\": \"rejoin\", ",
                "\"fix\": \"...\", \"nodes\": \"n1\"}], \"check_age_ms\": 61500")
                .doesNotContain("/etc/secret", "fsync");
    }

    @Test
    void theVerdictIsHealthyOnlyWhileItIsCurrentAndNothingIsFound() {
        assertThat(get("/overview")).contains("{\"healthy\": false, \"headline\": \"n1 knows no cluster yet\"");
        tables.put("status", table("state", "primary"));
        tables.put("verdict", table("headline|outlook|loss|advice", "n1 is the primary|n2 can take over.|None.|"));
        assertThat(get("/overview")).contains("{\"healthy\": true, \"headline\": \"n1 is the primary\", "
                + "\"outlook\": \"n2 can take over.\", \"loss\": \"None.\", \"advice\": \"\"}");
        tables.put("findings", table("setting|ok|asked_at", "replay|true|1699999580042"));
        tables.put("others", table("node|setting|problem|fix", "n2|disk|it is full|Make room."));
        assertThat(get("/overview")).contains("\"others_age_ms\": 420000",
                "{\"healthy\": false, \"headline\": \"n1 is the primary, but check() finds a problem\"");
        assertThat(get("/metrics")).contains("\npg_replica_problems 0\n").doesNotContain("check=\"disk\"");
        fenceOpen = false;
        assertThat(get("/overview")).contains("\"n1 refuses writes\", \"outlook\": \"\"");
        workerAlive = false;
        assertThat(get("/overview")).contains("\"n1 has no current view of the cluster\", \"outlook\": \"\"");
    }

    @Test
    void aProblemNamesItsSettingAndEachNodeThatFindsIt() {
        var mistake = "|invalid value for parameter \"%s\": \"8 gigs\"|Fix it.";
        tables.put("findings", table("setting|problem|fix", "next start" + mistake.formatted("work_mem")));
        tables.put("others", table("node|setting|problem|fix", "n2|next start" + mistake.formatted("shared_buffers"),
                "n3|next start" + mistake.formatted("work_mem"), "n4|next start" + mistake.formatted("a Phrase")));
        assertThat(get("/overview")).doesNotContain("gigs", "Phrase").containsOnlyOnce("work_mem").containsSubsequence(
                "work_mem", "\"nodes\": \"n1, n3\"", "shared_buffers", "\"nodes\": \"n2\"");
    }

    @Test
    void aSlashBehindThePageLeadsToIt() {
        assertThat(get("/ui/")).startsWith("HTTP/1.1 302 Found\r\n").contains("\r\nLocation: ../ui\r\n");
    }

    @Test
    void identifiersReachAReaderWhoseNumbersAreDoubles() {
        tables.put("status", table("cluster_id|system_identifier", "9234567890123457|7391234567890123457"));
        assertThat(get("/overview")).contains("{\"cluster_id\": \"9234567890123457\", \"system_identifier\": "
                + "7391234567890123457, \"system_identifier_text\": \"7391234567890123457\"}");
    }

    @Test
    void thePageMayRunOnlyItsOwnScript() {
        assertThat(get("/ui")).contains("Content-Type: text/html; charset=utf-8\r\n",
                "Content-Security-Policy: default-src 'none'; script-src 'nonce-c0ffee';", "connect-src 'self'")
                .endsWith("\r\n\r\n<script nonce=\"c0ffee\">").doesNotContain("unsafe-inline");
    }

    @Test
    void metricsHaveTheFormatOfPrometheus() {
        tables.put("members", MEMBERS);
        assertThat(get("/metrics")).contains("Content-Type: text/plain; version=0.0.4",
                "# TYPE pg_replica_primary gauge\npg_replica_primary 1\n",
                "# TYPE pg_replica_weaker_commits_total counter\n", "server_version=\"15.1 (\\\"own\\\" build)\"",
                "\npg_replica_leader_silence_max_seconds 0.412\n",
                "\npg_replica_lease_left_seconds 0.700\n", "\npg_replica_flushed_lsn_bytes 8589934593\n",
                "\npg_replica_replayed_lsn_bytes 18446744073709551614\n",
                "\npg_replica_member_last_heard_seconds{member=\"n1\"} 0\n",
                "\npg_replica_member_last_heard_seconds{member=\"n2\"} 1.5\n", "{member=\"n2\"} 16\n")
                .doesNotContain("pg_replica_member_lag_bytes{member=\"n1\"}");
        fenceOpen = false;
        assertThat(get("/metrics")).contains("\npg_replica_primary 0\n", "\npg_replica_fenced 1\n");
    }

    @Test
    void aMemberWithAnotherStateOrWithAReasonIsAProblem() {
        tables.put("members", table("node|state|reason", "n1|streaming|", "n2|unreachable|", "n3|streaming|it sorts"));
        assertThat(get("/metrics")).contains("""
                pg_replica_member_problem{member="n1"} 0
                pg_replica_member_problem{member="n2"} 1
                pg_replica_member_problem{member="n3"} 1
                """);
    }

    @Test
    void onlyAnUnplannedChangeOfThePrimaryIsTheLastFailover() {
        var name = "\npg_replica_last_failover_time_seconds";
        for (var cause : List.of("switchover", "restart", "stop", "promote_cluster", "")) {
            tables.put("history", table("at|node|timeline|cause", "1000|n1|2|founding", "2000|n2|3|" + cause,
                    "3000|n2|4|unknown"));
            assertThat(get("/metrics")).contains(name + "{timeline=\"\",cause=\"\"} 0\n");
        }
        for (var cause : List.of("crash", "silent host", "ill health", "unreachable", "unknown")) {
            tables.put("history", table("at|node|timeline|cause", "1000|n1|2|founding", "2000|n2|3|crash",
                    "3500|n1|4|" + cause, "4000|n2|5|switchover"));
            assertThat(get("/metrics")).contains(name + "{timeline=\"4\",cause=\"" + cause + "\"} 3.5\n");
        }
    }

    @Test
    void aDeadWorkerDoesNotLead() {
        tables.put("status", table("term|leader|raft_role", "7|n1|leader"));
        assertThat(get("/metrics")).contains("\npg_replica_term 7\n", "\npg_replica_leader 1\n");
        workerAlive = false;
        assertThat(get("/metrics")).contains("\npg_replica_term 0\n", "\npg_replica_leader 0\n");
    }

    /** PgReplicaNodeAway goes by member_problem, and PgReplicaProblem by problems. */
    @Test
    void aMissingNodeCountsForOneAlert() {
        tables.put("members", table("node|state", "n3|unreachable"));
        tables.put("findings", table("setting|ok", "redundancy|false"));
        assertThat(get("/metrics")).contains("\npg_replica_member_problem{member=\"n3\"} 1\n",
                "\npg_replica_problems 0\n", "\npg_replica_check_problem{check=\"redundancy\"} 1\n");
    }

    /** Prometheus refuses an answer that has two samples of one name. */
    @Test
    void eachCheckHasOneSample() {
        assertThat(get("/metrics")).doesNotContain("pg_replica_problems");
        tables.put("findings", FINDINGS);
        assertThat(get("/metrics")).contains("\npg_replica_problems 2\n", "\npg_replica_check_age_seconds 61.500\n",
                "\npg_replica_check_problem{check=\"rejoin\"} 1\npg_replica_check_problem{check=\"fsync\"} 0\n")
                .containsOnlyOnce("{check=\"rejoin\"}");
    }
}
