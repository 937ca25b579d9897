/*
 * peers/socket.c
 *		Addresses, options, connecting and listening, without a name server and without waiting.
 */
#include "postgres.h"

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peers/internal.h"

#define BACKLOG 1024

void
pgr_socket_with_port(PgrAddress *address, int port)
{
	if (address->address.ss_family == AF_INET)
		((struct sockaddr_in *) &address->address)->sin_port = htons((uint16) port);
	else
		((struct sockaddr_in6 *) &address->address)->sin6_port = htons((uint16) port);
}

bool
pgr_socket_same_host(const PgrAddress *a, const PgrAddress *b)
{
	if (a->address.ss_family != b->address.ss_family)
		return false;
	if (a->address.ss_family == AF_INET)
		return memcmp(&((const struct sockaddr_in *) &a->address)->sin_addr,
					  &((const struct sockaddr_in *) &b->address)->sin_addr, sizeof(struct in_addr)) == 0;
	return memcmp(&((const struct sockaddr_in6 *) &a->address)->sin6_addr,
				  &((const struct sockaddr_in6 *) &b->address)->sin6_addr, sizeof(struct in6_addr)) == 0;
}

void
pgr_socket_set_options(int fd)
{
	int on = 1;
	int idle_s = 1;
	int count = 3;
	unsigned int unacknowledged_ms = Max(2 * pgr_election_timeout, 1000);

	(void) setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
	(void) setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
	(void) setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof(idle_s));
	(void) setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &idle_s, sizeof(idle_s));
	(void) setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &count, sizeof(count));
	(void) setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &unacknowledged_ms, sizeof(unacknowledged_ms));
}

bool
pgr_socket_numeric(const char *text, PgrAddress *address)
{
	struct addrinfo hints = {.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_STREAM};
	struct addrinfo *found;

	memset(address, 0, sizeof(*address));
	if (getaddrinfo(text, NULL, &hints, &found) != 0)
		return false;
	address->length = found->ai_addrlen;
	memcpy(&address->address, found->ai_addr, found->ai_addrlen);
	freeaddrinfo(found);
	return true;
}

int
pgr_socket_connect(const PgrAddress *address, int *fd)
{
	*fd = socket(address->address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	return *fd >= 0 && connect(*fd, (const struct sockaddr *) &address->address, address->length) == 0 ? 0 : errno;
}

int
pgr_socket_error(int fd)
{
	int error = 0;
	socklen_t length = sizeof(error);

	return getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &length) == 0 ? error : errno;
}

int
pgr_socket_listeners_for(const char *host, int port, PgrListener out[2])
{
	bool any = strcmp(host, "*") == 0;
	bool both = any || strcmp(host, "localhost") == 0;
	const char *texts[] = {any ? "0.0.0.0" : both ? "127.0.0.1" : host, any ? "::" : "::1"};

	for (int i = 0; i <= both; i++)
	{
		out[i] = (PgrListener){.optional = both, .fd = -1};
		strlcpy(out[i].host, host, sizeof(out[i].host));
		if (pgr_socket_numeric(texts[i], &out[i].address))
			pgr_socket_with_port(&out[i].address, port);
	}
	return both ? 2 : 1;
}

static void
start_listening(PgrListener *listener)
{
	const PgrAddress *at = &listener->address;
	int fd = socket(at->address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	int on = 1;

	if (fd >= 0)
		(void) setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
	if (fd >= 0 && at->address.ss_family == AF_INET6)
		(void) setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof(on));
	listener->error =
		fd >= 0 && bind(fd, (const struct sockaddr *) &at->address, at->length) == 0 && listen(fd, BACKLOG) == 0
			? 0
			: errno;
	if (listener->error == 0)
		listener->fd = fd;
	else if (fd >= 0)
		close(fd);
}

bool
pgr_socket_listen(PgrListener *listeners, int n, const PgrListener **failed)
{
	bool listens = false;

	*failed = NULL;
	for (PgrListener *at = listeners; at < listeners + n; at++)
	{
		if (at->fd < 0 && at->address.length > 0)
			start_listening(at);
		if (at->fd >= 0)
			listens = true;
		/* A machine without IPv6, say, is not a mistake of the operator. */
		else if (!at->optional || (at->error != EAFNOSUPPORT && at->error != EADDRNOTAVAIL))
			*failed = at;
	}
	return listens && *failed == NULL;
}
