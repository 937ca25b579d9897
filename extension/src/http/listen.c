/*
 * http/listen.c
 *		The sockets on which the health port listens.
 */
#include "postgres.h"

#include <sys/epoll.h>
#include <unistd.h>

#include "base/compat.h"

#include "base/text.h"
#include "http/http.h"
#include "peers/connections.h"
#include "settings/settings.h"
#include "state/findings.h"

#define RETRY_MIN_MS 200
#define RETRY_MAX_MS 5000
#define LOG_EVERY_MS 60000

static PgrListener listeners[PGR_HTTP_ADDRESSES];
static int n_listeners = 0;
static int64 try_at_ms = 0;
static int retry_ms = RETRY_MIN_MS;

/* Understands "host:port", with a numeric host: a name server must not be able to hold answers up.  0: it cannot. */
static int
read_setting(const char *value, PgrListener out[PGR_HTTP_ADDRESSES])
{
	char host[PGR_HOST_SIZE];
	char setting[PGR_HOST_SIZE + 16] = "";
	bool is_one = pgr_text_first_of(value, setting, sizeof(setting)) && !strchr(value, ',');
	const char *colon = strrchr(setting, ':');
	const char *port = colon != NULL ? colon + 1 : "";
	size_t length = colon != NULL ? (size_t) (colon - setting) : 0;
	bool brackets = length >= 2 && setting[0] == '[' && setting[length - 1] == ']';
	int n;

	if (!is_one || length == 0 || length >= sizeof(host) || port[0] == '\0' || strlen(port) > 5 ||
		strspn(port, "0123456789") != strlen(port) || atoi(port) < 1 || atoi(port) > 65535)
		return 0;
	strlcpy(host, setting + brackets, length - 2 * brackets + 1);
	if (brackets != (strchr(host, ':') != NULL))
		return 0;
	n = pgr_socket_listeners_for(host, atoi(port), out);
	return out[0].address.length > 0 ? n : 0;
}

bool
pgr_http_listen_is_valid(const char *value)
{
	PgrListener unused[PGR_HTTP_ADDRESSES];

	return read_setting(value, unused) > 0;
}

bool
pgr_http_can_listen(const char *value)
{
	PgrListener tried[PGR_HTTP_ADDRESSES];
	const PgrListener *failed;
	int n = read_setting(value, tried);
	bool keeps_port = n > 0 && pgr_http_listen_is_valid(pgr_http_listen_at) &&
					  atoi(strrchr(value, ':') + 1) == atoi(strrchr(pgr_http_listen_at, ':') + 1);
	bool listens;

	/* This server holds its present port, so then only the address is tried. */
	for (int i = 0; keeps_port && i < n; i++)
		pgr_socket_with_port(&tried[i].address, 0);
	listens = pgr_socket_listen(tried, n, &failed);
	for (int i = 0; i < n; i++)
		if (tried[i].fd >= 0)
			close(tried[i].fd);
	errno = failed != NULL ? failed->error : EADDRNOTAVAIL;
	return listens;
}

static void
complain(int64 now, int error)
{
	static int64 logged_ms = 0;
	char text[PGR_FINDING_SIZE];

	snprintf(text, sizeof(text), "cannot listen for health checks on \"%s\": %s", pgr_http_listen_at, strerror(error));
	pgr_finding_set(PGR_FINDING_HTTP, text);
	if (logged_ms != 0 && now - logged_ms < LOG_EVERY_MS)
		return;
	logged_ms = now;
	ereport(LOG, (errmsg("pg_replica %s", text),
				  errhint("Free the port, or change pg_replica.http_listen and reload. Trying again.")));
}

int64
pgr_http_listen(int epoll_fd, int64 now)
{
	const PgrListener *failed;
	bool listens;

	if (now < try_at_ms)
		return try_at_ms;
	if (n_listeners == 0)
		n_listeners = read_setting(pgr_http_listen_at, listeners);
	listens = pgr_socket_listen(listeners, n_listeners, &failed);
	for (int i = 0; i < n_listeners; i++)
	{
		struct epoll_event event = {.events = EPOLLIN, .data.u32 = (uint32) i};

		if (listeners[i].fd >= 0 && epoll_ctl(epoll_fd, EPOLL_CTL_ADD, listeners[i].fd, &event) != 0 && errno != EEXIST)
			ereport(ERROR, (errmsg("pg_replica cannot wait for health checks: %m")));
	}
	if (listens)
	{
		ereport(LOG, (errmsg("pg_replica answers health checks on \"%s\"", pgr_http_listen_at)));
		pgr_finding_set(PGR_FINDING_HTTP, "");
		return try_at_ms = PG_INT64_MAX;
	}
	complain(now, failed != NULL ? failed->error : EADDRNOTAVAIL);
	try_at_ms = now + retry_ms;
	retry_ms = Min(retry_ms * 2, RETRY_MAX_MS);
	return try_at_ms;
}

void
pgr_http_listen_anew(void)
{
	for (int i = 0; i < n_listeners; i++)
		if (listeners[i].fd >= 0)
			close(listeners[i].fd);
	n_listeners = 0;
	try_at_ms = 0;
	retry_ms = RETRY_MIN_MS;
	pgr_finding_set(PGR_FINDING_HTTP, "");
}

int
pgr_http_accept(int listener)
{
	return accept4(listeners[listener].fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
}
