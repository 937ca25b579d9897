/*
 * node/shutdown.h
 *		A primary shuts down before its successor is promoted.
 */
#ifndef PGR_SHUTDOWN_H
#define PGR_SHUTDOWN_H

#include "access/xlogdefs.h"

/* The action ShutDown: the successor streams under this name.  The caller asks for the fast shutdown. */
extern void pgr_shutdown_begin(const char *receiver);
extern bool pgr_shutdown_has_begun(void);

/* The shutdown has begun, and the core has not finished the handover.  The server counts as a primary until then. */
extern bool pgr_shutdown_hands_over(void);

/* Writes pause until the successor has the shutdown checkpoint, and nothing wakes the loop when it has. */
extern bool pgr_shutdown_is_awaited(void);

/* The core has finished the handover, or given it up. */
extern void pgr_shutdown_handed_over(void);

/* The WAL that the successor has flushed, while the shutdown is awaited; otherwise 0. */
extern XLogRecPtr pgr_shutdown_received(void);

/* An election has begun: no node receives WAL from here any more. */
extern void pgr_shutdown_sealed(void);

/* At each turn of the loop.  True once: the successor has confirmed the shutdown checkpoint, or streams no more. */
extern bool pgr_shutdown_has_news(bool *confirmed);

/* In the node worker, when Postgres tells it to leave: the worker ends, and the function returns in the last voter. */
extern void pgr_shutdown_fork_last_voter(void);
extern bool pgr_is_last_voter;

/* In the last voter: whether its loop goes on, and its end. */
extern bool pgr_shutdown_goes_on(void);
extern void pgr_shutdown_end_last_voter(void) pg_attribute_noreturn();

#endif /* PGR_SHUTDOWN_H */
