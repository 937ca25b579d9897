/*
 * fence/fence.c
 *		Nobody writes on this server without a lease (promise P2).
 *
 * The node worker keeps the end of the lease in shared memory, and every
 * backend looks at it by itself: when a statement that writes begins
 * (fence/statements.c; an early and clear answer, no more), before a commit
 * (the transaction is rolled back), and again when the commit is durable but
 * not yet told to the client (the connection is closed instead, because the
 * outcome is then really unknown).  So nothing has to be done to fence a
 * server: a worker that is dead, stuck or cut off, a frozen machine, and a
 * backend whose postmaster was killed all end in a lease that has run out.
 *
 * "At most one node writes" holds for the moment of the last of these looks, which fence/answer.c
 * takes when the answer goes out.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/transam.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "miscadmin.h"

#include "base/hot.h"
#include "fence/commit_token.h"
#include "fence/confirmed.h"
#include "fence/drain.h"
#include "fence/fence.h"
#include "fence/opening.h"
#include "fence/sleepers.h"
#include "settings/settings.h"
#include "state/wake.h"

void
pgr_fence_reset(void)
{
	pgr_fence_set_lease(0, 0, "this node has started and has not been made the primary yet",
						pgr_sync_mode != PGR_SYNC_OFF);
	pg_atomic_write_u32(&pgr_fence->reads, 0);
	pg_atomic_write_u32(&pgr_fence->commits, 0);
	pgr_admission_allow(NULL, 0);
}

/*
 * is_still_open
 *		The node worker closes the fence and then reads the flush position; we
 *		flush and then read the fence.  With a barrier on both sides one of us
 *		sees the other, so a commit that is acknowledged is in what the worker
 *		reports (rule A5).
 */
static PGR_HOT bool
is_still_open(void)
{
	pg_memory_barrier();
	return pgr_fence_is_open() || pgr_fence_reopens();
}

static PGR_HOT void
after_commit(bool prepare)
{
	bool has_xid = TransactionIdIsValid(GetTopTransactionIdIfAny());

	/* nobody waits for autovacuum's answer */
	if ((!has_xid && !pgr_commit_ended_prepared()) || PgrAmAutovacuum())
		return;

	/* Every backend reads this cache line, so it is written only for a change. */
	if (pg_atomic_read_u32(&pgr_fence->committed) == 0)
	{
		pg_atomic_write_u32(&pgr_fence->committed, 1);
		pgr_worker_wake();
	}

	if (!pgr_commit_is_confirmed(prepare))
		pgr_fence_suppress_answer("The wait for a synchronous standby ended without its confirmation.");
	else if (pgr_wait_has_hung_up())
		pgr_fence_suppress_answer("The wait for a synchronous standby was given up before it was confirmed.");
	else if (!is_still_open())
		pgr_fence_suppress_answer("The lease of this node ran out while the transaction was being committed.");
	else
		pgr_fence_watch_answer();
}

/*
 * A subtransaction, or a parallel worker's share, is covered by its top
 * transaction.
 */
static PGR_HOT void
transaction_event(XactEvent event, void *arg)
{
	switch (event)
	{
		case XACT_EVENT_PRE_COMMIT:
		case XACT_EVENT_PRE_PREPARE:
			if (pgr_fence_function_has_written || TransactionIdIsValid(GetTopTransactionIdIfAny()))
				pgr_drain_require();
			pgr_commit_begins(event == XACT_EVENT_PRE_PREPARE);
			break;

		case XACT_EVENT_COMMIT:
		case XACT_EVENT_PREPARE:
			/* a NOTIFY gets its xid only after PRE_COMMIT, and so does what another extension writes there */
			after_commit(event == XACT_EVENT_PREPARE);
			if (event == XACT_EVENT_PREPARE)
				pgr_drain_prepared();
			pgr_fence_function_has_written = false;
			pgr_token_cursor_is_held = false;
			pgr_commit_forget();
			break;

		case XACT_EVENT_ABORT:
			pgr_fence_function_has_written = false;
			pgr_token_cursor_is_held = false;
			pgr_commit_forget();
			break;

		case XACT_EVENT_PARALLEL_PRE_COMMIT:
		case XACT_EVENT_PARALLEL_COMMIT:
		case XACT_EVENT_PARALLEL_ABORT:
			break;
	}
}

/* Called in the postmaster; every child inherits the hooks. */
void
pgr_fence_init(void)
{
	pgr_lease_init();
	pgr_opening_init();
	pgr_drain_init();
	pgr_sleepers_init();
	pgr_confirmed_init();
	pgr_marks_init();
	pgr_fence_functions_init();
	RegisterXactCallback(transaction_event, NULL);
	pgr_fence_subscription_init();
}
