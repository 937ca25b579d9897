/*
 * receiver/recovery_target.c
 *		The end of the recovery of a restored backup.  PostgreSQL has no hook there, but it logs it.
 */
#include "postgres.h"
#include "base/compat.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "miscadmin.h"
#include "storage/standby.h"

#include "receiver/recovery_target.h"
#include "settings/settings.h"
#include "state/shared_memory.h"

static emit_log_hook_type former_log_hook = NULL;
static pg_atomic_uint32 *reached = NULL;

static void
pause_at_target(void)
{
	/*
	 * A recovery that stops before the commit of a DROP TABLE has replayed its lock, and nobody could read that table.
	 * Nothing more is replayed, so no transaction that holds a lock commits.
	 */
	StandbyReleaseAllLocks();
	/* The next history file names this timeline as its parent, which has to be the one that was replayed last. */
	(void) GetXLogReplayRecPtr(&recoveryTargetTLI);
	pg_atomic_write_u32(reached, 1);
}

static void
on_message(ErrorData *message)
{
	if (former_log_hook != NULL)
		former_log_hook(message);
	if (!IsUnderPostmaster || !PgrAmStartup() || message->message_id == NULL)
		return;
	if (strcmp(message->message_id, "pausing at the end of recovery") == 0)
		pause_at_target();
	/* Where it cannot take queries, PostgreSQL promotes itself at the target, on a timeline that the cluster may use.
	 */
	if (strcmp(message->message_id, "selected new timeline ID: %u") == 0 && !PromoteIsTriggered())
		ereport(FATAL, (errmsg("the recovery could not pause at its target"),
						errhint("Restore the backup again, with a later target.")));
}

void
pgr_recovery_target_init(void)
{
	if (!pgr_config.restored)
		return;
	reached = pgr_shared_part(sizeof(*reached));
	former_log_hook = emit_log_hook;
	emit_log_hook = on_message;
}

bool
pgr_recovery_target_is_set(void)
{
	return pgr_config.restored && recoveryTarget != RECOVERY_TARGET_UNSET;
}

bool
pgr_recovery_target_is_reached(void)
{
	return pg_atomic_read_u32(reached) != 0;
}
