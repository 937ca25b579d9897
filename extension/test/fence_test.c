/*
 * fence_test.c
 *		A worker that starts does not know yet whether commits wait for a
 *		quorum, and a commit may be on its way (P3).  The core waits for what is
 *		observed after it has changed that (P11).
 *
 * A plain program: it has fence/lease.c and node/actions.c inside, and needs no server.
 * See run.sh beside it.
 */
#include "../src/fence/lease.c"
#include "../src/node/actions.c"

#include "check.h"

static PgrFenceShared fence;
PgrRestartShared *pgr_restart = &(PgrRestartShared){0};

/* There is none to wake. */
void
pgr_assistant_wake(void)
{
}

void
pgr_sleepers_wake(PgrNews news)
{
}

/* Nor is there a watchdog. */
void
pgr_loop_heartbeat(int64 now)
{
}

static bool
waits_after(int64 deadline_ms, bool quorum)
{
	pgr_fence_set_lease(deadline_ms, 1, "test", quorum);
	return pg_atomic_read_u32(&fence.quorum) != 0;
}

static bool
is_told_after(bool quorum)
{
	static PgrLoop loop;
	PgrSetLeaseAction action = {.why = "test", .quorum = quorum};

	loop.tell_anyway = false;
	set_lease(&loop, &action);
	return loop.tell_anyway;
}

int
main(void)
{
	int64 open = pgr_now_ns() / 1000000 + 60000;

	pgr_fence = &fence;

	CHECK_OR_SAY(waits_after(open, true), " while open with a quorum");
	CHECK_OR_SAY(waits_after(0, false), " when closed by who does not know it");
	CHECK_OR_SAY(!waits_after(open, false), " when open without one");
	CHECK_OR_SAY(waits_after(0, true), " when closed by who knows one");

	CHECK_OR_SAY(!is_told_after(false), " by a core that has just started");
	CHECK_OR_SAY(is_told_after(true), " of a quorum that the closed fence has kept");
	CHECK_OR_SAY(!is_told_after(true), " of the same again");
	return verdict("fence_test");
}
