/*
 * check/logical_slots.h
 *		Logical slots that a change of the primary leaves behind.
 */
#ifndef PGR_LOGICAL_SLOTS_H
#define PGR_LOGICAL_SLOTS_H

#include "check/check_report.h"

#if PG_VERSION_NUM >= 170000
#define PGR_KEEP_LOGICAL_SLOTS "To keep them, use failover = true: see logical-replication.md."
#else
#define PGR_KEEP_LOGICAL_SLOTS "To keep them, use pg_failover_slots: see logical-replication.md."
#endif

/* The names of this server's logical slots that nothing copies to a standby; NULL if there are none. */
extern char *pgr_logical_slots_uncopied(void);

/* The row of check() about them, on a primary. */
extern void pgr_report_logical_slots(PgrReport *to);

/* The answer of a dry run, and behind it the primary's slots of this kind.  A standby asks the primary. */
extern Datum pgr_logical_slots_append(Datum answer);

#endif /* PGR_LOGICAL_SLOTS_H */
