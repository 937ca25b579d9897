/*
 * fence/sleepers.c
 *		Sessions sleep until the node worker has news for them.
 *
 * A condition variable has a spinlock, and a session that is frozen with it would stop the voting loop.
 */
#include "postgres.h"

#include "base/compat.h"

#include "miscadmin.h"

#include "fence/sleepers.h"
#include "state/shared_memory.h"

/* Only sessions are woken.  The few other processes that write look by themselves. */
#define POLL_MS 5

/* One bit for each kind of news that somebody expects. */
static pg_atomic_uint32 *expected_by_any;

/* For each session, by its place in allProcs.  What is left over from an earlier sleep only sets a latch in vain. */
static volatile uint8 *expected;

void
pgr_sleepers_init(void)
{
	expected_by_any = pgr_shared_part(sizeof(pg_atomic_uint32));
	expected = pgr_shared_lasting_part(MaxConnections);
}

void
pgr_sleepers_expect(PgrNews news)
{
	int me = MyProc - ProcGlobal->allProcs;

	if (me >= MaxConnections)
		return;
	expected[me] = news;
	(void) pg_atomic_fetch_or_u32(expected_by_any, 1 << news); /* a barrier, too */
}

void
pgr_sleepers_sleep(int64 limit_ms, uint32 wait_event)
{
	/* A process that exits in the middle of a commit would try to roll it back. */
	int at_death = InterruptHoldoffCount > 0 ? WL_POSTMASTER_DEATH : WL_EXIT_ON_PM_DEATH;

	if (MyProc - ProcGlobal->allProcs >= MaxConnections)
		limit_ms = Min(limit_ms, POLL_MS);
	if (WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | at_death, Max(limit_ms, 1), wait_event) & WL_POSTMASTER_DEATH)
		pg_usleep(POLL_MS * 1000L);
	ResetLatch(MyLatch);
}

void
pgr_sleepers_wake(PgrNews news)
{
	/* The postmaster and the voter child have no sessions. */
	if (MyProc == NULL || (pg_atomic_fetch_and_u32(expected_by_any, ~(1 << news)) & (1 << news)) == 0)
		return;
	for (int i = 0; i < MaxConnections; i++)
		if (expected[i] == news)
			SetLatch(&ProcGlobal->allProcs[i].procLatch);
}
