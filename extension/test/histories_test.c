/*
 * histories_test.c
 *		What is read of the history files does not grow with their number or length.
 *
 * A plain program: it links wal/timeline_history.c, and counts what that reads.  See run.sh beside it.
 */
#include "postgres.h"

#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog_internal.h"

#include "base/files.h"
#include "check.h"
#include "wal/timeline_history.h"

#define CHECK(condition) CHECK_OR_SAY(condition, " (%zu bytes were read)", bytes)
#define NEWEST 5000

static size_t bytes = 0;
static bool disk_fails = false;

/* run.sh puts these in the place of libc's. */
extern ssize_t __real_read(int fd, void *buffer, size_t size);
extern ssize_t __real_pread(int fd, void *buffer, size_t size, off_t offset);

ssize_t
__wrap_read(int fd, void *buffer, size_t size)
{
	bytes += size;
	errno = EIO;
	return disk_fails ? -1 : __real_read(fd, buffer, size);
}

ssize_t
__wrap_pread(int fd, void *buffer, size_t size, off_t offset)
{
	bytes += size;
	return __real_pread(fd, buffer, size, offset);
}

/* With the lines of so many ancestors, and of so many comments behind them. */
static void
write_history(TimeLineID timeline, TimeLineID ancestors, int comments)
{
	char path[MAXPGPATH];
	FILE *file;

	TLHistoryFilePath(path, timeline);
	file = fopen(path, "w");
	for (TimeLineID ancestor = timeline - ancestors; ancestor < timeline; ancestor++)
		fprintf(file, "%u\t1/%X\tno recovery target specified\n\n", ancestor, ancestor);
	for (int i = 0; i < comments; i++)
		fprintf(file, "# as an operator may write it: 1 2/3\n");
	fclose(file);
}

int
main(int argc, char **argv)
{
	const TimeLineID *number;
	TimeLineID parent;
	XLogRecPtr fork;

	if (argc != 2 || chdir(argv[1]) != 0 || mkdir("histories", S_IRWXU) != 0 || chdir("histories") != 0 ||
		mkdir(XLOGDIR, S_IRWXU) != 0)
		return 2;
	for (TimeLineID timeline = 2; timeline < NEWEST; timeline++)
		write_history(timeline, 1, 0);
	write_history(NEWEST, NEWEST - 1, 0);

	CHECK(pgr_histories(&number) == NEWEST - 1 && number[NEWEST - 2] == NEWEST);
	CHECK(pgr_history_read(NEWEST, &parent, &fork) == PGR_HISTORY_REAL);
	CHECK(parent == NEWEST - 1 && fork == (UINT64CONST(1) << 32) + NEWEST - 1);
	CHECK(pgr_history_remove_placeholders() == 0);
	CHECK(bytes < 2000);

	write_history(NEWEST, 3, 1000);
	CHECK(pgr_history_read(NEWEST, &parent, &fork) == PGR_HISTORY_REAL && parent == NEWEST - 1);

	disk_fails = true;
	CHECK(pgr_history_remove_placeholders() == 0);
	return verdict("histories_test");
}
