/*
 * peers/twins.c
 *		Keeps a second server with a node's name and secret from taking that node's place.
 *
 * A copy of a virtual machine calls from an address of its own.  It is refused while the node is heard from another
 * address.  Once both were seen to be alive, it stays refused for as long as it goes on calling, so that it does not
 * get in while the node restarts.  A caller at the address that this node dials is never refused.
 */
#include "postgres.h"

#include "base/clock.h"
#include "base/text.h"
#include "peers/internal.h"
#include "state/findings.h"

/* A node sends its status twice in an election timeout. */
#define ALIVE_MS (2 * (int64) pgr_election_timeout)
#define FORGET_MS (5 * PGR_NET_RETRY_MAX_MS + ALIVE_MS)

static struct Twin
{
	PgrAddress at;
	int64 since_ms;	 /* its first refusal */
	int64 called_ms; /* its last one; 0: there is no twin */
	bool is_certain; /* the node itself was heard well after the first refusal */
} twins[PGR_MAX_NODES];

/* When check() last got a twin to show; 0: it shows none. */
static int64 shown_ms = 0;

static bool
is_dialled(int node, const PgrAddress *remote)
{
	for (int i = 0; i < pgr_peers[node].n_addresses; i++)
		if (pgr_socket_same_host(remote, &pgr_peers[node].addresses[i]))
			return true;
	return false;
}

/* The connection on which the caller's node is heard from another address, or NULL. */
static const PgrConnection *
live_elsewhere(const PgrConnection *caller, int64 now)
{
	for (int i = PGR_MAX_NODES; i < pgr_connections_used; i++)
	{
		const PgrConnection *c = &pgr_connections[i];

		if (c->state == PGR_CONNECTION_ESTABLISHED && !c->ended && c->node == caller->node &&
			now - Max(c->heard_ms, c->since_ms) < ALIVE_MS && !pgr_socket_same_host(&c->remote, &caller->remote))
			return c;
	}
	return NULL;
}

static void
show(const PgrConnection *caller, const PgrConnection *live, int64 now)
{
	const PgrNode *node = &pgr_config.nodes[caller->node];
	char second[PGR_ADDRESS_TEXT_SIZE] = "";
	char first[PGR_HOST_SIZE];

	if (live == NULL || !pgr_address_text(&live->remote, first, sizeof(first)))
		strlcpy(first, node->host, sizeof(first));
	(void) pgr_address_text(&caller->remote, second, sizeof(second));
	pgr_finding_set(PGR_FINDING_TWIN, pgr_sprintf("two servers are node \"%s\": the node is at %s, and a copy at %s "
												  "is refused",
												  node->name, first, second));
	shown_ms = now;
}

static bool
is_twin(const PgrConnection *caller)
{
	int64 now = pgr_now_ms();
	const PgrConnection *live;
	struct Twin *twin;
	bool is_known;

	if (caller->node < 0 || is_dialled(caller->node, &caller->remote))
		return false;
	twin = &twins[caller->node];
	live = live_elsewhere(caller, now);
	is_known =
		twin->called_ms != 0 && now - twin->called_ms < FORGET_MS && pgr_socket_same_host(&twin->at, &caller->remote);
	if (live == NULL && !(is_known && twin->is_certain))
		return false;
	if (!is_known)
		*twin = (struct Twin){.at = caller->remote, .since_ms = now};
	twin->called_ms = now;
	/* A node that has moved calls while the last messages from its former address are still being read. */
	twin->is_certain |= live != NULL && live->heard_ms - twin->since_ms > pgr_election_timeout;
	if (twin->is_certain)
		show(caller, live, now);
	return true;
}

void
pgr_twins_init(void)
{
	pgr_handshake_is_twin = is_twin;
	pgr_finding_set(PGR_FINDING_TWIN, "");
	pgr_finding_set(PGR_FINDING_IS_TWIN, "");
}

void
pgr_twins_tick(int64 now)
{
	if (shown_ms == 0 || now - shown_ms < FORGET_MS)
		return;
	shown_ms = 0;
	pgr_finding_set(PGR_FINDING_TWIN, "");
}
