/*
 * http/listen.c
 *		Where the health port is.
 */
#include "postgres.h"

#include <netdb.h>
#include <netinet/in.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "base/compat.h"

#include "http/http.h"
#include "settings/settings.h"
#include "state/findings.h"

#define RETRY_MIN_MS 200
#define RETRY_MAX_MS 5000
#define LOG_EVERY_MS 60000
#define BACKLOG 128

static int listeners[PGR_HTTP_ADDRESSES] = {-1, -1};
static int64 try_at_ms = 0;
static int retry_ms = RETRY_MIN_MS;

/* Only numeric addresses: a name server must not be able to hold answers up. */
static bool
resolve(const char *host, const char *port, PgrHttpAddress *address)
{
	struct addrinfo hints;
	struct addrinfo *found = NULL;
	bool good;

	memset(&hints, 0, sizeof(hints));
	hints.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV;
	hints.ai_socktype = SOCK_STREAM;
	good = getaddrinfo(host, port, &hints, &found) == 0 && found != NULL;
	memset(address, 0, sizeof(*address));
	if (good)
	{
		address->length = found->ai_addrlen;
		memcpy(&address->address, found->ai_addr, found->ai_addrlen);
	}
	if (found != NULL)
		freeaddrinfo(found);
	return good;
}

static int
resolve_both(const char *ipv4, const char *ipv6, const char *port, PgrHttpAddress *addresses)
{
	if (!resolve(ipv4, port, &addresses[0]) || !resolve(ipv6, port, &addresses[1]))
		return 0;
	addresses[0].optional = addresses[1].optional = true;
	return 2;
}

int
pgr_http_addresses(const char *setting, PgrHttpAddress *addresses)
{
	char host[PGR_HOST_SIZE];
	const char *colon = strrchr(setting, ':');
	const char *port = colon != NULL ? colon + 1 : "";
	size_t length = colon != NULL ? (size_t) (colon - setting) : 0;

	if (length == 0 || length >= sizeof(host) || port[0] == '\0' || strlen(port) > 5 ||
		strspn(port, "0123456789") != strlen(port) || atoi(port) < 1 || atoi(port) > 65535)
		return 0;
	memcpy(host, setting, length);
	host[length] = '\0';
	if (strcmp(host, "*") == 0)
		return resolve_both("0.0.0.0", "::", port, addresses);
	if (strcmp(host, "localhost") == 0)
		return resolve_both("127.0.0.1", "::1", port, addresses);
	if (host[0] == '[' && host[length - 1] == ']')
	{
		host[length - 1] = '\0';
		return strchr(host, ':') != NULL && resolve(host + 1, port, &addresses[0]) ? 1 : 0;
	}
	return strchr(host, ':') == NULL && resolve(host, port, &addresses[0]) ? 1 : 0;
}

/* 0 or an errno. */
static int
start_listening(const PgrHttpAddress *address, int epoll_fd, int number)
{
	struct epoll_event event = {.events = EPOLLIN, .data.u32 = (uint32) number};
	int one = 1;
	int error = 0;
	int fd = socket(address->address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return errno;
	(void) setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one));
	if (address->address.ss_family == AF_INET6)
		(void) setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &one, sizeof(one));
	if (bind(fd, (const struct sockaddr *) &address->address, address->length) != 0 || listen(fd, BACKLOG) != 0 ||
		epoll_ctl(epoll_fd, EPOLL_CTL_ADD, fd, &event) != 0)
	{
		error = errno;
		close(fd);
		return error;
	}
	listeners[number] = fd;
	return 0;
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
	PgrHttpAddress addresses[PGR_HTTP_ADDRESSES];
	int n;
	int listening = 0;
	int failed = 0;

	if (now < try_at_ms)
		return try_at_ms;
	n = pgr_http_addresses(pgr_http_listen_at, addresses);
	for (int i = 0; i < n; i++)
	{
		int error = listeners[i] >= 0 ? 0 : start_listening(&addresses[i], epoll_fd, i);

		if (error == 0)
			listening++;
		/* A host without IPv6, say, is not a mistake of the operator. */
		else if (!addresses[i].optional || (error != EAFNOSUPPORT && error != EADDRNOTAVAIL))
			failed = error;
	}
	if (failed == 0 && listening > 0)
	{
		ereport(LOG, (errmsg("pg_replica answers health checks on \"%s\"", pgr_http_listen_at)));
		pgr_finding_set(PGR_FINDING_HTTP, "");
		return try_at_ms = PG_INT64_MAX;
	}
	complain(now, failed != 0 ? failed : EADDRNOTAVAIL);
	try_at_ms = now + retry_ms;
	retry_ms = Min(retry_ms * 2, RETRY_MAX_MS);
	return try_at_ms;
}

void
pgr_http_listen_anew(void)
{
	for (int i = 0; i < PGR_HTTP_ADDRESSES; i++)
	{
		if (listeners[i] >= 0)
			close(listeners[i]);
		listeners[i] = -1;
	}
	try_at_ms = 0;
	retry_ms = RETRY_MIN_MS;
	pgr_finding_set(PGR_FINDING_HTTP, "");
}

int
pgr_http_accept(int listener)
{
	return accept4(listeners[listener], NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
}
