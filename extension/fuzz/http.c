/*
 * http.c
 *		Fuzz target: what a stranger asks of the health port.
 *
 * Input: a byte whose bits say what is true of the server, then the request.
 */
#include "host.h"

#include "http/answer.h"

static void
look(PgrHttpFacts *facts, uint8 bits)
{
	memset(facts, 0, sizeof(*facts));
	facts->node = "n1";
	facts->version = facts->server_version = "1.0.0";
	facts->sync_mode = "off";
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
check_answer(const StringInfo said, const PgrHttpRequest *request, const PgrHttpFacts *facts)
{
	int status = 0;
	int length = -1;
	const char *stated = strstr(said->data, "Content-Length: ");
	const char *body = strstr(said->data, "\r\n\r\n");

	PROMISE(strlen(said->data) == (size_t) said->len);
	PROMISE(sscanf(said->data, "HTTP/1.1 %d ", &status) == 1);
	PROMISE(stated != NULL && sscanf(stated, "Content-Length: %d", &length) == 1);
	PROMISE(body != NULL && (request->method == PGR_HTTP_GET ? strlen(body + 4) == (size_t) length : body[4] == '\0'));
	PROMISE(request->refused == 0 || status == request->refused);
	if (status == 200 && strcmp(request->path, "/primary") == 0)
		PROMISE(facts->fence_open && !facts->recovering && !facts->stopping);
}

int
LLVMFuzzerTestOneInput(const uint8 *data, size_t size)
{
	PgrHttpRequest request;
	PgrHttpFacts facts;
	StringInfoData said;
	size_t length = size - 1;
	char *bytes;

	if (size < 1 || length > PGR_HTTP_REQUEST_MAX)
		return 0;
	bytes = (char *) exact_copy(data + 1, length);
	if (pgr_http_request_read(bytes, length, &request))
	{
		look(&facts, data[0]);
		initStringInfo(&said);
		pgr_http_answer(&said, &request, &facts);
		check_answer(&said, &request, &facts);
		pfree(said.data);
	}
	else
		PROMISE(length < PGR_HTTP_REQUEST_MAX);
	free(bytes);
	return 0;
}
