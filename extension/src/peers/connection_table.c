/*
 * peers/connection_table.c
 *		The connections and peers of this process, and the events that wait for the loop.
 */
#include "postgres.h"

#include <unistd.h>

#include "peers/internal.h"

#define EVENTS_MAX 128

PgrConnection pgr_connections[PGR_NET_CONNECTIONS];
int pgr_connections_used;
PgrPeer pgr_peers[PGR_MAX_NODES];
int64 pgr_connections_start_number;

static PgrNetEvent events[EVENTS_MAX];
static int n_events = 0;
static int next_event = 0;

void
pgr_connections_init(int64 start_number)
{
	pgr_connections_start_number = start_number;
	pgr_connections_used = PGR_MAX_NODES;
	for (int i = 0; i < PGR_NET_CONNECTIONS; i++)
	{
		pgr_connections[i].fd = -1;
		pgr_connections[i].node = -1;
	}
	for (int i = 0; i < PGR_MAX_NODES; i++)
		pgr_peers[i].retry_ms = PGR_NET_RETRY_MIN_MS;
}

/* Closes the connection and frees its place.  The caller tells the core, if it has to know. */
void
pgr_connections_drop(PgrConnection *c)
{
	if (c->state == PGR_CONNECTION_UNUSED)
		return;
	close(c->fd);
	pgr_tls_free(c->tls);
	free(c->in);
	free(c->out);
	explicit_bzero(c->key, sizeof(c->key));
	*c = (PgrConnection){.fd = -1, .node = -1};
	while (pgr_connections_used > PGR_MAX_NODES &&
		   pgr_connections[pgr_connections_used - 1].state == PGR_CONNECTION_UNUSED)
		pgr_connections_used--;
}

void
pgr_connections_report(PgrNetEventKind kind, int node, int64 refused_ms)
{
	if (next_event == n_events)
		next_event = n_events = 0;
	if (n_events == EVENTS_MAX)
		return; /* the loop takes them all each turn */
	events[n_events] = (PgrNetEvent){.kind = kind, .refused_ms = refused_ms};
	strlcpy(events[n_events++].name, pgr_config.nodes[node].name, PGR_NAME_SIZE);
}

bool
pgr_connections_take_report(PgrNetEvent *event)
{
	if (next_event == n_events)
		return false;
	*event = events[next_event++];
	return true;
}
