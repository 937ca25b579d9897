/*
 * entry.c
 *		A library for tests: a server that has it in shared_preload_libraries cuts
 *		its WAL before it starts, as a node does, but is told the fork by a file.
 *
 * The file "retract" in the data directory says "TIMELINE FORK STEPS".  The server
 * ends before the step of that number, if it is not 0: a step is a call of the
 * system that changes a file or makes it durable.  What is not durable by then
 * is lost in part, as after a loss of power.  The answer is in the log.
 */
#include "postgres.h"
#include "base/compat.h"

#include <fcntl.h>
#include <unistd.h>

#include "fmgr.h"
#include "miscadmin.h"

#include "base/files.h"
#include "receiver/incomplete_record.h"
#include "rejoin/retract.h"
#include "settings/settings.h"
#include "state/machine_crash.h"

PG_MODULE_MAGIC;

#define ORDER "retract"
#define UNSYNCED_MAX 65536

static int steps_left = 0;

/* The bytes that a write replaced, kept until the file is synced. */
typedef struct Unsynced
{
	char path[MAXPGPATH];
	off_t at;
	size_t length;
	char *before;
} Unsynced;

static Unsynced *unsynced;
static int n_unsynced = 0;

extern void lost_records_init(void);
extern ssize_t __real_pwrite(int file, const void *bytes, size_t length, off_t at);
extern int __real_fsync(int file);
extern int __real_unlink(const char *path);
extern ssize_t __wrap_pwrite(int file, const void *bytes, size_t length, off_t at);
extern int __wrap_fsync(int file);
extern int __wrap_unlink(const char *path);

static void
path_of(int file, char *path)
{
	char link[64];
	ssize_t length;

	snprintf(link, sizeof(link), "/proc/self/fd/%d", file);
	length = readlink(link, path, MAXPGPATH - 1);
	path[Max(length, 0)] = '\0';
}

/* Every other write that was not synced never reached the disk. */
static void
lose_power(void)
{
	for (int i = n_unsynced - 1; i >= 0; i--)
	{
		int file = i % 2 == 0 ? -1 : open(unsynced[i].path, O_WRONLY);

		if (file < 0)
			continue;
		(void) __real_pwrite(file, unsynced[i].before, unsynced[i].length, unsynced[i].at);
		close(file);
	}
	write_stderr("the server ends in the middle of its work\n");
	_exit(1);
}

static void
step(void)
{
	if (steps_left > 0 && --steps_left == 0)
		lose_power();
}

ssize_t
__wrap_pwrite(int file, const void *bytes, size_t length, off_t at)
{
	step();
	if (steps_left > 0 && n_unsynced < UNSYNCED_MAX)
	{
		Unsynced *write = &unsynced[n_unsynced++];

		path_of(file, write->path);
		write->at = at;
		write->before = malloc(length);
		write->length = Max(pread(file, write->before, length, at), 0);
	}
	return __real_pwrite(file, bytes, length, at);
}

int
__wrap_fsync(int file)
{
	char path[MAXPGPATH];
	int kept = 0;

	step();
	path_of(file, path);
	for (int i = 0; i < n_unsynced; i++)
	{
		if (strcmp(unsynced[i].path, path) == 0)
			free(unsynced[i].before);
		else
			unsynced[kept++] = unsynced[i];
	}
	n_unsynced = kept;
	return __real_fsync(file);
}

int
__wrap_unlink(const char *path)
{
	step();
	return __real_unlink(path);
}

void
_PG_init(void)
{
	size_t length;
	char *order;
	TimeLineID timeline;
	uint32 high, low;
	char why[256];

	if (!process_shared_preload_libraries_in_progress)
		return;
	pgr_settings_define();
	lost_records_init();
	/* As on a node: an incomplete record after the fork is not cut, but given up when streaming starts. */
	load_file("libpqwalreceiver", false);
	pgr_incomplete_record_init();
	if (IsUnderPostmaster || !IsPostmasterEnvironment)
		return;
	order = pgr_file_read(ORDER, 256, &length);
	if (order != NULL)
	{
		if (sscanf(order, "%u %X/%X %d", &timeline, &high, &low, &steps_left) != 4)
			ereport(FATAL, (errmsg("cannot read the order: %s", order)));
		unsynced = calloc(UNSYNCED_MAX, sizeof(Unsynced));
		if (!pgr_retract(timeline, (uint64) high << 32 | low, why, sizeof(why)))
			ereport(FATAL, (errmsg("the server does not start: %s", why)));
		steps_left = 0;
		ereport(LOG, (errmsg("the server starts without a rewind")));
		(void) __real_unlink(ORDER);
	}
	pgr_machine_note_boot();
}
