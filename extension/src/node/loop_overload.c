/*
 * node/loop_overload.c
 *		Tells the core when the primary here cannot cope with its load.
 */
#include "postgres.h"

#include <unistd.h>

#include "base/clock.h"
#include "base/cpu_times.h"
#include "fence/fence.h"
#include "node/border.h"
#include "node/loop.h"
#include "settings/settings.h"

#define OVERLOAD_EVERY_MS 1000

/*
 * A stall counts only if the loop has waited for a CPU meanwhile: one that was stopped, or whose
 * machine was paused, says nothing about the load, nor about the next primary.
 */
void
pgr_loop_tell_overload(PgrLoop *loop)
{
	static int64 called_ms = 0;
	static int64 read_ms = 0;
	static int64 waited_ms = 0;
	int64 now = pgr_now_ms();
	int64 stalled_ms = now - called_ms;
	int64 before_ms = waited_ms;
	int least_ms = pgr_election_timeout / 2;
	bool was_read = read_ms != 0;

	called_ms = now;
	if (loop->child || loop->broken || loop->seen.phase != PGR_POSTGRES_PRIMARY)
	{
		read_ms = 0;
		return;
	}
	if (stalled_ms < least_ms && now < read_ms + OVERLOAD_EVERY_MS)
		return;
	read_ms = now;
	waited_ms = pgr_cpu_times_of(getpid()).waited_ns / 1000000;
	stalled_ms = was_read ? Min(stalled_ms, waited_ms - before_ms) : 0;
	if (stalled_ms >= least_ms)
		pg_atomic_write_u64(&pgr_fence->starved_ms, now);
	else if (pg_atomic_read_u32(&pgr_assistant->sessions_overloaded) == 0)
		return;
	pgr_event_overloaded(&loop->event, stalled_ms >= least_ms ? (int) Min(stalled_ms, PG_INT32_MAX) : 0);
	pgr_loop_step(loop);
}
