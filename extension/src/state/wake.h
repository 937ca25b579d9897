/*
 * state/wake.h
 *		Wakes the loop of the node worker, from any process of this server.
 */
#ifndef PGR_WAKE_H
#define PGR_WAKE_H

/* The loop waits for it. */
extern int pgr_wake_fd;

/* In _PG_init. */
extern void pgr_wake_init(void);

/* The loop turns at once; async-signal-safe. */
extern void pgr_worker_wake(void);

#endif /* PGR_WAKE_H */
