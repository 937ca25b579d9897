/*
 * wal/fork_segment.h
 *		The WAL segments in which a timeline left another one.
 */
#ifndef PGR_SEGMENTS_H
#define PGR_SEGMENTS_H

#include "access/xlogdefs.h"

/*
 * Each of them holds all that was written before the fork, as on the primary.
 * The WAL receiver may go on writing meanwhile.  Needs no shared memory.
 * Returns how many were incomplete; what cannot be read stays as it is.
 */
extern int pgr_segments_complete(void);

/* The same for the first segment of this timeline, opened with these flags.  True: it was incomplete, and is whole. */
extern bool pgr_segment_complete(TimeLineID timeline, int flags);

/*
 * A standby that has yet to cross a fork asks for the younger timeline's file of that segment.  A clone lacks those
 * from before its backup, and with an archive a promotion renames one to .partial.  Returns the latest fork in the
 * history of this timeline whose file is missing, or 0.
 */
extern XLogRecPtr pgr_segments_missing_fork(TimeLineID timeline);

#endif /* PGR_SEGMENTS_H */
