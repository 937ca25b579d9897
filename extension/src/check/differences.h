/*
 * check/differences.h
 *		check(), the part about what differs between the nodes.
 */
#ifndef PGR_DIFFERENCES_H
#define PGR_DIFFERENCES_H

#include "check/check_report.h"
#include "settings/settings.h"

typedef struct PgrNodeFacts
{
	const char *node;
	const char *facts; /* state/facts.h */
} PgrNodeFacts;

/* Those that can be the primary, in the order of members(). */
typedef struct PgrCompany
{
	int n;
	PgrNodeFacts nodes[PGR_MAX_NODES];
} PgrCompany;

/* Facts beside settings.  The rules of the first are separated by PGR_NEXT_RULE. */
#define PGR_FACT_HBA "pg_hba.conf"
#define PGR_NEXT_RULE '\v'

extern void pgr_report_differences(PgrReport *to, const PgrCompany *company);

/* check/server_files.c, in the worker, outside of a transaction: pg_hba.conf and files of extensions. */
extern void pgr_server_files_tell(bool look_into_databases);

#endif /* PGR_DIFFERENCES_H */
