/*
 * http/request.c
 *		Parses a request to the health port.
 *
 * Only the first line matters here.  Headers are waited for and not read: no
 * answer depends on them, and none of them can ask for anything.
 */
#include "postgres.h"

#include "http/request.h"

static bool
refuse(PgrHttpRequest *request, int status, const char *problem)
{
	request->refused = status;
	request->problem = problem;
	return true;
}

/* TLS, a Postgres client, or noise: it may never send a line's end. */
static bool
is_no_text(const char *bytes, size_t length)
{
	for (size_t i = 0; i < length; i++)
	{
		unsigned char byte = (unsigned char) bytes[i];

		if ((byte < ' ' && byte != '\r' && byte != '\n' && byte != '\t') || byte == 0x7f)
			return true;
	}
	return false;
}

/* Is there an empty line? */
static bool
is_complete(const char *bytes, size_t length)
{
	for (size_t i = 0; i + 1 < length; i++)
		if (bytes[i] == '\n' &&
			(bytes[i + 1] == '\n' || (bytes[i + 1] == '\r' && i + 2 < length && bytes[i + 2] == '\n')))
			return true;
	return false;
}

static bool
take_method(const char *word, size_t length, PgrHttpMethod *method)
{
	static const char *const methods[] = {"GET", "HEAD", "OPTIONS"};

	for (int i = 0; i < lengthof(methods); i++)
		if (strlen(methods[i]) == length && memcmp(methods[i], word, length) == 0)
		{
			*method = (PgrHttpMethod) i;
			return true;
		}
	return false;
}

static bool
read_target(const char *target, size_t length, PgrHttpRequest *request)
{
	const char *mark = memchr(target, '?', length);
	size_t path = mark != NULL ? (size_t) (mark - target) : length;

	if (length == 0 || target[0] != '/')
		return refuse(request, 400, "the path must begin with a slash");
	if (length >= PGR_HTTP_TARGET_MAX)
		return refuse(request, 400, "the path is too long");
	for (size_t i = 0; i < length; i++)
		if (target[i] <= ' ' || target[i] > '~')
			return refuse(request, 400, "the path holds what is not printable ASCII");
	/* Clients put paths behind addresses that end with a slash: vip-manager asks for "//leader". */
	while (path > 1 && target[1] == '/')
	{
		target++;
		path--;
		length--;
	}
	memcpy(request->path, target, path);
	if (mark != NULL)
		memcpy(request->query, mark + 1, length - path - 1);
	return true;
}

static bool
read_line(const char *line, size_t length, PgrHttpRequest *request)
{
	const char *end = line + length;
	const char *target = memchr(line, ' ', length);
	const char *version = target == NULL ? NULL : memchr(target + 1, ' ', end - target - 1);

	if (version == NULL || end - version != strlen(" HTTP/1.x") || memcmp(version, " HTTP/1.", 8) != 0)
		return refuse(request, 400, "the first line is not one of HTTP/1.0 or HTTP/1.1");
	if (!take_method(line, target - line, &request->method))
		return refuse(request, 405, "only GET, HEAD and OPTIONS: nothing can be changed here");
	return read_target(target + 1, version - target - 1, request);
}

bool
pgr_http_request_read(const char *bytes, size_t length, PgrHttpRequest *request)
{
	const char *end;

	memset(request, 0, sizeof(*request));
	if (is_no_text(bytes, length))
		return refuse(request, 400, "this port speaks HTTP, without TLS");
	if (!is_complete(bytes, length))
		return length >= PGR_HTTP_REQUEST_MAX && refuse(request, 431, "the request and its headers are too long");
	end = memchr(bytes, '\n', length);
	if (end > bytes && end[-1] == '\r')
		end--;
	return read_line(bytes, end - bytes, request);
}
