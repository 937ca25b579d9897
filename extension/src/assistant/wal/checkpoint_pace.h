/*
 * assistant/wal/checkpoint_pace.h
 *		Makes a spread checkpoint as fast as the disk takes it, and no faster.
 */
#ifndef PGR_CHECKPOINT_PACE_H
#define PGR_CHECKPOINT_PACE_H

extern void pgr_pace_begin(void);
extern void pgr_pace_hurry(void);
extern bool pgr_pace_awaits_sync(void); /* so the child is needed */
extern void pgr_pace_sync_loop(void);

#endif /* PGR_CHECKPOINT_PACE_H */
