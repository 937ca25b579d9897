/*
 * http/answer.c
 *		Has a request answered by Java (pgreplica.http), in this process's own runtime.
 *
 * HttpCodec.java reads the question.
 */
#include "postgres.h"

#include "http/answer.h"
#include "runtime/core.h"
#include "runtime/core_guard.h"
#include "state/published_tables.h"

#define QUESTION_TAG 128

/* page.html as the build puts it into the library. */
extern const char pgr_http_page_html[];

/* Pages that are never written to take no memory. */
static uint8 *question;
static uint8 *answer;

static char problem[600];
static bool bare = false;

/* A new worker would have a new runtime, but the port would be closed for a second, perhaps at each request. */
static void
give_up(void)
{
	bare = true;
	ereport(LOG, (errmsg("pg_replica health port answers only health checks from now on: %s", problem),
				  errhint("A reload starts its worker anew. Please report this.")));
}

bool
pgr_http_answers_are_bare(void)
{
	return bare;
}

void
pgr_http_answers_start(void)
{
	question = palloc(PGR_CORE_MAX_EVENT);
	answer = palloc(PGR_CORE_MAX_ACTIONS);
	if (!pgr_core_guard_start(problem, sizeof(problem)))
		give_up();
}

void
pgr_http_answers_tidy(void)
{
	if (!bare && !pgr_core_guard_tidy(true, problem, sizeof(problem)))
		give_up();
}

static void
put_verdict(PgrWriter *to, const PgrHttpTarget *target, const PgrHttpFacts *facts)
{
	const char *why;

	pgr_put_u32(to, pgr_http_verdict(target, facts, &why));
	pgr_put_text(to, why != NULL ? why : "");
}

static void
put_facts(PgrWriter *to, const PgrHttpFacts *facts)
{
	pgr_put_text(to, facts->node);
	pgr_put_text(to, facts->version);
	pgr_put_text(to, facts->server_version);
	pgr_put_text(to, facts->sync_mode);
	pgr_put_text(to, facts->cluster_id);
	pgr_put_i64(to, facts->started_us);
	pgr_put_i64(to, facts->now_ms);
	pgr_put_u8(to, facts->stopping);
	pgr_put_u8(to, facts->recovering);
	pgr_put_u8(to, facts->takes_sessions);
	pgr_put_u8(to, facts->fence_open);
	pgr_put_u8(to, facts->streaming);
	pgr_put_u8(to, facts->synchronous);
	pgr_put_i64(to, facts->lease_left_ms);
	pgr_put_i64(to, (int64) facts->weaker_commits);
	pgr_put_i64(to, facts->timeline);
	pgr_put_i64(to, (int64) facts->flushed_lsn);
	pgr_put_i64(to, (int64) facts->replayed_lsn);
	pgr_put_i64(to, facts->lag_bytes);
	pgr_put_u8(to, facts->worker_alive);
	pgr_put_i64(to, facts->heartbeat_age_ms);
	pgr_put_i64(to, facts->worker_starts);
	pgr_put_i64(to, facts->leader_silence_ms);
	pgr_put_i64(to, facts->findings_age_ms);
}

static void
put_tables(PgrWriter *to, int pages)
{
	pgr_put_u32(to, pages);
	for (int i = 0; i < pages; i++)
	{
		int32 length;
		const uint8 *page = pgr_published_read(&pgr_published[i], &length);

		pgr_put_bytes(to, page, page != NULL ? length : 0);
	}
}

static void
put_page(PgrWriter *to, bool wanted)
{
	uint32 random[4];
	char nonce[33] = "";

	if (wanted && pg_strong_random(random, sizeof(random)))
		sprintf(nonce, "%08x%08x%08x%08x", random[0], random[1], random[2], random[3]);
	pgr_put_text(to, wanted ? pgr_http_page_html : "");
	pgr_put_text(to, nonce);
}

#define BARE(status) "HTTP/1.1 " status "\r\nContent-Length: 0\r\nCache-Control: no-store\r\nConnection: close\r\n\r\n"

int32
pgr_http_answer(const char *request, int32 length, const PgrHttpTarget *target, const PgrHttpFacts *facts,
				const char **response)
{
	const char *why;
	int status = pgr_http_verdict(target, facts, &why);

	if (!bare)
	{
		PgrWriter to = {.data = question, .capacity = PGR_CORE_MAX_EVENT};
		int32 answered;

		pgr_put_u8(&to, QUESTION_TAG);
		pgr_put_bytes(&to, request, length);
		put_verdict(&to, target, facts);
		put_verdict(&to, &(PgrHttpTarget){.path = "/read-only"}, facts);
		put_facts(&to, facts);
		put_tables(&to, pgr_http_needs_tables(target) ? PGR_PUBLISHED_TABLES : 0);
		put_page(&to, strcmp(target->path, "/ui") == 0);
		*response = (const char *) answer;
		answered = pgr_core_guard_step(question, to.length, answer, PGR_CORE_MAX_ACTIONS, problem, sizeof(problem));
		if (answered >= 0)
			return answered;
		give_up();
	}
	*response = status == 200 ? BARE("200 OK") : BARE("503 Service Unavailable");
	return strchr(request, '\n') != NULL ? (int32) strlen(*response) : 0;
}
