/*
 * assistant/settings/sync_file.c
 *		synchronous_standby_names in postgresql.auto.conf.
 *
 * ALTER SYSTEM is for sessions; here is none, and on a standby there is no
 * transaction.
 */
#include "postgres.h"

#include <limits.h>
#include <signal.h>

#include "base/compat.h"

#include "miscadmin.h"
#include "storage/lwlock.h"
#include "utils/builtins.h"
#include "utils/guc.h"

#include "assistant/assistant.h"
#include "assistant/settings/sync_file.h"
#include "base/guard.h"
#include "fence/sync_readers.h"
#include "settings/auto_conf.h"

#define NAMES "synchronous_standby_names"
#define GENERATION "pg_replica.sync_generation"

typedef struct Writing
{
	char text[PGR_SYNC_TEXT_SIZE];
	uint32 generation; /* the last one, and then that of this text */
} Writing;

/* PostgreSQL cannot wait for one of the nodes and for a backup server as well. */
static void
warn_of_replacing(const char *former)
{
	if (former[0] != '\0' && !pgr_sync_names_a_node(former))
		ereport(WARNING, (errmsg("pg_replica replaces synchronous_standby_names = %s", quote_literal_cstr(former)),
						  errdetail("Commits no longer wait for the standbys that it lists."),
						  errhint("To keep it, set pg_replica.sync_mode = off on all nodes, and then set it again with "
								  "ALTER SYSTEM. A failover can then lose commits.")));
}

/*
 * The text comes before its generation, so that a process has read the
 * text when it publishes the number, which nobody has seen before.
 */
static void
write_settings(void *argument)
{
	Writing *writing = argument;
	ConfigVariable *present;
	const char *former;
	uint32 generation = writing->generation;
	char number[16];
	PgrNewSetting settings[] = {{NAMES, writing->text}, {GENERATION, number}};

	LWLockAcquire(AutoFileLock, LW_EXCLUSIVE);
	present = pgr_auto_conf_read();
	for (ConfigVariable *item = present; item != NULL; item = item->next)
		if (pg_strcasecmp(item->name, GENERATION) == 0)
			generation = Max(generation, (uint32) Max(atoi(item->value), 0));
	generation = generation < INT_MAX ? generation + 1 : 1;
	snprintf(number, sizeof(number), "%u", generation);
	pgr_auto_conf_write(present, settings, lengthof(settings));
	LWLockRelease(AutoFileLock);
	former = pgr_conf_value(present, NAMES);
	warn_of_replacing(former != NULL ? former : pgr_sync_names());
	writing->generation = generation;
}

void
pgr_sync_write(void)
{
	PgrSyncShared *sync = pgr_sync;
	static Writing writing;
	char error[PGR_TASK_DETAIL_SIZE];
	uint64 asked;
	bool wanted;
	bool done;

	SpinLockAcquire(&sync->mutex);
	if (pg_atomic_exchange_u32(&sync->overwritten, 0) != 0 && sync->asked == sync->written && sync->asked != 0)
		sync->asked++;
	asked = sync->asked;
	wanted = asked != sync->written && asked != sync->failed;
	memcpy(writing.text, sync->wanted, sizeof(writing.text));
	writing.generation = sync->generation;
	SpinLockRelease(&sync->mutex);
	if (!wanted)
		return;

	done = pgr_guarded(write_settings, &writing, error, sizeof(error));
	SpinLockAcquire(&sync->mutex);
	if (done)
	{
		sync->written = asked;
		sync->generation = writing.generation;
	}
	else
		sync->failed = asked;
	SpinLockRelease(&sync->mutex);
	if (done)
		(void) kill(PostmasterPid, SIGHUP);
	else
		pgr_assistant_answer(&pgr_assistant->sync, ++pgr_assistant->sync.asked, false, error);
}
