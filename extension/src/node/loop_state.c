/*
 * node/loop_state.c
 *		How the loop shows that it turns, or that it has to end, and what it leaves to the next one.
 */
#include "postgres.h"

#include <sys/timerfd.h>

#include "base/clock.h"
#include "fence/fence.h"
#include "node/loop.h"
#include "node/worker.h"

PgrWorkerShared *pgr_worker = NULL;
volatile PgrWorkerMemory *pgr_worker_memory = NULL;
int pgr_stuck_fd = -1;

void
pgr_loop_remember(uint32 followed, uint32 timeline, int64 commits_end)
{
	pgr_worker_memory->whole = false;
	pgr_worker_memory->followed = followed;
	pgr_worker_memory->timeline = timeline;
	pgr_worker_memory->commits_end = commits_end;
	pgr_worker_memory->whole = true;
}

/* A worker with a short lease turns ten times a second, and has to be woken before that lease ends. */
int
pgr_loop_stuck_after_ms(int64 turned_ms)
{
	int64 left = (int64) pg_atomic_read_u64(&pgr_fence->deadline) / 1000000 - turned_ms;

	return left > 0 && left < pgr_election_timeout / 3 ? Max(pgr_election_timeout * 3 / 20, 150) : PGR_STUCK_AFTER_MS;
}

/* The timer is set first, so that it also finds a loop that gets stuck between the two lines. */
void
pgr_loop_heartbeat(int64 now)
{
	int ms = pgr_loop_stuck_after_ms(now);
	struct itimerspec alarm = {.it_value = {ms / 1000, (ms % 1000) * 1000000L}};

	(void) timerfd_settime(pgr_stuck_fd, 0, &alarm, NULL);
	pg_atomic_write_u64(&pgr_worker->heartbeat_ms, (uint64) now);
}

/* The watchdog has more patience with a slow disk than with a loop. */
void
pgr_loop_begin_storing(PgrLoop *loop)
{
	loop->storing_since_ms = pgr_now_ms();
	pg_atomic_write_u32(&pgr_worker->storing, 1);
}

void
pgr_loop_end_storing(PgrLoop *loop)
{
	int64 now = pgr_now_ms();

	loop->stored_for_ms += now - loop->storing_since_ms;
	pgr_loop_heartbeat(now);
	pg_atomic_write_u32(&pgr_worker->storing, 0);
}

void
pgr_loop_fail(PgrLoop *loop, const char *problem)
{
	if (loop->broken)
		return;
	loop->broken = true;
	strlcpy(loop->problem, problem, sizeof(loop->problem));
}
