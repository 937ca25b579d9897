/*
 * disk_test.c
 *		What the trial writes say of a disk that fails, each time another way.
 *
 * A plain program: it has assistant/probes/disk_probe.c inside, plays the system to it, and needs
 * no server.  See run.sh beside it.
 */
#include "../src/assistant/probes/disk_probe.c"

#include <setjmp.h>
#include <sys/wait.h>

#include "check.h"

/* Stand-ins for the rest of the host and for the server. */
static PgrAssistantShared assistant;
PgrAssistantShared *pgr_assistant = &assistant;
PgrConfig pgr_config;
char *pgr_state_dir = "state";
int pgr_election_timeout = 1000;

int
s_lock(volatile slock_t *lock, const char *file, int line, const char *func)
{
	abort();
}
void
pgr_sessions_probe(void)
{
}
void
pgr_log_probe_along_with(const char *directory)
{
}
void
pgr_log_probe(void)
{
}

/* run.sh puts these in the place of libc's. */
extern int __real_open(const char *path, int flags, ...);
extern ssize_t __real_pwrite(int fd, const void *content, size_t size, off_t offset);
extern int __real_fdatasync(int fd);

/* Which call fails, and how. */
static const char *failing = "";
static int error = 0;
static int round_number = 0;
static sigjmp_buf done;

static bool
fails(const char *call)
{
	if (strcmp(call, failing) != 0)
		return false;
	errno = error;
	return true;
}

int
__wrap_open(const char *path, int flags, int mode)
{
	if (strcmp(path, "/sys/dev/block/1:1/stat") == 0)
		path = "device";
	return fails("open") ? -1 : __real_open(path, flags, mode);
}

ssize_t
__wrap_pwrite(int fd, const void *content, size_t size, off_t offset)
{
	return fails("pwrite") ? -1 : __real_pwrite(fd, content, size, offset);
}

int
__wrap_fdatasync(int fd)
{
	return fails("fdatasync") ? -1 : __real_fdatasync(fd);
}

/* The call that fails in each round, and the text that is then expected. */
static const struct
{
	const char *call;
	int error;
	const char *said; /* NULL: the disk is well */
} rounds[] = {
	{"", 0, NULL},
	{"open", EROFS, "failed: Read-only file system"},
	{"", 0, NULL},
	{"pwrite", ENOSPC, "failed: No space left on device"},
	{"fdatasync", EIO, "failed: Input/output error"},
	{"open", ENOENT, "failed: No such file or directory"},
	{"", 0, NULL},
};

/* The probe sleeps after each round: check the round here. */
int
__wrap_nanosleep(const struct timespec *duration, struct timespec *rest)
{
	char why[256] = "";
	bool well = pgr_assistant_disks_are_well(why, sizeof(why));
	const char *said = rounds[round_number % lengthof(rounds)].said;

	CHECK_OR_SAY(well == (said == NULL), " in round %d: %s", round_number, why);
	CHECK_OR_SAY(well || strstr(why, said) != NULL, " in round %d: %s", round_number, why);
	/* Each of them in a round that makes the file anew, too. */
	StaticAssertStmt(PROBE_ANEW_EVERY % lengthof(rounds) == 1, "they do not meet");
	if (++round_number > PROBE_ANEW_EVERY * (int) lengthof(rounds))
		siglongjmp(done, 1);
	failing = rounds[round_number % lengthof(rounds)].call;
	error = rounds[round_number % lengthof(rounds)].error;
	return 0;
}

/* A write that has begun and not ended tells by the time it takes. */
static void
hangs(void)
{
	char why[256];

	pg_atomic_write_u64(&assistant.probe_begun_ms, pgr_now_ms());
	CHECK_OR_SAY(pgr_assistant_disks_are_well(why, sizeof(why)), " at once: %s", why);
	pg_atomic_write_u64(&assistant.probe_begun_ms, pgr_now_ms() - PROBE_LIMIT_MS - 1);
	CHECK_OR_SAY(!pgr_assistant_disks_are_well(why, sizeof(why)), " after the limit");
}

/* A trial write has waited for 6 s, and began "pause_ms" after one that took 8 s.  There is no block device. */
static bool
is_loaded(int64 pause_ms, XLogRecPtr flushed)
{
	int64 begun = pgr_now_ms() - 6000;

	pg_atomic_write_u64(&assistant.probe_begun_ms, begun);
	pg_atomic_write_u64(&assistant.probe_slow_ms, 8000);
	pg_atomic_write_u64(&assistant.probe_slow_end_ms, begun - pause_ms);
	return pgr_disk_look(flushed).loaded;
}

static void
load_or_hang(void)
{
	CHECK_OR_SAY(is_loaded(PROBE_INTERVAL_MS, 1000), " if one write after the other is slow");
	CHECK_OR_SAY(!is_loaded(2 * PROBE_INTERVAL_MS, 2000), " if the disk was quick between two hangs");
	CHECK_OR_SAY(is_loaded(2 * PROBE_INTERVAL_MS, 2000 + LOAD_WAL_BYTES), " after a bulk load");
	pg_atomic_write_u32(&assistant.probe_errno, ENOSPC);
	CHECK_OR_SAY(!is_loaded(PROBE_INTERVAL_MS, 2000 + LOAD_WAL_BYTES), " if the disk is full");
}

/* A trial write has waited for 6 s, while its device wrote 1 MB and no WAL was flushed. */
static PgrDiskPace
beside_other_writes(XLogRecPtr flushed)
{
	static int sectors = 0;
	PgrDiskPace pace = {0};

	pg_atomic_write_u64(&assistant.probe_begun_ms, pgr_now_ms() - 6000);
	pg_atomic_write_u64(&assistant.probe_device, makedev(1, 1));
	for (int look = 0; look < 2; look++)
	{
		FILE *file = fopen("device", "w");

		fprintf(file, "0 0 0 0 0 0 %d\n", sectors += BUSY_SECTORS);
		fclose(file);
		pace = pgr_disk_look(flushed);
	}
	pg_atomic_write_u64(&assistant.probe_device, 0);
	return pace;
}

/* In a child, because the probe remembers a load for a minute. */
static void
shared_device(void)
{
	int status;

	if (fork() == 0)
	{
		failing = "";
		pg_atomic_write_u32(&assistant.probe_errno, 0);
		CHECK_OR_SAY(!beside_other_writes(1000).busy, " if only others write");
		CHECK_OR_SAY(beside_other_writes(1000).loaded, " so that a load without WAL moves one primary only");
		CHECK_OR_SAY(beside_other_writes(1000 + LOAD_WAL_BYTES).busy, " after a bulk load");
		exit(verdict("disk_test, shared device"));
	}
	CHECK_OR_SAY(wait(&status) > 0 && status == 0, " on a shared device");
}

/* /proc stands for another disk than that of pg_wal.  Nothing is opened there. */
static void
tablespace_fails(void)
{
	failing = "";
	CHECK_OR_SAY(mkdir("pg_tblspc", S_IRWXU) == 0 && symlink("/gone", "pg_tblspc/16384") == 0, " %m");
	CHECK_OR_SAY(probe_tablespaces() == 0, " of a tablespace that was dropped");
	CHECK_OR_SAY(unlink("pg_tblspc/16384") == 0 && symlink("/proc", "pg_tblspc/16385") == 0, " %m");
	failing = "open";
	error = EROFS;
	CHECK_OR_SAY(probe_tablespaces() == EROFS && pg_atomic_read_u32(&assistant.probe_place) == 16385, " read-only");
	error = ENOSPC;
	CHECK_OR_SAY(probe_tablespaces() == 0, " of one that is full");
}

int
main(int argc, char **argv)
{
	if (argc != 2 || chdir(argv[1]) != 0 || mkdir("disk", S_IRWXU) != 0 || chdir("disk") != 0 ||
		mkdir(XLOGDIR, S_IRWXU) != 0 || mkdir("state", S_IRWXU) != 0)
		return 2;
	if (sigsetjmp(done, 0) == 0)
		pgr_probe_loop();
	hangs();
	shared_device();
	load_or_hang();
	tablespace_fails();
	return verdict("disk_test");
}
