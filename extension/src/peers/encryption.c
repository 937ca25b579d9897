/*
 * peers/encryption.c
 *		pg_replica.raft_tls: whether this node offers TLS, and which of its connections have it.
 */
#include "postgres.h"

#include "peers/encryption.h"
#include "peers/internal.h"
#include "state/findings.h"
#include "state/shared_memory.h"

/* A PgrEncryption for each node.  Only the voting loop writes, and a byte needs no lock. */
static volatile uint8 *shown = NULL;

void
pgr_encryption_init(void)
{
	shown = pgr_shared_part(PGR_MAX_NODES);
}

const char *
pgr_encryption_offer(bool wanted)
{
	const char *obstacle = wanted ? pgr_tls_obstacle() : NULL;

	pgr_handshake_versions.newest = wanted && obstacle == NULL ? PGR_NET_VERSION_TLS : PGR_NET_VERSION_CLEAR;
	return obstacle;
}

static void
show_encryption(void)
{
	uint8 found[PGR_MAX_NODES] = {PGR_ENCRYPTION_UNKNOWN};

	for (const PgrConnection *c = pgr_connections; c < pgr_connections + pgr_connections_used; c++)
		if (c->state == PGR_CONNECTION_ESTABLISHED && c->node >= 0 && found[c->node] != PGR_ENCRYPTION_NONE)
			found[c->node] = c->tls != NULL ? PGR_ENCRYPTION_TLS : PGR_ENCRYPTION_NONE;
	for (int node = 0; node < PGR_MAX_NODES; node++)
		shown[node] = found[node];
}

void
pgr_encryption_tick(void)
{
	static bool was_on = false;

	if (pgr_raft_tls != was_on)
	{
		const char *obstacle = pgr_encryption_offer(pgr_raft_tls);

		was_on = pgr_raft_tls;
		pgr_finding_set(PGR_FINDING_TLS, obstacle != NULL ? obstacle : "");
		if (obstacle != NULL)
			ereport(LOG, (errmsg("pg_replica cannot encrypt Raft traffic on this node: %s", obstacle),
						  errhint("The node goes on without encryption. Look at the host's OpenSSL configuration.")));
	}
	if (pgr_raft_tls)
		show_encryption();
}

PgrEncryption
pgr_encryption_with(int node)
{
	return (PgrEncryption) shown[node];
}
