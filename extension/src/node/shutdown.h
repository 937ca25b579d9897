/*
 * node/shutdown.h
 *		A primary hands over during its shutdown.
 */
#ifndef PGR_SHUTDOWN_H
#define PGR_SHUTDOWN_H

#include "access/xlogdefs.h"

/* The action ShutDown: the successor streams under this name.  The caller asks for the fast shutdown. */
extern void pgr_shutdown_begin(const char *receiver, bool whole);
extern bool pgr_shutdown_has_begun(void);

/* The shutdown has begun, and the core has not finished the handover.  The server counts as a primary until then. */
extern bool pgr_shutdown_hands_over(void);

/* Writes pause until the successor has all WAL, and nothing wakes the loop when it has. */
extern bool pgr_shutdown_is_awaited(void);

/* The core has finished the handover, or given it up. */
extern void pgr_shutdown_handed_over(bool is_replaced);

/* The WAL that the successor has flushed, while the shutdown is awaited; otherwise 0. */
extern XLogRecPtr pgr_shutdown_received(void);

/* The core is told of no WAL behind this position, because the next start takes that back. */
extern XLogRecPtr pgr_shutdown_wal_limit(void);

/* An election has begun: no node receives WAL from here any more. */
extern void pgr_shutdown_sealed(void);

/* At each turn of the loop.  True once: the successor has confirmed all WAL, or streams no more. */
extern bool pgr_shutdown_has_news(bool *confirmed);

/* In the node worker, at each turn once Postgres has told it to leave.  When it does, this returns in the last voter.
 */
extern void pgr_shutdown_worker_is_told(void);
extern bool pgr_is_last_voter;

/* In the last voter: whether its loop goes on, and its end. */
extern bool pgr_shutdown_goes_on(void);
extern void pgr_shutdown_end_last_voter(void) pg_attribute_noreturn();

#endif /* PGR_SHUTDOWN_H */
