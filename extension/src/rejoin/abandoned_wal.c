/*
 * rejoin/abandoned_wal.c
 *		Keeps in the state directory the WAL that a rewind takes away, or the clone
 *		after a failed rewind.  It may hold commits that clients were told
 *		of (promise P4).
 */
#include "postgres.h"

#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog_internal.h"
#include "catalog/pg_control.h"

#include "base/control_file.h"
#include "base/files.h"
#include "base/text.h"
#include "rejoin/abandoned_wal.h"
#include "rejoin/lost_wal.h"
#include "settings/settings.h"

#define KEPT_SETS 3
#define KEPT_BYTES (UINT64CONST(1024) * 1024 * 1024)

int
pgr_abandoned_wal_count(uint64 *bytes)
{
	char *directory = PGR_ABANDONED_DIRECTORY;
	int sets = 0;

	pgr_file_foreach (set, directory, NULL)
		sets++;
	*bytes = sets > 0 ? pgr_file_tree_size(directory) : 0;
	return sets;
}

static bool
is_earlier(const struct timespec *one, const struct timespec *other)
{
	return one->tv_sec < other->tv_sec || (one->tv_sec == other->tv_sec && one->tv_nsec < other->tv_nsec);
}

/* Only the newest sets are kept (P10). */
static void
drop_old_sets(const char *directory)
{
	for (;;)
	{
		char oldest[MAXPGPATH] = "";
		struct timespec oldest_time = {0, 0};
		struct stat status;
		int n = 0;

		pgr_file_foreach (set, directory, NULL)
			if (set.name[0] != '.' && stat(set.path, &status) == 0 &&
				(n++ == 0 || is_earlier(&status.st_mtim, &oldest_time)))
			{
				strlcpy(oldest, set.path, sizeof(oldest));
				oldest_time = status.st_mtim;
			}
		if (n <= KEPT_SETS || !pgr_file_tree_remove(oldest))
			return;
	}
}

/*
 * A failure here does not stop the rejoin: the cluster has decided against this WAL.  The copies leave room for this
 * node's vote and for the job file.
 */
void
pgr_abandoned_wal_keep(const char *wal, TimeLineID timeline, XLogRecPtr fork, XLogRecPtr end, int segment_size)
{
	char *parent = PGR_ABANDONED_DIRECTORY;
	char *directory = pgr_sprintf("%s/%u-%X-%X", parent, timeline, LSN_FORMAT_ARGS(fork));
	char to[MAXPGPATH];
	uint64 room, bytes = 0;
	int left_out = 0;

	(void) mkdir(parent, S_IRWXU);
	if (mkdir(directory, S_IRWXU) != 0 && errno != EEXIST)
	{
		ereport(LOG, (errcode_for_file_access(),
					  errmsg("pg_replica could not make directory \"%s\" for the rewound WAL: %m", directory)));
		return;
	}
	room = Min(KEPT_BYTES, pgr_file_space_to_spare(directory));
	pgr_file_foreach (entry, wal, NULL)
	{
		TimeLineID its_timeline;
		XLogSegNo segment;

		if (IsXLogFileName(entry.name))
		{
			XLogFromFileName(entry.name, &its_timeline, &segment, segment_size);
			if (segment < fork / segment_size || segment > end / segment_size)
				continue;
			if (bytes + segment_size > room)
			{
				left_out++;
				continue;
			}
			bytes += segment_size;
		}
		else if (!IsTLHistoryFileName(entry.name))
			continue;
		snprintf(to, sizeof(to), "%s/%s", directory, entry.name);
		if (pgr_file_copy(entry.path, to))
			continue;
		ereport(LOG,
				(errcode_for_file_access(), errmsg("pg_replica could not keep \"%s\" as \"%s\": %m", entry.name, to)));
		(void) unlink(to);
		break;
	}
	(void) pgr_file_fsync(directory);
	drop_old_sets(parent);
	ereport(LOG,
			(errmsg("pg_replica kept the rewound WAL in \"%s\" (%llu bytes)", directory, (unsigned long long) bytes),
			 left_out == 0 ? 0
						   : errdetail("%d segments more were left out: there was room for %llu bytes.", left_out,
									   (unsigned long long) room)));
}

void
pgr_abandoned_wal_keep_rewound(const char *control_path, const char *wal, TimeLineID timeline, XLogRecPtr fork)
{
	ControlFileData control;
	XLogRecPtr end;

	if (!pgr_control_read(control_path, &control))
		return;
	/* The WAL goes on behind the last checkpoint if the server crashed, or was shut down during recovery. */
	end = Max(pgr_wal_end_behind(timeline, fork, &control), Max(control.checkPoint, control.minRecoveryPoint));
	ereport(LOG, (errmsg("pg_replica rewinds this node from %X/%X to %X/%X on timeline %u", LSN_FORMAT_ARGS(end),
						 LSN_FORMAT_ARGS(fork), timeline),
				  errdetail("%llu bytes of its WAL are not part of the cluster's history.",
							(unsigned long long) (end > fork ? end - fork : 0))));
	pgr_unarchived_wal_keep(wal, fork, control.xlog_seg_size);
	pgr_abandoned_wal_keep(wal, timeline, fork, end, control.xlog_seg_size);
}
