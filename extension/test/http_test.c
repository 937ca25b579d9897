/*
 * http_test.c
 *		What the health port says, to good questions and to bad ones.
 */
#include "postgres.h"

#include "check.h"

#include "http/answer.h"

static StringInfoData said;

#define CHECK(condition) CHECK_OR_SAY(condition, "\n  it was said: %s", said.data)

/* The status; the whole answer is in "said".  0: more is waited for. */
static int
send_bytes(const PgrHttpFacts *facts, const char *bytes, size_t length)
{
	PgrHttpRequest request;
	int status = 0;

	resetStringInfo(&said);
	if (!pgr_http_request_read(bytes, length, &request))
		return 0;
	pgr_http_answer(&said, &request, facts);
	if (sscanf(said.data, "HTTP/1.1 %d ", &status) != 1)
		return -1;
	return status;
}

static int
ask(const PgrHttpFacts *facts, const char *method, const char *target)
{
	char request[512];

	snprintf(request, sizeof(request), "%s %s HTTP/1.1\r\nHost: n1:8008\r\nAccept: */*\r\n\r\n", method, target);
	return send_bytes(facts, request, strlen(request));
}

static int
get(const PgrHttpFacts *facts, const char *path)
{
	return ask(facts, "GET", path);
}

static bool
says(const char *text)
{
	return strstr(said.data, text) != NULL;
}

static const PgrHttpFacts primary = {.node = "n1",
									 .version = "1.0.0",
									 .server_version = "15.1 (\"own\" build)",
									 .sync_mode = "quorum",
									 .takes_sessions = true,
									 .fence_open = true,
									 .lease_left_ms = 700,
									 .reads_allowed = true,
									 .worker_alive = true,
									 .timeline = 3,
									 .flushed_lsn = UINT64CONST(0x200000001),
									 .replayed_lsn = UINT64CONST(0x200000001)};

static const PgrHttpFacts standby = {.node = "n2",
									 .version = "1.0.0",
									 .server_version = "15.1",
									 .sync_mode = "quorum",
									 .recovering = true,
									 .takes_sessions = true,
									 .fence_reason = "not the primary",
									 .reads_allowed = true,
									 .streaming = true,
									 .synchronous = true,
									 .lag_bytes = 2 * 1024 * 1024,
									 .worker_alive = true,
									 .timeline = 3};

/* Ask one path of servers in all conditions. */
static void
expect(const char *path, int of_primary, int of_standby)
{
	int status = get(&primary, path);

	CHECK_OR_SAY(status == of_primary, " (primary, %s: %d)", path, status);
	status = get(&standby, path);
	CHECK_OR_SAY(status == of_standby, " (standby, %s: %d)", path, status);
}

static void
test_who_is_what(void)
{
	static const char *const writers[] = {"/", "/primary", "/master", "/leader", "//leader", "/read-write"};

	for (int i = 0; i < lengthof(writers); i++)
		expect(writers[i], 200, 503);
	expect("/replica", 503, 200);
	expect("/standby", 503, 200);
	expect("/read-only", 200, 200);
	expect("/synchronous", 503, 200);
	expect("/quorum", 503, 200);
	expect("/read-only-sync", 200, 200);
	expect("/asynchronous", 503, 503);
	expect("/health", 200, 200);
	expect("/readiness", 200, 200);
	expect("/liveness", 200, 200);
}

/* One fact at a time turns a yes into a no, with its reason. */
static void
test_who_is_not(void)
{
	PgrHttpFacts facts = primary;

	facts.fence_open = false;
	strlcpy(facts.fence_reason, "the lease ran out", sizeof(facts.fence_reason));
	CHECK(get(&facts, "/primary") == 503 && says("\"fenced primary\"") && says("\"reason\": \"the lease ran out\""));
	CHECK(get(&facts, "/readiness") == 503 && get(&facts, "/read-only") == 503 && get(&facts, "/health") == 200);

	facts = primary;
	facts.stopping = true;
	CHECK(get(&facts, "/primary") == 503 && get(&facts, "/health") == 503 && says("is stopping"));

	facts = primary;
	facts.worker_alive = false;
	CHECK(get(&facts, "/liveness") == 503 && get(&facts, "/primary") == 200);

	facts = standby;
	facts.streaming = false;
	CHECK(get(&facts, "/replica") == 503 && get(&facts, "/readiness") == 503 && get(&facts, "/health") == 200);

	facts = standby;
	facts.reads_allowed = false;
	CHECK(get(&facts, "/replica") == 503 && says("nobody may read") && get(&facts, "/readiness") == 200);

	facts = standby;
	facts.synchronous = false;
	CHECK(get(&facts, "/sync") == 503 && get(&facts, "/async") == 200);
}

static void
test_lag(void)
{
	PgrHttpFacts facts = standby;

	CHECK(get(&standby, "/replica?lag=2MB") == 200);
	CHECK(get(&standby, "/replica?lag=1MB") == 503 && says("further behind"));
	CHECK(get(&standby, "/replica?lag=2097152") == 200);
	CHECK(get(&standby, "/replica?lag=2097151") == 503);
	CHECK(get(&standby, "/replica?lag=2047kb") == 503);
	CHECK(get(&standby, "/read-only?lag=1GB") == 200);
	CHECK(get(&standby, "/replica?lag=99999999999999999999999999TB") == 200);
	CHECK(get(&primary, "/read-only?lag=0") == 200);
	facts.lag_bytes = -1;
	CHECK(get(&facts, "/replica") == 200 && get(&facts, "/replica?lag=1TB") == 503);
	CHECK(get(&standby, "/replica?lag=") == 400 && says("lag=10MB"));
	CHECK(get(&standby, "/replica?lag=-1") == 400);
	CHECK(get(&standby, "/replica?lag=1MB&lag=2MB") == 400);
	CHECK(get(&standby, "/replica?lag=0x10") == 400);
	CHECK(get(&standby, "/replica?zone=a") == 400);
}

static void
test_methods(void)
{
	const char *body;

	CHECK(ask(&primary, "HEAD", "/primary") == 200 && !says("Content-Length: 0\r\n"));
	body = strstr(said.data, "\r\n\r\n");
	CHECK(body != NULL && body[4] == '\0');
	CHECK(ask(&primary, "OPTIONS", "/primary") == 200 && says("Content-Length: 0\r\n"));
	CHECK(ask(&standby, "OPTIONS", "/primary") == 503);
	CHECK(ask(&primary, "POST", "/primary") == 405 && says("Allow: GET, HEAD, OPTIONS\r\n"));
	CHECK(ask(&primary, "get", "/primary") == 405);
	CHECK(ask(&primary, "DELETE", "/cluster") == 405);
}

static void
test_bad_requests(void)
{
	static char many[PGR_HTTP_REQUEST_MAX];
	const char *good = "OPTIONS / HTTP/1.0\r\n\r\n";
	char path[2 * PGR_HTTP_TARGET_MAX];

	for (size_t i = 0; i < strlen(good); i++)
		CHECK(send_bytes(&primary, good, i) == 0);
	CHECK(send_bytes(&primary, good, strlen(good)) == 200);
	CHECK(send_bytes(&primary, "GET / HTTP/1.0\n\n", 16) == 200);

	memset(many, 'a', sizeof(many));
	CHECK(send_bytes(&primary, many, sizeof(many) - 1) == 0);
	CHECK(send_bytes(&primary, many, sizeof(many)) == 431);
	memset(path, '/', sizeof(path));
	path[sizeof(path) - 100] = '\0';
	CHECK(get(&primary, path) == 400);
	CHECK(get(&primary, "/nothing") == 404 && says("/primary"));
	CHECK(get(&primary, "/primary/") == 404);
	CHECK(get(&primary, "primary") == 400);
	CHECK(get(&primary, "/a b") == 400);
	CHECK(get(&primary, "/\xc3\xa4") == 400);
	CHECK(send_bytes(&primary, "\r\n\r\n", 4) == 400);
	CHECK(send_bytes(&primary, "GET / HTTP/2.0\r\n\r\n", 18) == 400);
	/* TLS and Postgres clients wait for an answer before they say more. */
	CHECK(send_bytes(&primary, "\x16\x03\x01\x02", 4) == 400 && says("without TLS"));
	CHECK(send_bytes(&primary, "\0\0\0\x08\x04\xd2\x16\x2f", 8) == 400);
}

/* ---- what shows tables ---- */

static char *columns[] = {"at", "node", "last_heard_ms", "lag_bytes", "reason", "version", "voter"};
static char *first[] = {"1700000000042", "n1", "0", "", "", "1.0.0", "true"};
static char *second[] = {"", "n2", "1500", "16", "a \"word\"\n\xff", "", "false"};
static char **rows[] = {first, second};
static const PgrTable table = {lengthof(columns), columns, lengthof(rows), rows};

static void
test_tables(void)
{
	PgrHttpFacts facts = primary;

	facts.members = facts.history = table;
	CHECK(get(&facts, "/cluster") == 200 &&
		  says("\r\n\r\n{\"members\": [{\"at\": \"2023-11-14T22:13:20.042Z\", \"node\": \"n1\", "
			   "\"last_heard_ms\": 0, \"lag_bytes\": null, \"reason\": null, \"version\": \"1.0.0\", \"voter\": "
			   "true},\n {\"at\": null"));
	CHECK(says("\"a \\\"word\\\"\\u000a\\u00ff\", \"version\": null, \"voter\": false}]}\n"));
	CHECK(get(&facts, "/history") == 200 && says("\r\n\r\n[{\"at\": "));
	CHECK(get(&primary, "/history") == 200 && says("\r\n\r\n[]\n"));
}

static char *checked[] = {"setting", "value", "ok", "problem", "fix"};
static char *mistake[] = {"rejoin", "", "false", "no node can be rewound", "..."};
static char *other_mistake[] = {"rejoin", "", "false", "another reason", "..."};
static char *fine[] = {"fsync", "on", "true", "", ""};
static char **findings[] = {mistake, fine, other_mistake};

/* ---- what people look at ---- */

static char *rule_columns[] = {"id", "why", "current"};
static char *rule_at_rest[] = {"10", "a new leader waits", "false"};
static char *rule_now[] = {"30", "f\xc3\xbcr \"uns\" \xc3(", "true"};
static char **rule_rows[] = {rule_at_rest, rule_now};

static void
test_overview(void)
{
	PgrHttpFacts facts = primary;

	facts.now_ms = INT64CONST(1700000000042);
	facts.members = facts.history = table;
	facts.rules = (PgrTable){lengthof(rule_columns), rule_columns, lengthof(rule_rows), rule_rows};
	CHECK(get(&facts, "/overview") == 200 && says("Content-Type: application/json\r\n"));
	CHECK(says("\r\n\r\n{\"at\": \"2023-11-14T22:13:20.042Z\", ") && says("\"lease_left_ms\": 700") &&
		  says("\"status\": null"));
	/* Text is UTF-8, whatever it was. */
	CHECK(says("\"rule\": {\"id\": 30, \"why\": \"f\xc3\xbcr \\\"uns\\\" \\u00c3(\", \"current\": true}"));
	CHECK(get(&standby, "/overview") == 200 && says("\"rule\": null") && says("\"members\": []"));
	CHECK(says("\"problems\": [], "));
	/* Values may be what strangers must not know. */
	mistake[1] = "/etc/secret";
	facts.findings = (PgrTable){lengthof(checked), checked, lengthof(findings), findings};
	CHECK(get(&facts, "/overview") == 200 &&
		  says("\"problems\": [{\"setting\": \"rejoin\", \"problem\": \"no node can be "
			   "rewound\", \"fix\": \"...\"},\n {\"setting\": \"rejoin\", ") &&
		  says("\"fix\": \"...\"}], \"check_age_ms\""));
	CHECK(!says("/etc/secret") && !says("fsync"));
}

/* The page may run its own script, ask this server, and nothing else; by a number that is never the same. */
static void
test_page(void)
{
	char policy[128];
	const char *number;

	CHECK(get(&primary, "/ui") == 200 && says("Content-Type: text/html; charset=utf-8\r\n") && says("<!doctype html>"));
	CHECK(says("Content-Security-Policy: default-src 'none'; script-src 'nonce-") && says("connect-src 'self'"));
	CHECK(!says("unsafe-inline") && !says("NONCE"));
	number = strstr(said.data, "'nonce-");
	snprintf(policy, sizeof(policy), "<script nonce=\"%.32s\">", number != NULL ? number + strlen("'nonce-") : "none");
	CHECK(says(policy));
	CHECK(get(&primary, "/ui") == 200 && !says(policy));
	CHECK(ask(&primary, "HEAD", "/ui") == 200 && !says("<!doctype html>"));
}

static char *of_members[] = {"node", "state", "reason"};
static char *well[] = {"n1", "streaming", ""};
static char *away[] = {"n2", "unreachable", ""};
static char *ill[] = {"n3", "streaming", "it sorts text otherwise"};
static char **members[] = {well, away, ill};

static void
test_metrics(void)
{
	PgrHttpFacts facts = primary;

	facts.members = table;
	CHECK(get(&facts, "/metrics") == 200 && says("Content-Type: text/plain; version=0.0.4"));
	CHECK(says("# TYPE pg_replica_primary gauge\npg_replica_primary 1\n"));
	CHECK(says("# TYPE pg_replica_weaker_commits_total counter\n"));
	CHECK(says("server_version=\"15.1 (\\\"own\\\" build)\""));
	CHECK(says("pg_replica_lease_left_seconds 0.700\n"));
	CHECK(says("pg_replica_flushed_lsn_bytes 8589934593\n"));
	CHECK(says("pg_replica_member_last_heard_seconds{member=\"n2\"} 1.5\n"));
	CHECK(says("{member=\"n2\"} 16\n") && !says("pg_replica_member_lag_bytes{member=\"n1\"}"));
	CHECK(says("pg_replica_member_problem{member=\"n1\"} 1\n"));
	facts.members = (PgrTable){lengthof(of_members), of_members, lengthof(members), members};
	CHECK(get(&facts, "/metrics") == 200 && says("{member=\"n1\"} 0\npg_replica_member_problem{member=\"n2\"} 1\n"
												 "pg_replica_member_problem{member=\"n3\"} 1\n"));
	facts.fence_open = false;
	CHECK(get(&facts, "/metrics") == 200 && says("\npg_replica_primary 0\n") && says("\npg_replica_fenced 1\n"));
}

/* Prometheus refuses all that comes with two samples of one name. */
static void
test_findings(void)
{
	PgrHttpFacts facts = primary;

	facts.findings = (PgrTable){lengthof(checked), checked, lengthof(findings), findings};
	facts.findings_age_ms = 61500;
	CHECK(get(&facts, "/metrics") == 200 && says("\npg_replica_problems 2\n") &&
		  says("\npg_replica_check_age_seconds 61.500\n"));
	CHECK(says("\npg_replica_check_problem{check=\"rejoin\"} 1\npg_replica_check_problem{check=\"fsync\"} 0\n"));
	CHECK(strstr(strstr(said.data, "{check=\"rejoin\"}") + 1, "{check=\"rejoin\"}") == NULL);
	facts.findings_age_ms = -1;
	CHECK(get(&facts, "/metrics") == 200 && !says("pg_replica_problems"));
}

int
main(void)
{
	initStringInfo(&said);
	test_who_is_what();
	test_who_is_not();
	test_lag();
	test_methods();
	test_bad_requests();
	test_tables();
	test_metrics();
	test_findings();
	test_overview();
	test_page();
	return verdict("http_test");
}
