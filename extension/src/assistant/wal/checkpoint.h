/*
 * assistant/wal/checkpoint.h
 *		The checkpoints after a promotion and before a switchover.
 */
#ifndef PGR_CHECKPOINT_H
#define PGR_CHECKPOINT_H

extern void pgr_checkpoint_tend(void);

#endif /* PGR_CHECKPOINT_H */
