/*
 * remote/check_connections.h
 *		Connections from a session to the server of a node.
 */
#ifndef PGR_CHECK_CONNECTIONS_H
#define PGR_CHECK_CONNECTIONS_H

#include "remote/query.h"

#define PGR_CHECK_LIMIT_MS 20000

/* Prepares a query that gives up after the limit, or when check() is cancelled. */
extern void pgr_check_begin(PgrQuery *query, int limit_ms);

/* Opens a session on a node.  It and its queries give up after the limit, or when check() is cancelled. */
extern bool pgr_check_connect(PgrQuery *query, int node, int limit_ms);

/* After that session is closed: tries a connection for WAL, and leaves its refusal in "query". */
extern void pgr_check_try_replication(PgrQuery *query, int node);

/* Whether a node accepts both kinds of connection from this one.  If not, "query" says why. */
extern bool pgr_connections_are_accepted(PgrQuery *query, int node);

#endif /* PGR_CHECK_CONNECTIONS_H */
