/*
 * rejoin/retract_cut.c
 *		The WAL of a former primary ends at the fork.
 *
 * The first eight bytes decide it, for they are written at once or not at all: with
 * them gone no reader finds a record there.  Where the fork begins a segment, the
 * removal of that file decides it.  The rest of the WAL is cleared afterwards.
 */
#include "postgres.h"

#include <fcntl.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"

#include "base/files.h"
#include "base/text.h"
#include "rejoin/retract_steps.h"
#include "wal/archive_status.h"
#include "wal/wal_position.h"

#define FIRST_BYTES 8

typedef struct Fork
{
	TimeLineID timeline;
	XLogRecPtr at;
} Fork;

static bool
clear(int file, off_t from, off_t to)
{
	static const char zeros[XLOG_BLCKSZ];
	char there[XLOG_BLCKSZ];
	bool differs = false;

	for (off_t at = from; at < to; at += XLOG_BLCKSZ - at % XLOG_BLCKSZ)
	{
		ssize_t length = Min(to - at, XLOG_BLCKSZ - at % XLOG_BLCKSZ);

		if (pread(file, there, length, at) != length)
			return false;
		if (memcmp(there, zeros, length) == 0)
			continue;
		differs = true;
		if (pwrite(file, zeros, length, at) != length)
			return false;
	}
	return !differs || fsync(file) == 0;
}

/* The segment in which the fork is, or -1 with ENOENT, also if it begins with the fork. */
static int
open_forked(const Fork *fork)
{
	errno = ENOENT;
	return XLogSegmentOffset(fork->at, wal_segment_size) == 0 ? -1 : pgr_wal_open(fork->timeline, fork->at, O_RDWR);
}

/* False for a file that is only prepared for future WAL: it has the content of an earlier segment, or none. */
static bool
holds_what_it_says(const char *path, XLogRecPtr start)
{
	XLogPageHeaderData header;
	int file PGR_CLOSES = open(path, O_RDONLY | O_CLOEXEC);
	bool read_whole = file >= 0 && pread(file, &header, sizeof(header), 0) == (ssize_t) sizeof(header);

	/* cppcheck-suppress resourceLeak ; PGR_CLOSES */
	return read_whole && header.xlp_magic == XLOG_PAGE_MAGIC && header.xlp_pageaddr == start;
}

static bool
remove_status(const char *name, const char *kind)
{
	char path[MAXPGPATH];

	StatusFilePath(path, name, kind);
	return unlink(path) == 0 || errno == ENOENT;
}

/* Nobody archives what is lost, nor a part of a segment. */
static bool
remove_segment(const char *name, const Fork *fork)
{
	char *path = pgr_sprintf(XLOGDIR "/%s", name);
	TimeLineID timeline;
	XLogSegNo segment;
	XLogRecPtr start;

	if (!IsXLogFileName(name))
		return true;
	XLogFromFileName(name, &timeline, &segment, wal_segment_size);
	XLogSegNoOffsetToRecPtr(segment, 0, wal_segment_size, start);
	if (timeline != fork->timeline || start + wal_segment_size <= fork->at || !holds_what_it_says(path, start))
		return true;
	return remove_status(name, PGR_READY) && remove_status(name, PGR_INHERITED) && remove_status(name, PGR_DONE) &&
		   (start < fork->at || unlink(path) == 0);
}

static bool
clear_behind(const Fork *fork)
{
	off_t at = XLogSegmentOffset(fork->at, wal_segment_size);
	char name[MAXFNAMELEN];
	int file PGR_CLOSES = -1;

	if (at == 0)
	{
		XLogFileName(name, fork->timeline, fork->at / wal_segment_size, wal_segment_size);
		return remove_segment(name, fork) && pgr_file_fsync(XLOGDIR);
	}
	file = open_forked(fork);
	if (file < 0)
		return errno == ENOENT;
	return clear(file, at, at + FIRST_BYTES) && clear(file, at, wal_segment_size);
}

bool
pgr_retract_cut(TimeLineID timeline, XLogRecPtr fork_at)
{
	Fork fork = {timeline, fork_at};
	bool good = clear_behind(&fork);

	pgr_file_foreach (entry, XLOGDIR, &good)
		good = remove_segment(entry.name, &fork);
	return good && pgr_file_fsync(XLOGDIR "/archive_status") && pgr_file_fsync(XLOGDIR);
}

bool
pgr_retract_was_begun(TimeLineID timeline, XLogRecPtr fork_at)
{
	Fork fork = {timeline, fork_at};
	char zeros[FIRST_BYTES] = {0}, there[FIRST_BYTES];
	int file PGR_CLOSES = open_forked(&fork);

	if (file < 0)
		return errno == ENOENT;
	return pread(file, there, FIRST_BYTES, XLogSegmentOffset(fork_at, wal_segment_size)) == FIRST_BYTES &&
		   memcmp(there, zeros, FIRST_BYTES) == 0;
}
