/*
 * rejoin/unarchived_wal.c
 *		Before a rewind: WAL that this node's archiver had not come to while it
 *		was the primary is copied to the state directory, from where the
 *		assistant hands it in (assistant/archive_backlog.c).
 */
#include "postgres.h"
#include "base/compat.h"

#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"

#include "assistant/archive_backlog.h"
#include "assistant/wal_room.h"
#include "base/control_file.h"
#include "base/files.h"
#include "base/text.h"
#include "rejoin/abandoned_wal.h"
#include "wal/archive_status.h"

#define KEPT_BYTES (UINT64CONST(1024) * 1024 * 1024)

/* The copy gets its name when it is whole, so that no half of a segment is archived. */
static bool
copy_whole(const char *wal, const char *name, const char *to)
{
	char *half = pgr_sprintf("%s.half", to);

	if (pgr_file_copy(pgr_sprintf("%s/%s", wal, name), half) && rename(half, to) == 0)
		return true;
	(void) unlink(half);
	return false;
}

void
pgr_unarchived_wal_keep(const char *wal, XLogRecPtr fork, int segment_size)
{
	uint64 before, bytes, room; /* the copies of earlier rewinds count, too (P10) */
	int left_out = 0;
	char *directory = PGR_BACKLOG_DIRECTORY;

	if (XLogArchiveMode == ARCHIVE_MODE_OFF)
		return;
	(void) mkdir(directory, S_IRWXU);
	bytes = before = pgr_file_tree_size(directory);
	room = Min(KEPT_BYTES, before + pgr_file_space_to_spare(directory));
	pgr_file_foreach (entry, pgr_sprintf("%s/archive_status", wal), NULL)
	{
		char name[MAXFNAMELEN], to[MAXPGPATH];
		TimeLineID timeline;
		XLogSegNo segment;

		if (!pgr_archive_backlog_file(entry.name, name, sizeof(name)) || !IsXLogFileName(name))
			continue;
		XLogFromFileName(name, &timeline, &segment, segment_size);
		snprintf(to, sizeof(to), "%s/%s", directory, name);
		/* The new primary archives the segment of the fork.  An earlier attempt may have made the copy. */
		if (segment >= fork / segment_size || pgr_file_exists(to))
			continue;
		if (bytes + segment_size <= room && copy_whole(wal, name, to))
			bytes += segment_size;
		else
			left_out++;
	}
	(void) pgr_file_fsync(directory);
	if (bytes > before || left_out > 0)
		ereport(LOG, (errmsg("pg_replica kept %llu bytes of WAL in \"%s\", which this node had not archived",
							 (unsigned long long) (bytes - before), directory),
					  left_out == 0 ? 0
									: errdetail("%d segments more could not be copied, or are more than %llu bytes. "
												"They are missing in the archive.",
												left_out, (unsigned long long) room)));
}

void
pgr_old_wal_make_room(XLogRecPtr fork)
{
	ControlFileData control;
	XLogRecPtr first;
	int files;

	if (!pgr_wal_room_is_short(0) || !pgr_control_read(XLOG_CONTROL_FILE, &control))
		return;
	first = XLogRecPtrIsInvalid(fork) ? control.checkPointCopy.redo : Min(fork, control.checkPointCopy.redo);
	pgr_unarchived_wal_keep(XLOGDIR, first, control.xlog_seg_size);
	files = pgr_archive_status_remove_archived(first, PGR_BACKLOG_DIRECTORY);
	if (files > 0)
		ereport(LOG, (errmsg("pg_replica removed %d files of old WAL to have room for a clone", files)));
}
