/*
 * remote/check_connections.c
 *		Connections from a session to the server of a node, made as a standby would make them.
 */
#include "postgres.h"
#include "base/compat.h"

#include "miscadmin.h"

#include "base/clock.h"
#include "remote/check_connections.h"
#include "remote/conninfo.h"
#include "settings/settings.h"

#define APPLICATION "pg_replica check"

static int64 until_ms;

/* A server that is frozen would be waited for until it goes on. */
static bool
is_over(void)
{
	return QueryCancelPending || ProcDiePending || pgr_now_ms() >= until_ms;
}

void
pgr_check_begin(PgrQuery *query, int limit_ms)
{
	*query = (PgrQuery){.is_over = is_over};
	until_ms = pgr_now_ms() + limit_ms;
}

bool
pgr_check_connect(PgrQuery *query, int node, int limit_ms)
{
	char conninfo[PGR_CONNINFO_SIZE];

	pgr_check_begin(query, limit_ms);
	return pgr_conninfo(conninfo, sizeof(conninfo), node, PGR_DATABASE, APPLICATION) &&
		   pgr_query_connect(query, conninfo);
}

/* pg_hba.conf has lines of their own for connections that receive WAL. */
void
pgr_check_try_replication(PgrQuery *query, int node)
{
	char conninfo[PGR_CONNINFO_SIZE];

	/* With pg_replica.allow_other_replication off, the other server rightly refuses this trial. */
	if (!pgr_allow_other_replication || !pgr_conninfo(conninfo, sizeof(conninfo), node, NULL, APPLICATION) ||
		strlcat(conninfo, " replication=true", sizeof(conninfo)) >= sizeof(conninfo))
		return;
	if (pgr_query_connect(query, conninfo))
		pgr_query_close(query);
	else if (strcmp(query->sqlstate, "28000") != 0 && strcmp(query->sqlstate, "28P01") != 0)
		query->outcome = PGR_OUTCOME_NOT_NOW;
}

bool
pgr_connections_are_accepted(PgrQuery *query, int node)
{
	if (!pgr_check_connect(query, node, PGR_CHECK_LIMIT_MS))
		return false;
	pgr_query_close(query);
	pgr_check_try_replication(query, node);
	return !pgr_outcome_leaves_doubt(query->outcome);
}
