/*
 * node/loop_overload.c
 *		Tells the core when this server cannot cope with its load, and measures how late the leader is.
 */
#include "postgres.h"

#include <unistd.h>

#include "base/clock.h"
#include "base/cpu_times.h"
#include "fence/fence.h"
#include "node/border.h"
#include "node/loop.h"
#include "node/worker.h"
#include "settings/settings.h"
#include "state/node_table.h"

#define OVERLOAD_EVERY_MS 1000
#define SILENCE_PERIOD_MS 300000

/* Keeps the maximum of this period and the one before.  A silence ends when this node gives its leader up. */
void
pgr_loop_measure_silence(const PgrLoop *loop, const char *sender)
{
	static int leader = -1;
	static int64 heard_ms = 0;
	static int64 period_ms = 0;
	static int64 longest_ms[2];
	int64 now = pgr_now_ms();

	if (now - period_ms >= SILENCE_PERIOD_MS)
	{
		period_ms = now;
		longest_ms[1] = longest_ms[0];
		longest_ms[0] = 0;
	}
	if (leader >= 0)
		longest_ms[0] = Max(longest_ms[0], now - heard_ms);
	if (leader != loop->leader || (sender != NULL && pgr_node_number(sender) == leader))
		heard_ms = now;
	leader = loop->leader;
	pg_atomic_write_u64(&pgr_worker->leader_silence_ms, Max(longest_ms[0], longest_ms[1]));
}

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
	bool primary = loop->seen.phase == PGR_POSTGRES_PRIMARY;
	/* A standby warns earlier, because its warning delays no failover. */
	int least_ms = pgr_election_timeout / (primary ? 2 : 4);
	bool was_read = read_ms != 0;

	called_ms = now;
	if (loop->child || loop->broken || (!primary && loop->seen.phase != PGR_POSTGRES_STANDBY))
	{
		read_ms = 0;
		return;
	}
	pgr_fence_expect_renewal();
	if (stalled_ms < pgr_election_timeout / 2 && now < read_ms + OVERLOAD_EVERY_MS)
		return;
	read_ms = now;
	waited_ms = pgr_cpu_times_of(getpid()).waited_ns / 1000000;
	stalled_ms = was_read ? Min(stalled_ms, waited_ms - before_ms) : 0;
	if (stalled_ms >= least_ms && primary)
		pg_atomic_write_u64(&pgr_fence->starved_ms, now);
	if (stalled_ms >= least_ms)
		pg_atomic_write_u64(primary ? &pgr_worker->primary_stalled_ms : &pgr_worker->stalled_ms, now);
	else if (!primary || pg_atomic_read_u32(&pgr_assistant->sessions_overloaded) == 0)
		return;
	pgr_event_overloaded(&loop->event, stalled_ms >= least_ms ? (int) Min(stalled_ms, PG_INT32_MAX) : 0);
	pgr_loop_step(loop);
}
