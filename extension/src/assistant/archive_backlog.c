/*
 * assistant/archive_backlog.c
 *		A former primary's WAL that its archiver had not come to.
 *
 * With archive_mode = on no archiver runs on a standby, and standbys take what
 * they receive for archived.  So what a primary had not archived when it was
 * replaced would be missing in the archive for good, and with it every restore
 * to a later moment.  The new primary hands in what it has of that (archive_frontier.c).
 * The former primary hands in the rest as a standby: from its own pg_wal, or,
 * since a rewind takes that away, from copies in the state directory.
 *
 * And timeline numbers that the cluster left out.  A restore looks for the
 * latest timeline number by number, up to the first without a history in the
 * archive, and would silently end there.
 */
#include "postgres.h"
#include "base/compat.h"

#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogarchive.h"
#include "access/xlogrecovery.h"
#include "lib/stringinfo.h"
#include "pgstat.h"
#include "storage/ipc.h"
#include "storage/pmsignal.h"
#include "utils/guc.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"

#include "assistant/archive_backlog.h"
#include "assistant/archive_frontier.h"
#include "assistant/assistant.h"
#include "base/clock.h"
#include "base/files.h"
#include "base/shell_command.h"
#include "restart/restart.h"
#include "settings/settings.h"
#include "state/published_tables.h"
#include "wal/archive_status.h"
#include "wal/timeline_history.h"

#define RETRY_MS 10000
#define END_LOOK_MS 10
#define PAUSE_LIMIT_MS 640000 /* after failures */
#define WAITS_TOO_LONG_S 300  /* a command may hang, or be empty, without an error */

static struct
{
	PgrShell shell;
	char name[MAXFNAMELEN]; /* what is handed in */
	char path[MAXPGPATH];
	bool is_copy;
	bool is_inherited;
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
	int files = pgr_assistant != NULL ? pg_atomic_read_u32(&pgr_assistant->doubtful_files) : 0;

	pgr_file_foreach (copy, PGR_BACKLOG_DIRECTORY, NULL)
		files += IsXLogFileName(copy.name);
	if (is_without_archiver() && !pgr_witness)
		pgr_file_foreach (entry, PGR_STATUS_DIRECTORY, NULL)
			files += pgr_archive_status_is(entry.name, PGR_READY, name);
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
	if (files == 0 || (!fails && time(NULL) - since < WAITS_TOO_LONG_S))
		return true;
	snprintf(why, why_size,
			 "%s: %d files wait to be archived, the first since %s, and pg_wal grows until its disk is full",
			 fails ? "archive_command fails" : "the archive does not keep up", files,
			 timestamptz_to_str(time_t_to_timestamptz(since)));
	return false;
}

/* This file is the next to be archived, unless an earlier one was found. */
static void
take_if_earlier(const char *directory, const char *name)
{
	if (handing.name[0] != '\0' && strcmp(handing.name, name) <= 0)
		return;
	strlcpy(handing.name, name, sizeof(handing.name));
	snprintf(handing.path, sizeof(handing.path), "%s/%s", directory, name);
	handing.is_copy = strcmp(directory, XLOGDIR) != 0;
}

/* Appends the history that Postgres wrote at the promotion to this timeline.  False: no such promotion is known. */
static bool
append_history(StringInfo text, const PgrTable *forks, TimeLineID timeline)
{
	char path[MAXPGPATH];
	TimeLineID parent;
	XLogRecPtr fork;
	char *content;

	TLHistoryFilePath(path, timeline);
	if (pgr_history_read(timeline, &parent, &fork) == PGR_HISTORY_REAL &&
		(content = pgr_file_read(path, MaxAllocSize / 2, NULL)) != NULL)
	{
		appendStringInfoString(text, content);
		free(content);
		return true;
	}
	for (int row = 0; row < forks->n_rows; row++)
	{
		parent = strtoul(pgr_table_value(forks, row, "parent"), NULL, 10);
		if (strtoul(pgr_table_value(forks, row, "timeline"), NULL, 10) != timeline || parent >= timeline)
			continue;
		appendStringInfo(text, "%s%u\t%s\tno recovery target specified\n",
						 append_history(text, forks, parent) ? "\n" : "", parent,
						 pgr_table_value(forks, row, "fork_lsn"));
		return true;
	}
	return false;
}

/*
 * A number that this primary's history skips may have been used, and given up.  The archive has that history or lacks
 * it, and the command may replace files.  So the real one is handed in.  False: it could not be written.
 */
static bool
offer_real_history(void)
{
	StringInfo text = makeStringInfo();
	PgrTable forks;
	bool good = pgr_table_find("forks", &forks);

	if (good && append_history(text, &forks, strtoul(handing.name, NULL, 16)))
	{
		snprintf(handing.path, sizeof(handing.path), "%s/%s", pgr_state_dir, handing.name);
		handing.is_copy = true;
		good = pgr_file_write(handing.path, text->data, text->len);
	}
	return good;
}

static bool
find_file(int64 now)
{
	const char *inherited = pgr_frontier_next_file();
	char *directory = PGR_BACKLOG_DIRECTORY;
	char name[MAXFNAMELEN];

	handing.name[0] = '\0';
	handing.is_inherited = inherited != NULL;
	if (handing.is_inherited)
	{
		take_if_earlier(XLOGDIR, inherited);
		return !IsTLHistoryFileName(inherited) || offer_real_history();
	}
	if (now < handing.next_ms)
		return false;
	pgr_file_foreach (copy, directory, NULL)
		if (IsXLogFileName(copy.name))
			take_if_earlier(directory, copy.name);
	if (is_without_archiver())
		pgr_file_foreach (entry, PGR_STATUS_DIRECTORY, NULL)
			if (pgr_archive_status_is(entry.name, PGR_READY, name))
				take_if_earlier(XLOGDIR, name);
	/* A promotion marks files for its archiver before the recovery has ended. */
	return handing.name[0] != '\0' && (handing.is_copy || !PromoteIsTriggered()) &&
		   !pgr_frontier_is_before(handing.name);
}

static bool
has_command(void)
{
	return XLogArchivingActive() && XLogArchiveCommand[0] != '\0' && !pgr_archive_has_library();
}

static void
settle(int status, int64 now)
{
	char how[64];

	if (handing.is_inherited)
	{
		ereport(LOG, (errmsg("pg_replica %s \"%s\" in the place of a former primary",
							 status == 0 ? "archived" : "could not archive", handing.name),
					  status == 0 ? 0 : errdetail("The archive may have this file already.")));
		if (handing.is_copy)
			(void) unlink(handing.path);
		pgr_frontier_settle(status == 0);
		return;
	}
	/* The archive may have another promotion's file of this name.  No recovery reads it, and later WAL would wait. */
	if (status != 0 && !handing.is_copy && IsPartialXLogFileName(handing.name))
	{
		ereport(LOG, (errmsg("pg_replica leaves \"%s\" out of the archive, which has refused it", handing.name)));
		XLogArchiveForceDone(handing.name);
		return;
	}
	if (status == 0 || pgr_frontier_vouches_for(handing.name))
	{
		ereport(LOG, (errmsg("%s archived \"%s\", which this node had not archived as primary",
							 status == 0 ? "pg_replica" : "a later primary", handing.name)));
		if (!handing.is_copy)
			XLogArchiveForceDone(handing.name);
		else if (unlink(handing.path) != 0)
			ereport(LOG, (errcode_for_file_access(), errmsg("pg_replica could not remove \"%s\": %m", handing.path)));
		handing.failures = 0;
		return;
	}
	pgr_shell_failure(status, how, sizeof(how));
	if (handing.failures++ == 0)
		ereport(LOG, (errmsg("pg_replica could not archive \"%s\": %s", handing.path, how),
					  errdetail("No other server archives this file."),
					  errhint("It is tried again with archive_command, less and less often.")));
	handing.next_ms = now + pgr_clock_backoff(handing.failures - 1, RETRY_MS, PAUSE_LIMIT_MS);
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
pgr_archive_backlog_tend(void)
{
	int64 now = pgr_now_ms();
	char command[4 * MAXPGPATH];
	int status;

	if (pgr_shell_has_ended(&handing.shell, &status))
		settle(status, now);
	pg_atomic_write_u32(&pgr_restart->assistant_archives, handing.shell.pid != 0);
	if (RecoveryInProgress() && XLogArchivingAlways())
		pgr_archive_status_numbers_are_others();
	if (handing.shell.pid != 0 || !pgr_config.valid || !has_command() || !find_file(now) ||
		!pgr_shell_fill_in(command, sizeof(command), XLogArchiveCommand, handing.name, handing.path))
		return;
	/* Set before the other flag is read, as pgr_archiver_has_halted() does: one sees the other. */
	pg_atomic_exchange_u32(&pgr_restart->assistant_archives, 1);
	if (pg_atomic_read_u32(&pgr_restart->archiving_halts) != 0 || !begin_command(command))
		pg_atomic_write_u32(&pgr_restart->assistant_archives, 0);
}
