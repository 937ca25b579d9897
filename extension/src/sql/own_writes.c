/*
 * sql/own_writes.c
 *		last_commit() and wait_for(): a client reads its own writes on a standby.
 *
 * A position is "LSN@timeline".  After a failover the new primary uses the LSNs
 * of lost commits again, so an LSN alone could be reached without its commit.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/timeline.h"
#include "access/xact.h"
#include "access/xlogrecovery.h"
#include "miscadmin.h"
#include "tcop/pquery.h"
#include "utils/builtins.h"
#include "utils/pg_lsn.h"
#include "utils/snapmgr.h"

#include "base/clock.h"
#include "fence/confirmed.h"
#include "fence/fence.h"
#include "receiver/hold.h"
#include "settings/settings.h"
#include "wal/wal_position.h"

/* A wait is this long at most before the next look at the timeline. */
#define LOOK_MS 100

PG_FUNCTION_INFO_V1(pgr_sql_last_commit);
PG_FUNCTION_INFO_V1(pgr_sql_wait_for);

/* The end of the WAL whose commits sessions of this server can see. */
static XLogRecPtr
visible_end(bool standby, TimeLineID *timeline)
{
	if (standby)
		return GetXLogReplayRecPtr(timeline);
	*timeline = GetWALInsertionTimeLine();
	return pgr_wal_written();
}

/* The position is the server's and not the session's, because a pool may have committed on another connection. */
Datum
pgr_sql_last_commit(PG_FUNCTION_ARGS)
{
	bool standby = RecoveryInProgress();
	TimeLineID timeline;
	/* A commit is visible while its record is still replayed, but not while it is held back. */
	XLogRecPtr end = standby ? GetCurrentReplayRecPtr(&timeline) : visible_end(false, &timeline);

	if (standby && pgr_fence != NULL && pgr_hold_age_ms() >= 0)
		end = visible_end(true, &timeline);
	if (!standby && !pgr_fence_is_open() && !pgr_fence_reopens())
		ereport(ERROR, (errcode(ERRCODE_READ_ONLY_SQL_TRANSACTION),
						errmsg("this server is not the primary now, and may lack the last commits"),
						errhint("Connect again, to the node that accepts writes.")));
	if (TransactionIdIsValid(GetTopTransactionIdIfAny()))
		ereport(ERROR, (errcode(ERRCODE_ACTIVE_SQL_TRANSACTION),
						errmsg("pg_replica.last_commit() cannot be called in a transaction that has written"),
						errhint("Call it after the commit.")));
	/* Standbys get only flushed WAL, and nobody else may flush the records of open transactions for a long time. */
	if (!standby)
		XLogFlush(end);
	PG_RETURN_TEXT_P(cstring_to_text(psprintf("%X/%X@%u", LSN_FORMAT_ARGS(end), timeline)));
}

/* A snapshot could hold up the replay that is waited for, and would not show what is replayed. */
static void
give_up_snapshot(void)
{
	if (ActivePortal != NULL && ActiveSnapshotSet() && GetActiveSnapshot() == ActivePortal->portalSnapshot)
	{
		PopActiveSnapshot();
		ActivePortal->portalSnapshot = NULL;
	}
	InvalidateCatalogSnapshot();
	if (HaveRegisteredOrActiveSnapshot())
		ereport(ERROR, (errcode(ERRCODE_ACTIVE_SQL_TRANSACTION),
						errmsg("pg_replica.wait_for() cannot wait while the session holds a snapshot"),
						errhint("Call it at the isolation level READ COMMITTED, outside of functions, and with no "
								"cursor open.")));
}

/* Whether "timeline" went on to "lsn" before the history of the later timeline "present" left it. */
static bool
is_in_history(XLogRecPtr lsn, TimeLineID timeline, TimeLineID present)
{
	List *history = readTimeLineHistory(present);

	return tliInHistory(timeline, history) && lsn <= tliSwitchPoint(timeline, history, NULL);
}

/* A position without a timeline may be that of a later primary, unless every primary has this server's WAL up to it. */
static bool
is_unambiguous(XLogRecPtr lsn, bool standby, int64 begun)
{
	if (pgr_fence == NULL)
		return true;
	if (!standby && !pgr_fence_is_open())
		pgr_fence_require_answer();
	if (!standby || pgr_sync_mode == PGR_SYNC_OFF || pgr_confirmed_covers(lsn))
		return true;
	(void) pgr_confirmed_ask(begun);
	return false;
}

/* Waits until the position is visible here; false if the time is over first.  Timeline 0 stands for any. */
static bool
wait_for_position(XLogRecPtr lsn, TimeLineID timeline, double timeout_ms)
{
	int64 begun = pgr_now_ms();

	for (;;)
	{
		bool standby = RecoveryInProgress();
		TimeLineID present;
		XLogRecPtr end = visible_end(standby, &present);
		int64 waited = pgr_now_ms() - begun;
		int most = (int) Min(LOOK_MS, Max(timeout_ms - waited, 1));
		bool left = timeline != 0 && timeline < present;

		if (left ? is_in_history(lsn, timeline, present)
				 : timeline <= present && lsn <= end && (timeline != 0 || is_unambiguous(lsn, standby, begun)))
			return true;
		if (left || !standby)
			ereport(ERROR, (errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
							errmsg("position %X/%X is not in this server's WAL", LSN_FORMAT_ARGS(lsn)),
							left ? errdetail("A failover gave it up, and commits before it may be lost.")
								 : errdetail("This server is not a standby, so it will not receive it.")));
		if (waited >= timeout_ms)
			return false;
		/* Where nobody wakes this session, it looks often at first: replay is mostly a millisecond behind. */
		if (lsn <= end || !PgrWaitForReplay(lsn, most))
			(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, Min(1 + waited / 10, most),
							 WaitEventExtensionNew("PgReplicaReplay"));
		ResetLatch(MyLatch);
		CHECK_FOR_INTERRUPTS();
	}
}

Datum
pgr_sql_wait_for(PG_FUNCTION_ARGS)
{
	char *position;
	char *at;
	XLogRecPtr lsn;
	TimeLineID timeline;
	double seconds;

	if (PG_ARGISNULL(0) || PG_ARGISNULL(1))
		ereport(ERROR, (errcode(ERRCODE_NULL_VALUE_NOT_ALLOWED), errmsg("position and timeout must not be null")));
	position = text_to_cstring(PG_GETARG_TEXT_PP(0));
	at = position + strcspn(position, "@");
	lsn = DatumGetLSN(DirectFunctionCall1(pg_lsn_in, CStringGetDatum(pnstrdup(position, at - position))));
	timeline = *at == '@' ? pg_strtoint32(at + 1) : 0;
	seconds = DatumGetFloat8(DirectFunctionCall2(interval_part, CStringGetTextDatum("epoch"), PG_GETARG_DATUM(1)));

	give_up_snapshot();
	if (!wait_for_position(lsn, timeline, seconds * 1000))
		ereport(ERROR, (errcode(ERRCODE_QUERY_CANCELED),
						errmsg("this standby has not replayed position %s within the timeout", position),
						errhint("Read from the primary. pg_replica.members() shows each standby's replication lag.")));
	PG_RETURN_VOID();
}
