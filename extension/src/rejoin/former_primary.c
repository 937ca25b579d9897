/*
 * rejoin/former_primary.c
 *		Brings a server that ended as a primary back to the fork before it starts.
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlog_internal.h"

#include "base/clock.h"
#include "base/control_file.h"
#include "base/files.h"
#include "rejoin/former_primary.h"
#include "rejoin/retract.h"
#include "state/identity.h"
#include "wal/timeline_history.h"
#include "wal/wal_position.h"

/* The voter answers long before; this is for one that cannot vote. */
#define ANSWER_ELECTION_TIMEOUTS 4
#define LOOK_MS 2

TimeLineID
pgr_ended_as_primary(void)
{
	ControlFileData control;
	const TimeLineID *later;
	int n;
	TimeLineID timeline, parent;
	XLogRecPtr fork;

	if (!pgr_file_exists(PGR_IDENTITY_FILE) || pgr_file_may_exist(BACKUP_LABEL_FILE) ||
		!pgr_control_read(XLOG_CONTROL_FILE, &control) || control.state != DB_IN_PRODUCTION)
		return 0;
	/* There may have been no checkpoint since its promotion. */
	timeline = control.checkPointCopy.ThisTimeLineID;
	n = pgr_histories(&later);
	for (int i = 0; i < n; i++)
		if (later[i] > timeline && pgr_history_read(later[i], &parent, &fork) == PGR_HISTORY_REAL)
			timeline = later[i];
	return timeline;
}

static bool
await_answer(void)
{
	int64 until = pgr_now_ms() + ANSWER_ELECTION_TIMEOUTS * (int64) pgr_election_timeout;

	while (pg_atomic_read_u32(&pgr_work->answered) == 0)
	{
		if (pgr_now_ms() >= until)
			return false;
		pg_usleep(LOOK_MS * 1000L);
	}
	return true;
}

/* Cuts off the WAL behind the fork, without help from another server. */
static bool
cut(TimeLineID timeline, XLogRecPtr fork)
{
	char why[PGR_WHY_SIZE];

	if (pgr_retract(timeline, fork, why, sizeof(why)) || !pgr_wal_record_follows(fork, PG_UINT64_MAX, timeline))
	{
		ereport(LOG, (errmsg("pg_replica starts this node as a standby from %X/%X on timeline %u, without a rewind",
							 LSN_FORMAT_ARGS(fork), timeline)));
		return true;
	}
	ereport(LOG, (errmsg("pg_replica has to rewind this node to %X/%X on timeline %u: %s", LSN_FORMAT_ARGS(fork),
						 timeline, why)));
	return false;
}

bool
pgr_former_primary_needs_rewind(PgrJob *job)
{
	while (await_answer())
	{
		*job = pgr_order_attempt().job;
		if (job->work != PGR_WORK_NONE)
		{
			pgr_job_file_step(job, PGR_STEP_ORDERED);
			return true;
		}
		if (XLogRecPtrIsInvalid(job->fork) || cut(job->timeline, job->fork))
			return false;
		/* The voter gives another answer to that. */
		pg_atomic_write_u32(&pgr_work->cannot_cut, 1);
		pg_write_barrier();
		pg_atomic_write_u32(&pgr_work->answered, 0);
	}
	ereport(LOG, (errmsg("pg_replica starts the server without knowing whether another one has taken over")));
	return false;
}
