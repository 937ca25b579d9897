/*
 * fence/drain.c
 *		Before a planned handover, open transactions end while new ones wait at their first write.
 *
 * The node worker notes the transaction that each session is in, and watches it end, so sessions
 * keep no count.  None of this is needed for safety: the fence closes whatever is still open.
 */
#include "postgres.h"

#include <signal.h>

#include "base/compat.h"

#include "miscadmin.h"
#include "storage/proc.h"

#include "base/clock.h"
#include "base/hot.h"
#include "fence/drain.h"
#include "fence/fence.h"
#include "state/mailbox.h"
#include "state/shared_memory.h"

#define POLL_MS 5

/* A mark names a session's transaction, or that it was in none.  0 is no mark. */
#define MARK_OF(proc) ((uint64) PgrTransactionOf(proc) + 1)

typedef struct Drain
{
	pg_atomic_uint64 until_ms;
	pg_atomic_uint32 holds; /* new transactions wait */
} Drain;

static Drain *drain PGR_HOT_DATA = NULL;
static bool drained = false; /* in the node worker */

/* Two marks for each session, by its place in allProcs: which transaction may end, and which one has waited. */
static volatile uint64 *open_marks;
static volatile uint64 *held_marks;

void
pgr_drain_init(void)
{
	drain = pgr_shared_part(sizeof(Drain));
	open_marks = pgr_shared_lasting_part(2 * MaxConnections * sizeof(uint64));
	held_marks = open_marks + MaxConnections;
}

bool
pgr_drain_is_set(void)
{
	return (int64) pg_atomic_read_u64(&drain->until_ms) > pgr_now_ms();
}

void
pgr_drain_set(int64 until_ms)
{
	pg_write_barrier(); /* a session that stops waiting must see the fence as it is by now */
	pg_atomic_write_u32(&drain->holds, 0);
	pg_atomic_write_u64(&drain->until_ms, until_ms);
	drained = false;
}

/* When the fence has closed, open transactions wait, too: the handover may still be given up. */
static void
wait_for_outcome(void)
{
	int me = MyProc - ProcGlobal->allProcs;

	while (me < MaxConnections && pgr_drain_is_set() &&
		   (open_marks[me] != MARK_OF(MyProc) || pg_atomic_read_u64(&pgr_fence->deadline) == 0))
	{
		held_marks[me] = MARK_OF(MyProc);
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, POLL_MS,
						 WaitEventExtensionNew("PgReplicaHandover"));
		ResetLatch(MyLatch);
		CHECK_FOR_INTERRUPTS();
	}
	pg_read_barrier();
}

PGR_HOT void
pgr_drain_require(void)
{
	if (pg_atomic_read_u32(&drain->holds) != 0)
		wait_for_outcome();
	pgr_fence_require();
}

/*
 * Whether a marked transaction remains; takes the marks off the others.  A transaction is over before its answer is
 * sent, and the fence must stay open for that answer.  So its session must be idle again, or in its next transaction.
 */
static bool
marked_remain(volatile uint64 *marks)
{
	bool remain = false;

	for (int i = 0; i < MaxConnections; i++)
	{
		volatile PGPROC *proc = &ProcGlobal->allProcs[i];
		uint64 now;

		if (marks[i] == 0)
			continue;
		now = MARK_OF(proc);
		pg_read_barrier();
		if (proc->pid == 0 || proc->databaseId == InvalidOid || kill(proc->pid, 0) != 0 ||
			(now == InvalidLocalTransactionId + 1 ? proc->wait_event_info == WAIT_EVENT_CLIENT_READ : now != marks[i]))
			marks[i] = 0;
		else if (!pgr_mailbox_has_request_of(i))
			remain = true;
	}
	return remain;
}

bool
pgr_drain_advance(void)
{
	if (drained || !pgr_drain_is_set())
		return false;
	/* The exchange is a barrier: a transaction gets its mark, or sees that it has to wait. */
	if (pg_atomic_exchange_u32(&drain->holds, 1) == 0)
		for (int i = 0; i < MaxConnections; i++)
			open_marks[i] = MARK_OF(&ProcGlobal->allProcs[i]);
	drained = !marked_remain(open_marks);
	return drained;
}

bool
pgr_drain_owes_answer(void)
{
	return marked_remain(held_marks);
}
