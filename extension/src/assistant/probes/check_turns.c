/*
 * assistant/probes/check_turns.c
 *		Starts the worker that runs check() (check/check_worker.c) now and then, and after each reload.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "postmaster/bgworker.h"
#include "utils/memutils.h"

#include "assistant/assistant.h"
#include "assistant/probes/check_turns.h"
#include "assistant/slots/idle_slots.h"
#include "base/clock.h"
#include "base/process.h"
#include "state/findings.h"
#include "state/published_tables.h"

#define TURN_MS 60000

/* A server that starts, or changes its role and with it settings, has better things to do. */
#define SOON_MS 2000

/*
 * Each other node is asked in sessions there, and each database takes a process
 * here.  Where nothing changes, this is done less and less often, up to here.
 */
#define THOROUGH_PAUSE_MS (10 * TURN_MS)

static int64 due_ms = 0;
static int64 thorough_due_ms = 0;
static int64 thorough_pause_ms = TURN_MS;
static BackgroundWorkerHandle *running = NULL;

void
pgr_check_reloaded(void)
{
	due_ms = thorough_due_ms = pgr_now_ms() + SOON_MS;
	thorough_pause_ms = TURN_MS;
}

static bool
is_running(void)
{
	pid_t pid;

	if (running == NULL)
		return false;
	if (GetBackgroundWorkerPid(running, &pid) != BGWH_STOPPED)
		return true;
	pfree(running);
	running = NULL;
	return false;
}

static void
begin(bool thoroughly)
{
	BackgroundWorker worker;
	MemoryContext before;

	pgr_process_describe_worker(&worker, "pg_replica check", "pgr_check_main");
	worker.bgw_flags |= BGWORKER_BACKEND_DATABASE_CONNECTION;
	worker.bgw_start_time = BgWorkerStart_ConsistentState;
	worker.bgw_main_arg = BoolGetDatum(thoroughly);
	before = MemoryContextSwitchTo(TopMemoryContext);
	if (!RegisterDynamicBackgroundWorker(&worker, &running))
	{
		running = NULL;
		pgr_finding_set(PGR_FINDING_UNCHECKED,
						"no background worker is free to look at pg_hba.conf and the extensions");
	}
	MemoryContextSwitchTo(before);
}

void
pgr_check_tend(void)
{
	static uint64 settled_ms = 0;
	int64 now = pgr_now_ms();

	if (RecoveryInProgress() && !HotStandbyActive())
		return;
	pgr_idle_slots_tend();
	if (due_ms == 0)
		pgr_check_reloaded();
	/* The core's rows have changed, or another node has reloaded.  More changes often follow. */
	if (settled_ms != pg_atomic_read_u64(&pgr_published[PGR_PUBLISHED_SETTLED].at_ms))
	{
		settled_ms = pg_atomic_read_u64(&pgr_published[PGR_PUBLISHED_SETTLED].at_ms);
		due_ms = Min(due_ms, now + SOON_MS);
		thorough_due_ms = Min(thorough_due_ms, now + TURN_MS / 2);
		thorough_pause_ms = TURN_MS;
	}
	if (is_running())
		return;
	if (now >= due_ms)
	{
		begin(now >= thorough_due_ms);
		if (now >= thorough_due_ms)
		{
			thorough_due_ms = now + thorough_pause_ms;
			thorough_pause_ms = Min(2 * thorough_pause_ms, THOROUGH_PAUSE_MS);
		}
		due_ms = Min(now + TURN_MS, thorough_due_ms);
	}
	pgr_assistant_turn_within(due_ms - now);
}
