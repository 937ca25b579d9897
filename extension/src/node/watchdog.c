/*
 * node/watchdog.c
 *		Looks whether the node worker still turns its loop.
 *
 * A worker that is alive but stuck cannot renew a lease, so nothing unsafe
 * happens; but it does not come back by itself either.  It is never killed:
 * Postgres would answer that by ending every session.
 */
#include "postgres.h"

#include <signal.h>
#include <unistd.h>

#include "base/compat.h"

#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "postmaster/interrupt.h"
#include "storage/ipc.h"
#include "storage/latch.h"

#include "assistant/probes/disk_probe.h"
#include "base/clock.h"
#include "fence/fence.h"
#include "fence/opening.h"
#include "node/worker.h"
#include "runtime/shared_numbers.h"
#include "settings/settings.h"

/* A disk may take its time; a loop may not. */
#define PATIENCE_WITH_DISK_MS 10000
#define REPEAT_MS 5000
#define CONFIRM_MS 50
#define IDLE_MS 60000
#define STARVED_PERIODS 10

typedef struct Watch
{
	uint32 pid;			/* of the worker that seems to be stuck */
	int64 heartbeat_ms; /* at which it seems to be stuck */
	int64 suspected_ms; /* 0: not suspected */
	int64 thawed_ms;	/* 0: SIGCONT was not sent */
	int64 told_ms;		/* 0: SIGTERM was not sent */
	bool logged;
} Watch;

static void
send_signal(uint32 pid, int signal_number)
{
	/* It may have left just now: then there is nothing to do. */
	(void) kill((pid_t) pid, signal_number);
}

static void
tell_to_leave(Watch *watch, int64 now)
{
	if (!watch->logged)
		ereport(LOG, (errmsg("pg_replica node worker (PID %u) has been stuck for %lld ms and is told to leave",
							 watch->pid, (long long) (now - watch->heartbeat_ms))));
	watch->logged = true;
	watch->told_ms = now;
	pg_atomic_write_u32(&pgr_worker->leave_now, 1);
	send_signal(watch->pid, SIGTERM);
	send_signal(watch->pid, SIGCONT);
}

/* Acts on a worker whose loop is stuck, one step per call. */
static void
escalate(Watch *watch, int64 now, int64 period)
{
	if (watch->suspected_ms == 0)
		watch->suspected_ms = now;
	else if (watch->thawed_ms == 0 && now - watch->suspected_ms >= CONFIRM_MS)
	{
		watch->thawed_ms = now;
		ereport(LOG,
				(errmsg("pg_replica node worker (PID %u) has not turned its loop for %lld ms and is told to continue",
						watch->pid, (long long) (now - watch->heartbeat_ms))));
		send_signal(watch->pid, SIGCONT);
	}
	else if (watch->thawed_ms != 0 && watch->told_ms == 0 &&
			 now - Max(watch->thawed_ms, watch->heartbeat_ms + period) >= period)
		tell_to_leave(watch, now);
	else if (watch->told_ms != 0 && now - watch->told_ms >= REPEAT_MS)
		tell_to_leave(watch, now);
}

static bool
was_starved(int64 now)
{
	int64 stalled_ms = (int64) pg_atomic_read_u64(&pgr_worker->stalled_ms);

	return pgr_fence_was_starved() || (stalled_ms != 0 && now - stalled_ms < PGR_MILLIS_OVERLOAD_REMEMBERED);
}

/*
 * When to look again, in milliseconds.  The timer of a worker that turns wakes
 * the watchdog when it is needed.
 */
static int64
look(Watch *watch, int64 begun)
{
	int64 heartbeat = (int64) pg_atomic_read_u64(&pgr_worker->heartbeat_ms);
	uint32 pid;
	int64 now = pgr_now_ms();
	int64 period = PGR_STUCK_AFTER_MS;
	bool storing = pg_atomic_read_u32(&pgr_worker->storing) != 0;
	int64 limit = storing ? Max(PATIENCE_WITH_DISK_MS, period) : pgr_loop_stuck_after_ms(heartbeat);

	/* The next worker would wait for the same disk. */
	if (storing && pgr_disk_look(InvalidXLogRecPtr).busy)
	{
		pgr_fence_expect_renewal();
		return period;
	}
	pg_read_barrier();
	pid = pg_atomic_read_u32(&pgr_worker->pid);
	/* Only one that has turned since then is judged: a number may be left over from before a crash. */
	if (pid == 0 || heartbeat < begun || now - heartbeat < limit)
	{
		memset(watch, 0, sizeof(*watch));
		return storing ? period : IDLE_MS;
	}
	if (watch->pid != pid || watch->heartbeat_ms != heartbeat)
		memset(watch, 0, sizeof(*watch));
	watch->pid = pid;
	watch->heartbeat_ms = heartbeat;
	/* A worker that lacks CPU time is slow, not stuck.  If it were ended, the others would elect at once. */
	escalate(watch, now, was_starved(now) ? STARVED_PERIODS * period : period);
	return watch->thawed_ms == 0 ? CONFIRM_MS : period / 2;
}

void
pgr_watchdog_main(Datum argument)
{
	int64 begun = pgr_now_ms();
	Watch watch = {0};

	pqsignal(SIGTERM, SignalHandlerForShutdownRequest);
	BackgroundWorkerUnblockSignals();
	while (!ShutdownRequestPending)
	{
		int64 pause = pgr_config.valid ? look(&watch, begun) : IDLE_MS;
		uint64 count;

		(void) WaitLatchOrSocket(
			MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH | (pgr_config.valid ? WL_SOCKET_READABLE : 0),
			pgr_stuck_fd, (long) pause, PG_WAIT_EXTENSION);
		ResetLatch(MyLatch);
		/* Before the next look, so that a timer that runs out during it is not missed. */
		if (read(pgr_stuck_fd, &count, sizeof(count)) < 0)
			(void) 0; /* it was something else */
		CHECK_FOR_INTERRUPTS();
	}

	/* The postmaster tells all background workers to end at the same moment. */
	pgr_opening_give_up();
	/* 0 would mean: never start it again. */
	proc_exit(1);
}
