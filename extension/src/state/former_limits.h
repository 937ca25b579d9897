/*
 * state/former_limits.h
 *		The values of max_connections and the like that a primary had before restart() lowered them.
 */
#ifndef PGR_FORMER_LIMITS_H
#define PGR_FORMER_LIMITS_H

#include "access/xlogdefs.h"

#include "settings/settings.h"

/* In _PG_init: from now on, replay remembers the values that a WAL record of restart() lowers. */
extern void pgr_former_limits_init(void);

/* Stores the values of pg_control if one of the new ones is lower.  Those are in the order of pgr_settings_needed(). */
extern void pgr_former_limits_remember(const int *values, TimeLineID timeline);

/* Raises what pgr_settings_needed() has returned to the former values, if WAL of this timeline may need them. */
extern void pgr_former_limits_restore(PgrNeed *needs, TimeLineID timeline);

#endif /* PGR_FORMER_LIMITS_H */
