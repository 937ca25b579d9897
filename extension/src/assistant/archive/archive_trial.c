/*
 * assistant/archive/archive_trial.c
 *		Whether this standby's restore_command finds what the primary has archived.
 *
 * If each host archives to a place of its own, no archive is whole after a change of the primary.  The command may
 * hang or cost money, so it runs in a child, for each new timeline and then once an hour.
 */
#include "postgres.h"
#include "base/compat.h"

#include <unistd.h>

#include "access/xlog.h"

#include "assistant/archive/archive_trial.h"
#include "assistant/assistant.h"
#include "assistant/slots/wal_room.h"
#include "base/clock.h"
#include "base/files.h"
#include "base/shell_command.h"
#include "settings/auto_conf.h"
#include "state/findings.h"

#define FETCHED XLOGDIR "/pg_replica.fetched"
#define EVERY_MS 3600000
#define SETTLE_MS 2000 /* an archive may show a file only after a while; each failure doubles this */
#define MOST_SETTLE_MS 600000
#define FAILURES 3
#define LIMIT_MS (60000L * Max(1, wal_segment_size >> 24))

static struct
{
	PgrShell shell;
	TimeLineID timeline;
	char name[MAXFNAMELEN]; /* empty: no segment is chosen yet */
	int64 due_ms;
	int failures;
} trial;

static void
settle(bool is_found)
{
	(void) unlink(FETCHED);
	trial.failures = is_found ? 0 : trial.failures + 1;
	if (is_found || trial.failures >= FAILURES)
		pgr_finding_set(PGR_FINDING_ARCHIVE, is_found ? "" : trial.name);
	trial.due_ms = is_found ? pgr_now_ms() + EVERY_MS : 0;
	trial.name[0] = '\0';
}

/* Such a command removes segments as soon as a standby has replayed them. */
static bool
archive_is_cleaned(void)
{
	const char *command = pgr_conf_value(pgr_conf_files_read(), "archive_cleanup_command");

	return command != NULL && command[0] != '\0';
}

/* The server itself is started without restore_command, so only the files have a new one. */
static void
begin(void)
{
	const char *setting = pgr_conf_value(pgr_conf_files_read(), "restore_command");
	char command[4 * MAXPGPATH] = "export PGBACKREST_ARCHIVE_ASYNC=n; ";
	size_t length = strlen(command);

	setting = setting != NULL ? setting : pgr_config.restore_command;
	(void) unlink(FETCHED);
	if (setting == NULL || setting[0] == '\0' || archive_is_cleaned() || pgr_wal_room_is_short(1) ||
		!pgr_shell_fill_in(command + length, sizeof(command) - length, setting, trial.name, FETCHED) ||
		!pgr_shell_begin(&trial.shell, command, false))
		settle(true);
}

void
pgr_archive_trial_reloaded(void)
{
	trial.timeline = 0;
}

void
pgr_archive_trial_tend(const PgrArchiveOrder *order)
{
	int64 now = pgr_now_ms();
	int status;

	if (pgr_shell_has_ended(&trial.shell, &status))
		settle(status == 0 && pgr_file_exists(FETCHED));
	if (trial.shell.pid != 0 && now - trial.shell.begun_ms > LIMIT_MS)
		pgr_shell_kill(&trial.shell);
	if (trial.shell.pid != 0 || order->sample == 0 || !RecoveryInProgress())
		return;
	if (trial.timeline != order->sample_timeline || (trial.name[0] == '\0' && now >= trial.due_ms))
	{
		trial.failures = trial.timeline == order->sample_timeline ? trial.failures : 0;
		trial.timeline = order->sample_timeline;
		XLogFileName(trial.name, trial.timeline, order->sample, wal_segment_size);
		trial.due_ms = now + pgr_clock_backoff(trial.failures, SETTLE_MS, MOST_SETTLE_MS);
	}
	if (now >= trial.due_ms)
		begin();
	else
		pgr_assistant_turn_within(trial.due_ms - now);
}
