/*
 * remote/other_servers.h
 *		Logins to the servers that pg_replica.other_cluster names, one by one.
 */
#ifndef PGR_OTHER_SERVERS_H
#define PGR_OTHER_SERVERS_H

#include "remote/other_cluster.h"
#include "remote/query.h"
#include "settings/settings.h"

/* The application_name of these sessions. */
#define PGR_OTHER_APPLICATION "pg_replica_other_cluster"

typedef struct PgrOtherServer
{
	PgrServer at;				   /* without a host if the setting names none, or cannot be read */
	char name[PGR_HOST_SIZE + 32]; /* for messages */
} PgrOtherServer;

/* The server at this place in the list, from 0; false if the list has ended. */
extern bool pgr_other_server(int place, PgrOtherServer *server);

/* Logs in as pgr_query_connect() does.  A "dbname" of NULL asks for a replication connection. */
extern bool pgr_other_connect(PgrQuery *query, const PgrOtherServer *server, const char *dbname,
							  const char *application_name, bool only_primary);

/*
 * Connects to the primary.  If that fails, the query's outcome is PGR_OUTCOME_UNKNOWN where the answers show that a
 * primary may run all the same, and else PGR_OUTCOME_STANDBY if a standby has answered.  With "at_once", children of
 * this process wait for silent servers side by side.
 *
 * "has_own_primary" says whether this node's cluster has one.  If it has none, the standbys there are asked what they
 * do.  Their answers go into "standbys", which may be NULL if it has one.
 */
extern bool pgr_other_connect_to_primary(PgrQuery *query, bool at_once, bool has_own_primary,
										 PgrOtherStandbys *standbys);

#endif /* PGR_OTHER_SERVERS_H */
