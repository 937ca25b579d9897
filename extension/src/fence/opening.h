/*
 * fence/opening.h
 *		Writes and logins wait for the first opening of the fence after a promotion.
 */
#ifndef PGR_OPENING_H
#define PGR_OPENING_H

#include "fence/fence.h"

/* In _PG_init. */
extern void pgr_opening_init(void);

/* How many more milliseconds a write of this process waits for that; 0 once the fence has been open. */
extern int64 pgr_opening_patience_ms(PgrFenceShared *fence);

/* In the node worker: this server is about to become the primary, or will not after all. */
extern void pgr_opening_hold_logins(bool hold);

/* At the end of a client's login, before it is told whether this server takes writes. */
extern void pgr_opening_await_at_login(PgrFenceShared *fence);

/* Whether this primary has taken the names of the logical slots that were left behind.  Until then readers wait. */
extern volatile bool *pgr_slots_are_settled;
extern volatile bool *pgr_standby_slots_are_settled; /* the same for those that were made on this standby */
extern void pgr_opening_await_slots(void);

/* The server shuts down.  A background worker with a signal handler of its own would not notice that while it waits. */
extern void pgr_opening_give_up(void);

#endif /* PGR_OPENING_H */
