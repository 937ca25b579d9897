/*
 * assistant/cleanup_command.c
 *		Ends an archive_cleanup_command that holds up a failover, a rewind or a clone.
 *
 * The checkpointer runs that command after a restartpoint, and does nothing else until it ends, even after a promotion.
 * But a rewind needs a checkpoint of the new primary, a change of sync_mode needs the checkpointer to reload, and the
 * replay of DROP DATABASE waits for it.  Postgres only warns of a command that was killed, and the next restartpoint
 * runs it again.  A restored backup is left alone, and so is a streaming standby on which nothing waits.
 */
#include "postgres.h"
#include "base/compat.h"

#include "access/xlog.h"
#include "replication/walreceiver.h"
#include "storage/proc.h"
#include "utils/wait_event.h"

#include "assistant/assistant.h"
#include "base/clock.h"
#include "base/program.h"
#include "restart/restart.h"

#define LIMIT_MS 10000
#define TURN_MS 200

/* Whether replay, a base backup or a CHECKPOINT waits for the checkpointer. */
static bool
is_awaited(void)
{
	for (uint32 i = 0; i < ProcGlobal->allProcCount; i++)
	{
		const volatile PGPROC *proc = &ProcGlobal->allProcs[i];
		uint32 event = proc->pid != 0 ? proc->wait_event_info : 0;

		if (event == WAIT_EVENT_CHECKPOINT_START || event == WAIT_EVENT_CHECKPOINT_DONE ||
			event == WAIT_EVENT_PROC_SIGNAL_BARRIER || event == WAIT_EVENT_REGISTER_SYNC_REQUEST)
			return true;
	}
	return false;
}

void
pgr_cleanup_command_tend(void)
{
	/* Replay may have many restartpoints ahead, so the limit is for all runs together. */
	static int64 blocked_ms = 0;
	static int64 seen_ms = 0; /* 0: no command ran at the last turn */
	bool has_killed = blocked_ms >= LIMIT_MS;
	pid_t checkpointer = pgr_archiver_waiting_for(WAIT_EVENT_ARCHIVE_CLEANUP_COMMAND);
	bool standby = RecoveryInProgress();
	/* The state is set before the WAL receiver connects, and the flag afterwards. */
	bool streams = WalRcv->walRcvState == WALRCV_STREAMING && WalRcv->ready_to_display;
	bool is_harmless = streams && (checkpointer == 0 || !is_awaited());
	int64 now = pgr_now_ms();

	if (!pgr_config.valid || (standby ? pgr_config.restored || is_harmless : checkpointer == 0))
	{
		blocked_ms = seen_ms = 0;
		return;
	}
	if (checkpointer != 0 && seen_ms != 0)
		blocked_ms += now - seen_ms;
	seen_ms = checkpointer != 0 ? now : 0;
	if (checkpointer != 0 || blocked_ms > 0)
		pgr_assistant_turn_within(TURN_MS);
	if (checkpointer == 0 || blocked_ms < LIMIT_MS)
		return;
	if (!has_killed)
		ereport(LOG, (errmsg("pg_replica kills archive_cleanup_command, which has blocked the checkpointer for %d s",
							 LIMIT_MS / 1000),
					  errdetail("Replay, a rewind or a base backup may wait for it. Further runs are killed at once "
								"while that is so.")));
	/* Not by the process group: the checkpointer is in it, and its children inherit that it ignores SIGTERM. */
	pgr_program_kill_descendants(checkpointer);
}
