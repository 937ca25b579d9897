/*
 * fence/drain.h
 *		Before a planned handover, open transactions end while new ones wait.
 */
#ifndef PGR_DRAIN_H
#define PGR_DRAIN_H

/* In _PG_init, when max_connections is final. */
extern void pgr_drain_init(void);

/* Before a write: pgr_fence_require(), but during a drain a new transaction waits for the outcome first. */
extern void pgr_drain_require(void);

/* The same before an answer, when the fence is closed. */
extern void pgr_drain_require_answer(void);

/* Two-phase commit: after PREPARE TRANSACTION, and before COMMIT PREPARED or ROLLBACK PREPARED. */
extern void pgr_drain_prepared(void);
extern void pgr_drain_require_second_phase(void);

/* This session has sent ReadyForQuery; "idle": outside of a transaction block. */
extern void pgr_drain_answered(bool idle);

/* For the node worker: a drain begins, and nobody waits for longer than this; 0: it is over. */
extern void pgr_drain_set(int64 until_ms);
extern bool pgr_drain_is_set(void);

/* For the node worker, again and again: holds new transactions back.  True, once, when the open ones have ended. */
extern bool pgr_drain_advance(void);

/* A session that has waited has not told its client the outcome yet. */
extern bool pgr_drain_owes_answer(void);

#endif /* PGR_DRAIN_H */
