/*-------------------------------------------------------------------------
 *
 * receiver/replay.h
 *		Replay that waits for queries, while the cluster waits for replay.
 *
 *-------------------------------------------------------------------------
 */
#ifndef PGR_REPLAY_H
#define PGR_REPLAY_H

/* In _PG_init. */
extern void pgr_replay_init(void);

/* For the node worker, now and then, and when the gate was closed. */
extern void pgr_replay_tend(bool gate_open, bool streams);

#endif /* PGR_REPLAY_H */
