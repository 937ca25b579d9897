/*
 * rejoin/retract_steps.h
 *		The steps with which rejoin/retract.c and rejoin/late_checkpoint.c take WAL back.
 *
 * Each step can be repeated, and none harms a server that starts before the next
 * one: until the WAL is cut, its replay does again what the repairs undo.
 */
#ifndef PGR_RETRACT_STEPS_H
#define PGR_RETRACT_STEPS_H

#include "rejoin/lost_wal.h"

/* rejoin/retract_repair.c: takes back what the lost WAL did outside of pages.  False with errno set. */
extern bool pgr_retract_repair(const ControlFileData *control, const PgrLostWal *lost, TimeLineID timeline,
							   XLogRecPtr fork);

/* The part of that which removes summaries of WAL from behind the fork. */
extern bool pgr_retract_summaries(TimeLineID timeline, XLogRecPtr fork);

/* rejoin/retract_cut.c: the WAL of this timeline ends at the fork.  False with errno set. */
extern bool pgr_retract_cut(TimeLineID timeline, XLogRecPtr fork);

/* Nothing is at the fork: it was cut, perhaps not to the end, or nothing was ever written there. */
extern bool pgr_retract_was_begun(TimeLineID timeline, XLogRecPtr fork);

#endif /* PGR_RETRACT_STEPS_H */
