/*
 * assistant/commands/cleanup_command.c
 *		Ends an archive_cleanup_command that holds up a failover, a rewind or a clone.
 *
 * The checkpointer runs that command after a restartpoint, and does nothing else until it ends, even after a promotion.
 * But a rewind needs a checkpoint of the new primary, a change of sync_mode needs the checkpointer to reload, and the
 * replay of DROP DATABASE waits for it.  Postgres only warns of a command that was killed, and the next restartpoint
 * runs it again.  If only a base backup or a CHECKPOINT waits, the command is left alone, as Postgres leaves it.
 */
#include "postgres.h"
#include "base/compat.h"

#include "access/xlog.h"
#include "miscadmin.h"
#include "replication/walreceiver.h"
#include "storage/proc.h"
#include "utils/wait_event.h"

#include "assistant/assistant.h"
#include "assistant/commands/cleanup_command.h"
#include "base/clock.h"
#include "base/program.h"
#include "fence/fence.h"
#include "fence/sync_readers.h"
#include "restart/restart.h"
#include "state/published_tables.h"

#define LIMIT_MS 10000
#define GRACE_MS 3000
#define TURN_MS 200

static bool
clone_waits(void)
{
	for (int i = 0; i < MaxBackends; i++)
	{
		const volatile PGPROC *proc = &ProcGlobal->allProcs[i];
		bool waits =
			proc->wait_event_info == WAIT_EVENT_CHECKPOINT_START || proc->wait_event_info == WAIT_EVENT_CHECKPOINT_DONE;
		const PgrSyncReader *sender = waits ? pgr_sync_reader_of(proc->pid) : NULL;

		if (sender != NULL && pgr_admission_is_of_a_clone(sender->name))
			return true;
	}
	return false;
}

/* A node in one of these states may need the primary's first checkpoint for a rewind. */
static bool
node_returns(void)
{
	PgrTable members;

	(void) pgr_table_find("members", &members);
	for (int i = 0; i < members.n_rows; i++)
	{
		const char *state = pgr_table_value(&members, i, "state");

		if (strcmp(state, "rewinding") == 0 || strcmp(state, "waiting") == 0 || strcmp(state, "starting") == 0 ||
			strcmp(state, "connecting") == 0)
			return true;
	}
	return false;
}

/* Whether a promotion, or the return of this or another node, waits for the checkpointer. */
static bool
is_awaited(bool streams)
{
	if (clone_waits())
		return true;
	if (streams)
		return false;
	/* It is the checkpointer that turns the wait for synchronous standbys on and off. */
	if (pgr_sync_lets_pass() != (pgr_sync_names()[0] == '\0'))
		return true;
	/* Replay must reach the end of the WAL before this node is promoted, or follows another one. */
	if (RecoveryInProgress())
		return pgr_archiver_waiting_for(WAIT_EVENT_PROC_SIGNAL_BARRIER) != 0 ||
			   pgr_archiver_waiting_for(WAIT_EVENT_REGISTER_SYNC_REQUEST) != 0;
	return node_returns();
}

/* Not by the process group, because the checkpointer is in it. */
static void
end_command(pid_t command)
{
	static pid_t asked = 0;
	static int64 asked_ms;

	if (command != 0 && command != asked)
	{
		ereport(LOG,
				(errmsg("pg_replica kills archive_cleanup_command, for which a promotion or a node has waited %d s",
						LIMIT_MS / 1000),
				 errdetail("It gets SIGTERM, or SIGINT if it ignores that, and SIGKILL after %d s.", GRACE_MS / 1000)));
		asked = command;
		asked_ms = pgr_now_ms();
		pgr_program_end_tree(command, SIGTERM, PostmasterPid == 1);
	}
	else if (command != 0 && pgr_now_ms() - asked_ms >= GRACE_MS)
		pgr_program_end_tree(command, SIGKILL, PostmasterPid == 1);
}

void
pgr_cleanup_command_tend(void)
{
	/* Replay may have many restartpoints ahead, so the limit is for all runs together. */
	static int64 blocked_ms = 0;
	static int64 seen_ms = 0; /* 0: nothing waited at the last turn */
	pid_t checkpointer = pgr_archiver_waiting_for(WAIT_EVENT_ARCHIVE_CLEANUP_COMMAND);
	bool standby = RecoveryInProgress();
	/* The state is set before the WAL receiver connects, and the flag afterwards. */
	bool streams = WalRcv->walRcvState == WALRCV_STREAMING && WalRcv->ready_to_display;
	bool blocks = checkpointer != 0 && pgr_config.valid && !(standby && pgr_config.restored) && is_awaited(streams);
	int64 now = pgr_now_ms();

	if (checkpointer == 0 && (streams || !standby))
		blocked_ms = 0;
	if (blocks && seen_ms != 0)
		blocked_ms += now - seen_ms;
	seen_ms = blocks ? now : 0;
	if (blocks || blocked_ms > 0)
		pgr_assistant_turn_within(TURN_MS);
	if (blocks && blocked_ms >= LIMIT_MS)
		end_command(pgr_program_child_of(checkpointer));
}
