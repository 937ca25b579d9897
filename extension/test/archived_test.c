/*
 * archived_test.c
 *		Of the histories on a standby only those of numbers that were left out are called
 *		archived.  And no WAL is removed that is still to be archived.
 *
 * A plain program: it links wal/archive_status.c.  See run.sh beside it.
 */
#include "postgres.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"

#include "wal/archive_status.h"
#include "check.h"
#include "wal/timeline_history.h"

#define CHECK(condition) CHECK_OR_SAY(condition, "%s", "")

#define SEGMENT (1024 * 1024)
#define STATUS "copy/" XLOGDIR "/archive_status/"

int XLogArchiveMode = ARCHIVE_MODE_ON;
int wal_segment_size = SEGMENT;

/* The third timeline was left out, and so was the fourth. */
int
pgr_histories(const TimeLineID **number)
{
	static const TimeLineID all[] = {2, 3, 4};

	*number = all;
	return lengthof(all);
}

PgrHistory
pgr_history_read(TimeLineID timeline, TimeLineID *parent, XLogRecPtr *fork)
{
	return timeline > 2 ? PGR_HISTORY_PLACEHOLDER : PGR_HISTORY_REAL;
}

void
XLogArchiveForceDone(const char *name)
{
	char ready[MAXPGPATH], done[MAXPGPATH];

	StatusFilePath(ready, name, ".ready");
	StatusFilePath(done, name, ".done");
	CHECK(rename(ready, done) == 0);
}

void
XLogArchiveCleanup(const char *name)
{
}

static void
make(const char *format, int segment)
{
	char path[MAXPGPATH];

	/* cppcheck-suppress wrongPrintfScanfArgNum ; a name may be without a number */
	snprintf(path, sizeof(path), format, segment);
	CHECK(close(open(path, O_WRONLY | O_CREAT, 0600)) == 0);
}

static bool
is_there(const char *format, int segment)
{
	char path[MAXPGPATH];

	/* cppcheck-suppress wrongPrintfScanfArgNum ; a name may be without a number */
	snprintf(path, sizeof(path), format, segment);
	return access(path, F_OK) == 0;
}

int
main(int argc, char **argv)
{
	CHECK(argc == 2 && chdir(argv[1]) == 0 && mkdir("copy", 0700) == 0 && mkdir("copy/" XLOGDIR, 0700) == 0 &&
		  mkdir(STATUS, 0700) == 0);
	for (int segment = 3; segment <= 6; segment++)
		make("copy/" XLOGDIR "/0000000200000000%08X", segment);
	make(STATUS "0000000200000000%08X.ready", 4);

	/* A standby's archiver tries the real history, which is its work, and one placeholder. */
	CHECK(chdir("copy") == 0);
	make(XLOGDIR "/archive_status/%08X.history.ready", 2);
	make(XLOGDIR "/archive_status/%08X.history.ready", 3);
	pgr_archive_status_numbers_are_others();
	CHECK(is_there(XLOGDIR "/archive_status/%08X.history.ready", 2));
	CHECK(is_there(XLOGDIR "/archive_status/%08X.history.done", 3));
	CHECK(!is_there(XLOGDIR "/archive_status/%08X.history.done", 4));

	/* A segment that is still to be archived stays, unless there is a copy. */
	CHECK(mkdir("copies", 0700) == 0);
	CHECK(pgr_archive_status_remove_archived((XLogRecPtr) 5 * SEGMENT + 100, NULL) == 1);
	CHECK(!is_there(XLOGDIR "/0000000200000000%08X", 3) && is_there(XLOGDIR "/0000000200000000%08X", 4));
	make("copies/0000000200000000%08X", 4);
	CHECK(pgr_archive_status_remove_archived((XLogRecPtr) 5 * SEGMENT + 100, "copies") == 1);
	CHECK(!is_there(XLOGDIR "/0000000200000000%08X", 4) && is_there(XLOGDIR "/0000000200000000%08X", 5));

	return verdict("archived_test");
}
