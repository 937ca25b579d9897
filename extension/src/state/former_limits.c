/*
 * state/former_limits.c
 *		The values of max_connections and the like that a primary had before restart() lowered them.
 *
 * While restart() lowers them, the WAL and pg_control have the new values, but the
 * primary still runs with the old ones (sql/lowering.c).  So the rest of its timeline
 * can have more prepared transactions, locks or running transactions than a restarted
 * node has room for.  Replay then fails, at each start with the new values.
 *
 * The file "limits" in the state directory has a line for each setting: its name, the
 * old value, and that timeline.
 */
#include "postgres.h"
#include "base/compat.h"

#include "access/xlog_internal.h"
#include "access/xlogrecovery.h"
#include "catalog/pg_control.h"
#include "lib/stringinfo.h"

#include "base/files.h"
#include "base/text.h"
#include "state/former_limits.h"
#include "state/state_directory.h"

static void (*next_redo)(XLogReaderState *record) = NULL;

/* A missing file or line raises nothing.  A start reads it before the state directory is open. */
void
pgr_former_limits_restore(PgrNeed *needs, TimeLineID timeline)
{
	char *text = pgr_file_read(pgr_sprintf("%s/" PGR_STORE_LIMITS, pgr_state_dir), PGR_STORE_FILE_MAX, NULL);

	for (int i = 0; text != NULL && i < PGR_NEEDS; i++)
	{
		const char *line = strstr(text, needs[i].setting);
		int former;
		TimeLineID lowered_on;

		if (line != NULL && sscanf(line, "%*s %d %u", &former, &lowered_on) == 2 && timeline <= lowered_on)
			needs[i].least = Max(needs[i].least, former);
	}
	free(text);
}

void
pgr_former_limits_remember(const int *values, TimeLineID timeline)
{
	PgrNeed needs[PGR_NEEDS];
	StringInfoData text;
	bool lowers = false;
	char problem[512];

	if (!pgr_settings_needed(needs))
		return;
	for (int i = 0; i < PGR_NEEDS; i++)
		lowers = lowers || values[i] < needs[i].least;
	if (!lowers)
		return;
	/* After a restart() that was given up, the primary still has the values from before that one. */
	pgr_former_limits_restore(needs, timeline);
	initStringInfo(&text);
	for (int i = 0; i < PGR_NEEDS; i++)
		appendStringInfo(&text, "%s %d %u\n", needs[i].setting, needs[i].least, timeline);
	if (!pgr_state_directory_replace(PGR_STORE_LIMITS, text.data, text.len, problem, sizeof(problem)))
		ereport(LOG, (errmsg("pg_replica could not store the values that restart() lowers: %s", problem)));
	pfree(text.data);
}

/*
 * PostgreSQL writes new values only after a shutdown checkpoint or at the end of
 * recovery, and then runs with them.  restart() does after an online checkpoint.
 */
static void
redo(XLogReaderState *record)
{
	static bool after_online_checkpoint = false;
	uint8 info = XLogRecGetInfo(record) & ~XLR_INFO_MASK;

	if (info == XLOG_CHECKPOINT_ONLINE || info == XLOG_CHECKPOINT_SHUTDOWN || info == XLOG_END_OF_RECOVERY)
		after_online_checkpoint = info == XLOG_CHECKPOINT_ONLINE;
	else if (info == XLOG_PARAMETER_CHANGE && after_online_checkpoint)
	{
		xl_parameter_change change;
		TimeLineID timeline;

		memcpy(&change, XLogRecGetData(record), sizeof(change));
		(void) GetCurrentReplayRecPtr(&timeline);
		pgr_former_limits_remember((int[]){change.MaxConnections, change.max_worker_processes, change.max_wal_senders,
										   change.max_prepared_xacts, change.max_locks_per_xact},
								   timeline);
	}
	next_redo(record);
}

void
pgr_former_limits_init(void)
{
	/* A copy of a node must not write to that node's state directory. */
	if (pgr_config.original != NULL)
		return;
	next_redo = RmgrTable[RM_XLOG_ID].rm_redo;
	RmgrTable[RM_XLOG_ID].rm_redo = redo;
}
