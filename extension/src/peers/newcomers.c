/*
 * peers/newcomers.c
 *		Nodes come, leave, and move while this one runs.
 */
#include "postgres.h"

#include "peers/addresses.h"
#include "peers/internal.h"
#include "state/node_table.h"

void
pgr_newcomers_meet(void)
{
	/* The nodes as they were when their connections were made. */
	static PgrNode met[PGR_MAX_NODES];

	pgr_handshake_welcomes_others = true;
	for (int node = 0; node < PGR_MAX_NODES; node++)
	{
		if (node == pgr_config.self || memcmp(&met[node], &pgr_config.nodes[node], sizeof(PgrNode)) == 0)
			continue;
		if (met[node].name[0] != '\0')
		{
			pgr_probe_cancel(node);
			pgr_connections_drop(&pgr_connections[node]);
			pgr_peers[node] = (PgrPeer){.retry_ms = PGR_NET_RETRY_MIN_MS};
		}
		met[node] = pgr_config.nodes[node];
		pgr_addresses_resolve_soon();
	}
	/* Those that called before they were listed are nodes now. */
	for (int i = PGR_MAX_NODES; i < pgr_connections_used; i++)
		if (pgr_connections[i].state == PGR_CONNECTION_ESTABLISHED)
			pgr_connections[i].node = pgr_node_number(pgr_handshake_name(&pgr_connections[i]));
}
