/*
 * node/promote.h
 *		Promotion to exactly one timeline number (promise P5, rule A3).
 */
#ifndef PGR_PROMOTE_H
#define PGR_PROMOTE_H

#include "access/xlogdefs.h"

/*
 * Makes sure Postgres will choose this timeline, and asks the postmaster to
 * promote.  Returns at once; that the server is promoted shows in
 * pgr_observe().  False, with a text, if it was not asked for; "anew" if that
 * takes another start, because the startup process wants to get elsewhere.
 */
extern bool pgr_promote(TimeLineID timeline, bool all_replayed, bool *anew, char *error, size_t error_size);

/*
 * A promotion that was asked for and has not begun does not begin any more.
 * Before whatever changes which number is the next: a startup process may take
 * long to see the order, and one whose signal was never sent is seen with any
 * other signal (A3).
 */
extern void pgr_promotion_withdraw(void);

#endif /* PGR_PROMOTE_H */
