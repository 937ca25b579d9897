/*
 * sql/lowering.c
 *		restart() lowers max_connections and the other settings that a standby needs enough of.
 *
 * A standby does not start with less than the WAL says of its primary.  PostgreSQL writes a
 * lower value only when a primary starts with it, and no node starts as a primary.  So
 * the running primary writes that record, just before all nodes restart.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xloginsert.h"
#include "catalog/pg_control.h"
#include "common/controldata_utils.h"
#include "miscadmin.h"
#include "postmaster/bgwriter.h"
#include "storage/lwlock.h"
#include "storage/shmem.h"

#include "base/clock.h"
#include "base/own_session.h"
#include "base/refuse.h"
#include "fence/fence.h"
#include "remote/check_connections.h"
#include "restart/restart.h"
#include "settings/raised.h"
#include "shared_settings/own_files.h"
#include "sql/lowering.h"
#include "state/facts.h"
#include "state/former_limits.h"
#include "state/mailbox.h"
#include "state/node_table.h"
#include "state/published_tables.h"

/* A node that would not start tries again every 5 seconds. */
#define LIMIT_MS 20000

#define HAS_REPLAYED "SELECT 'yes' WHERE pg_catalog.pg_lsn_ge(pg_catalog.pg_last_wal_replay_lsn(), '%X/%X')"

/* Asks each other node that holds data.  Returns false if one does not answer, or has not replayed up to "lsn". */
static bool
others_agree(const PgrLowering *lowering, XLogRecPtr lsn)
{
	PgrNeed needs[PGR_NEEDS];
	PgrTable members;
	bool agree = pgr_settings_needed(needs) && pgr_table_find("members", &members);

	for (int row = 0; agree && row < members.n_rows; row++)
	{
		int node = pgr_node_number(pgr_table_value(&members, row, "node"));
		char *state = pgr_table_value(&members, row, "state");
		char *files = "";
		PgrQuery query;

		if (node == pgr_config.self || strcmp(state, "witness") == 0 || strcmp(state, "removed") == 0 ||
			strcmp(state, "unlisted") == 0)
			continue;
		if (pgr_check_connect(&query, node, LIMIT_MS))
		{
			if (pgr_query_value(&query, psprintf(HAS_REPLAYED, LSN_FORMAT_ARGS(lsn)))[0] != '\0')
				files = pgr_own_files_ask(&query);
			pgr_query_close(&query);
		}
		for (int i = 0; i < PGR_NEEDS; i++)
		{
			char *next = pgr_fact_find(files, psprintf(PGR_FILES_NEXT "%s", needs[i].setting));

			agree = agree && next != NULL &&
					(lowering->after[i] == lowering->before[i] || atoi(next) == lowering->after[i]);
		}
	}
	return agree;
}

bool
pgr_lowering_is_wanted(PgrLowering *lowering)
{
	PgrNeed needs[PGR_NEEDS];

	lowering->words = NULL;
	if (pgr_published == NULL || RecoveryInProgress() || !pgr_fence_is_open() || !pgr_settings_needed(needs))
		return false;
	for (int i = 0; i < PGR_NEEDS; i++)
	{
		const char *name = needs[i].setting;
		int next = pgr_next_start_number(name);
		/* After a restart() that was given up, the WAL already has the lower value. */
		bool is_lower = needs[i].raised ? next + pgr_raised_on_top(name) < needs[i].least
										: next < atoi(GetConfigOption(name, false, false));

		lowering->before[i] = needs[i].least;
		lowering->after[i] = is_lower ? next : needs[i].least;
		if (is_lower)
			lowering->words = lowering->words == NULL ? psprintf("%s to %d", name, next)
													  : psprintf("%s, %s to %d", lowering->words, name, next);
		if (is_lower && strcmp(name, "max_prepared_transactions") == 0 &&
			atoi(pgr_session_value("SELECT pg_catalog.count(*) FROM pg_catalog.pg_prepared_xacts", NULL)) > next)
			REFUSE(errmsg("restart was refused: more than %d transactions are prepared", next),
				   errhint("Commit them or roll them back before you lower max_prepared_transactions."));
	}
	return lowering->words != NULL && others_agree(lowering, InvalidXLogRecPtr);
}

/* As XLogReportParameters(), which is private.  The values are in the order of pgr_settings_needed(). */
static XLogRecPtr
report(const int *values)
{
	bool found;
	ControlFileData *control = ShmemInitStruct("Control File", sizeof(ControlFileData), &found);
	xl_parameter_change record;
	XLogRecPtr end;

	if (!found)
		elog(ERROR, "could not find the control file in shared memory");
	record = (xl_parameter_change){.MaxConnections = values[0],
								   .max_worker_processes = values[1],
								   .max_wal_senders = values[2],
								   .max_prepared_xacts = values[3],
								   .max_locks_per_xact = values[4],
								   .wal_level = control->wal_level,
								   .wal_log_hints = control->wal_log_hints,
								   .track_commit_timestamp = control->track_commit_timestamp};
	XLogBeginInsert();
	XLogRegisterData((char *) &record, sizeof(record));
	end = XLogInsert(RM_XLOG_ID, XLOG_PARAMETER_CHANGE);
	XLogFlush(end);

	LWLockAcquire(ControlFileLock, LW_EXCLUSIVE);
	control->MaxConnections = record.MaxConnections;
	control->max_worker_processes = record.max_worker_processes;
	control->max_wal_senders = record.max_wal_senders;
	control->max_prepared_xacts = record.max_prepared_xacts;
	control->max_locks_per_xact = record.max_locks_per_xact;
	update_controlfile(DataDir, control, true);
	LWLockRelease(ControlFileLock);
	return end;
}

void
pgr_lowering_prepare(const PgrLowering *lowering)
{
	char reply[PGR_REPLY_SIZE] = "a standby has not replayed the new values; see pg_replica.members()";
	bool replayed = false;
	XLogRecPtr end;

	/* A standby begins its next recovery here, and so meets no older record with a higher value. */
	RequestCheckpoint(CHECKPOINT_IMMEDIATE | CHECKPOINT_FORCE | CHECKPOINT_WAIT);
	pgr_former_limits_remember(lowering->after, GetWALInsertionTimeLine());
	if (!pgr_fence_is_open())
		REFUSE(errmsg("restart was refused: this server is not the primary any more"));
	end = report(lowering->after);
	ereport(LOG, (errmsg("pg_replica lowers %s", lowering->words)));
	for (int64 until = pgr_now_ms() + LIMIT_MS; pgr_now_ms() < until && !QueryCancelPending; pg_usleep(200 * 1000L))
	{
		replayed = replayed || others_agree(lowering, end);
		if (replayed &&
			pgr_mailbox_ask("restart", 2, (const char *[]){"dry_run", "all"}, LIMIT_MS, reply, sizeof(reply)))
			return;
	}
	if (pgr_fence_is_open())
		(void) report(lowering->before);
	CHECK_FOR_INTERRUPTS();
	REFUSE(errmsg("restart was refused: %s", reply));
}
