/*
 * state/restored.c
 *		A base backup that an operator has restored.
 *
 * With recovery.signal, the server recovers it as a standby, with the operator's restore_command and target, and stays
 * there (rule B23).  A file takes the place of recovery.signal until the data is promoted or replaced.
 */
#include "postgres.h"

#include <unistd.h>

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "storage/lwlock.h"

#include "base/files.h"
#include "base/guard.h"
#include "base/text.h"
#include "settings/auto_conf.h"
#include "settings/settings.h"
#include "state/identity.h"
#include "state/restored.h"
#include "state/state_directory.h"
#include "wal/timeline_history.h"

/* Empty, or the timeline to which the data is being promoted. */
#define RESTORED_FILE "pg_replica.restored"

/* After a crash in the promotion, the history of the new timeline says where the recovery ends. */
static bool
goes_on(void)
{
	char *text = pgr_file_read(RESTORED_FILE, 16, NULL);
	TimeLineID parent;
	XLogRecPtr fork;
	bool waits = text != NULL && pgr_history_read(strtoul(text, NULL, 10), &parent, &fork) != PGR_HISTORY_REAL;

	/* An ordinary start would replay past the recovery target. */
	if (text == NULL && errno != ENOENT)
		ereport(FATAL, (errcode_for_file_access(), errmsg("could not read file \"%s\": %m", RESTORED_FILE)));
	free(text);
	return waits;
}

static bool
is_set(const char *setting)
{
	return GetConfigOption(setting, false, false)[0] != '\0';
}

void
pgr_restored_gather(PgrDataFacts *facts)
{
	facts->asks_for_recovery = pgr_file_may_exist(RECOVERY_SIGNAL_FILE) && is_set("restore_command");
	facts->recovery_goes_on = goes_on();
	/* PostgreSQL alone would not leave such a backup as it is either. */
	facts->is_set_up_as_standby = pgr_file_exists(STANDBY_SIGNAL_FILE) && recoveryTarget == RECOVERY_TARGET_UNSET &&
								  (is_set("primary_conninfo") || is_set("restore_command"));
}

/* An unfinished rewind or clone was ordered for the data that the backup has replaced, and would destroy the backup. */
void
pgr_restored_drop_job(void)
{
	char *path = psprintf("%s/" PGR_STORE_WORK, pgr_state_dir);

	if (pgr_file_exists(path) && (unlink(path) != 0 || !pgr_file_fsync_parent(path)))
		ereport(FATAL, (errcode_for_file_access(), errmsg("could not remove file \"%s\": %m", path)));
}

void
pgr_restored_prepare(bool is_first_start)
{
	if (is_first_start &&
		!(pgr_identity_remove() && pgr_file_write(RESTORED_FILE, "", 0) && unlink(RECOVERY_SIGNAL_FILE) == 0))
		ereport(FATAL, (errcode_for_file_access(), errmsg("pg_replica could not mark the data as restored: %m")));
	ereport(LOG, (errmsg("pg_replica recovers this backup from the archive, and then leaves it as it is"),
				  errhint("A superuser can read it. pg_replica.adopt() makes it the data of the cluster, and "
						  "pg_replica.reinit() discards it.")));
}

bool
pgr_restored_note_promotion(TimeLineID timeline)
{
	char *text = pgr_sprintf("%u\n", timeline);

	return pgr_file_write(RESTORED_FILE, text, strlen(text));
}

/* check() would report the recovery settings for ever, and later backups would have them. */
void
pgr_restored_forget(void)
{
	ConfigVariable *settings;

	if (!pgr_file_exists(RESTORED_FILE))
		return;
	settings = pgr_auto_conf_read();
	for (ConfigVariable **link = &settings; *link != NULL;)
	{
		if (pg_strcasecmp((*link)->name, "restore_command") == 0 ||
			pg_strncasecmp((*link)->name, "recovery_target", strlen("recovery_target")) == 0)
			*link = (*link)->next;
		else
			link = &(*link)->next;
	}
	pgr_auto_conf_write(settings, NULL, 0);
	if (unlink(RESTORED_FILE) != 0 || !pgr_file_fsync("."))
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not remove file \"%s\": %m", RESTORED_FILE)));
}

static void
forget_under_lock(void *argument)
{
	LWLockAcquire(AutoFileLock, LW_EXCLUSIVE);
	pgr_restored_forget();
	LWLockRelease(AutoFileLock);
}

/* If this fails, the next start does it. */
void
pgr_restored_tend(void)
{
	static bool tried = false;
	char error[256];

	if (!pgr_config.restored || tried || RecoveryInProgress())
		return;
	tried = true;
	if (!pgr_guarded(forget_under_lock, NULL, error, sizeof(error)))
		ereport(LOG, (errmsg("pg_replica could not remove the recovery settings: %s", error)));
}
