/*
 * restart/state.c
 *		What all processes know about the start and the end of this server, and
 *		about earlier starts that failed.
 */
#include "postgres.h"

#include <signal.h>

#include "miscadmin.h"
#include "storage/ipc.h"
#include "storage/pmsignal.h"

#include "base/clock.h"
#include "restart/restart.h"
#include "state/shared_memory.h"

#define GOOD_START_MS 60000

PgrRestartShared *pgr_restart = NULL;
int pgr_failed_starts = 0;
bool pgr_start_pauses = false;
bool pgr_start_follows_limit = false;

/* Set in the postmaster, and inherited by its children. */
static bool recovers_from_crash = false;

void
pgr_restart_state_init(void)
{
	pgr_restart = pgr_shared_lasting_part(sizeof(PgrRestartShared));
	SpinLockInit(&pgr_restart->mutex);
}

/*
 * A start has failed if its startup process failed, or if it crashed before the
 * server was open.  Only a start that lasted sets the count back: a standby that
 * cannot replay a record is open for a moment at each start.
 *
 * The first start in a row that runs out of room is not counted, since the next one takes
 * the former limits.  Otherwise each restart() that lowers too much would double the pause.
 */
void
pgr_restart_judge_start(bool crashed)
{
	int64 ready = (int64) pg_atomic_read_u64(&pgr_restart->ready_ms);
	int64 failed = (int64) pg_atomic_read_u64(&pgr_restart->failed_ms);
	bool good = failed == 0 && (ready != 0 || !crashed);
	bool is_first_without_room = pg_atomic_read_u32(&pgr_restart->limit_reached_on) != 0 && !pgr_start_follows_limit;

	/* A process that crashed may have held it. */
	SpinLockInit(&pgr_restart->mutex);
	pgr_failed_starts = pgr_restart_recent_failures();
	if (!good && !is_first_without_room)
		pgr_failed_starts++;
	pgr_start_pauses = !good && pg_atomic_read_u32(&pgr_restart->waits_after) == PGR_FAILURE_NONE;
	if (pg_atomic_read_u32(&pgr_restart->waits_after) == PGR_FAILURE_CORRECTED)
		pgr_restart_failure_set(PGR_FAILURE_NONE, InvalidXLogRecPtr, "");
}

int
pgr_restart_recent_failures(void)
{
	int64 ready = (int64) pg_atomic_read_u64(&pgr_restart->ready_ms);
	int64 failed = (int64) pg_atomic_read_u64(&pgr_restart->failed_ms);

	return ready != 0 && (failed != 0 ? failed : pgr_now_ms()) - ready >= GOOD_START_MS ? 0 : pgr_failed_starts;
}

/* A server that crashes again and again before it is open starts anew, because a start can pause and keep the vote. */
bool
pgr_restart_note_recovery(void)
{
	if (pg_atomic_read_u32(&pgr_restart->mode) != PGR_RESTART_NONE ||
		pg_atomic_read_u64(&pgr_restart->failed_ms) != 0 ||
		(pg_atomic_read_u64(&pgr_restart->ready_ms) == 0 && pgr_failed_starts + 1 >= PGR_FAILED_STARTS_MAX))
		return false;
	pgr_restart_judge_start(true);
	pg_atomic_write_u64(&pgr_restart->ready_ms, 0);
	pg_atomic_write_u32(&pgr_restart->startup_pid, 0);
	recovers_from_crash = true;
	return true;
}

void
pgr_restart_note_began(void)
{
	pg_atomic_write_u32(&pgr_restart->began, 1);
}

static void
note_startup_exit(int code, Datum argument)
{
	pg_atomic_write_u32(&pgr_restart->startup_pid, 0);
}

/*
 * After a crash the postmaster starts no background worker until the startup process
 * reports that recovery has started, and looks for them only when the standby is
 * open.  The node would have no vote while the data directory is synced and the WAL
 * is replayed.  So the startup process reports early, and asks for that look.
 */
void
pgr_restart_note_startup(void)
{
	pgr_restart_note_began();
	if (!proc_exit_inprogress && pg_atomic_exchange_u32(&pgr_restart->startup_pid, MyProcPid) != MyProcPid)
		on_proc_exit(note_startup_exit, 0);
	if (recovers_from_crash && pg_atomic_read_u64(&pgr_restart->ready_ms) == 0)
	{
		SendPostmasterSignal(PMSIGNAL_RECOVERY_STARTED);
		SendPostmasterSignal(PMSIGNAL_BACKGROUND_WORKER_CHANGE);
	}
}

void
pgr_restart_note_ready(void)
{
	pg_atomic_write_u64(&pgr_restart->ready_ms, pgr_now_ms());
}

bool
pgr_restart_is_under_way(void)
{
	return pg_atomic_read_u32(&pgr_restart->mode) != PGR_RESTART_NONE &&
		   pg_atomic_read_u32(&pgr_restart->operator_stop) == 0;
}

bool
pgr_restart_server_is_stopping(void)
{
	uint32 stop = pg_atomic_read_u32(&pgr_restart->operator_stop);

	/* SIGTERM lets the clients go on for as long as they like. */
	return stop == SIGINT || stop == SIGQUIT || pg_atomic_read_u32(&pgr_restart->accepted) != 0;
}

void
pgr_restart_failure_set(PgrFailure kind, XLogRecPtr position, const char *text)
{
	SpinLockAcquire(&pgr_restart->mutex);
	pgr_restart->failure_kind = kind;
	pgr_restart->failure_position = position;
	strlcpy(pgr_restart->failure, text, PGR_FAILURE_SIZE);
	SpinLockRelease(&pgr_restart->mutex);
}

XLogRecPtr
pgr_restart_failure_get(char *text, size_t size)
{
	XLogRecPtr position;

	SpinLockAcquire(&pgr_restart->mutex);
	position = pgr_restart->failure_position;
	strlcpy(text, pgr_restart->failure, size);
	SpinLockRelease(&pgr_restart->mutex);
	return position;
}

void
pgr_restart_failure_forget(void)
{
	if (pg_atomic_read_u64(&pgr_restart->failed_ms) != 0)
		return;
	pgr_restart_failure_set(PGR_FAILURE_NONE, InvalidXLogRecPtr, "");
	/* The time in which no promotion was tried does not make this a start that lasted. */
	if (pg_atomic_read_u64(&pgr_restart->ready_ms) != 0)
		pgr_restart_note_ready();
}
