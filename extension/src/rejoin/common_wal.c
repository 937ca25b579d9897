/*
 * rejoin/common_wal.c
 *		WAL from before the fork is the same here and at the source, and is not
 *		fetched again by a rewind.
 *
 * pg_rewind removes what its source does not list (fence/listed_files.c).  So
 * each of these segments has a second name meanwhile, outside of the directory
 * that pg_rewind sees.  If the work goes no further, it is removed there with all
 * other old WAL.
 */
#include "postgres.h"

#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog_internal.h"

#include "rejoin/work.h"

#define STAGED_WAL PGR_REWIND_DIRECTORY "/" XLOGDIR

static void
name_segment(char *name, char *staged, char *aside, const PgrCommonWal *common, XLogSegNo segment)
{
	XLogFileName(name, common->timeline, segment, common->segment_size);
	snprintf(staged, MAXPGPATH, STAGED_WAL "/%s", name);
	snprintf(aside, MAXPGPATH, XLOGDIR "/%s", name);
}

/* Keeps the unbroken run of segments before the fork. Recovery needs the last of them, a slot perhaps more. */
void
pgr_common_wal_keep(PgrCommonWal *common, XLogRecPtr fork, char *told, size_t size)
{
	char name[MAXFNAMELEN];
	char staged[MAXPGPATH];
	char aside[MAXPGPATH];
	struct stat status;

	XLByteToSeg(fork, common->end, common->segment_size);
	for (common->first = common->end; common->first > 0; common->first--)
	{
		name_segment(name, staged, aside, common, common->first - 1);
		if (stat(staged, &status) != 0 || status.st_size != common->segment_size ||
			(link(staged, aside) != 0 && errno != EEXIST))
			break;
	}
	XLogFileName(name, common->timeline, common->first, common->segment_size);
	snprintf(told, size, "%s/%u", name, (unsigned int) (common->end - common->first));
}

bool
pgr_common_wal_return(const PgrCommonWal *common)
{
	char name[MAXFNAMELEN];
	char staged[MAXPGPATH];
	char aside[MAXPGPATH];

	for (XLogSegNo segment = common->first; segment < common->end; segment++)
	{
		name_segment(name, staged, aside, common, segment);
		/* rename() leaves both names if they are links to the same file. */
		if (rename(aside, staged) != 0 || (unlink(aside) != 0 && errno != ENOENT))
			return pgr_progress_failed_to("move", aside);
	}
	return true;
}
