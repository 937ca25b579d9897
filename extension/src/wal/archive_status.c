/*
 * wal/archive_status.c
 *		Marks WAL that another server archives, so that this node's archiver leaves it alone.
 *
 * Most archive commands refuse a file that is there, and an archiver that is
 * refused comes to nothing else: pg_wal grows until the disk is full.
 */
#include "postgres.h"
#include "base/compat.h"

#include <fcntl.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogarchive.h"
#include "catalog/pg_control.h"
#include "common/file_perm.h"

#include "base/control_file.h"
#include "base/files.h"
#include "base/text.h"
#include "wal/archive_status.h"
#include "wal/timeline_history.h"

#define MOST_NUMBERS 100 /* at one go */

static void
mark_archived(const char *status, const char *name)
{
	char *done = pgr_sprintf("%s/%s.done", status, name);
	int fd;

	fd = open(done, O_WRONLY | O_CREAT | O_CLOEXEC, pg_file_create_mode);
	if (fd < 0)
		ereport(LOG, (errcode_for_file_access(), errmsg("pg_replica could not make \"%s\": %m", done)));
	else
		close(fd);
}

/*
 * A WAL receiver marks its segments as archived.  pg_basebackup does not mark the
 * last one that it copies, and the source does not mark one that became full while
 * pg_rewind copied it.  As a primary this node would archive them a second time.
 */
void
pgr_archive_status_from_source(const char *data_directory, bool is_base_backup)
{
	ControlFileData control;
	char path[MAXPGPATH], wal[MAXPGPATH], status[MAXPGPATH];
	XLogSegNo end = PG_UINT64_MAX; /* this segment and later ones are received anew, or not written yet */
	XLogSegNo segment;
	TimeLineID timeline;

	snprintf(path, sizeof(path), "%s/%s", data_directory, XLOG_CONTROL_FILE);
	if (XLogArchiveMode != ARCHIVE_MODE_ON || !pgr_control_read(path, &control))
		return;
	/* Up to where a rewind read the source. */
	if (!is_base_backup && control.minRecoveryPoint != InvalidXLogRecPtr)
		XLByteToSeg(control.minRecoveryPoint, end, control.xlog_seg_size);
	snprintf(wal, sizeof(wal), "%s/" XLOGDIR, data_directory);
	snprintf(status, sizeof(status), "%s/archive_status", wal);
	pgr_file_foreach (entry, status, NULL)
	{
		const char *ending = strstr(entry.name, ".ready");

		if (ending == NULL)
			continue;
		snprintf(path, sizeof(path), "%s/%.*s.done", status, (int) (ending - entry.name), entry.name);
		if (rename(entry.path, path) != 0)
			ereport(LOG, (errcode_for_file_access(), errmsg("pg_replica could not rename \"%s\": %m", entry.path)));
	}
	pgr_file_foreach (entry, wal, NULL)
	{
		if (!IsXLogFileName(entry.name))
			continue;
		XLogFromFileName(entry.name, &timeline, &segment, control.xlog_seg_size);
		if (segment < end)
			mark_archived(status, entry.name);
	}
	(void) pgr_file_fsync(status);
}

static bool
has_status(const char *name, const char *ending)
{
	char path[MAXPGPATH];

	StatusFilePath(path, name, ending);
	return pgr_file_exists(path);
}

bool
pgr_archive_status_lacks_number(bool tried, char *name)
{
	const TimeLineID *number;
	int n = pgr_histories(&number);

	for (int i = 0; i < n; i++)
	{
		TimeLineID parent;
		XLogRecPtr fork;

		TLHistoryFileName(name, number[i]);
		if (has_status(name, ".ready") == tried && !has_status(name, ".done") &&
			pgr_history_read(number[i], &parent, &fork) == PGR_HISTORY_PLACEHOLDER)
			return true;
	}
	return false;
}

/* The archive may have a real history by such a number; the primary knows when to give up. */
void
pgr_archive_status_numbers_are_others(void)
{
	char name[MAXFNAMELEN];

	for (int i = 0; i < MOST_NUMBERS && pgr_archive_status_lacks_number(true, name); i++)
		XLogArchiveForceDone(name);
}

/* Like PostgreSQL this ignores the timeline.  Unlike PostgreSQL it recycles no file, since somebody may read it. */
int
pgr_archive_status_remove_archived(XLogRecPtr first, const char *copies)
{
	char first_kept[MAXFNAMELEN];
	int files = 0;

	XLogFileName(first_kept, 1, first / wal_segment_size, wal_segment_size);
	pgr_file_foreach (entry, XLOGDIR, NULL)
	{
		const char *name = entry.name;
		bool archived;

		if (!IsXLogFileName(name) || strcmp(name + 8, first_kept + 8) >= 0)
			continue;
		archived = XLogArchiveMode == ARCHIVE_MODE_ALWAYS ? has_status(name, ".done") : !has_status(name, ".ready");
		if (!archived && copies != NULL)
			archived = pgr_file_exists(pgr_sprintf("%s/%s", copies, name));
		if (archived && unlink(entry.path) == 0)
		{
			XLogArchiveCleanup(name);
			files++;
		}
	}
	return files;
}
