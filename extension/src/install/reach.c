/*
 * install/reach.c
 *		Can this server reach the others of its list, and do those that answer
 *		have the same secret?
 *
 * A port that refuses may be fine: nobody listens there before the restart,
 * but where found() or join() was called (install/reception.c).  One that says
 * nothing is closed on the way.
 */
#include "postgres.h"

#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/compat.h"

#include "miscadmin.h"

#include "base/clock.h"
#include "install/installation.h"
#include "peers/internal.h"

#define LIMIT_MS 3000
#define STEP_MS 100
#define ATTEMPTS_MAX (2 * PGR_MAX_NODES * PGR_ADDRESSES_PER_NODE)

/* One connection to one address of a port. */
typedef struct Attempt
{
	int node;
	int port;
	int fd;	   /* -1: it has ended */
	int error; /* 0: accepted */
	PgrAddress address;
} Attempt;

static Attempt attempts[ATTEMPTS_MAX];
static int n_attempts;

static void
begin(int node, int port, const struct addrinfo *to)
{
	Attempt *attempt = &attempts[n_attempts++];

	*attempt = (Attempt){.node = node, .port = port, .address.length = to->ai_addrlen};
	memcpy(&attempt->address.address, to->ai_addr, to->ai_addrlen);
	pgr_socket_with_port(&attempt->address, port);
	attempt->error = pgr_socket_connect(&attempt->address, &attempt->fd);
	if (attempt->error == EINPROGRESS)
	{
		attempt->error = ETIMEDOUT; /* unless finish() learns better */
		return;
	}
	if (attempt->fd >= 0)
		close(attempt->fd);
	attempt->fd = -1;
}

static void
look_up(int number, const PgrNode *node)
{
	struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
	struct addrinfo *found = NULL;
	int n = 0;
	int error = getaddrinfo(node->host, NULL, &hints, &found);

	if (error != 0)
		ereport(ERROR, (errcode(ERRCODE_INVALID_PARAMETER_VALUE),
						errmsg("could not look up the host name \"%s\": %s", node->host, gai_strerror(error)),
						errhint("Correct the name, or let every server know it: in /etc/hosts or in DNS. An "
								"address does as well: %s=10.0.0.1.",
								node->name)));
	for (struct addrinfo *at = found; at != NULL && n < PGR_ADDRESSES_PER_NODE; at = at->ai_next, n++)
	{
		begin(number, node->port, at);
		begin(number, node->raft_port, at);
	}
	freeaddrinfo(found);
}

static void
close_all(void)
{
	for (int i = 0; i < n_attempts; i++)
		if (attempts[i].fd >= 0)
			close(attempts[i].fd);
	n_attempts = 0;
}

/* Lets all of them end, or their time pass. */
static void
finish(void)
{
	int64 until = pgr_now_ms() + LIMIT_MS;
	int open = 1;

	while (open > 0 && pgr_now_ms() < until)
	{
		struct pollfd fds[ATTEMPTS_MAX];

		CHECK_FOR_INTERRUPTS();
		open = 0;
		for (int i = 0; i < n_attempts; i++)
		{
			fds[i] = (struct pollfd){attempts[i].fd, POLLOUT, 0};
			open += attempts[i].fd >= 0;
		}
		if (poll(fds, (unsigned) n_attempts, STEP_MS) <= 0)
			continue;
		for (int i = 0; i < n_attempts; i++)
		{
			if (attempts[i].fd < 0 || fds[i].revents == 0)
				continue;
			attempts[i].error = pgr_socket_error(attempts[i].fd);
			close(attempts[i].fd);
			attempts[i].fd = -1;
		}
	}
}

/* A server with several addresses has to be reachable at one of them. */
static void
judge(const PgrNode *node, int number, int port, int level)
{
	int error = 0;

	for (int i = 0; i < n_attempts; i++)
	{
		if (attempts[i].node != number || attempts[i].port != port)
			continue;
		error = attempts[i].error;
		if (error == 0 || error == ECONNREFUSED)
			return;
	}
	ereport(level, (errcode(ERRCODE_CONNECTION_FAILURE),
					errmsg("server \"%s\" cannot be reached at %s, port %d: %s", node->name, node->host, port,
						   strerror(error)),
					errhint("See that it is up, and open the ports %d and %d between all servers, in both directions.",
							node->port, node->raft_port)));
}

/* The handshake of two nodes.  NULL: they would talk to each other. */
static const char *
shake_hands(const Attempt *to, bool *is_node)
{
	PgrConnection *c = &pgr_connections[to->node];
	int64 until = pgr_now_ms() + LIMIT_MS;
	const char *problem = "it does not answer";

	memset(c, 0, sizeof(*c));
	c->fd = socket(to->address.address.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
	c->outgoing = true;
	c->node = to->node;
	c->state = PGR_CONNECTION_DIALLING;
	if (c->fd < 0 || connect(c->fd, (const struct sockaddr *) &to->address.address, to->address.length) != 0 ||
		!pgr_handshake_begin(c))
		c->ended = true;
	while (!c->ended && c->state != PGR_CONNECTION_ESTABLISHED && pgr_now_ms() < until)
	{
		struct pollfd fd = {c->fd, POLLIN, 0};

		CHECK_FOR_INTERRUPTS();
		if (poll(&fd, 1, STEP_MS) <= 0)
			continue;
		pgr_buffer_read(c);
		if (!pgr_handshake_advance(c, &problem))
			break;
		if (c->ended && c->state == PGR_CONNECTION_PROVED)
			problem = "it has another secret";
	}
	if (c->state == PGR_CONNECTION_ESTABLISHED)
		problem = NULL;
	*is_node = c->in_at >= PGR_NET_CHALLENGE_SIZE && memcmp(c->in, "PGR", 3) == 0;
	pgr_connections_drop(c);
	return problem;
}

static void
prove(const PgrInstallation *it, const Attempt *to)
{
	const PgrNode *node = &it->config.nodes[to->node];
	const char *problem;
	bool is_node;

	pgr_auth_use(it->secret);
	problem = shake_hands(to, &is_node);
	if (problem != NULL)
		ereport(ERROR, (errcode(ERRCODE_CONNECTION_FAILURE),
						errmsg("\"%s\" would not take this server into its cluster: %s", node->name, problem),
						errhint("Use the list and the secret that found() answered with on the first server.")));
}

/* Only what we have started ourselves may listen on this server's own port. */
static void
check_own_port(int self, int port)
{
	struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	struct addrinfo here = {
		.ai_family = AF_INET, .ai_addr = (struct sockaddr *) &address, .ai_addrlen = sizeof(address)};
	bool is_node;

	begin(self, port, &here);
	finish();
	if (attempts[n_attempts - 1].error != 0)
		return;
	(void) shake_hands(&attempts[n_attempts - 1], &is_node);
	if (!is_node)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_IN_USE), errmsg("port %d of this server is used by another program", port),
				 errhint("Name a free port for this server, in the list on every server: %s:%d/%d.",
						 pgr_config.nodes[self].host, pgr_config.nodes[self].port, port + 1)));
}

/* Those that listen have the same secret.  Answers one of them, and notes which are more than a reception. */
static int
prove_all(PgrInstallation *it, bool prove_secret)
{
	int answering = -1;

	for (int i = 0; i < n_attempts; i++)
	{
		const Attempt *attempt = &attempts[i];

		if (attempt->error != 0 || attempt->node == it->config.self ||
			attempt->port != it->config.nodes[attempt->node].raft_port)
			continue;
		answering = attempt->node;
		if (!prove_secret)
			continue;
		prove(it, attempt);
		it->answers[attempt->node] = true;
		pgr_reception_take_note(it, attempt->node);
		if (pgr_peers[attempt->node].start_number > 0)
			it->runs[attempt->node] = it->cluster_runs = true;
		else
			it->one_waits = true;
	}
	return answering;
}

int
pgr_install_reach(PgrInstallation *it, bool prove_secret)
{
	PgrConfig before = pgr_config;
	volatile int answering = -1;

	n_attempts = 0;
	pgr_config = it->config;
	PG_TRY();
	{
		for (int i = 0; i < pgr_config.n_nodes; i++)
			if (i != pgr_config.self)
				look_up(i, &pgr_config.nodes[i]);
		finish();
		answering = prove_all(it, prove_secret);
		check_own_port(pgr_config.self, pgr_config.nodes[pgr_config.self].raft_port);
		/* a cluster that runs may miss a node */
		for (int i = 0; i < pgr_config.n_nodes; i++)
		{
			if (i == pgr_config.self)
				continue;
			judge(&pgr_config.nodes[i], i, pgr_config.nodes[i].port, it->cluster_runs ? WARNING : ERROR);
			judge(&pgr_config.nodes[i], i, pgr_config.nodes[i].raft_port, it->cluster_runs ? WARNING : ERROR);
		}
	}
	PG_FINALLY();
	{
		close_all();
		pgr_config = before;
	}
	PG_END_TRY();
	return answering;
}
