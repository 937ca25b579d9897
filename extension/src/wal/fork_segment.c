/*
 * wal/fork_segment.c
 *		The WAL segments in which a timeline left another one.
 *
 * Such a segment begins with a copy of what was written before the fork.  A
 * standby has that part on the former timeline, and yet receives or copies it
 * again, from the first byte.  Recovery reads the file of the newest timeline
 * that is there; where that is cut short, Postgres neither starts ("according
 * to history file, WAL location ...") nor ends recovery, and the standby would
 * be lost although it holds every byte.  So the part is copied from the older
 * file, as the primary did when it was promoted.
 *
 * Nothing is made durable: the next start looks again.
 */
#include "postgres.h"

#include <fcntl.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "utils/memutils.h"

#include "base/files.h"
#include "wal/fork_segment.h"
#include "wal/timeline_history.h"
#include "wal/wal_position.h"

/* It is written in its order, and flushed before anything newer is received. */
static bool
reaches(int file, XLogRecPtr end)
{
	XLogRecPtr page = (end - 1) - (end - 1) % XLOG_BLCKSZ;
	XLogPageHeaderData header;

	return pread(file, &header, sizeof(header), XLogSegmentOffset(page, wal_segment_size)) == sizeof(header) &&
		   header.xlp_magic == XLOG_PAGE_MAGIC && header.xlp_pageaddr == page;
}

/* Makes the first bytes of one file those of another.  False: that has failed. */
static bool
copy_start(int whole, int part, size_t length, bool *differed)
{
	static char expected[16 * XLOG_BLCKSZ], found[sizeof(expected)];

	for (size_t at = 0; at < length; at += sizeof(expected))
	{
		size_t size = Min(sizeof(expected), length - at);

		if (pread(whole, expected, size, at) != (ssize_t) size)
			return false;
		if (pread(part, found, size, at) == (ssize_t) size && memcmp(expected, found, size) == 0)
			continue;
		if (pwrite(part, expected, size, at) != (ssize_t) size)
			return false;
		*differed = true;
	}
	return true;
}

bool
pgr_segment_complete(TimeLineID timeline, int flags)
{
	TimeLineID writer, older;
	XLogRecPtr fork, older_fork;
	int whole, part;
	size_t length;
	bool differed = false, copied;

	if (pgr_history_read(timeline, &writer, &fork) != PGR_HISTORY_REAL)
		return false;
	length = XLogSegmentOffset(fork, wal_segment_size);
	part = length > 0 ? pgr_wal_open(timeline, fork, flags) : -1;
	if (part < 0)
		return false;
	/* A timeline that was left where it began has written nothing. */
	while (pgr_history_read(writer, &older, &older_fork) == PGR_HISTORY_REAL && older_fork == fork)
		writer = older;
	whole = pgr_wal_open(writer, fork, O_RDONLY);
	copied = whole >= 0 && reaches(whole, fork) && copy_start(whole, part, length, &differed);
	if (whole >= 0)
		close(whole);
	close(part);
	return copied && differed;
}

int
pgr_segments_complete(void)
{
	const TimeLineID *timeline;
	int n = pgr_histories(&timeline);
	TimeLineID oldest = PG_UINT32_MAX; /* that has a segment here; histories stay for ever */
	int completed = 0;

	pgr_file_foreach (entry, XLOGDIR, NULL)
		if (IsXLogFileName(entry.name))
		{
			TimeLineID its_timeline;
			XLogSegNo segment;

			XLogFromFileName(entry.name, &its_timeline, &segment, wal_segment_size);
			oldest = Min(oldest, its_timeline);
		}
	/* Ancestors come first: the older file may itself be one that was cut short. */
	for (int i = 0; i < n; i++)
		completed += timeline[i] >= oldest && pgr_segment_complete(timeline[i], O_RDWR);
	return completed;
}

/* Reads the lines of this timeline's history from the last one, because a clone lacks the files of its ancestors. */
XLogRecPtr
pgr_segments_missing_fork(TimeLineID timeline)
{
	char path[MAXPGPATH];
	char *text;
	XLogRecPtr missing = InvalidXLogRecPtr;

	TLHistoryFilePath(path, timeline);
	text = pgr_file_read(path, MaxAllocSize / 2, NULL);
	while (text != NULL && text[0] != '\0' && XLogRecPtrIsInvalid(missing))
	{
		char *line = strrchr(text, '\n');
		TimeLineID parent;
		XLogRecPtr fork;

		if (pgr_history_line(line != NULL ? line + 1 : text, &parent, &fork))
		{
			int file PGR_CLOSES = pgr_wal_open(timeline, fork, O_RDONLY);

			if (file < 0 && errno == ENOENT)
				missing = fork;
			timeline = parent;
		}
		*(line != NULL ? line : text) = '\0';
	}
	free(text);
	return missing;
}
