/*
 * http_test.c
 *		The yes and no of the health port.  HealthPortTest.java tests the rest of its answers.
 */
#include "postgres.h"

#include "check.h"

#include "http/answer.h"

static const char *why;

#define CHECK(condition) CHECK_OR_SAY(condition, "\n  the reason was: %s", why != NULL ? why : "none")

static const PgrHttpTarget *
target_of(const char *path)
{
	static PgrHttpTarget target;
	char request[512];

	snprintf(request, sizeof(request), "GET %s HTTP/1.1\r\nHost: n1:8008\r\n\r\n", path);
	pgr_http_target(request, &target);
	return &target;
}

static int
get(const PgrHttpFacts *facts, const char *path)
{
	return pgr_http_verdict(target_of(path), facts, &why);
}

static bool
says(const char *text)
{
	return why != NULL && strstr(why, text) != NULL;
}

static const PgrHttpFacts primary = {.takes_sessions = true, .fence_open = true, .worker_alive = true};

static const PgrHttpFacts standby = {.recovering = true,
									 .takes_sessions = true,
									 .reads_allowed = true,
									 .streaming = true,
									 .synchronous = true,
									 .lag_bytes = 2 * 1024 * 1024,
									 .worker_alive = true};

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
	expect("/primary?", 200, 503);
	expect("/primary/", 0, 0);
	expect("/metrics", 0, 0);
}

/* One fact at a time turns a yes into a no, with its reason. */
static void
test_who_is_not(void)
{
	PgrHttpFacts facts = primary;

	facts.fence_open = false;
	strlcpy(facts.fence_reason, "the lease ran out", sizeof(facts.fence_reason));
	CHECK(get(&facts, "/primary") == 503 && says("the lease ran out"));
	CHECK(get(&facts, "/readiness") == 503 && get(&facts, "/read-only") == 503 && get(&facts, "/health") == 200);

	facts.keeps_readers = true;
	CHECK(get(&facts, "/read-only") == 503);
	facts.reads_allowed = true;
	CHECK(get(&facts, "/read-only") == 200 && get(&facts, "/primary") == 503 && get(&facts, "/replica") == 503);
	CHECK(get(&facts, "/readiness") == 503 && get(&facts, "/read-only-sync") == 503);
	facts.excluded = true;
	CHECK(get(&facts, "/read-only") == 503);

	facts = primary;
	facts.stopping = true;
	CHECK(get(&facts, "/primary") == 503 && get(&facts, "/health") == 503 && says("is stopping"));

	facts = primary;
	facts.worker_alive = false;
	CHECK(get(&facts, "/liveness") == 503 && get(&facts, "/primary") == 200);

	facts = standby;
	facts.streaming = false;
	CHECK(get(&facts, "/replica") == 503 && get(&facts, "/readiness") == 503 && get(&facts, "/health") == 200);

	facts.keeps_readers = true;
	CHECK(get(&facts, "/replica") == 200 && get(&facts, "/read-only") == 200 && get(&facts, "/readiness") == 503);
	CHECK(get(&facts, "/replica?lag=2MB") == 200 && get(&facts, "/replica?lag=1MB") == 503);
	facts.synchronous = false;
	CHECK(get(&facts, "/sync") == 503 && get(&facts, "/async") == 503);

	facts = standby;
	facts.sorts_otherwise = true;
	CHECK(get(&facts, "/replica") == 503 && says("collation mismatch") && get(&facts, "/read-only") == 503);
	CHECK(get(&facts, "/sync") == 503 && get(&facts, "/async") == 503 && get(&facts, "/health") == 200);

	facts = standby;
	facts.excluded = true;
	CHECK(get(&facts, "/replica") == 503 && says("load_balance") && get(&facts, "/read-only") == 503);
	CHECK(get(&facts, "/sync") == 503 && get(&facts, "/readiness") == 200 && get(&facts, "/health") == 200);

	facts = standby;
	facts.reads_allowed = false;
	CHECK(get(&facts, "/replica") == 503 && says("nobody may read") && get(&facts, "/readiness") == 200);

	facts = standby;
	facts.takes_sessions = false;
	CHECK(get(&facts, "/replica") == 503 && get(&facts, "/health") == 503 && get(&facts, "/readiness") == 200);

	facts = standby;
	facts.synchronous = false;
	CHECK(get(&facts, "/sync") == 503 && get(&facts, "/async") == 200);
}

static void
test_lag(void)
{
	PgrHttpFacts facts = standby;

	CHECK(get(&standby, "/replica?lag=2MB") == 200);
	CHECK(get(&standby, "/replica?lag=1MB") == 503 && says("above the limit"));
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

/* A node worker that was frozen while it wrote the tables must not delay these answers. */
static void
test_who_needs_tables(void)
{
	CHECK(!pgr_http_needs_tables(target_of("/primary")) && !pgr_http_needs_tables(target_of("/replica")));
	CHECK(!pgr_http_needs_tables(target_of("/replica?lag=1MB")) && !pgr_http_needs_tables(target_of("/async")));
	CHECK(pgr_http_needs_tables(target_of("/metrics")));
}

int
main(void)
{
	test_who_is_what();
	test_who_is_not();
	test_lag();
	test_who_needs_tables();
	return verdict("http_test");
}
