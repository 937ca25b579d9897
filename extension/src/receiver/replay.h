/*
 * receiver/replay.h
 *		Replay that waits for queries, while the cluster waits for replay.
 */
#ifndef PGR_REPLAY_H
#define PGR_REPLAY_H

/* In _PG_init. */
extern void pgr_replay_init(void);

/* For the node worker, now and then, and when the gate was closed. */
extern void pgr_replay_tend(bool gate_open, bool streams);

/* For the node worker: no query is waited for until then, and a pause that prevents a stream ends. */
extern void pgr_replay_hurry(int64 until_ms, bool streams);

/* In the startup process, after it has waited for the confirmation of a commit: queries get their whole delay again. */
extern void pgr_replay_has_caught_up(void);

/* Whether replay has used up the WAL that it has. */
extern bool pgr_replay_waits_for_wal(void);

#endif /* PGR_REPLAY_H */
