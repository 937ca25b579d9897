/*
 * receiver/first_segment.c
 *		A standby makes the first segment of a new timeline from its own WAL.
 *
 * A new primary's commits wait until a standby has flushed that file.  Postgres would fill it with zeros, and then
 * receive it from its first byte, although all before the fork is here in the older timeline's file.  So the file gets
 * no zeros, that part is copied, and the stream begins at the page of the fork.  The copy is written with the WAL
 * receiver's flags, such as O_DSYNC, so it is on disk before anything in that file is confirmed.
 *
 * The file cannot be made earlier: replay would take it for WAL while it still lacks the end of the old timeline.
 */
#include "postgres.h"
#include "base/compat.h"

#include <fcntl.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogrecovery.h"

#include "assistant/slots/wal_room.h"
#include "base/files.h"
#include "receiver/first_segment.h"
#include "settings/settings.h"
#include "wal/fork_segment.h"
#include "wal/timeline_history.h"

XLogRecPtr
pgr_first_segment_make(TimeLineID timeline, XLogRecPtr asked)
{
	XLogSegNo segment = asked / wal_segment_size;
	bool zeros = wal_init_zero;
	TimeLineID parent;
	XLogRecPtr fork;
	char path[MAXPGPATH];
	int file PGR_CLOSES = -1;

	if (pgr_sync_mode == PGR_SYNC_OFF || pgr_history_read(timeline, &parent, &fork) != PGR_HISTORY_REAL ||
		fork / wal_segment_size != segment || GetXLogReplayRecPtr(NULL) != fork)
		return asked;
	XLogFilePath(path, timeline, segment, wal_segment_size);
	/* Without the zeros a full disk shows only at a write, where it is a PANIC. */
	if (pgr_file_may_exist(path) || pgr_wal_room_is_short(1))
		return asked;
	/* An error ends this process. */
	wal_init_zero = false;
	file = XLogFileInit(segment, timeline);
	wal_init_zero = zeros;
	return pgr_segment_complete(timeline, fcntl(file, F_GETFL)) ? (fork - 1) / XLOG_BLCKSZ * XLOG_BLCKSZ : asked;
}
