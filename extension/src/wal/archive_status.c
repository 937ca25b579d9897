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

#include "base/files.h"
#include "base/text.h"
#include "wal/archive_status.h"
#include "wal/timeline_history.h"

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
pgr_archive_status_first(const char *ending)
{
	XLogSegNo first = 0;
	char name[MAXFNAMELEN];

	pgr_file_foreach (entry, PGR_STATUS_DIRECTORY, NULL)
		if (pgr_archive_status_is(entry.name, ending, name))
			first = pgr_archive_earlier(first, pgr_archive_status_segment(name, NULL));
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

XLogSegNo
pgr_archive_earlier(XLogSegNo one, XLogSegNo other)
{
	return one == 0 || (other != 0 && other < one) ? other : one;
}

bool
pgr_archive_status_set(const char *name, const char *ending)
{
	static const char *const endings[] = {PGR_DONE, PGR_INHERITED, PGR_READY};
	char *path = pgr_archive_status_path(name, ending);
	int fd PGR_CLOSES = -1;

	for (size_t i = 0; i < lengthof(endings); i++)
		(void) rename(pgr_archive_status_path(name, endings[i]), path);
	fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR | S_IRGRP);
	return fd >= 0;
}

bool
pgr_archive_copy(const char *from, const char *to, const char *half)
{
	bool good;

	(void) unlink(half);
	good = pgr_file_copy(from, half) && rename(half, to) == 0 && pgr_file_fsync_parent(to);
	(void) unlink(half);
	return good;
}

/* The archive may have a real history by such a number; the primary knows when to give up. */
void
pgr_archive_status_numbers_are_others(void)
{
	const TimeLineID *number;
	int n = pgr_histories(&number);
	char name[MAXFNAMELEN];

	for (int i = 0; i < n; i++)
	{
		TimeLineID parent;
		XLogRecPtr fork;

		TLHistoryFileName(name, number[i]);
		if (has_status(name, PGR_READY) && pgr_history_read(number[i], &parent, &fork) == PGR_HISTORY_PLACEHOLDER)
			XLogArchiveForceDone(name);
	}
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
		archived = archived && !has_status(name, PGR_INHERITED);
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
