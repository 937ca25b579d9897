/*
 * check/check_report.h
 *		One row of check().
 */
#ifndef PGR_CHECK_REPORT_H
#define PGR_CHECK_REPORT_H

#include "funcapi.h"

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

#endif /* PGR_CHECK_REPORT_H */
