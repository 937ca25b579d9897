/*
 * http/verdict.c
 *		Yes or no to a health check.
 *
 * Each yes is one that a client can rely on at this moment, and each no says
 * why.  The paths are those that load balancers know from Patroni.  This is C so
 * that a fault in Java does not make load balancers take the server away.
 */
#include "postgres.h"

#include "http/answer.h"

/* The conditions that a path can demand of the server; see first_unmet(). */
#define RUNS (1 << 0)
#define IS_PRIMARY (1 << 1)
#define IS_STANDBY (1 << 2)
#define PRIMARY_COMMITS (1 << 3)
#define STANDBY_STREAMS (1 << 4)
#define TAKES_SESSIONS (1 << 5)
#define STANDBY_READS (1 << 6)
#define STANDBY_SYNC (1 << 7)
#define STANDBY_ASYNC (1 << 8)
#define WORKER_TURNS (1 << 9)

#define PRIMARY (RUNS | IS_PRIMARY | PRIMARY_COMMITS)
#define READY (RUNS | PRIMARY_COMMITS | STANDBY_STREAMS)
#define READABLE (RUNS | PRIMARY_COMMITS | STANDBY_READS)
#define REPLICA (READABLE | IS_STANDBY)

static const struct
{
	const char *path;
	int demands;
} checks[] = {
	{"/", PRIMARY},
	{"/primary", PRIMARY},
	{"/master", PRIMARY},
	{"/leader", PRIMARY},
	{"/read-write", PRIMARY},
	{"/replica", REPLICA},
	{"/standby", REPLICA},
	{"/read-only", READABLE},
	{"/synchronous", REPLICA | STANDBY_SYNC},
	{"/sync", REPLICA | STANDBY_SYNC},
	{"/quorum", REPLICA | STANDBY_SYNC},
	{"/read-only-sync", READABLE | STANDBY_SYNC},
	{"/read-only-quorum", READABLE | STANDBY_SYNC},
	{"/asynchronous", REPLICA | STANDBY_ASYNC},
	{"/async", REPLICA | STANDBY_ASYNC},
	{"/health", RUNS | TAKES_SESSIONS},
	{"/readiness", READY},
	{"/liveness", WORKER_TURNS},
};

static int
demands_of(const char *path)
{
	for (int i = 0; i < lengthof(checks); i++)
		if (strcmp(checks[i].path, path) == 0)
			return checks[i].demands;
	return 0;
}

/* The reason for a no; NULL: the server meets all demands. */
static const char *
first_unmet(int demands, const PgrHttpFacts *facts)
{
	bool standby = facts->recovering;
	int needs_stream = STANDBY_STREAMS | STANDBY_SYNC | STANDBY_ASYNC | (facts->keeps_readers ? 0 : STANDBY_READS);
	/* A standby that was just promoted stays in /read-only while it answers reads. */
	bool still_read = demands == READABLE && facts->keeps_readers && facts->reads_allowed && !facts->excluded;
	const struct
	{
		int demand;
		bool unmet;
		const char *why;
	} conditions[] = {
		{RUNS, facts->stopping, "the server is stopping"},
		{IS_PRIMARY, standby, "this server is a standby, or still starting"},
		{IS_STANDBY, !standby, "this server is no standby"},
		{PRIMARY_COMMITS, !standby && !facts->fence_open && !still_read, facts->fence_reason},
		/* packaging/kubernetes/label looks for the name of this setting. */
		{STANDBY_READS, standby && facts->excluded, "pg_replica.load_balance is off"},
		{STANDBY_READS, facts->sorts_otherwise,
		 "collation mismatch: the indexes of this standby can miss rows, see pg_replica.check()"},
		{needs_stream, standby && !facts->streaming, "this standby receives nothing from a primary"},
		{TAKES_SESSIONS | (standby ? STANDBY_READS : 0), !facts->takes_sessions, "the server takes no new sessions"},
		{STANDBY_READS, standby && !facts->reads_allowed,
		 "the cluster has not confirmed yet what this standby holds, so nobody may read it"},
		{STANDBY_SYNC, standby && !facts->synchronous, "commits do not wait for this standby"},
		{STANDBY_ASYNC, standby && facts->synchronous, "commits may wait for this standby"},
		{WORKER_TURNS, !facts->worker_alive, "the node worker does not turn its loop, see the server log"},
	};

	for (int i = 0; i < lengthof(conditions); i++)
		if ((demands & conditions[i].demand) != 0 && conditions[i].unmet)
			return conditions[i].why;
	return NULL;
}

void
pgr_http_target(const char *request, PgrHttpTarget *target)
{
	*target = (PgrHttpTarget){.query = target->text};
	(void) sscanf(request, "%*s %255s", target->text);
	target->path = strsep(&target->query, "?");
	/* Clients put paths behind addresses that end with a slash: vip-manager asks for "//leader". */
	while (strncmp(target->path, "//", 2) == 0)
		target->path++;
	if (target->query != NULL && target->query[0] == '\0')
		target->query = NULL;
}

bool
pgr_http_needs_tables(const PgrHttpTarget *target)
{
	return demands_of(target->path) == 0 && target->path[0] == '/' && strcmp(target->path, "/ui") != 0;
}

/* "lag=10MB", or nothing: -1.  A number too large for every lag is no mistake, so it is no integer. */
static bool
read_limit(const char *query, double *limit)
{
	static const char *const units[] = {"B", "kB", "MB", "GB", "TB"};
	size_t digits;
	const char *unit;

	*limit = -1;
	if (query == NULL)
		return true;
	if (strncmp(query, "lag=", 4) != 0)
		return false;
	query += 4;
	digits = strspn(query, "0123456789");
	if (digits == 0)
		return false;
	*limit = strtod(query, NULL);
	unit = query + digits;
	for (int i = 0; i < lengthof(units); i++, *limit *= 1024)
		if (pg_strcasecmp(unit, units[i]) == 0 || (i == 0 && unit[0] == '\0'))
			return true;
	return false;
}

int
pgr_http_verdict(const PgrHttpTarget *target, const PgrHttpFacts *facts, const char **why)
{
	int demands = demands_of(target->path);
	double limit;

	*why = NULL;
	if (demands == 0)
		return 0;
	if (!read_limit(target->query, &limit))
	{
		*why = "after the question mark there can only be a limit like lag=10MB";
		return 400;
	}
	*why = first_unmet(demands, facts);
	if (*why == NULL && limit >= 0 && facts->recovering)
	{
		if (facts->lag_bytes < 0)
			*why = "the replication lag of this standby is not known";
		else if (facts->lag_bytes > limit)
			*why = "the replication lag of this standby is above the limit";
	}
	return *why == NULL ? 200 : 503;
}
