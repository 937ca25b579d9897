/*
 * assistant/commands/role_command.c
 *		Tells others which role this server has: pg_replica.role_change_command.
 *
 * One command runs at a time, and the newest role counts: a command that still
 * runs when the role changes again is killed.  Only a handover that is announced waits for it.
 */
#include "postgres.h"

#include "base/compat.h"

#include <stdlib.h>
#include <sys/wait.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogrecovery.h"
#include "catalog/pg_control.h"
#include "storage/ipc.h"

#include "assistant/assistant.h"
#include "assistant/commands/role_command.h"
#include "base/clock.h"
#include "base/control_file.h"
#include "base/shell_command.h"
#include "base/text.h"
#include "fence/drain.h"
#include "fence/fence.h"
#include "restart/restart.h"
#include "settings/settings.h"
#include "state/published_tables.h"

#define NOT_ENDED PG_UINT32_MAX

static const char *const role_names[] = {"", "primary", "standby", "stopped", "handover"};

static struct
{
	PgrShell shell;
	PgrRole told;
	char *text;		 /* as it was told */
	int64 closed_ms; /* since when this primary may not write; 0: it may */
	bool tells_end;	 /* by a callback at the end of this process */
} command;

/* Writes that are refused for a moment do not make a primary a standby. */
static PgrRole
role_now(int64 now)
{
	if (RecoveryInProgress())
		return PGR_ROLE_STANDBY;
	if (pgr_fence_is_open())
	{
		command.closed_ms = 0;
		return pgr_announce_handover && pgr_drain_is_set() ? PGR_ROLE_HANDOVER : PGR_ROLE_PRIMARY;
	}
	/* An announcement that is late must not overtake the command of the next primary. */
	if (command.told == PGR_ROLE_HANDOVER)
		return PGR_ROLE_STANDBY;
	if (command.closed_ms == 0)
		command.closed_ms = now;
	return now - command.closed_ms < pgr_election_timeout ? command.told : PGR_ROLE_STANDBY;
}

static TimeLineID
timeline_on_disk(void)
{
	ControlFileData control;

	return pgr_control_read(XLOG_CONTROL_FILE, &control) ? control.checkPointCopy.ThisTimeLineID : 0;
}

static TimeLineID
timeline_now(void)
{
	TimeLineID timeline = 0;

	if (!RecoveryInProgress())
		return GetWALInsertionTimeLine();
	(void) GetXLogReplayRecPtr(&timeline);
	/* Replay has not begun. */
	return timeline != 0 ? timeline : timeline_on_disk();
}

/* Why the last node was appointed, or why this one is not the primary. */
static void
put_reason(PgrRole role, char *out, size_t size)
{
	PgrTable history;

	if (role == PGR_ROLE_PRIMARY && pgr_table_find("history", &history) && history.n_rows > 0)
		strlcpy(out, pgr_table_value(&history, history.n_rows - 1, "reason"), size);
	else if (role == PGR_ROLE_STOPPED)
		strlcpy(out, "the server stops", size);
	else if (role == PGR_ROLE_HANDOVER)
		strlcpy(out, "the primary is about to hand over", size);
	else
		pgr_fence_reason(out, size);
}

/* The environment of this process: only its children read these. */
static void
put_environment(PgrRole role, TimeLineID timeline_id, const char *reason)
{
	(void) setenv("PGREPLICA_ROLE", role_names[role], 1);
	(void) setenv("PGREPLICA_NODE", pgr_node_name, 1);
	(void) setenv("PGREPLICA_TIMELINE", pgr_sprintf("%u", timeline_id), 1);
	(void) setenv("PGREPLICA_REASON", reason, 1);
}

static void
tell(PgrRole role)
{
	char reason[PGR_REASON_SIZE];

	pgr_shell_kill(&command.shell);
	put_reason(role, reason, sizeof(reason));
	put_environment(role, timeline_now(), reason);
	command.told = role;
	command.shell.outlives = proc_exit_inprogress;
	pg_atomic_write_u32(&pgr_assistant->role_status, NOT_ENDED);
	pg_write_barrier(); /* see pgr_role_lets_drain() */
	pg_atomic_write_u32(&pgr_assistant->role_told, role);
	if (!pgr_shell_begin(&command.shell, pgr_role_change_command, true))
		pg_atomic_write_u32(&pgr_assistant->role_status, W_EXITCODE(127, 0));
}

/*
 * A stop, and the death of the postmaster.  After a crash and an immediate stop the next start tells.  A primary
 * restarts only to become a standby.
 */
static void
tell_end(int code, Datum argument)
{
	if (pgr_role_change_command[0] != '\0' && command.told != PGR_ROLE_UNKNOWN)
		tell(pgr_restart_is_under_way() && !RecoveryInProgress() ? PGR_ROLE_STANDBY : PGR_ROLE_STOPPED);
}

void
pgr_role_tell_before_start(void)
{
	if (pgr_role_change_command[0] == '\0')
		return;
	put_environment(PGR_ROLE_STANDBY, timeline_on_disk(), "the server has not started yet");
	if (pgr_shell_begin(&command.shell, pgr_role_change_command, true))
		ereport(LOG, (errmsg("pg_replica tells pg_replica.role_change_command role \"%s\" before the server starts",
							 role_names[PGR_ROLE_STANDBY])));
}

bool
pgr_role_lets_drain(void)
{
	bool told = pg_atomic_read_u32(&pgr_assistant->role_told) == PGR_ROLE_HANDOVER;

	pg_read_barrier();
	return !pgr_announce_handover || pgr_role_change_command[0] == '\0' ||
		   (told && pg_atomic_read_u32(&pgr_assistant->role_status) != NOT_ENDED);
}

static void
look_after_command(void)
{
	char how[64];
	int status;

	if (!pgr_shell_has_ended(&command.shell, &status) || command.shell.killed)
		return;
	pg_atomic_write_u32(&pgr_assistant->role_status, status);
	if (status == 0)
		ereport(LOG,
				(errmsg("pg_replica: pg_replica.role_change_command was told role \"%s\"", role_names[command.told])));
	else
	{
		pgr_shell_failure(status, how, sizeof(how));
		ereport(LOG, (errmsg("pg_replica: pg_replica.role_change_command failed for role \"%s\": %s",
							 role_names[command.told], how)));
	}
}

/* A command that has failed runs again, because an operator may have mended it. */
void
pgr_role_command_reloaded(void)
{
	uint32 status = pg_atomic_read_u32(&pgr_assistant->role_status);

	if (status != 0 && status != NOT_ENDED)
		command.told = PGR_ROLE_UNKNOWN;
}

void
pgr_role_tend(void)
{
	PgrRole role = role_now(pgr_now_ms());

	if (command.text == NULL || strcmp(command.text, pgr_role_change_command) != 0)
	{
		command.told = PGR_ROLE_UNKNOWN;
		free(command.text);
		command.text = strdup(pgr_role_change_command);
	}
	if (pgr_role_change_command[0] == '\0')
		return;
	pgr_assistant_turn_within(PGR_TURN_WITH_COMMAND_MS);
	if (!command.tells_end)
		before_shmem_exit(tell_end, 0);
	command.tells_end = true;
	look_after_command();
	/* A command that was killed for a change of the role runs again if the former role is back. */
	if (role == PGR_ROLE_UNKNOWN || (role == command.told && !command.shell.killed))
		return;
	/* Else they could end in the wrong order. */
	if (command.shell.pid != 0)
		pgr_shell_kill(&command.shell);
	else
		tell(role);
}

bool
pgr_role_command_is_well(char *value, size_t value_size, char *why, size_t why_size)
{
	uint32 told = pg_atomic_read_u32(&pgr_assistant->role_told);
	uint32 status = pg_atomic_read_u32(&pgr_assistant->role_status);
	char how[64];

	why[0] = '\0';
	strlcpy(value, told == PGR_ROLE_UNKNOWN ? "not run yet" : role_names[told], value_size);
	if (told == PGR_ROLE_UNKNOWN || status == 0)
		return true;
	if (status == NOT_ENDED)
	{
		strlcat(value, ", still running", value_size);
		return true;
	}
	pgr_shell_failure(status, how, sizeof(how));
	snprintf(why, why_size, "pg_replica.role_change_command failed: %s", how);
	return false;
}
