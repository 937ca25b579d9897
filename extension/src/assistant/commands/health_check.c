/*
 * assistant/commands/health_check.c
 *		The operator's own question to the primary: does it serve the
 *		applications well?
 *
 * pg_replica.health_check_command is run again and again while this server is
 * an open primary.  Since when it has failed is told to the core, which judges
 * whether that calls for a failover.
 */
#include "postgres.h"
#include "base/compat.h"

#include "access/xlog.h"

#include "assistant/assistant.h"
#include "assistant/commands/health_check.h"
#include "base/clock.h"
#include "base/shell_command.h"
#include "fence/fence.h"
#include "settings/settings.h"

#define RUN_EVERY_MS 2000

static struct
{
	PgrShell shell;
	int64 ended_ms;
	int64 passed_ms;  /* the last time on this primary; 0: never */
	int64 failing_ms; /* when the first one began of those that failed since; 0: none did */
} check;

static void
passed(int64 now)
{
	if (check.failing_ms != 0)
		ereport(LOG, (errmsg("pg_replica: pg_replica.health_check_command passes again")));
	check.passed_ms = now;
	check.failing_ms = 0;
}

/* The failure counts from the beginning of the failed run. The time before it says nothing. */
static void
failed(const char *how)
{
	if (check.failing_ms != 0)
		return;
	check.failing_ms = check.shell.begun_ms;
	ereport(LOG, (errmsg("pg_replica: pg_replica.health_check_command does not pass: %s", how),
				  check.passed_ms != 0
					  ? errhint("A failover is asked for when it has not passed for %d ms.", pgr_health_check_grace)
					  : errhint("It has never passed while this server was primary, so no failover is asked for.")));
}

static void
look_after_command(int64 now)
{
	char how[64];
	int status;

	if (pgr_shell_has_ended(&check.shell, &status))
	{
		check.ended_ms = now;
		if (check.shell.killed)
			return;
		pgr_shell_failure(status, how, sizeof(how));
		if (status == 0)
			passed(now);
		else
			failed(how);
	}
	else if (!check.shell.killed && now - check.shell.begun_ms >= pgr_health_check_grace)
	{
		pgr_shell_kill(&check.shell);
		snprintf(how, sizeof(how), "it did not end within %d ms", pgr_health_check_grace);
		failed(how);
	}
}

void
pgr_health_tend(void)
{
	int64 now = pgr_now_ms();
	bool is_asked = pgr_health_check_command[0] != '\0' && !RecoveryInProgress();
	/* A failure does not count while the fence is closed, since that may be its cause. */
	bool counts = is_asked && pgr_fence_is_open();

	if (pgr_health_check_command[0] != '\0')
		pgr_assistant_turn_within(PGR_TURN_WITH_COMMAND_MS);
	if (!counts)
		pgr_shell_kill(&check.shell);
	if (check.shell.pid != 0)
		look_after_command(now);
	if (!is_asked)
		check.passed_ms = 0;
	if (!counts)
		check.failing_ms = 0;
	else if (check.shell.pid == 0 && now - check.ended_ms >= RUN_EVERY_MS &&
			 !pgr_shell_begin(&check.shell, pgr_health_check_command, true))
		check.ended_ms = now;
	pg_atomic_write_u64(&pgr_assistant->health_passed_ms, check.passed_ms);
	pg_atomic_write_u64(&pgr_assistant->health_failing_ms, check.failing_ms);
}

bool
pgr_assistant_health_is_well(char *value, size_t value_size, char *why, size_t why_size)
{
	int64 failing = pg_atomic_read_u64(&pgr_assistant->health_failing_ms);
	int64 lasts = failing == 0 ? 0 : pgr_now_ms() - failing;
	bool passed = pg_atomic_read_u64(&pgr_assistant->health_passed_ms) != 0;

	why[0] = '\0';
	strlcpy(value, passed ? "passes" : "is run on the primary", value_size);
	if (lasts <= pgr_health_check_grace)
		return true;
	strlcpy(value, "does not pass", value_size);
	snprintf(why, why_size, "pg_replica.health_check_command has not passed for %lld ms%s", (long long) lasts,
			 passed ? "" : ", and never on this primary: no failover is asked for");
	return false;
}
