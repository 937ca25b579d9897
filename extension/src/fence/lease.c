/*
 * fence/lease.c
 *		Until when this server may write, in shared memory: the node worker sets
 *		it, every backend looks at it.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/xlog.h"
#include "miscadmin.h"

#include "base/clock.h"
#include "base/hot.h"
#include "base/shared_text.h"
#include "fence/fence.h"
#include "fence/opening.h"
#include "fence/sleepers.h"
#include "runtime/shared_numbers.h"
#include "settings/settings.h"
#include "state/shared_memory.h"

PgrFenceShared *pgr_fence PGR_HOT_DATA = NULL;
int pgr_fence_refusal PGR_HOT_DATA = 0;
bool pgr_fence_function_has_written PGR_HOT_DATA = false;
bool pgr_fence_known_as_primary PGR_HOT_DATA = false;

void
pgr_lease_init(void)
{
	pgr_fence = pgr_shared_part(sizeof(PgrFenceShared));
}

static PGR_HOT bool
is_open_until(uint64 deadline)
{
	/* the clock is read last: most callers find a plain answer before it */
	return deadline != 0 && (int64) deadline > pgr_now_ns();
}

PGR_HOT bool
pgr_fence_is_open(void)
{
	uint64 deadline;

	if (pgr_fence == NULL)
		return true;
	deadline = pg_atomic_read_u64(&pgr_fence->deadline);
	/* The caller may read "quorum" and "term" next, which were set before the deadline. */
	pg_read_barrier();
	return is_open_until(deadline);
}

bool
pgr_fence_was_starved(void)
{
	int64 starved_ms = (int64) pg_atomic_read_u64(&pgr_fence->starved_ms);

	return starved_ms != 0 && pgr_now_ms() - starved_ms < PGR_MILLIS_OVERLOAD_REMEMBERED;
}

/* Sessions wait longer for a starved worker, as the other nodes do (Overloads.java). */
int64
pgr_fence_renewal_patience_ms(void)
{
	return (int64) pgr_election_timeout * (pgr_fence_was_starved() ? 5 : 1);
}

void
pgr_fence_expect_renewal(void)
{
	uint64 deadline = pg_atomic_read_u64(&pgr_fence->deadline);

	if (deadline != 0 && !is_open_until(deadline))
		pg_atomic_write_u64(&pgr_fence->expected, pgr_now_ns());
}

static int64
patience_begins_ns(uint64 deadline)
{
	uint64 expected = pg_atomic_read_u64(&pgr_fence->expected);

	return (int64) Max(deadline, expected);
}

bool
pgr_fence_stays_closed(void)
{
	uint64 deadline = pg_atomic_read_u64(&pgr_fence->deadline);

	return deadline == 0 || patience_begins_ns(deadline) + pgr_fence_renewal_patience_ms() * 1000000 < pgr_now_ns();
}

void
pgr_fence_set_lease(int64 deadline_ms, int64 term, const char *why, bool quorum)
{
	PgrFenceShared *fence = pgr_fence;
	uint64 before = pg_atomic_read_u64(&fence->deadline);
	uint64 after;

	if (deadline_ms <= 0)
		after = 0;
	else
		after = (uint64) Min(deadline_ms, PG_INT64_MAX / 1000000) * 1000000;

	if (why != NULL && strncmp(fence->why, why, sizeof(fence->why) - 1) != 0)
	{
		pgr_shared_text_begin(&fence->why_version);
		strlcpy(fence->why, why, sizeof(fence->why));
		pgr_shared_text_end(&fence->why_version);
	}

	pg_atomic_write_u64(&fence->term, (uint64) term);

	/*
	 * A backend that sees the fence open must also see the quorum rule.  While it is closed the
	 * rule may only become stricter: a worker that has just started does not know yet what is in
	 * the log, and a commit may be on its way.
	 */
	if (quorum || after != 0)
		pg_atomic_write_u32(&fence->quorum, quorum ? 1 : 0);
	pg_write_barrier();

	/*
	 * The barrier makes the new deadline visible before anything the caller
	 * does next, such as giving its vote (rule A5).
	 */
	pg_atomic_write_u64(&fence->deadline, after);
	pg_memory_barrier();

	if (is_open_until(before) != is_open_until(after))
	{
		pg_atomic_fetch_add_u32(&fence->changes, 1);
		pgr_sleepers_wake(PGR_NEWS_OF_READS);
	}
	if (after != 0)
		pg_atomic_write_u32(&fence->handed_over, 0);
	pgr_sleepers_wake(PGR_NEWS_OF_LEASE);
}

void
pgr_fence_reason(char *out, size_t size)
{
	uint64 deadline = pg_atomic_read_u64(&pgr_fence->deadline);
	char why[PGR_REASON_SIZE] = "";

	if (!pgr_config.valid)
	{
		strlcpy(out, "the configuration of pg_replica has mistakes, see pg_replica.check()", size);
		return;
	}

	if (deadline != 0)
	{
		int64 late_ms = (pgr_now_ns() - (int64) deadline) / 1000000;

		snprintf(out, size,
				 "the lease of this node ran out " INT64_FORMAT " ms ago, "
				 "no majority of the cluster has confirmed it since",
				 Max(late_ms, 0));
		return;
	}

	if (!pgr_shared_text_copy(&pgr_fence->why_version, why, pgr_fence->why, sizeof(why)) || why[0] == '\0')
		strlcpy(why, "this node is not the primary of the cluster", sizeof(why));
	why[sizeof(why) - 1] = '\0';
	strlcpy(out, why, size);
}

/*
 * wait_for_renewal
 *		A stall of the machine freezes the worker and the backend alike, and
 *		the backend may be the first to run again.  So a lease that has just run
 *		out gets a bounded moment; one that was closed on purpose does not.
 *		After a commit no error may be raised, so nothing interrupts the wait.
 */
static bool
wait_for_renewal(bool interruptible)
{
	static uint32 wait_event = 0;
	int64 patience = pgr_fence_renewal_patience_ms() * 1000000;
	/* After a long stall the lease is far past, and the worker needs a moment to renew it all the same. */
	int64 least_wait = patience / 5;
	int64 begin = pgr_now_ns();
	bool slept = false;
	uint64 deadline;
	int64 now;

	if (interruptible && wait_event == 0)
		wait_event = WaitEventExtensionNew("PgReplicaLeaseRenewal");

	for (;; slept = true)
	{
		int64 until;

		pgr_sleepers_expect(PGR_NEWS_OF_LEASE);
		deadline = pg_atomic_read_u64(&pgr_fence->deadline);
		now = pgr_now_ns();
		until = Max(patience_begins_ns(deadline) + patience, begin + least_wait);
		if (deadline == 0 || (int64) deadline > now || now > until)
			break;
		pgr_sleepers_sleep((until - now) / 1000000 + 1, wait_event != 0 ? wait_event : PG_WAIT_EXTENSION);
		if (interruptible)
			CHECK_FOR_INTERRUPTS();
	}
	/* The latch may have been set for an interrupt, which is served later. */
	if (slept)
		SetLatch(MyLatch);
	return (int64) deadline > now;
}

static void
wait_for_first_opening(void)
{
	for (;;)
	{
		int64 patience_ms;

		pgr_sleepers_expect(PGR_NEWS_OF_LEASE);
		patience_ms = pgr_opening_patience_ms(pgr_fence);
		if (patience_ms == 0)
			break;
		pgr_sleepers_sleep(patience_ms, PG_WAIT_EXTENSION);
		CHECK_FOR_INTERRUPTS();
	}
	/* The latch may have been set for a background worker's own loop. */
	SetLatch(MyLatch);
}

/*
 * pgr_fence_await_election
 *		After a stall of the other nodes this one is often elected again, and a dump would have lost its work for
 *		nothing.  So a transaction waits for as long as it has run, which keeps the short ones from waiting.
 */
void
pgr_fence_await_election(int64 age_ms)
{
	int64 ran_out_ms = (int64) pg_atomic_read_u64(&pgr_fence->deadline) / 1000000;
	int64 until = (ran_out_ms != 0 ? ran_out_ms : pgr_now_ms()) + Min(age_ms, (int64) pgr_election_timeout * 10);

	for (;;)
	{
		pgr_sleepers_expect(PGR_NEWS_OF_LEASE);
		if (pgr_fence_is_open() || pg_atomic_read_u32(&pgr_fence->handed_over) != 0 || pgr_now_ms() >= until)
			break;
		pgr_sleepers_sleep(until - pgr_now_ms(), WaitEventExtensionNew("PgReplicaLeaseRenewal"));
		CHECK_FOR_INTERRUPTS();
	}
	SetLatch(MyLatch);
}

bool
pgr_fence_reopens(void)
{
	return !pgr_fence_stays_closed() && wait_for_renewal(false);
}

/*
 * Pools keep a connection that answers with an ERROR, and would hand it out again and again.  So a session that may
 * have been made for the primary is ended afterwards.  One that was made with a fenced server was told so, and stays.
 */
static void
refuse_unless_renewed(const char *refusal, int sqlstate_at_the_end)
{
	char why[PGR_REASON_SIZE] = "this server has given up its role as the primary in a switchover";

	/* on a standby Postgres itself refuses, and says so better */
	if (RecoveryInProgress())
		return;
	/* autovacuum comes again by itself */
	if (!PgrAmAutovacuum())
	{
		wait_for_first_opening();
		if (wait_for_renewal(true))
			return;
	}

	if (pg_atomic_read_u32(&pgr_fence->handed_over) == 0)
		pgr_fence_reason(why, sizeof(why));
	if (pgr_fence_known_as_primary)
		pgr_fence_refusal = sqlstate_at_the_end;
	ereport(ERROR, (errcode(pgr_fence_known_as_primary ? sqlstate_at_the_end : ERRCODE_READ_ONLY_SQL_TRANSACTION),
					errmsg("%s %s", refusal, why),
					errhint("pg_replica.members() says which node accepts writes, or why none does.")));
}

PGR_HOT void
pgr_fence_require(void)
{
	if (!pgr_fence_is_open())
		refuse_unless_renewed("cannot write:", ERRCODE_READ_ONLY_SQL_TRANSACTION);
}

/* Drivers and pools take this SQLSTATE for a change of the primary, whatever the statement was. */
void
pgr_fence_require_answer(void)
{
	refuse_unless_renewed("cannot answer:", ERRCODE_READ_ONLY_SQL_TRANSACTION);
}

/*
 * A transaction manager repeats COMMIT PREPARED only after the failure of a connection.  pgjdbc reports every other
 * error as "rolled back", and the transaction would stay prepared for ever.
 */
void
pgr_fence_require_second_phase(void)
{
	if (!pgr_fence_is_open())
		refuse_unless_renewed("cannot write:", ERRCODE_CONNECTION_FAILURE);
}
