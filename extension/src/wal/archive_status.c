/*
 * wal/archive_status.c
 *		What others archive, and this node's archiver must leave alone.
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
#include "wal/archive_status.h"
#include "wal/timeline_history.h"

#define MOST_NUMBERS 100 /* at one go */

typedef struct Received
{
	const char *status; /* directory */
	XLogSegNo end;		/* what begins here is received anew, or not written yet */
	int segment_size;
} Received;

static bool
call_tried_archived(const char *directory, const char *entry, void *argument)
{
	const char *ending = strstr(entry, ".ready");
	char from[MAXPGPATH], to[MAXPGPATH];

	if (ending == NULL)
		return true;
	snprintf(from, sizeof(from), "%s/%s", directory, entry);
	snprintf(to, sizeof(to), "%s/%.*s.done", directory, (int) (ending - entry), entry);
	if (rename(from, to) != 0)
		ereport(LOG, (errcode_for_file_access(), errmsg("pg_replica could not rename \"%s\": %m", from)));
	return true;
}

static bool
call_segment_archived(const char *directory, const char *name, void *argument)
{
	Received *received = argument;
	char done[MAXPGPATH];
	TimeLineID timeline;
	XLogSegNo segment;
	int fd;

	if (!IsXLogFileName(name))
		return true;
	XLogFromFileName(name, &timeline, &segment, received->segment_size);
	if (segment >= received->end)
		return true;
	snprintf(done, sizeof(done), "%s/%s.done", received->status, name);
	fd = open(done, O_WRONLY | O_CREAT | O_CLOEXEC, pg_file_create_mode);
	if (fd < 0)
		ereport(LOG, (errcode_for_file_access(), errmsg("pg_replica could not make \"%s\": %m", done)));
	else
		close(fd);
	return true;
}

/*
 * A WAL receiver calls done what it receives.  But neither does pg_basebackup
 * say so of the last segment that it copies, nor the source of one that became
 * full while pg_rewind copied it.  As a primary this node would have them
 * archived before it removes them.
 */
void
pgr_archive_status_from_source(const char *data_directory, bool is_base_backup)
{
	ControlFileData control;
	char path[MAXPGPATH], wal[MAXPGPATH], status[MAXPGPATH];
	Received received = {.status = status, .end = PG_UINT64_MAX};

	snprintf(path, sizeof(path), "%s/%s", data_directory, XLOG_CONTROL_FILE);
	if (XLogArchiveMode != ARCHIVE_MODE_ON || !pgr_control_read(path, &control))
		return;
	received.segment_size = control.xlog_seg_size;
	/* Up to where a rewind read the source. */
	if (!is_base_backup && control.minRecoveryPoint != InvalidXLogRecPtr)
		XLByteToSeg(control.minRecoveryPoint, received.end, received.segment_size);
	snprintf(wal, sizeof(wal), "%s/" XLOGDIR, data_directory);
	snprintf(status, sizeof(status), "%s/archive_status", wal);
	(void) pgr_file_each_in(status, call_tried_archived, NULL);
	(void) pgr_file_each_in(wal, call_segment_archived, &received);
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

typedef struct Removal
{
	char first_kept[MAXFNAMELEN];
	const char *copies;
	int files;
} Removal;

/* As Postgres does, whatever timeline it is of; but no file is used again, since somebody may read it. */
static bool
remove_if_older(const char *directory, const char *name, void *argument)
{
	Removal *removal = argument;
	char path[MAXPGPATH];
	bool archived;

	if (!IsXLogFileName(name) || strcmp(name + 8, removal->first_kept + 8) >= 0)
		return true;
	archived = XLogArchiveMode == ARCHIVE_MODE_ALWAYS ? has_status(name, ".done") : !has_status(name, ".ready");
	if (!archived && removal->copies != NULL)
	{
		snprintf(path, sizeof(path), "%s/%s", removal->copies, name);
		archived = pgr_file_exists(path);
	}
	snprintf(path, sizeof(path), "%s/%s", directory, name);
	if (archived && unlink(path) == 0)
	{
		XLogArchiveCleanup(name);
		removal->files++;
	}
	return true;
}

int
pgr_archive_status_remove_archived(XLogRecPtr first, const char *copies)
{
	Removal removal = {.copies = copies};

	XLogFileName(removal.first_kept, 1, first / wal_segment_size, wal_segment_size);
	(void) pgr_file_each_in(XLOGDIR, remove_if_older, &removal);
	return removal.files;
}
