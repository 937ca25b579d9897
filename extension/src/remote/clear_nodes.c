/*
 * remote/clear_nodes.c
 *		The first start of this release beside nodes that run without encryption.
 *
 * Such a node would be cut off, and a second one would depose the primary.  The files do not tell, because those of a
 * clear cluster of release 1.8.0 look like the defaults of this release.  So the nodes that run are asked.
 */
#include "postgres.h"

#include <netdb.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/files.h"
#include "peers/addresses.h"
#include "peers/internal.h"
#include "remote/clear_nodes.h"
#include "remote/conninfo.h"
#include "remote/other_servers.h"
#include "settings/certificate.h"
#include "state/identity.h"

#define APPLICATION "pg_replica upgrade"
#define STEP                                                                                                     \
	"; encrypt first, with ssl = on on each data node and pg_replica.raft_tls = on on each node (see \"Encrypt " \
	"first\" in upgrades.md)"

/* A trial of the start has ten seconds for everything. */
#define LOGINS_MS 3000

const char *pgr_clear_nodes_slots = "";

static int64 until_ms;

static PgrGreeting
greet(int node)
{
	struct addrinfo wanted = {.ai_socktype = SOCK_STREAM};
	struct addrinfo *all;
	struct timeval limit = {.tv_sec = 1};
	PgrGreeting answer = PGR_GREETING_NONE;

	if (getaddrinfo(pgr_config.nodes[node].host, psprintf("%d", pgr_config.nodes[node].raft_port), &wanted, &all) != 0)
		return answer;
	for (const struct addrinfo *at = all; at != NULL && answer == PGR_GREETING_NONE; at = at->ai_next)
	{
		int fd = socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);

		if (setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit)) == 0 &&
			setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit)) == 0 &&
			connect(fd, at->ai_addr, at->ai_addrlen) == 0)
			answer = pgr_handshake_greet(fd, node);
		close(fd);
	}
	freeaddrinfo(all);
	return answer;
}

static void
take_slots(char *const *list, void *argument)
{
	pgr_clear_nodes_slots = strdup(list[0]);
}

static bool
is_over(void)
{
	return pgr_now_ms() >= until_ms;
}

/*
 * Logs in to the nodes that run, or with NULL to the servers of the other cluster.  A witness needs no TLS on that
 * port, and nothing says who is one.  So one server with TLS is enough.
 * The primary is asked for its logical slots, because it may hand over to this node without a word about them.
 */
static const char *
try_logins(const PgrGreeting *answers)
{
	const char *obstacle = NULL;
	bool has_tls = false;
	char conninfo[PGR_CONNINFO_SIZE];
	PgrOtherServer server;

	for (int i = 0; answers != NULL ? i < pgr_config.n_nodes : pgr_other_server(i, &server); i++)
	{
		PgrQuery query = {.is_over = is_over, .keeps_password = true};

		until_ms = i == 0 ? pgr_now_ms() + LOGINS_MS : until_ms;
		if (answers == NULL)
			(void) pgr_other_connect(&query, &server, PGR_DATABASE, APPLICATION, false);
		else if (answers[i] != PGR_GREETING_NONE &&
				 pgr_conninfo(conninfo, sizeof(conninfo), i, PGR_DATABASE, APPLICATION))
			(void) pgr_query_connect(&query, conninfo);
		has_tls = has_tls || query.outcome == PGR_OUTCOME_PRIMARY || query.outcome == PGR_OUTCOME_STANDBY;
		if (answers != NULL && query.connection != NULL && query.outcome == PGR_OUTCOME_PRIMARY)
			(void) pgr_query_ask(&query, PGR_LOGICAL_SLOTS_SQL("+"), take_slots, NULL);
		pgr_query_close(&query);
		if (query.is_unprotected)
			obstacle = psprintf("\"%s\" offers no TLS with channel binding" STEP,
								answers != NULL ? pgr_config.nodes[i].name : server.name);
	}
	return has_tls ? NULL : obstacle;
}

const char *
pgr_clear_nodes_obstacle(void)
{
	PgrGreeting answers[PGR_MAX_NODES] = {PGR_GREETING_NONE};
	const char *obstacle;
	bool is_rolling = false;

	if (!pgr_config.valid || pgr_config.restored || pgr_config.original != NULL || pgr_certificate_is_made() ||
		!pgr_file_exists(PGR_IDENTITY_FILE))
		return NULL;
	for (int node = 0; node < pgr_config.n_nodes; node++)
	{
		if (node != pgr_config.self && (answers[node] = greet(node)) == PGR_GREETING_CLEAR)
			return psprintf("node \"%s\" runs without encryption" STEP, pgr_config.nodes[node].name);
		is_rolling = is_rolling || answers[node] == PGR_GREETING_FORMER;
	}
	/* Nobody streams to a witness. */
	if (!is_rolling || pgr_witness)
		return NULL;
	if (pgr_addresses == NULL)
		pgr_addresses_init();
	obstacle = try_logins(answers);
	return obstacle == NULL && pgr_other_cluster[0] != '\0' ? try_logins(NULL) : obstacle;
}
