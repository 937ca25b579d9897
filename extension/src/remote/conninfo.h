/*
 * remote/conninfo.h
 *		Connection strings to the other nodes' Postgres.
 */
#ifndef PGR_CONNINFO_H
#define PGR_CONNINFO_H

#include "remote/query.h"

#define PGR_CONNINFO_SIZE 4096

/* So long a connection to another server may take to come about. */
extern int pgr_conninfo_limit_ms(void);

/* A server was silent for that long: the next attempts of this process may take another time. */
extern void pgr_conninfo_limit_was_short(void);

/* The next attempt has the shortest limit again. */
extern void pgr_conninfo_limit_was_enough(void);

/*
 * Builds the conninfo for node number "node" of pgr_config.nodes, with the
 * addresses that are known at this moment.  With "dbname" NULL it is one for
 * physical replication.  False if there is no such node, or it does not fit.
 */
extern bool pgr_conninfo(char *out, size_t size, int node, const char *dbname, const char *application_name);

/*
 * The same for servers that "where" names, as libpq has it: the one that accepts
 * writes.  If "only" has a host, no other server is tried.
 */
extern bool pgr_conninfo_elsewhere(char *out, size_t size, const char *where, const PgrServer *only, const char *dbname,
								   const char *application_name);

/* One more option for the session, to a conninfo with "dbname"; nothing in it is quoted.  False: it does not fit. */
extern bool pgr_conninfo_add_option(char *conninfo, size_t size, const char *name, const char *value);

/*
 * For a process that connects to another node: variables for libpq and
 * Postgres's programs are taken out of its environment.
 */
extern void pgr_conninfo_forget_environment(void);

#endif /* PGR_CONNINFO_H */
