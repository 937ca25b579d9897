/*
 * remote/query.h
 *		Questions to another node's Postgres.
 *
 * Answers are rows, and refusals are known by their SQLSTATE. So nothing depends on the server's
 * language or its notices.
 */
#ifndef PGR_QUERY_H
#define PGR_QUERY_H

#include "remote/outcome.h"
#include "settings/settings.h"

#define PGR_NUMERIC_HOST_SIZE 64

/* One server, in libpq's words. */
typedef struct PgrServer
{
	char host[PGR_HOST_SIZE];
	char address[PGR_NUMERIC_HOST_SIZE]; /* empty: any of the host's */
	char port[16];
} PgrServer;

typedef struct PgrQuery
{
	struct pg_conn *connection;		  /* libpq's PGconn */
	bool (*is_over)(void);			  /* nobody waits for the answer any more; may be NULL */
	bool keeps_password;			  /* it is not the nodes' own: no other is tried */
	bool other_site;				  /* the server is of the cluster that pg_replica.other_cluster names */
	PgrOutcome outcome;				  /* of the login, or of the last question that failed */
	bool follows;					  /* the server has refused the login because its cluster follows another one */
	char refuser[64];				  /* the ID of that cluster; empty if it has not said */
	char sqlstate[6];				  /* of a failure; empty if the server did not say one */
	char problem[512];				  /* the same, to be read behind the node's name, with what to do about it */
	char hung[PGR_NUMERIC_HOST_SIZE]; /* the address that took the connection and fell silent; libpq tried no further */
} PgrQuery;

/*
 * False if there is no connection; otherwise it has to be closed.  If the server refuses the nodes' password, the
 * password file gets the one of the other secret (password.h) for a second attempt, unless "keeps_password" is set.
 */
extern bool pgr_query_connect(PgrQuery *query, const char *conninfo);
extern void pgr_query_close(PgrQuery *query);

/* The WAL receiver was refused and cannot see why: logs in once, which exchanges the password if that is the reason. */
extern void pgr_query_mend_password(const char *conninfo, bool other_site);

/* Which of several servers it is connected to. */
extern PgrServer pgr_query_server(const PgrQuery *query);

/* Calls row, if it is not NULL, for each one, with its columns as text; false if the query failed. */
typedef void (*PgrRow)(char *const *values, void *argument);
extern bool pgr_query_ask(PgrQuery *query, const char *sql, PgrRow row, void *argument);

/* For a query of one value: that, palloc'd.  Empty if it is null, if there is no row, or if the query failed. */
extern char *pgr_query_value(PgrQuery *query, const char *sql);

#endif /* PGR_QUERY_H */
