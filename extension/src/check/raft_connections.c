/*
 * check/raft_connections.c
 *		With pg_replica.raft_tls: is the Raft traffic with each node encrypted?
 *
 * A node that cannot use TLS keeps its vote and talks in clear, so these rows are where an operator learns of it.
 */
#include "postgres.h"

#include "check/subjects.h"
#include "peers/encryption.h"
#include "state/findings.h"
#include "state/node_table.h"

void
pgr_report_raft_connections(PgrReport *to)
{
	char obstacle[PGR_FINDING_SIZE];

	if (!pgr_raft_tls)
		return;
	pgr_finding_get(PGR_FINDING_TLS, obstacle, sizeof(obstacle));
	pgr_check_judge(to, "pg_replica.raft_tls", "on", obstacle[0] == '\0', obstacle,
					"This node needs OpenSSL with TLS 1.3, TLS_AES_256_GCM_SHA384 and P-256. Allow them in the host's "
					"OpenSSL configuration, and restart the server.");
	pgr_nodes_refresh();
	for (int node = 0; node < pgr_config.n_nodes; node++)
	{
		PgrEncryption found = pgr_encryption_with(node);

		if (found != PGR_ENCRYPTION_UNKNOWN)
			pgr_check_judge(to, psprintf("Raft connection to %s", pgr_config.nodes[node].name),
							found == PGR_ENCRYPTION_TLS ? "TLSv1.3" : "not encrypted", found == PGR_ENCRYPTION_TLS,
							"pg_replica.raft_tls is on, but one of the two nodes does not offer TLS",
							"Both need pg_replica.raft_tls = on. A witness does not get shared settings. "
							"check() on each node says if its OpenSSL stands in the way.");
	}
}
