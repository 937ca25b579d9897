/*
 * receiver/stuck_replay.h
 *		Remembers the error that ends the startup process, so that it does not end the server again and
 *		again.
 */
#ifndef PGR_STUCK_REPLAY_H
#define PGR_STUCK_REPLAY_H

/* In _PG_init. */
extern void pgr_stuck_replay_init(void);

#endif /* PGR_STUCK_REPLAY_H */
