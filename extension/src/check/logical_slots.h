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

/* The rows of check() about them, on a primary. */
extern void pgr_report_logical_slots(PgrReport *to);

#endif /* PGR_LOGICAL_SLOTS_H */
