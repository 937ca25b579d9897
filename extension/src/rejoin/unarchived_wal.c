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
#include "rejoin/abandoned_wal.h"
#include "wal/archive_status.h"

#define KEPT_BYTES (UINT64CONST(1024) * 1024 * 1024)

typedef struct Keeping
{
	const char *wal;
	const char *to;
	XLogSegNo fork; /* what holds it comes from the new primary */
	int segment_size;
	uint64 room;
	uint64 bytes; /* with those of rewinds before (P10) */
	int left_out;
} Keeping;

static bool
keep_file(const char *directory, const char *entry, void *argument)
{
	Keeping *keeping = argument;
	char name[MAXFNAMELEN];
	char from[MAXPGPATH], half[MAXPGPATH], to[MAXPGPATH];
	TimeLineID timeline;
	XLogSegNo segment;

	if (!pgr_archive_backlog_file(entry, name, sizeof(name)) || !IsXLogFileName(name))
		return true;
	XLogFromFileName(name, &timeline, &segment, keeping->segment_size);
	if (segment >= keeping->fork)
		return true;
	snprintf(from, sizeof(from), "%s/%s", keeping->wal, name);
	snprintf(half, sizeof(half), "%s/%s.half", keeping->to, name);
	snprintf(to, sizeof(to), "%s/%s", keeping->to, name);
	if (pgr_file_exists(to))
		return true; /* by an attempt before; what is before the fork does not change */
	if (keeping->bytes + keeping->segment_size <= keeping->room && pgr_file_copy(from, half) && rename(half, to) == 0)
		keeping->bytes += keeping->segment_size;
	else
	{
		/* No half of a segment is handed in. */
		(void) unlink(half);
		keeping->left_out++;
	}
	return true;
}

void
pgr_unarchived_wal_keep(const char *wal, XLogRecPtr fork, int segment_size)
{
	Keeping keeping = {.wal = wal, .segment_size = segment_size};
	uint64 before;
	char directory[MAXPGPATH];
	char status[MAXPGPATH];

	if (XLogArchiveMode == ARCHIVE_MODE_OFF)
		return;
	pgr_archive_backlog_directory(directory, sizeof(directory));
	keeping.to = directory;
	XLByteToSeg(fork, keeping.fork, segment_size);
	snprintf(status, sizeof(status), "%s/archive_status", wal);
	(void) mkdir(directory, S_IRWXU);
	keeping.bytes = before = pgr_file_tree_size(directory);
	keeping.room = Min(KEPT_BYTES, before + pgr_file_space_to_spare(directory));
	(void) pgr_file_each_in(status, keep_file, &keeping);
	(void) pgr_file_fsync(directory);
	if (keeping.bytes > before || keeping.left_out > 0)
		ereport(LOG,
				(errmsg("pg_replica kept %llu bytes of WAL in \"%s\", which this node had not archived",
						(unsigned long long) (keeping.bytes - before), directory),
				 keeping.left_out == 0 ? 0
									   : errdetail("%d segments more could not be copied, or are more than %llu bytes. "
												   "They are missing in the archive.",
												   keeping.left_out, (unsigned long long) keeping.room)));
}

void
pgr_old_wal_make_room(XLogRecPtr fork)
{
	char directory[MAXPGPATH];
	ControlFileData control;
	XLogRecPtr first;
	int files;

	if (!pgr_wal_room_is_short(0) || !pgr_control_read(XLOG_CONTROL_FILE, &control))
		return;
	first = XLogRecPtrIsInvalid(fork) ? control.checkPointCopy.redo : Min(fork, control.checkPointCopy.redo);
	pgr_unarchived_wal_keep(XLOGDIR, first, control.xlog_seg_size);
	pgr_archive_backlog_directory(directory, sizeof(directory));
	files = pgr_archive_status_remove_archived(first, directory);
	if (files > 0)
		ereport(LOG, (errmsg("pg_replica removed %d files of old WAL to have room for a clone", files)));
}
