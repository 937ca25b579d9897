/*
 * assistant/archive/archive_backlog.c
 *		A former primary's WAL that its archiver had not come to.
 *
 * With archive_mode = on no archiver runs on a standby.  The new primary archives what it has of that WAL, and the
 * former one runs archive_command for the rest: from its pg_wal, or from copies in the state directory.
 */
#include "postgres.h"
#include "base/compat.h"

#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog.h"
#include "pgstat.h"
#include "storage/ipc.h"
#include "storage/pmsignal.h"
#include "utils/guc.h"
#include "utils/timestamp.h"

#include "assistant/archive/archive_backlog.h"
#include "assistant/assistant.h"
#include "base/clock.h"
#include "base/disk_space.h"
#include "base/files.h"
#include "base/shell_command.h"
#include "restart/restart.h"
#include "settings/settings.h"
#include "wal/archive_status.h"

#define RETRY_MS 5000
#define END_LOOK_MS 10
#define PAUSE_LIMIT_MS 60000 /* after failures, as for the archiver */
#define STANDS_TOO_LONG_S 60 /* a command may hang, or be empty, without an error */
#define WAITS_TOO_LONG_S 300
#define MOST_COPIED_BYTES (1024 * 1024 * 1024) /* as for a rewind */

static struct
{
	PgrShell shell;
	char name[MAXFNAMELEN]; /* what is handed in */
	char path[MAXPGPATH];
	char refused[MAXFNAMELEN]; /* later files come first */
	bool is_copy;
	bool archive_works; /* it takes the primary's files */
	int64 next_ms;
	int failures; /* one after the other */
} handing;

static bool
is_without_archiver(void)
{
	return XLogArchiveMode == ARCHIVE_MODE_ON && RecoveryInProgress();
}

int
pgr_archive_backlog_count(void)
{
	char name[MAXFNAMELEN];
	int files = 0;

	pgr_file_foreach (copy, PGR_BACKLOG_DIRECTORY, NULL)
		files += IsXLogFileName(copy.name);
	if (XLogArchivingActive() && !pgr_witness)
		pgr_file_foreach (entry, PGR_STATUS_DIRECTORY, NULL)
			files += pgr_archive_status_is(entry.name, PGR_INHERITED, name) ||
					 (is_without_archiver() && pgr_archive_status_is(entry.name, PGR_READY, name));
	return files;
}

bool
pgr_archiver_keeps_up(char *value, size_t value_size, char *why, size_t why_size)
{
	const PgStat_ArchiverStats *archiver = pgstat_fetch_stat_archiver();
	bool fails = archiver->last_failed_timestamp > archiver->last_archived_timestamp;
	char name[MAXFNAMELEN];
	struct stat status;
	int files = 0;
	time_t since = 0;

	why[0] = '\0';
	snprintf(value, value_size, XLogArchiveMode == ARCHIVE_MODE_OFF ? "off" : "by the primary");
	if (XLogArchiveMode == ARCHIVE_MODE_OFF || is_without_archiver())
		return true;
	pgr_file_foreach (entry, PGR_STATUS_DIRECTORY, NULL)
		if (pgr_archive_status_is(entry.name, PGR_READY, name) && stat(entry.path, &status) == 0)
			since = files++ == 0 ? status.st_mtime : Min(since, status.st_mtime);
	snprintf(value, value_size, "%d files wait", files);
	if (files == 0 ||
		(!fails && time(NULL) - since < WAITS_TOO_LONG_S &&
		 time(NULL) - Max(since, timestamptz_to_time_t(archiver->last_archived_timestamp)) < STANDS_TOO_LONG_S))
		return true;
	snprintf(why, why_size,
			 "%s: %d files wait to be archived, the first since %s, and pg_wal grows until its disk is full and "
			 "writes stop",
			 fails ? "archive_command fails" : "the archive does not keep up", files,
			 timestamptz_to_str(time_t_to_timestamptz(since)));
	return false;
}

/* This file is the next to be archived, unless an earlier one was found. */
static void
take_if_earlier(const char *directory, const char *name, XLogSegNo before)
{
	if (pgr_archive_status_segment(name, NULL) >= before || strcmp(name, handing.refused) <= 0 ||
		(handing.name[0] != '\0' && strcmp(handing.name, name) <= 0))
		return;
	strlcpy(handing.name, name, sizeof(handing.name));
	snprintf(handing.path, sizeof(handing.path), "%s/%s", directory, name);
	handing.is_copy = strcmp(directory, XLOGDIR) != 0;
}

static bool
find_file(XLogSegNo before)
{
	char *directory = PGR_BACKLOG_DIRECTORY;
	char name[MAXFNAMELEN];

	handing.name[0] = '\0';
	pgr_file_foreach (copy, directory, NULL)
		if (IsXLogFileName(copy.name))
			take_if_earlier(directory, copy.name, before);
	pgr_file_foreach (entry, PGR_STATUS_DIRECTORY, NULL)
		if (pgr_archive_status_is(entry.name, PGR_READY, name) ||
			pgr_archive_status_is(entry.name, PGR_INHERITED, name))
			take_if_earlier(XLOGDIR, name, before);
	if (handing.name[0] == '\0')
		handing.refused[0] = '\0';
	return handing.name[0] != '\0';
}

/* In pg_wal, a segment that the archive refuses for good would keep all later WAL there, too. */
static bool
copy_refused(void)
{
	char *directory = PGR_BACKLOG_DIRECTORY;
	char *copy = pgr_sprintf("%s/%s", directory, handing.name);
	PgrDiskSpace disk;

	(void) mkdir(directory, S_IRWXU);
	return pgr_disk_space(directory, &disk) &&
		   pgr_file_tree_size(directory) + wal_segment_size <= Min(MOST_COPIED_BYTES, disk.available / 2) &&
		   pgr_archive_copy(handing.path, copy, pgr_sprintf("%s.half", copy));
}

static bool
release_file(void)
{
	return handing.is_copy ? unlink(handing.path) == 0 : pgr_archive_status_set(handing.name, PGR_DONE);
}

/* Only an archiver runs archive_library.  These files would keep all later WAL here for ever.  One goes at each turn.
 */
static void
release_what_a_backup_replaces(const PgrArchiveOrder *order)
{
	if (order->gap || !find_file(order->archived_from) || !release_file())
		return;
	ereport(LOG, (errmsg("pg_replica leaves out \"%s\", which this node had not archived as primary", handing.name),
				  errdetail("A standby cannot run archive_library, and a later base backup does not need the file.")));
	pgr_assistant_turn_within(0);
}

static void
settle(int status, int64 now)
{
	bool is_segment = IsXLogFileName(handing.name);
	char how[64];

	/* The archive may have another node's file of this name.  No recovery reads a partial segment. */
	if (status == 0 || IsPartialXLogFileName(handing.name) || (!is_segment && handing.archive_works))
	{
		ereport(LOG, (errmsg("pg_replica %s \"%s\", which this node had not archived as primary",
							 status == 0 ? "archived" : "leaves out the refused file", handing.name)));
		if (!release_file())
			handing.next_ms = now + PAUSE_LIMIT_MS;
		handing.failures = 0;
		return;
	}
	pgr_shell_failure(status, how, sizeof(how));
	if (handing.failures++ == 0)
		ereport(LOG, (errmsg("pg_replica could not archive \"%s\": %s", handing.path, how),
					  errdetail("No other server archives this file."),
					  errhint("It is tried again with archive_command, less and less often.")));
	handing.next_ms = now + pgr_clock_backoff(handing.failures - 1, RETRY_MS, PAUSE_LIMIT_MS);
	/* Later files must not wait for a refused one: on a full disk, no commit may show that the archive works. */
	strlcpy(handing.refused, handing.name, sizeof(handing.refused));
	if (handing.archive_works && !handing.is_copy && copy_refused())
		(void) pgr_archive_status_set(handing.name, PGR_DONE);
}

/* A shutdown waits for the command, as for the archiver's: most commands refuse for ever to replace half a file. */
static void
await_command(int code, Datum argument)
{
	int status;

	while (handing.shell.pid != 0 && PostmasterIsAlive())
	{
		if (pgr_shell_has_ended(&handing.shell, &status))
			settle(status, pgr_now_ms());
		else
			pg_usleep(END_LOOK_MS * 1000L);
	}
}

static bool
begin_command(const char *command)
{
	bool is_first = !handing.shell.kills_at_exit;
	bool begun;

	/* In that mode pgBackRest takes only the files that are marked for PostgreSQL's archiver. */
	(void) setenv("PGBACKREST_ARCHIVE_ASYNC", "n", 1);
	begun = pgr_shell_begin(&handing.shell, command, false);
	/* These callbacks run in reverse order, so this one comes before the one that kills the command. */
	if (is_first)
		before_shmem_exit(await_command, 0);
	return begun;
}

void
pgr_archive_backlog_reloaded(void)
{
	handing.next_ms = 0;
}

static bool
must_halt(void)
{
	return pg_atomic_read_u32(&pgr_restart->archiving_halts) != 0 ||
		   pg_atomic_read_u32(&pgr_restart->takes_over) != 0 || !RecoveryInProgress();
}

bool
pgr_archive_backlog_tend(const PgrArchiveOrder *order)
{
	int64 now = pgr_now_ms();
	char command[4 * MAXPGPATH];
	int status;

	handing.archive_works = order->sample != 0;
	if (pgr_shell_has_ended(&handing.shell, &status) && (status == 0 || !must_halt()))
		settle(status, now);
	if (handing.shell.pid == 0 && pgr_archive_has_library() && !must_halt())
		release_what_a_backup_replaces(order);
	if (handing.shell.pid == 0 && now >= handing.next_ms && pgr_config.valid && !must_halt() &&
		XLogArchiveCommand[0] != '\0' && !pgr_archive_has_library() && find_file(order->archives_before) &&
		pgr_shell_fill_in(command, sizeof(command), XLogArchiveCommand, handing.name, handing.path))
	{
		/* Set before the flags are read.  The node worker does it the other way round, so one sees the other. */
		pg_atomic_exchange_u32(&pgr_restart->assistant_archives, 1);
		/* A command may take only what is marked for the archiver. */
		if (!must_halt() && (handing.is_copy || pgr_archive_status_set(handing.name, PGR_READY)))
			(void) begin_command(command);
	}
	pg_atomic_exchange_u32(&pgr_restart->assistant_archives, handing.shell.pid);
	if (pg_atomic_read_u32(&pgr_restart->takes_over) != 0 || !RecoveryInProgress())
		pgr_shell_kill(&handing.shell);
	return handing.shell.pid != 0;
}
