/*
 * wal/archive_status.c
 *		Marks WAL that another server archives, so that this node's archiver leaves it alone.
 *
 * Most archive commands refuse a file that is there, and an archiver that is
 * refused comes to nothing else: pg_wal grows until the disk is full.
 */
#include "postgres.h"
#include "base/compat.h"

#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogarchive.h"

#include "base/files.h"
#include "base/text.h"
#include "wal/archive_status.h"
#include "wal/timeline_history.h"

#define MOST_NUMBERS 100 /* at one go */

bool
pgr_archive_status_is(const char *entry, const char *ending, char *name)
{
	const char *dot = strrchr(entry, '.');

	if (dot == NULL || strcmp(dot, ending) != 0 || dot - entry >= MAXFNAMELEN)
		return false;
	strlcpy(name, entry, dot - entry + 1);
	return true;
}

XLogSegNo
pgr_archive_status_segment(const char *name, TimeLineID *timeline)
{
	XLogSegNo segment = 0;
	TimeLineID unused;

	if (IsXLogFileName(name))
		XLogFromFileName(name, timeline != NULL ? timeline : &unused, &segment, wal_segment_size);
	return segment;
}

XLogSegNo
pgr_archive_status_first(const char *ending, Bitmapset **timelines)
{
	XLogSegNo first = 0, segment;
	char name[MAXFNAMELEN];
	TimeLineID timeline;

	pgr_file_foreach (entry, PGR_STATUS_DIRECTORY, NULL)
	{
		if (!pgr_archive_status_is(entry.name, ending, name) ||
			(segment = pgr_archive_status_segment(name, &timeline)) == 0)
			continue;
		first = first == 0 ? segment : Min(first, segment);
		if (timelines != NULL)
			*timelines = bms_add_member(*timelines, timeline);
	}
	return first;
}

static bool
has_status(const char *name, const char *ending)
{
	char path[MAXPGPATH];

	StatusFilePath(path, name, ending);
	/* In doubt the file is not archived yet. */
	return strcmp(ending, ".ready") == 0 ? pgr_file_may_exist(path) : pgr_file_exists(path);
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
