/*
 * node/loop_step.c
 *		One step of the core: an event goes in, and its actions are carried out.
 */
#include "postgres.h"

#include "base/clock.h"
#include "runtime/core.h"
#include "runtime/core_guard.h"
#include "node/loop.h"
#include "node/trace.h"
#include "state/findings.h"

void
pgr_loop_step(PgrLoop *loop)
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
