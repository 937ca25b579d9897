/*
 * segments_test.c
 *		What a WAL receiver left incomplete is completed up to the fork, and
 *		nothing that is there is lost to an older file that has less.
 *
 * A plain program: it links wal/fork_segment.c, and three timelines of which the
 * second wrote nothing are told here.  See run.sh beside it.
 */
#include "postgres.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"

#include "check.h"
#include "wal/timeline_history.h"
#include "wal/fork_segment.h"

#define CHECK(condition) CHECK_OR_SAY(condition, "%s", "")

#define SEGMENT (1024 * 1024)
#define START ((XLogRecPtr) 3 * SEGMENT)
#define FORK (START + 20 * XLOG_BLCKSZ + 100)

int wal_segment_size = SEGMENT;

int
pgr_histories(const TimeLineID **number)
{
	static const TimeLineID all[] = {2, 3};

	*number = all;
	return 2;
}

PgrHistory
pgr_history_read(TimeLineID timeline, TimeLineID *parent, XLogRecPtr *fork)
{
	*parent = timeline - 1;
	*fork = FORK;
	return timeline > 1 ? PGR_HISTORY_REAL : PGR_HISTORY_ABSENT;
}

/* So many pages that say where they belong, the rest zeros; the whole of it for comparison. */
static char *
write_segment(TimeLineID timeline, int pages, char filling)
{
	static char content[SEGMENT];
	char path[MAXPGPATH];
	int file;

	memset(content, 0, SEGMENT);
	for (int i = 0; i < pages; i++)
	{
		XLogPageHeader header = (XLogPageHeader) (content + i * XLOG_BLCKSZ);

		memset(header, filling, XLOG_BLCKSZ);
		header->xlp_magic = XLOG_PAGE_MAGIC;
		header->xlp_pageaddr = START + i * XLOG_BLCKSZ;
	}
	XLogFilePath(path, timeline, START / SEGMENT, SEGMENT);
	file = open(path, O_RDWR | O_CREAT | O_TRUNC, 0600);
	CHECK(write(file, content, SEGMENT) == SEGMENT);
	close(file);
	return content;
}

static char *
read_segment(TimeLineID timeline)
{
	static char content[SEGMENT];
	char path[MAXPGPATH];
	int file;

	XLogFilePath(path, timeline, START / SEGMENT, SEGMENT);
	file = open(path, O_RDONLY);
	CHECK(read(file, content, SEGMENT) == SEGMENT);
	close(file);
	return content;
}

int
main(int argc, char **argv)
{
	size_t length = FORK - START;
	char *expected;

	CHECK(argc == 2 && chdir(argv[1]) == 0 && mkdir(XLOGDIR, 0700) == 0);

	/* Half of it was received. */
	(void) write_segment(3, 10, 'a');
	expected = write_segment(1, 30, 'a');
	CHECK(pgr_segments_complete() == 1);
	CHECK(memcmp(read_segment(3), expected, length) == 0);
	CHECK(read_segment(3)[length] == 0);
	CHECK(pgr_segments_complete() == 0);

	/* The older file ends before the fork. */
	(void) write_segment(1, 20, 'b');
	expected = write_segment(3, 30, 'a');
	CHECK(pgr_segments_complete() == 0);
	CHECK(memcmp(read_segment(3), expected, SEGMENT) == 0);

	return verdict("segments_test");
}
