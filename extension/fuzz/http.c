/*
 * http.c
 *		Fuzz target: what a stranger asks of the health port.
 *
 * Input: a byte whose bits say what is true of the server, then the request.
 * Its headers are also the text in the published tables.  The answers are made by
 * the C that was generated from Java.
 */
#include "host.h"

#include "http/answer.h"
#include "runtime/core.h"
#include "runtime/core_guard.h"
#include "state/published_tables.h"

static PgrPublished pages[PGR_PUBLISHED_TABLES];
PgrPublished *pgr_published = pages;

static char request[PGR_HTTP_REQUEST_MAX + 1];

/* ---- in place of the guard: each failure of Java ends the run ---- */

bool
pgr_core_guard_start(char *problem, size_t size)
{
	PROMISE(pgr_core_init() == PGR_CORE_OK);
	return true;
}

int32
pgr_core_guard_step(const uint8 *event, int32 length, uint8 *actions, int32 capacity, char *problem, size_t size)
{
	int32 answer = pgr_core_step(event, length, actions, capacity);

	if (answer < 0)
		fprintf(stderr, "%.*s\n", pgr_core_failure((uint8 *) problem, (int32) size), problem);
	PROMISE(answer >= 0);
	return answer;
}

/* pgr_core_step() collects when it has to. */
bool
pgr_core_guard_tidy(bool idle, char *problem, size_t size)
{
	return true;
}

uint8 *
pgr_published_read(PgrPublished *page, int32 *length)
{
	static const char *const names[] = {"members", "history", "findings"};
	static const char *const columns[] = {"at", "node", "setting", "last_heard_ms"};
	const char *headers = request + strcspn(request, "\n");
	PgrWriter to = {.data = page->data, .capacity = PGR_PUBLISHED_SIZE};

	pgr_put_u32(&to, 1);
	pgr_put_text(&to, names[page - pages]);
	pgr_put_u32(&to, lengthof(columns));
	for (int i = 0; i < lengthof(columns); i++)
		pgr_put_text(&to, columns[i]);
	pgr_put_u32(&to, 1);
	pgr_put_u32(&to, lengthof(columns));
	for (int i = 0; i < lengthof(columns); i++)
		pgr_put_text(&to, headers + strspn(headers, "\n"));
	*length = to.length;
	return page->data;
}

static void
look(PgrHttpFacts *facts, uint8 bits)
{
	memset(facts, 0, sizeof(*facts));
	facts->node = "n1";
	facts->version = facts->server_version = "1.0.0";
	facts->sync_mode = "off";
	facts->cluster_id = bits & 2 ? "c1" : "";
	facts->recovering = bits & 1;
	facts->fence_open = bits & 2;
	facts->streaming = bits & 4;
	facts->takes_sessions = bits & 8;
	facts->reads_allowed = bits & 16;
	facts->synchronous = bits & 32;
	facts->stopping = bits & 64;
	facts->lag_bytes = bits & 128 ? 1024 * 1024 : -1;
}

/* One status line, and as many bytes behind the headers as they say, or none. */
static void
check_answer(const char *said, const PgrHttpTarget *target, const PgrHttpFacts *facts)
{
	int status = 0;
	int length = -1;
	const char *stated = strstr(said, "Content-Length: ");
	const char *body = strstr(said, "\r\n\r\n");

	PROMISE(sscanf(said, "HTTP/1.1 %d ", &status) == 1);
	PROMISE(stated != NULL && sscanf(stated, "Content-Length: %d", &length) == 1);
	PROMISE(body != NULL);
	PROMISE(strlen(body + 4) == (size_t) length || (body[4] == '\0' && strncmp(request, "HEAD ", 5) == 0));
	if (status == 200 && strcmp(target->path, "/primary") == 0)
		PROMISE(facts->fence_open && !facts->recovering && !facts->stopping);
}

int
LLVMFuzzerTestOneInput(const uint8 *data, size_t size)
{
	static bool started = false;
	PgrHttpTarget target;
	PgrHttpFacts facts;
	const char *response;
	char *said;
	int32 length;

	if (size < 1 || size - 1 > PGR_HTTP_REQUEST_MAX)
		return 0;
	if (!started)
		pgr_http_answers_start();
	started = true;
	memcpy(request, data + 1, size - 1);
	request[size - 1] = '\0';
	look(&facts, data[0]);
	pgr_http_target(request, &target);
	length = pgr_http_answer(request, (int32) size - 1, &target, &facts, &response);
	PROMISE(length > 0 || size - 1 < PGR_HTTP_REQUEST_MAX);
	said = strndup(response, length);
	PROMISE(strlen(said) == (size_t) length);
	if (length > 0)
		check_answer(said, &target, &facts);
	free(said);
	return 0;
}
