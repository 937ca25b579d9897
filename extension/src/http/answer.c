/*
 * http/answer.c
 *		The answers of the health port.
 *
 * Each yes is one that a client can rely on at this moment, and each no says
 * why.  The paths are those that load balancers know from Patroni.
 */
#include "postgres.h"

#include "access/xlogdefs.h"

#include "http/answer.h"
#include "http/json.h"
#include "http/page.h"

/* Why this server is not what was asked for; NULL: it is. */
typedef const char *(*Question)(const PgrHttpFacts *facts);

static const char *
not_primary(const PgrHttpFacts *facts)
{
	if (facts->stopping)
		return "the server is stopping";
	if (facts->recovering)
		return "this server is a standby, or still starting";
	return facts->fence_open ? NULL : facts->fence_reason;
}

static const char *
not_up(const PgrHttpFacts *facts)
{
	if (facts->stopping)
		return "the server is stopping";
	return facts->takes_sessions ? NULL : "the server takes no new sessions";
}

static const char *
not_streaming(const PgrHttpFacts *facts)
{
	if (facts->stopping)
		return "the server is stopping";
	if (!facts->recovering)
		return "this server is no standby";
	return facts->streaming ? NULL : "this standby receives nothing from a primary";
}

static const char *
not_replica(const PgrHttpFacts *facts)
{
	const char *why = not_streaming(facts);

	if (why == NULL)
		why = not_up(facts);
	if (why == NULL && !facts->reads_allowed)
		why = "the cluster has not confirmed yet what this standby holds, so nobody may read it";
	return why;
}

static const char *
not_synchronous(const PgrHttpFacts *facts)
{
	const char *why = not_replica(facts);

	return why != NULL || facts->synchronous ? why : "commits do not wait for this standby";
}

static const char *
not_asynchronous(const PgrHttpFacts *facts)
{
	const char *why = not_replica(facts);

	return why != NULL || !facts->synchronous ? why : "commits may wait for this standby";
}

static const char *
not_readable(const PgrHttpFacts *facts)
{
	return facts->recovering ? not_replica(facts) : not_primary(facts);
}

static const char *
not_readable_sync(const PgrHttpFacts *facts)
{
	return facts->recovering ? not_synchronous(facts) : not_primary(facts);
}

static const char *
not_ready(const PgrHttpFacts *facts)
{
	return facts->recovering ? not_streaming(facts) : not_primary(facts);
}

static const char *
not_alive(const PgrHttpFacts *facts)
{
	return facts->worker_alive ? NULL : "the node worker does not turn its loop, see the server log";
}

static const struct
{
	const char *path;
	Question question;
} health[] = {
	{"/", not_primary},
	{"/primary", not_primary},
	{"/master", not_primary},
	{"/leader", not_primary},
	{"/read-write", not_primary},
	{"/replica", not_replica},
	{"/standby", not_replica},
	{"/read-only", not_readable},
	{"/synchronous", not_synchronous},
	{"/sync", not_synchronous},
	{"/quorum", not_synchronous},
	{"/read-only-sync", not_readable_sync},
	{"/read-only-quorum", not_readable_sync},
	{"/asynchronous", not_asynchronous},
	{"/async", not_asynchronous},
	{"/health", not_up},
	{"/readiness", not_ready},
	{"/liveness", not_alive},
};

static Question
question_of(const char *path)
{
	for (int i = 0; i < lengthof(health); i++)
		if (strcmp(health[i].path, path) == 0)
			return health[i].question;
	return NULL;
}

bool
pgr_http_needs_tables(const PgrHttpRequest *request)
{
	Question question = question_of(request->path);

	if (request->refused != 0 || strcmp(request->path, PGR_HTTP_PAGE_PATH) == 0)
		return false;
	return request->query[0] != '\0' ||
		   !(question == not_primary || question == not_replica || question == not_readable || question == not_up ||
			 question == not_ready || question == not_alive);
}

/* "lag=10MB", or nothing: -1.  A number too large for every lag is no mistake, so it is no integer. */
static bool
read_limit(const char *query, double *limit)
{
	static const char *const units[] = {"B", "kB", "MB", "GB", "TB"};
	size_t digits;
	const char *unit;

	*limit = -1;
	if (query[0] == '\0')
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

static const char *
lags(const PgrHttpFacts *facts, double limit)
{
	if (limit < 0 || !facts->recovering)
		return NULL;
	if (facts->lag_bytes < 0)
		return "it is not known how far this standby is behind";
	return facts->lag_bytes > limit ? "this standby is further behind than was asked for" : NULL;
}

/* ---- bodies ---- */

static const char *
state_of(const PgrHttpFacts *facts)
{
	if (facts->stopping)
		return "stopping";
	if (!facts->recovering)
		return facts->fence_open ? "primary" : "fenced primary";
	if (facts->streaming)
		return "streaming";
	return facts->takes_sessions ? "waiting" : "starting";
}

static void
put_health(StringInfo out, const PgrHttpFacts *facts, const char *why)
{
	appendStringInfoString(out, "{\"node\": ");
	pgr_json_text(out, facts->node);
	appendStringInfo(out, ", \"role\": \"%s\", \"state\": \"%s\", \"timeline\": %u",
					 facts->recovering ? "standby" : "primary", state_of(facts), facts->timeline);
	appendStringInfo(out, ", \"flushed_lsn\": \"%X/%X\", \"replayed_lsn\": \"%X/%X\"",
					 LSN_FORMAT_ARGS(facts->flushed_lsn), LSN_FORMAT_ARGS(facts->replayed_lsn));
	if (facts->recovering && facts->lag_bytes >= 0)
		appendStringInfo(out, ", \"lag_bytes\": " INT64_FORMAT, facts->lag_bytes);
	if (!facts->recovering)
		appendStringInfo(out, ", \"lease_left_ms\": " INT64_FORMAT, facts->lease_left_ms);
	if (why != NULL)
	{
		appendStringInfoString(out, ", \"reason\": ");
		pgr_json_text(out, why);
	}
	appendStringInfoString(out, "}\n");
}

/* The rule by which this node decides, if it is the one that does. */
static void
put_rule(StringInfo out, const PgrTable *rules)
{
	for (int row = 0; row < rules->n_rows; row++)
		if (strcmp(pgr_table_value(rules, row, "current"), "true") == 0)
		{
			pgr_json_row(out, rules, row);
			return;
		}
	appendStringInfoString(out, "null");
}

/* The problems that an operator has to mend on this server.  Values stay away: paths and options are nobody's business.
 */
static void
put_problems(StringInfo out, const PgrTable *findings)
{
	static const char *const shown[] = {"setting", "problem", "fix"};
	const char *separator = "[{";

	for (int row = 0; row < findings->n_rows; row++)
	{
		if (strcmp(pgr_table_value(findings, row, "ok"), "true") == 0)
			continue;
		for (int i = 0; i < lengthof(shown); i++)
		{
			appendStringInfo(out, "%s\"%s\": ", i == 0 ? separator : ", ", shown[i]);
			pgr_json_text(out, pgr_table_value(findings, row, shown[i]));
		}
		appendStringInfoChar(out, '}');
		separator = ",\n {";
	}
	appendStringInfoString(out, separator[0] == '[' ? "[]" : "]");
}

/* All that the page shows, in one answer, so that its parts fit together. */
static void
put_overview(StringInfo out, const PgrHttpFacts *facts)
{
	appendStringInfoString(out, "{\"at\": ");
	pgr_json_moment(out, facts->now_ms);
	appendStringInfoString(out, ", \"version\": ");
	pgr_json_text(out, facts->version);
	appendStringInfoString(out, ", \"server_version\": ");
	pgr_json_text(out, facts->server_version);
	appendStringInfo(out, ", \"worker_alive\": %s, \"worker_heartbeat_age_ms\": " INT64_FORMAT ",\n\"status\": ",
					 facts->worker_alive ? "true" : "false", facts->heartbeat_age_ms);
	if (facts->status.n_rows > 0)
		pgr_json_row(out, &facts->status, 0);
	else
		appendStringInfoString(out, "null");
	appendStringInfoString(out, ",\n\"members\": ");
	pgr_json_table(out, &facts->members);
	appendStringInfoString(out, ",\n\"history\": ");
	pgr_json_table(out, &facts->history);
	appendStringInfoString(out, ",\n\"rule\": ");
	put_rule(out, &facts->rules);
	appendStringInfoString(out, ",\n\"problems\": ");
	put_problems(out, &facts->findings);
	appendStringInfo(out, ", \"check_age_ms\": " INT64_FORMAT ",\n\"server\": ", facts->findings_age_ms);
	put_health(out, facts, not_readable(facts));
	appendStringInfoString(out, "}\n");
}

/* ---- answers ---- */

static const char *
phrase_of(int status)
{
	switch (status)
	{
		case 200:
			return "OK";
		case 400:
			return "Bad Request";
		case 404:
			return "Not Found";
		case 405:
			return "Method Not Allowed";
		case 431:
			return "Request Header Fields Too Large";
		default:
			return "Service Unavailable";
	}
}

/* Returns the status, and puts what is said with it into "body", and headers of its own into "headers". */
static int
answer(const PgrHttpRequest *request, const PgrHttpFacts *facts, StringInfo body, StringInfo headers, const char **type)
{
	Question question = question_of(request->path);

	*type = "application/json";
	if (question != NULL)
	{
		double limit;
		const char *why;

		if (read_limit(request->query, &limit))
		{
			why = question(facts);
			if (why == NULL)
				why = lags(facts, limit);
			put_health(body, facts, why);
			return why == NULL ? 200 : 503;
		}
		*type = "text/plain";
		appendStringInfoString(body, "behind the question mark there can only be a limit like lag=10MB\n");
		return 400;
	}
	if (strcmp(request->path, "/cluster") == 0)
	{
		appendStringInfoString(body, "{\"members\": ");
		pgr_json_table(body, &facts->members);
		appendStringInfoString(body, "}\n");
		return 200;
	}
	if (strcmp(request->path, "/history") == 0)
	{
		pgr_json_table(body, &facts->history);
		appendStringInfoChar(body, '\n');
		return 200;
	}
	if (strcmp(request->path, "/metrics") == 0)
	{
		*type = "text/plain; version=0.0.4; charset=utf-8";
		pgr_http_metrics(body, facts);
		return 200;
	}
	if (strcmp(request->path, "/overview") == 0)
	{
		put_overview(body, facts);
		return 200;
	}
	if (strcmp(request->path, PGR_HTTP_PAGE_PATH) == 0)
	{
		*type = "text/html; charset=utf-8";
		pgr_http_page(body, headers);
		return 200;
	}
	*type = "text/plain";
	appendStringInfoString(body,
						   "there is /primary, /replica, /read-only, /synchronous, /asynchronous, /health, "
						   "/readiness, /liveness, /cluster, /history, /overview and /metrics, and for people /ui\n");
	return 404;
}

void
pgr_http_answer(StringInfo out, const PgrHttpRequest *request, const PgrHttpFacts *facts)
{
	StringInfoData body;
	StringInfoData headers;
	const char *type = "text/plain";
	int status = request->refused;

	initStringInfo(&body);
	initStringInfo(&headers);
	if (status != 0)
		appendStringInfo(&body, "%s\n", request->problem);
	else
		status = answer(request, facts, &body, &headers, &type);
	if (status == 405)
		appendStringInfoString(&headers, "Allow: GET, HEAD, OPTIONS\r\n");

	/* Nobody may keep an answer: it is about this moment. */
	appendStringInfo(out,
					 "HTTP/1.1 %d %s\r\nContent-Type: %s\r\nContent-Length: %d\r\n"
					 "Cache-Control: no-store\r\nConnection: close\r\n%s\r\n",
					 status, phrase_of(status), type, request->method == PGR_HTTP_OPTIONS ? 0 : body.len, headers.data);
	if (request->method == PGR_HTTP_GET)
		appendBinaryStringInfo(out, body.data, body.len);
	pfree(headers.data);
	pfree(body.data);
}
