/*
 * peers/listen.c
 *		The port at which the other nodes find us.
 */
#include "postgres.h"

#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "peers/internal.h"
#include "state/findings.h"

#define LISTENERS_MAX 16
#define RETRY_MIN_MS 200
#define RETRY_MAX_MS 5000
#define LOG_EVERY_MS 60000
#define ACCEPTS_PER_TURN 64

static PgrListener listeners[LISTENERS_MAX + 1]; /* the last host may take two */
static int n_listeners = -1;					 /* -1: the setting was not looked at yet */
static int64 try_at_ms = 0;
static int64 pause_until_ms = 0;
static int64 logged_ms = 0;
static int retry_ms = RETRY_MIN_MS;

static void
read_setting(void)
{
	char *copy = strdup(pgr_listen_addresses);
	char *rest = copy;
	char *name;

	n_listeners = 0;
	while (copy != NULL && (name = strsep(&rest, ", ")) != NULL)
		if (name[0] != '\0' && n_listeners < LISTENERS_MAX)
			n_listeners += pgr_socket_listeners_for(name, pgr_config.listen_port, listeners + n_listeners);
	free(copy);
}

static void
complain(int64 now, const char *name, int error)
{
	char text[PGR_FINDING_SIZE];

	snprintf(text, sizeof(text), "cannot listen for other nodes on address \"%s\", port %d: %s", name,
			 pgr_config.listen_port,
			 error != 0 ? strerror(error) : "it is not a numeric address, \"*\" or \"localhost\"");
	pgr_finding_set(PGR_FINDING_LISTEN, text);
	if (logged_ms != 0 && now - logged_ms < LOG_EVERY_MS)
		return;
	logged_ms = now;
	ereport(
		LOG,
		(errmsg("pg_replica %s", text),
		 errhint(
			 "Free the port, or change pg_replica.listen_addresses or pg_replica.port and restart. Trying again.")));
}

/* Opens the listeners that are not open yet, less and less often while that fails. */
void
pgr_listen_tick(int64 now)
{
	const PgrListener *failed;

	if (now < try_at_ms)
		return;
	if (n_listeners < 0)
		read_setting();
	if (pgr_socket_listen(listeners, n_listeners, &failed))
	{
		if (logged_ms != 0)
			ereport(LOG, (errmsg("pg_replica listens for other nodes on port %d now", pgr_config.listen_port)));
		logged_ms = 0;
		pgr_finding_set(PGR_FINDING_LISTEN, "");
		try_at_ms = PG_INT64_MAX;
		return;
	}
	complain(now, failed != NULL ? failed->host : pgr_listen_addresses, failed != NULL ? failed->error : 0);
	try_at_ms = now + retry_ms;
	retry_ms = Min(retry_ms * 2, RETRY_MAX_MS);
}

int64
pgr_listen_next_tick(void)
{
	return pause_until_ms > 0 ? Min(try_at_ms, pause_until_ms) : try_at_ms;
}

int
pgr_listen_poll_set(struct pollfd *fds, int max)
{
	int n = 0;

	if (pause_until_ms > 0 && pgr_now_ms() < pause_until_ms)
		return 0;
	pause_until_ms = 0;
	for (int i = 0; i < n_listeners && n < max; i++)
		if (listeners[i].fd >= 0)
			fds[n++] = (struct pollfd){.fd = listeners[i].fd, .events = POLLIN};
	return n;
}

static bool
is_of_a_node(const PgrAddress *remote)
{
	for (int node = 0; node < pgr_config.n_nodes; node++)
		for (int i = 0; i < pgr_peers[node].n_addresses; i++)
			if (pgr_socket_same_host(remote, &pgr_peers[node].addresses[i]))
				return true;
	return false;
}

/*
 * A place for a new connection.  When strangers hold them all, the one that
 * has said nothing for longest makes room, first among those from addresses
 * where no node lives: a flood from elsewhere cannot keep the nodes out.
 */
static PgrConnection *
place_for_stranger(void)
{
	PgrConnection *victim = NULL;
	bool victim_is_node = true;

	for (int i = PGR_MAX_NODES; i < PGR_NET_CONNECTIONS; i++)
	{
		PgrConnection *c = &pgr_connections[i];
		bool is_node;

		if (c->state == PGR_CONNECTION_UNUSED)
			return c;
		if (c->state == PGR_CONNECTION_ESTABLISHED)
			continue;
		is_node = is_of_a_node(&c->remote);
		if (victim == NULL || (victim_is_node && !is_node) ||
			(victim_is_node == is_node && c->since_ms < victim->since_ms))
		{
			victim = c;
			victim_is_node = is_node;
		}
	}
	if (victim != NULL)
		pgr_connections_drop(victim);
	return victim;
}

static void
welcome(int fd, const PgrAddress *remote, int64 now)
{
	PgrConnection *c = place_for_stranger();

	if (c == NULL)
	{
		close(fd);
		return;
	}
	pgr_socket_set_options(fd);
	pgr_connections_used = Max(pgr_connections_used, (int) (c - pgr_connections) + 1);
	c->state = PGR_CONNECTION_ACCEPTED;
	c->fd = fd;
	c->outgoing = false;
	c->node = -1;
	c->since_ms = now;
	c->deadline_ms = now + PGR_NET_HANDSHAKE_MS;
	c->remote = *remote;
}

bool
pgr_listen_handle(const struct pollfd *polled, int64 now)
{
	int i;

	for (i = 0; i < n_listeners; i++)
		if (listeners[i].fd == polled->fd)
			break;
	if (i >= n_listeners)
		return false;
	for (int n = 0; n < ACCEPTS_PER_TURN; n++)
	{
		PgrAddress remote = {.length = sizeof(remote.address)};
		int fd = accept4(polled->fd, (struct sockaddr *) &remote.address, &remote.length, SOCK_NONBLOCK | SOCK_CLOEXEC);

		if (fd < 0)
		{
			/* Without descriptors or memory, asking again at once helps nobody. */
			if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM)
				pause_until_ms = now + 100;
			break;
		}
		welcome(fd, &remote, now);
	}
	return true;
}

void
pgr_listen_close(void)
{
	for (int i = 0; i < n_listeners; i++)
		if (listeners[i].fd >= 0)
			close(listeners[i].fd);
	n_listeners = -1;
	try_at_ms = 0;
}
