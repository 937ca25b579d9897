/*
 * node/loop_step.c
 *		One step of the core: an event goes in, and its actions are carried out.
 */
#include "postgres.h"

#include "base/clock.h"
#include "runtime/core.h"
#include "runtime/core_guard.h"
#include "fence/fence.h"
#include "node/border.h"
#include "node/loop.h"
#include "node/trace.h"
#include "state/findings.h"

static void
step(PgrLoop *loop)
{
	char problem[sizeof(loop->problem)];
	int32 length;

	if (loop->broken)
		return;
	loop->stepped_ms = pgr_now_ms();
	if (loop->event.full)
	{
		pgr_loop_fail(loop, "an event for the core is larger than its buffer");
		return;
	}
	pgr_trace_event(loop->event.data, loop->event.length);
	length = pgr_core_guard_step(loop->event.data, loop->event.length, loop->actions, PGR_CORE_MAX_ACTIONS, problem,
								 sizeof(problem));
	if (length < 0)
	{
		pgr_trace_refusal(problem);
		pgr_finding_set(PGR_FINDING_CORE, problem);
		pgr_loop_fail(loop, problem);
		return;
	}
	pgr_trace_actions(loop->actions, length);
	pgr_actions_run(loop, loop->actions, length);
	if (!loop->broken && pgr_trace_wants_state())
	{
		/* The actions are carried out, so their buffer is free again. */
		length = pgr_core_guard_state(loop->actions, PGR_CORE_MAX_ACTIONS, problem, sizeof(problem));
		if (length < 0)
			pgr_loop_fail(loop, problem);
		else
			pgr_trace_state(loop->actions, length);
	}
	if (!loop->broken && !pgr_core_guard_tidy(false, problem, sizeof(problem)))
		pgr_loop_fail(loop, problem);
}

/* The core hears of a slow write before any other event, at which it would take the lost time for others' silence. */
void
pgr_loop_step(PgrLoop *loop)
{
	step(loop);
	while (!loop->broken && loop->stored_for_ms >= pgr_election_timeout / 4)
	{
		if (loop->stored_for_ms >= pgr_election_timeout / 2)
			pg_atomic_write_u64(&pgr_fence->starved_ms, pgr_now_ms());
		pgr_event_stored_slowly(&loop->event, (int) Min(loop->stored_for_ms, PG_INT32_MAX));
		loop->stored_for_ms = 0;
		step(loop);
	}
}
