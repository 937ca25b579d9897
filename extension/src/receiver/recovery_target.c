/*
 * receiver/recovery_target.c
 *		The end of a recovery: the target of a restored backup, or a promotion.  PostgreSQL has no hook there, but it
 *		logs both.
 */
#include "postgres.h"
#include "base/compat.h"

#include "access/xlogrecovery.h"
#include "miscadmin.h"
#include "storage/ipc.h"
#include "storage/standby.h"

#include "receiver/recovery_target.h"
#include "settings/settings.h"
#include "state/shared_memory.h"

static emit_log_hook_type former_log_hook = NULL;
static pg_atomic_uint32 *reached = NULL;
static pg_atomic_uint32 *allowed_timeline = NULL;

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

void
pgr_recovery_allow_timeline(uint32 timeline)
{
	pg_atomic_write_u32(allowed_timeline, timeline);
}

/*
 * Next PostgreSQL would write the timeline's history file and archive it.  The cluster would give the same number to
 * its next primary, whose archiver could never get past that file (P5).  Nothing of the timeline is on disk yet.
 */
static void
refuse_unreserved_timeline(const char *message)
{
	/* In every language, the number is the only one in the message. */
	TimeLineID selected = strtoul(message + strcspn(message, "0123456789"), NULL, 10);

	/* Where it cannot take queries, PostgreSQL promotes itself at the target. */
	if (pgr_config.restored && !PromoteIsTriggered())
		ereport(FATAL, (errmsg("the recovery could not pause at its target"),
						errhint("Restore the backup again, with a later target.")));
	if (selected == pg_atomic_read_u32(allowed_timeline))
		return;
	ereport(LOG, (errmsg("pg_replica refuses this promotion, and restarts the server as a standby"),
				  errdetail("PostgreSQL selected new timeline ID %u, which the cluster has not given to this node.",
							selected),
				  errhint("Use pg_replica.switchover(), or pg_replica.adopt() for a restored backup.")));
	/* After a FATAL the server would wait for its cause to be mended (stuck_replay.c). */
	proc_exit(1);
}

/*
 * A crash in a promotion can leave a history file without any WAL of its timeline.  PostgreSQL would name that timeline
 * as the parent of the new one.  The Raft log has no fork for it, so no standby would seem to have the primary's WAL.
 */
static void
leave_out_empty_timelines(void)
{
	(void) GetXLogReplayRecPtr(&recoveryTargetTLI);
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
	if (strcmp(message->message_id, "selected new timeline ID: %u") == 0)
	{
		refuse_unreserved_timeline(message->message);
		leave_out_empty_timelines();
	}
}

void
pgr_recovery_target_init(void)
{
	reached = pgr_shared_part(sizeof(*reached));
	allowed_timeline = pgr_shared_part(sizeof(*allowed_timeline));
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
