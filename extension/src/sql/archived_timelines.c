/*
 * sql/archived_timelines.c
 *		The timelines that the WAL archive knows.
 *
 * adopt() must not use one of their numbers.  And a promotion makes a placeholder for each lower number that has no
 * history file in pg_wal, which must not take the place of the real one in the archive.
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogarchive.h"
#include "access/xlogrecovery.h"
#include "miscadmin.h"

#include "base/files.h"
#include "settings/settings.h"
#include "sql/archived_timelines.h"

/* PostgreSQL stops at the first missing file.  A new cluster leaves out some twelve numbers. */
#define LONGEST_GAP 16

TimeLineID
pgr_archived_timelines_fetch(void)
{
	TimeLineID highest = 0;

	if (!pgr_config.restored || !RecoveryInProgress())
		return 0;
	(void) GetXLogReplayRecPtr(&highest);
	/* Otherwise only the startup process would run restore_command. */
	ArchiveRecoveryRequested = true;
	for (TimeLineID timeline = highest + 1; timeline <= highest + LONGEST_GAP; timeline++)
	{
		char name[MAXFNAMELEN];
		char path[MAXPGPATH];

		CHECK_FOR_INTERRUPTS();
		TLHistoryFileName(name, timeline);
		TLHistoryFilePath(path, timeline);
		if (pgr_file_exists(path))
			highest = timeline;
		else if (RestoreArchivedFile(path, name, psprintf("RECOVERYHISTORY.%d", MyProcPid), 0, false))
		{
			KeepFileRestoredFromArchive(path, name);
			highest = timeline;
		}
	}
	ArchiveRecoveryRequested = false;
	return highest;
}
