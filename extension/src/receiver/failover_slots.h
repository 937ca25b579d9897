/*
 * receiver/failover_slots.h
 *		Logical slots that survive a failover, as PostgreSQL has them since 17.
 */
#ifndef PGR_FAILOVER_SLOTS_H
#define PGR_FAILOVER_SLOTS_H

#include "access/xlogdefs.h"

/* In _PG_init. */
extern void pgr_failover_slots_init(void);

/* For the node worker of a primary: no node that lacks the WAL up to "end" is promoted. */
extern void pgr_failover_slots_allow(XLogRecPtr end);

/* Whether this process decodes for such a slot, and must not pass the WAL up to "end" yet. */
extern bool pgr_failover_slots_hold(XLogRecPtr end);

/* The failover slots of this server that are usable; on a standby, the copies.  Does not wait for a lock. */
extern int pgr_failover_slots_count(void);

/*
 * In the slot sync worker: the connection string for the node that this one
 * follows.  False, with why, if there is none.  And when that node answered.
 */
extern bool pgr_slotsync_conninfo(char *conninfo, size_t size, char **why);
extern void pgr_slotsync_connected(void);

/* In the WAL receiver: the message to send in place of this one. */
extern const char *pgr_slotsync_feedback(const char *message, int length);

#endif /* PGR_FAILOVER_SLOTS_H */
