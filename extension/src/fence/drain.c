/*
 * fence/drain.c
 *		Before a planned handover, open transactions end while new ones wait at their first write.
 *
 * The node worker marks each session that is busy.  A session keeps its mark until it tells its client that it is
 * idle, because one request may be several transactions: CREATE INDEX CONCURRENTLY, a procedure that commits, several
 * statements in one string.  None of this is needed for safety: the fence closes whatever is still open.
 */
#include "postgres.h"

#include <signal.h>

#include "base/compat.h"

#include "miscadmin.h"
#include "storage/proc.h"
#include "storage/procarray.h"
#include "utils/array.h"
#include "utils/fmgrprotos.h"
#include "utils/memutils.h"

#include "base/clock.h"
#include "base/hot.h"
#include "fence/drain.h"
#include "fence/fence.h"
#include "fence/sleepers.h"
#include "settings/settings.h"
#include "state/mailbox.h"
#include "state/shared_memory.h"

/* Between two searches for held sessions that block a marked one. */
#define SEARCH_MS 20

/* So long after a PREPARE TRANSACTION its second phase is waited for.  The transaction manager may be gone. */
#define SECOND_PHASE_MS 1000

typedef struct Drain
{
	pg_atomic_uint64 until_ms;
	pg_atomic_uint32 holds;		  /* new transactions wait */
	pg_atomic_uint32 searcher;	  /* pid of the held session that is to search for blockers */
	pg_atomic_uint32 prepared;	  /* transactions that have had no second phase here */
	pg_atomic_uint64 prepared_ms; /* of the last of them */
} Drain;

static Drain *drain PGR_HOT_DATA = NULL;

/* In the node worker. */
static bool drained = false;
static int64 release_ms = 0; /* when those who are held may go on, once; 0: they have */

/* Two marks for each session, by its place in allProcs: it may go on, and it has waited.  A mark is its pid, or 0. */
static volatile int *open_marks;
static volatile int *held_marks;

/* This session has a mark in held_marks. */
static bool has_waited PGR_HOT_DATA = false;

void
pgr_drain_init(void)
{
	drain = pgr_shared_part(sizeof(Drain));
	open_marks = pgr_shared_lasting_part(2 * MaxConnections * sizeof(int));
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
	/* The fence is open again by now if the handover was given up. */
	if (until_ms == 0 && pgr_drain_is_set() && pg_atomic_read_u64(&pgr_fence->deadline) == 0)
		pg_atomic_write_u32(&pgr_fence->handed_over, 1);
	pg_write_barrier(); /* a session that stops waiting must see the fence as it is by now */
	pg_atomic_write_u32(&drain->holds, 0);
	pg_atomic_write_u64(&drain->until_ms, until_ms);
	drained = false;
	release_ms = pgr_now_ms() + pgr_handover_patience / 2;
	pgr_sleepers_wake(PGR_NEWS_OF_DRAIN);
}

static bool
is_held(int session)
{
	int pid = ProcGlobal->allProcs[session].pid;

	return pid != 0 && held_marks[session] == pid && open_marks[session] != pid;
}

static void
release(int session)
{
	open_marks[session] = held_marks[session];
	SetLatch(&ProcGlobal->allProcs[session].procLatch);
}

static void
release_all(void)
{
	for (int i = 0; i < MaxConnections; i++)
		if (is_held(i))
			release(i);
}

static bool
is_marked_and_blocked(int session)
{
	volatile PGPROC *proc = &ProcGlobal->allProcs[session];

	return proc->waitLock != NULL && open_marks[session] == proc->pid;
}

/* ---- in sessions --------------------------------------------------------- */

/* Releases the held sessions that this one waits for, and returns "waiters" with those in between. */
static List *
release_blockers_of(int pid, List *waiters)
{
	ArrayType *blockers = DatumGetArrayTypeP(DirectFunctionCall1(pg_blocking_pids, Int32GetDatum(pid)));
	PGPROC *waiter = BackendPidGetProc(pid);

	for (int i = 0; waiter != NULL && i < ArrayGetNItems(ARR_NDIM(blockers), ARR_DIMS(blockers)); i++)
	{
		int blocker = ((int32 *) ARR_DATA_PTR(blockers))[i];
		PGPROC *proc = BackendPidGetProc(blocker);
		int session = proc != NULL ? proc - ProcGlobal->allProcs : MaxConnections;

		if (session >= MaxConnections || !is_held(session))
			waiters = list_append_unique_int(waiters, blocker);
		else if (waiter->wait_event_info == (PG_WAIT_LOCK | LOCKTAG_VIRTUALTRANSACTION))
			release_all(); /* CREATE INDEX CONCURRENTLY waits for them one after the other */
		else
			release(session);
	}
	return waiters;
}

/*
 * A held session has locks already: of the tables in its statement, or advisory ones.  The deadlock detector does not
 * know what it waits for.  The search takes locks, so a held session does it for the node worker.
 */
static void
release_blockers(void)
{
	MemoryContext scratch = AllocSetContextCreate(CurrentMemoryContext, "pg_replica drain", ALLOCSET_DEFAULT_SIZES);
	MemoryContext before = MemoryContextSwitchTo(scratch);
	List *waiters = NIL;

	for (int i = 0; i < MaxConnections; i++)
		if (is_marked_and_blocked(i))
			waiters = lappend_int(waiters, open_marks[i]);
	for (int i = 0; i < list_length(waiters); i++)
		waiters = release_blockers_of(list_nth_int(waiters, i), waiters);
	MemoryContextSwitchTo(before);
	MemoryContextDelete(scratch);
}

/* When the fence has closed, open transactions wait, too: the handover may still be given up. */
static void
wait_for_outcome(void)
{
	int me = MyProc - ProcGlobal->allProcs;

	while (me < MaxConnections)
	{
		uint32 asked = MyProcPid;

		pgr_sleepers_expect(PGR_NEWS_OF_DRAIN);
		if (!pgr_drain_is_set() || (open_marks[me] == MyProcPid && pg_atomic_read_u64(&pgr_fence->deadline) != 0))
			break;
		held_marks[me] = MyProcPid;
		has_waited = true;
		pgr_sleepers_sleep((int64) pg_atomic_read_u64(&drain->until_ms) - pgr_now_ms(),
						   WaitEventExtensionNew("PgReplicaHandover"));
		CHECK_FOR_INTERRUPTS();
		if (pg_atomic_compare_exchange_u32(&drain->searcher, &asked, 0))
			release_blockers();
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

void
pgr_drain_require_answer(void)
{
	if (pg_atomic_read_u32(&drain->holds) != 0)
		wait_for_outcome();
	pgr_fence_require_answer();
}

void
pgr_drain_prepared(void)
{
	pg_atomic_write_u64(&drain->prepared_ms, pgr_now_ms());
	pg_atomic_fetch_add_u32(&drain->prepared, 1);
}

/* It is the end of an open transaction, in whichever session it comes. */
void
pgr_drain_require_second_phase(void)
{
	int me = MyProc - ProcGlobal->allProcs;
	uint32 prepared = pg_atomic_read_u32(&drain->prepared);

	if (me < MaxConnections)
		open_marks[me] = MyProcPid;
	while (prepared > 0 && !pg_atomic_compare_exchange_u32(&drain->prepared, &prepared, prepared - 1))
		;
	if (pg_atomic_read_u32(&drain->holds) != 0)
		wait_for_outcome();
	pgr_fence_require_second_phase();
}

PGR_HOT void
pgr_drain_answered(bool idle)
{
	int me;

	if (!has_waited && pg_atomic_read_u32(&drain->holds) == 0)
		return;
	has_waited = false;
	if ((me = MyProc - ProcGlobal->allProcs) >= MaxConnections)
		return;
	held_marks[me] = 0;
	if (idle)
		open_marks[me] = 0;
}

/* ---- in the node worker -------------------------------------------------- */

/* A transaction is over before its answer is sent, and the fence must stay open for that answer. */
static bool
is_busy(volatile PGPROC *proc)
{
	bool in_transaction = PgrTransactionOf(proc) != InvalidLocalTransactionId;

	pg_read_barrier();
	return proc->pid != 0 && proc->databaseId != InvalidOid &&
		   (in_transaction || proc->wait_event_info != WAIT_EVENT_CLIENT_READ) && kill(proc->pid, 0) == 0;
}

/* Whether a marked session remains.  Takes the marks off those that have ended, or were idle before they got one. */
static bool
marked_remain(volatile int *marks)
{
	bool remain = false;

	for (int i = 0; i < MaxConnections; i++)
	{
		int mark = marks[i];

		if (mark == 0)
			continue;
		if (mark != ProcGlobal->allProcs[i].pid || !is_busy(&ProcGlobal->allProcs[i]))
			marks[i] = 0;
		else if (!pgr_mailbox_has_request_of(i))
			remain = true;
	}
	return remain;
}

static bool
second_phase_is_due(void)
{
	return pg_atomic_read_u32(&drain->prepared) > 0 &&
		   pgr_now_ms() - (int64) pg_atomic_read_u64(&drain->prepared_ms) < SECOND_PHASE_MS;
}

/*
 * A marked session may wait for a held one.  A wait for its lock can be found.  A wait of the client for its own
 * second connection, or one through dblink, cannot: so after half of the patience all that are held go on, once.
 */
static void
look_for_waits(void)
{
	static int64 searched_ms = 0;
	bool blocked = false;
	int searcher = -1;

	if (release_ms != 0 && pgr_now_ms() >= release_ms)
	{
		release_ms = 0;
		release_all();
	}
	if (pgr_now_ms() - searched_ms < SEARCH_MS)
		return;
	searched_ms = pgr_now_ms();
	for (int i = 0; i < MaxConnections; i++)
	{
		blocked = blocked || is_marked_and_blocked(i);
		if (is_held(i) && (ProcGlobal->allProcs[i].wait_event_info & 0xFF000000) == PG_WAIT_EXTENSION)
			searcher = i;
	}
	if (!blocked || searcher < 0)
		return;
	pg_atomic_write_u32(&drain->searcher, held_marks[searcher]);
	SetLatch(&ProcGlobal->allProcs[searcher].procLatch);
}

bool
pgr_drain_advance(void)
{
	if (drained || !pgr_drain_is_set())
		return false;
	/* The exchange is a barrier: a transaction gets its mark, or sees that it has to wait. */
	if (pg_atomic_exchange_u32(&drain->holds, 1) == 0)
	{
		for (int i = 0; i < MaxConnections; i++)
			open_marks[i] = is_busy(&ProcGlobal->allProcs[i]) ? ProcGlobal->allProcs[i].pid : 0;
		pgr_sleepers_wake(PGR_NEWS_OF_DRAIN);
	}
	drained = !marked_remain(open_marks);
	/* PREPARE TRANSACTION is counted before its session loses its mark.  A second phase has a mark before it counts. */
	pg_read_barrier();
	drained = drained && !second_phase_is_due() && !marked_remain(open_marks);
	if (!drained && pg_atomic_read_u64(&pgr_fence->deadline) != 0)
		look_for_waits();
	return drained;
}

bool
pgr_drain_owes_answer(void)
{
	return marked_remain(held_marks);
}
