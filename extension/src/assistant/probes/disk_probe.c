/*
 * assistant/probes/disk_probe.c
 *		Does what is written get to the disks?
 *
 * Writing can hang for a long time without an end.  So a child of the
 * assistant does it, with nothing of Postgres in it, and nobody waits for it,
 * not even a shutdown of the server.
 */
#include "postgres.h"
#include "base/compat.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "access/xlog_internal.h"
#include "catalog/pg_tablespace_d.h"
#include "common/file_perm.h"

#include "assistant/assistant.h"
#include "assistant/probes/disk_probe.h"
#include "assistant/probes/log_probe.h"
#include "assistant/probes/session_probe.h"
#include "base/clock.h"
#include "base/disk_space.h"
#include "base/files.h"
#include "base/text.h"
#include "settings/settings.h"
#include "state/state_directory.h"

/* A disk that hangs must be noticed before standbys count as outdated, which takes five election timeouts. */
#define PROBE_INTERVAL_MS Min(1500, 2 * pgr_election_timeout)
#define PROBE_ANEW_EVERY 15
#define PROBE_DATA_EVERY 3
#define PROBE_SIZE (1024 * 1024)
#define PROBE_BLOCK 8192
#define PROBE_LIMIT_MS 5000 /* a disk that finishes no write for so long hangs */
#define PROBE_SLOW_MS Max(250, pgr_election_timeout / 3)
#define SLOW_REMEMBERED_MS 30000
#define LOAD_WAL_BYTES (16 * 1024 * 1024)
#define BUSY_SECTORS 2048
#define BUSY_LIMIT_MS 60000 /* a device may work for others, and hang for this server */

#define PROBE_PATH(directory) pgr_sprintf("%s/" PGR_STORE_ROOM, directory)

static void
end_trial(void)
{
	int64 begun = pg_atomic_read_u64(&pgr_assistant->probe_begun_ms);
	int64 now = pgr_now_ms();

	if (begun != 0 && now - begun >= PROBE_SLOW_MS)
	{
		pg_atomic_write_u64(&pgr_assistant->probe_slow_ms, now - begun);
		pg_atomic_write_u64(&pgr_assistant->probe_slow_end_ms, now);
	}
	pg_atomic_write_u64(&pgr_assistant->probe_begun_ms, 0);
	pg_atomic_write_u64(&pgr_assistant->probe_device, 0);
}

static void
begin_trial(const char *directory, Oid tablespace)
{
	struct stat status;

	end_trial();
	pg_atomic_write_u32(&pgr_assistant->probe_place, tablespace);
	pg_atomic_write_u64(&pgr_assistant->probe_begun_ms, pgr_now_ms());
	if (stat(directory, &status) == 0)
		pg_atomic_write_u64(&pgr_assistant->probe_device, status.st_dev);
	pgr_log_probe_along_with(directory);
}

/* The disk answers, if what is written gets there.  Returns an errno. */
static int
write_block(int fd)
{
	static const char block[PROBE_BLOCK];

	errno = 0;
	if (pwrite(fd, block, sizeof(block), 0) != (ssize_t) sizeof(block))
		return errno != 0 ? errno : ENOSPC;
	return fdatasync(fd) != 0 ? errno : 0;
}

/*
 * Needs free space as a commit may need it, and then leaves the first block
 * for the rounds that write in place.
 */
static int
probe_anew(const char *directory)
{
	char *path = PROBE_PATH(directory);
	int fd;
	int result;

	(void) unlink(path);
	/* A backup tool that may read the data directory expects to read every file in it. */
	fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, pg_file_create_mode);
	if (fd < 0)
		return errno;
	result = posix_fallocate(fd, 0, PROBE_SIZE);
	if (result == EOPNOTSUPP || result == EINVAL)
		result = 0;
	if (result == 0)
		result = write_block(fd);
	if (ftruncate(fd, PROBE_BLOCK) != 0 && result == 0)
		result = errno;
	close(fd);
	if (result != 0)
		(void) unlink(path);
	return result;
}

static bool
has_room(const char *directory)
{
	PgrDiskSpace disk;

	return !pgr_disk_space(directory, &disk) || disk.available >= PROBE_SIZE;
}

/* Making and removing files costs many times more than writing to one that is there. */
static int
probe_in_place(const char *directory)
{
	int fd PGR_CLOSES = -1;

	if (!has_room(directory))
		return ENOSPC;
	fd = open(PROBE_PATH(directory), O_WRONLY | O_CLOEXEC);
	if (fd < 0)
		return errno == ENOENT ? probe_anew(directory) : errno;
	return write_block(fd);
}

/*
 * Here the file keeps its size: it is the room that a vote takes where there is no other.  It grows
 * back only when there is plenty of space, so it never takes what a vote needs.
 */
static int
probe_state(void)
{
	struct stat status;
	int fd;
	int result;

	begin_trial(pgr_state_dir, InvalidOid);
	fd = open(PROBE_PATH(pgr_state_dir), O_WRONLY | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR);
	if (fd < 0)
		return errno;
	result = write_block(fd);
	if (has_room(pgr_state_dir))
		(void) posix_fallocate(fd, 0, PROBE_SIZE);
	else if (result == 0 && fstat(fd, &status) == 0 && status.st_size <= PROBE_BLOCK)
		result = ENOSPC;
	close(fd);
	return result;
}

static bool
are_on_one_disk(const char *a, const char *b)
{
	struct stat of_a;
	struct stat of_b;

	return stat(a, &of_a) == 0 && stat(b, &of_b) == 0 && of_a.st_dev == of_b.st_dev;
}

/*
 * Tries a disk with tables, unless it is that of pg_wal.  The file has no name, or one that backups leave out and only
 * for a moment: a tablespace can be dropped and unmounted at any time.
 */
static int
probe_data(const char *directory, Oid tablespace)
{
	char *path = pgr_sprintf("%s/pgsql_tmp" PGR_STORE_ROOM, directory);
	int fd PGR_CLOSES = -1;

	begin_trial(directory, tablespace);
	if (are_on_one_disk(directory, XLOGDIR))
		return 0;
	fd = open(directory, O_TMPFILE | O_WRONLY | O_CLOEXEC, pg_file_create_mode);
	if (fd < 0 && errno == EOPNOTSUPP && (fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, pg_file_create_mode)) >= 0)
		(void) unlink(path);
	return fd < 0 ? errno : !has_room(directory) ? ENOSPC : write_block(fd);
}

/*
 * Of a tablespace only a broken disk counts.  One that is full is as full on the standbys, and stops only those who
 * write there; one that is gone was dropped.
 */
static int
probe_tablespaces(void)
{
	int result = probe_data(".", DEFAULTTABLESPACE_OID);

	pg_atomic_write_u64(&pgr_assistant->data_device, pg_atomic_read_u64(&pgr_assistant->probe_device));
	pgr_file_foreach (link, "pg_tblspc", NULL)
	{
		if (result != 0)
			break;
		result = probe_data(link.path, atooid(link.name));
		if (result == ENOSPC || result == EDQUOT || result == ENOENT || result == EACCES || result == EPERM)
			result = 0;
	}
	return result;
}

void
pgr_probe_loop(void)
{
	int result = 0;

	for (uint32 round = 0;; round++)
	{
		struct timespec pause = {PROBE_INTERVAL_MS / 1000, (PROBE_INTERVAL_MS % 1000) * 1000000L};
		bool anew = round % PROBE_ANEW_EVERY == 0;
		bool with_data = result != 0 || round % PROBE_DATA_EVERY == 0;

		begin_trial(XLOGDIR, InvalidOid);
		pg_atomic_write_u64(&pgr_assistant->wal_device, pg_atomic_read_u64(&pgr_assistant->probe_device));
		result = anew ? probe_anew(XLOGDIR) : probe_in_place(XLOGDIR);
		if (result == 0 && (anew || !are_on_one_disk(XLOGDIR, pgr_state_dir)))
			result = probe_state();
		if (result == 0 && with_data)
			result = probe_tablespaces();
		pg_atomic_write_u32(&pgr_assistant->probe_errno_place, pg_atomic_read_u32(&pgr_assistant->probe_place));
		pg_atomic_write_u32(&pgr_assistant->probe_errno, result);
		end_trial();
		pgr_log_probe();
		pgr_sessions_probe();
		(void) nanosleep(&pause, NULL);
	}
}

/* The sectors that a block device has finished writing; 0 for a file system without one, such as NFS. */
static uint64
sectors_written(dev_t device)
{
	char text[256];
	char *rest = text;
	uint64 field = 0;

	if (pgr_file_read_start(pgr_sprintf("/sys/dev/block/%u:%u/stat", major(device), minor(device)), text, sizeof(text)))
		for (int i = 0; i < 7; i++)
			field = strtoull(rest, &rest, 10);
	return field;
}

uint64
pgr_disk_data_sectors(void)
{
	return sectors_written(pg_atomic_read_u64(&pgr_assistant->data_device));
}

/*
 * A trial write can queue behind a checkpoint, and so can the WAL.  Then only the device shows that it works.  Unless
 * this server has written much, that is taken for the work of others.  Returns whether the device works.
 */
static bool
note_other_writes(int64 begun, XLogRecPtr flushed, bool writes_much)
{
	static int64 trial = 0;
	static int64 written_ms = 0;
	static uint64 sectors_before;
	static XLogRecPtr flushed_before;
	int64 now = pgr_now_ms();
	dev_t device = pg_atomic_read_u64(&pgr_assistant->probe_device);
	uint64 sectors = sectors_written(device);
	bool flushes = flushed > flushed_before && device == pg_atomic_read_u64(&pgr_assistant->wal_device);
	bool writes = sectors >= sectors_before + BUSY_SECTORS && now - begun < BUSY_LIMIT_MS;

	if (trial == begun && writes)
		written_ms = now;
	if (trial == begun && (flushes || (writes && writes_much)))
		pg_atomic_write_u64(&pgr_assistant->probe_busy_ms, now);
	if (trial != begun || flushes || writes)
	{
		trial = begun;
		sectors_before = sectors;
		flushed_before = flushed;
	}
	return written_ms > begun && now - written_ms <= PROBE_LIMIT_MS;
}

static bool
is_busy(int64 begun)
{
	int64 busy = pg_atomic_read_u64(&pgr_assistant->probe_busy_ms);

	return begun != 0 && busy > begun && pgr_now_ms() - busy <= PROBE_LIMIT_MS;
}

/* Whether much WAL was flushed within SLOW_REMEMBERED_MS, at most BUSY_LIMIT_MS ago. */
static bool
has_written_much(int64 now, XLogRecPtr flushed)
{
	static int64 since_ms = 0;
	static XLogRecPtr from = InvalidXLogRecPtr;
	bool much = from != InvalidXLogRecPtr && flushed >= from + LOAD_WAL_BYTES;

	if (much)
		pg_atomic_write_u64(&pgr_assistant->load_until_ms, now + BUSY_LIMIT_MS);
	if (much || from == InvalidXLogRecPtr || now - since_ms > SLOW_REMEMBERED_MS)
	{
		since_ms = now;
		from = flushed;
	}
	return now < (int64) pg_atomic_read_u64(&pgr_assistant->load_until_ms);
}

PgrDiskPace
pgr_disk_look(XLogRecPtr flushed)
{
	static bool loaded = false;
	int64 now = pgr_now_ms();
	int64 begun = pg_atomic_read_u64(&pgr_assistant->probe_begun_ms);
	int64 slow = pg_atomic_read_u64(&pgr_assistant->probe_slow_ms);
	int64 slow_end = pg_atomic_read_u64(&pgr_assistant->probe_slow_end_ms);
	uint32 failure = pg_atomic_read_u32(&pgr_assistant->probe_errno);
	bool overdue = begun != 0 && now - begun >= PROBE_SLOW_MS;
	bool writes_much = has_written_much(now, flushed);

	/* One hiccup is forgotten soon. */
	if (now - slow_end >= Min(10 * slow, SLOW_REMEMBERED_MS))
		slow = 0;
	if (overdue)
	{
		bool stays_slow = slow >= pgr_election_timeout && begun - slow_end < 2 * PROBE_INTERVAL_MS;
		bool works = note_other_writes(begun, flushed, writes_much);

		/* Without a block device nothing shows whether the disk works, so the WAL before the stall has to do. */
		works = works || (writes_much && sectors_written(pg_atomic_read_u64(&pgr_assistant->probe_device)) == 0);
		loaded = stays_slow || (works && now - begun > PROBE_LIMIT_MS);
	}
	else if (slow == 0)
		loaded = false;
	return (PgrDiskPace){
		.waits = overdue || now - slow_end < PROBE_INTERVAL_MS / 3 || failure == EIO || failure == EROFS,
		.busy = is_busy(begun),
		.slow_ms = (int) Min(slow, BUSY_LIMIT_MS),
		.loaded = loaded && failure == 0,
	};
}

bool
pgr_assistant_disks_are_well(char *why, size_t why_size)
{
	int64 begun = pg_atomic_read_u64(&pgr_assistant->probe_begun_ms);
	uint32 failure = pg_atomic_read_u32(&pgr_assistant->probe_errno);
	int64 running = begun == 0 || is_busy(begun) ? 0 : pgr_now_ms() - begun;
	Oid tablespace =
		pg_atomic_read_u32(running > PROBE_LIMIT_MS ? &pgr_assistant->probe_place : &pgr_assistant->probe_errno_place);
	const char *trial = tablespace == InvalidOid ? "a write to the disk of pg_wal or of the state directory"
						: tablespace == DEFAULTTABLESPACE_OID
							? "a write to the disk of the data directory"
							: pgr_sprintf("a write to the disk of the tablespace at pg_tblspc/%u", tablespace);

	if (running > PROBE_LIMIT_MS)
		return pgr_fail(why, why_size, "%s has not ended for %lld ms", trial, (long long) running);
	if (failure != 0)
		return pgr_fail(why, why_size, "%s failed: %s", trial, strerror(failure));
	return true;
}

bool
pgr_disk_tablespaces_have_room(char *value, size_t value_size, char *why, size_t why_size)
{
	strlcpy(value, "full", value_size);
	pgr_file_foreach (link, "pg_tblspc", NULL)
		if (!has_room(link.path))
			return pgr_fail(why, why_size, "the disk of the tablespace at %s is full: its tables cannot grow",
							link.path);
	strlcpy(value, "not full", value_size);
	why[0] = '\0';
	return true;
}

bool
pgr_state_disk_has_room(char *value, size_t value_size, char *why, size_t why_size)
{
	bool well = has_room(pgr_state_dir);

	strlcpy(value, well ? "not full" : "full", value_size);
	strlcpy(why, well ? "" : "the disk of the state directory is full: votes take the room that was kept for them",
			why_size);
	return well;
}
