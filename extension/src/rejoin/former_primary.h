/*
 * rejoin/former_primary.h
 *		A server that ended as a primary: replay of what the cluster went on
 *		without would bring it into the data files.  So the node learns before the
 *		start whether, and where, the cluster's history left its timeline.
 */
#ifndef PGR_FORMER_PRIMARY_H
#define PGR_FORMER_PRIMARY_H

#include "access/xlogdefs.h"
#include "rejoin/work.h"

/* In the postmaster before a start: the timeline that a primary of the cluster wrote last here, or 0. */
extern TimeLineID pgr_ended_as_primary(void);

/*
 * In the helper: waits for what the voter child learns from the cluster, and
 * brings the data back to the fork if there is one.  True if it has to be
 * rewound; the job file says so, on disk, too.
 */
extern bool pgr_former_primary_needs_rewind(PgrJob *job);

#endif /* PGR_FORMER_PRIMARY_H */
