/*
 * sql/lowering.h
 *		restart() lowers max_connections and the other settings that a standby needs enough of.
 */
#ifndef PGR_LOWERING_H
#define PGR_LOWERING_H

#include "settings/settings.h"

typedef struct PgrLowering
{
	char *words; /* "max_connections to 50" */
	int before[PGR_NEEDS];
	int after[PGR_NEEDS];
} PgrLowering;

/* True on a primary that has more in effect than all nodes plan for their next start. */
extern bool pgr_lowering_is_wanted(PgrLowering *lowering);

/* Lets the nodes start with the lower values.  If they cannot restart now, it takes that back. */
extern void pgr_lowering_prepare(const PgrLowering *lowering);

#endif /* PGR_LOWERING_H */
