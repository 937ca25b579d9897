/*
 * wal/wal_position.h
 *		Where this node's WAL really ends.
 */
#ifndef PGR_WAL_POSITION_H
#define PGR_WAL_POSITION_H

#include <fcntl.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"

/* Opens the segment of this timeline that holds the position; -1 with errno set. */
static inline int
pgr_wal_open(TimeLineID timeline, XLogRecPtr at, int flags)
{
	char path[MAXPGPATH];

	XLogFilePath(path, timeline, at / wal_segment_size, wal_segment_size);
	return open(path, flags | O_CLOEXEC);
}

/* On a primary: the end of the last record, flushed or not. */
extern XLogRecPtr pgr_wal_written(void);

/* The end of the record before the one that will begin there. */
extern XLogRecPtr pgr_wal_end_before(XLogRecPtr next);

/* Where the record begins that follows one which ends there: behind a page's header. */
extern XLogRecPtr pgr_wal_record_after(XLogRecPtr at);

/* On a standby: whether a whole record after what was replayed is flushed. */
extern bool pgr_wal_record_follows(XLogRecPtr replayed, XLogRecPtr flushed, TimeLineID timeline);

#endif /* PGR_WAL_POSITION_H */
