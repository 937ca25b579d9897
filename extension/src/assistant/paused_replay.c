/*
 * assistant/paused_replay.c
 *		Replay that its primary's settings have stopped.
 */
#include "postgres.h"
#include "base/compat.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "utils/guc.h"

#include "assistant/assistant.h"
#include "base/clock.h"
#include "restart/restart.h"
#include "settings/settings.h"
#include "state/published_tables.h"

/*
 * All standbys stop at the same record.  They take turns, which are longer than
 * this worker sleeps, and a restart takes.
 */
#define TURN_OF_A_NODE_MS 10000

/* How many standbys come before this one. */
static int
turn_of_this_node(void)
{
	PgrTable members;
	int before = 0;

	if (!pgr_table_find("members", &members))
		return pgr_config.self;
	for (int row = 0; row < members.n_rows; row++)
	{
		if (strcmp(pgr_table_value(&members, row, "node"), pgr_node_name) == 0)
			return before;
		if (strstr(pgr_table_value(&members, row, "state"), "primary") == NULL)
			before++;
	}
	return before;
}

/* The setting of which this server has too little for its data, or NULL. */
static const char *
find_need(PgrNeed *need)
{
	PgrNeed needs[PGR_NEEDS];

	if (!pgr_settings_needed(needs))
		return NULL;
	for (int i = 0; i < PGR_NEEDS; i++)
	{
		const char *value = GetConfigOption(needs[i].setting, false, false);

		*need = needs[i];
		if (atoi(value) < need->least)
			return value;
	}
	return NULL;
}

/*
 * pgr_replay_resume
 *		A standby with less room than its primary pauses, until somebody restarts
 *		it with more.  It cannot be promoted meanwhile, nor follow another
 *		primary.  Every start gives it what its data needs by then (settings/settings.c).
 */
void
pgr_replay_resume(void)
{
	static int64 restarts_ms = 0;
	PgrNeed need;
	const char *value;

	if (!RecoveryInProgress() || GetRecoveryPauseState() != RECOVERY_PAUSED || pgr_restart_is_under_way() ||
		(value = find_need(&need)) == NULL)
	{
		restarts_ms = 0;
		return;
	}
	if (restarts_ms == 0)
		restarts_ms = pgr_now_ms() + turn_of_this_node() * TURN_OF_A_NODE_MS;
	if (pgr_now_ms() < restarts_ms)
		return;
	ereport(LOG,
			(errmsg("pg_replica restarts this server: its primary has %s = %d, and with %s here replay has stopped",
					need.setting, need.least, value)));
	(void) pgr_restart_request(PGR_RESTART_FAST);
}
