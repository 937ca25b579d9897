/*
 * receiver/first_segment.h
 *		A standby makes the first segment of a new timeline from its own WAL.
 */
#ifndef PGR_FIRST_SEGMENT_H
#define PGR_FIRST_SEGMENT_H

#include "access/xlogdefs.h"

/* In the WAL receiver, before it asks for this timeline from this position on.  Returns the position to ask for. */
extern XLogRecPtr pgr_first_segment_make(TimeLineID timeline, XLogRecPtr asked);

#endif /* PGR_FIRST_SEGMENT_H */
