/*
 * sql/check.h
 *		The rows of check().
 */
#ifndef PGR_CHECK_H
#define PGR_CHECK_H

#include "funcapi.h"

#include "peers/query.h"

/* The receiver of the rows: the columns are those of check(), and NULL is SQL's null. */
typedef struct PgrReport
{
	void (*take)(struct PgrReport *to, char **values);
	ReturnSetInfo *result;
	AttInMetadata *types;
	struct PgrTableWriter *table;
	bool only_here;		/* set by the caller: no other node is asked */
	bool of_the_others; /* what is reported at this moment comes from asking them */
} PgrReport;

/* Adds a row.  An empty text is SQL's null. */
extern void pgr_check_report(PgrReport *to, const char *setting, const char *value, bool ok, const char *problem,
							 const char *fix);

/* The same, but a row that is ok has neither problem nor fix. */
#define pgr_check_judge(to, setting, value, ok, problem, fix)  \
	((ok) ? pgr_check_report(to, setting, value, true, "", "") \
		  : pgr_check_report(to, setting, value, false, problem, fix))

/* All that check() looks at, in a transaction. */
extern void pgr_check_report_all(PgrReport *to);

/* sql/check_load.c: what the server's data and its clients ask of the cluster. */
extern void pgr_report_load(PgrReport *to);

/* sql/check_limits.c: limits that are passed, and settings that nobody knows. */
extern void pgr_report_limits(PgrReport *to);

/* sql/check_cpu.c: a CPU limit that has throttled this server. */
extern void pgr_report_cpu(PgrReport *to);

/* sql/connections.c: whether the other nodes would let this one in. */
extern void pgr_report_connections(PgrReport *to);

/* Opens a session on a node.  It and its queries give up after the limit, or when check() is cancelled. */
extern bool pgr_check_connect(PgrQuery *query, int node, int limit_ms);

/* Whether a node accepts both kinds of connection from this one.  If not, "query" says why. */
extern bool pgr_connections_are_accepted(PgrQuery *query, int node);

/* sql/held_rows.c: what VACUUM on this primary keeps for a standby. */
extern void pgr_report_held_rows(PgrReport *to);

/* Somebody is about to restart the server: what that costs, if there are such tables in any database. */
extern void pgr_check_warn_of_unlogged_tables(void);

#endif /* PGR_CHECK_H */
