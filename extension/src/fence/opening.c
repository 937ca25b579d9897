/*
 * fence/opening.c
 *		Writes and logins wait for the first opening of the fence after a promotion.
 *
 * PostgreSQL starts background workers when recovery ends, and the fence opens a moment later.  Some workers, such
 * as TimescaleDB's scheduler, are never started again after an error, so they wait for long.  A client can try
 * another node, and waits for one election timeout.
 *
 * A client that looks for the primary would log in to every node again and again, which slows the promotion down.  So
 * its login waits on the next primary.  The server cannot tell it from a reader's, so that wait is short.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/xlog.h"
#include "miscadmin.h"
#include "utils/wait_event.h"

#include "base/clock.h"
#include "fence/opening.h"
#include "fence/sleepers.h"
#include "settings/settings.h"
#include "state/shared_memory.h"

#define WORKERS_WAIT_MS 60000
#define LOGINS_WAIT_MS 1000 /* half of the connect_timeout in url() */
#define READERS_WAIT_MS 5000
#define GIVEN_UP PG_UINT64_MAX

/* When the first process found recovery over and the fence closed; 0: none has yet. */
static pg_atomic_uint64 *awaited_since;

static pg_atomic_uint64 *logins_wait_until;
volatile bool *pgr_slots_are_settled;
volatile bool *pgr_standby_slots_are_settled;

void
pgr_opening_init(void)
{
	awaited_since = pgr_shared_part(sizeof(pg_atomic_uint64));
	logins_wait_until = pgr_shared_part(sizeof(pg_atomic_uint64));
	pgr_slots_are_settled = pgr_shared_part(sizeof(bool));
	pgr_standby_slots_are_settled = pgr_shared_part(sizeof(bool));
}

int64
pgr_opening_patience_ms(PgrFenceShared *fence)
{
	int64 limit_ms = MyBackendType == B_BG_WORKER ? WORKERS_WAIT_MS : pgr_election_timeout;
	int64 now = pgr_now_ms();
	uint64 since = 0;

	if (pg_atomic_read_u32(&fence->changes) != 0 || !IsUnderPostmaster || !pgr_config.valid || pgr_witness ||
		RecoveryInProgress())
		return 0;
	if (pg_atomic_compare_exchange_u64(awaited_since, &since, now))
		since = now;
	return since == GIVEN_UP ? 0 : Max((int64) since + limit_ms - now, 0);
}

void
pgr_opening_hold_logins(bool hold)
{
	pg_atomic_write_u64(logins_wait_until, hold ? pgr_now_ms() + LOGINS_WAIT_MS : 0);
	pgr_sleepers_wake(PGR_NEWS_OF_LEASE);
}

void
pgr_opening_await_at_login(PgrFenceShared *fence)
{
	int64 until = (int64) pg_atomic_read_u64(logins_wait_until);

	while (pgr_now_ms() < until)
	{
		pgr_sleepers_expect(PGR_NEWS_OF_LEASE);
		if (pg_atomic_read_u32(&fence->changes) != 0 || pg_atomic_read_u64(logins_wait_until) == 0)
			break;
		pgr_sleepers_sleep(until - pgr_now_ms(), PG_WAIT_EXTENSION);
		CHECK_FOR_INTERRUPTS();
	}
}

void
pgr_opening_await_slots(void)
{
	int64 until = pgr_now_ms() + READERS_WAIT_MS;

	/* A copy of a node has no assistant. */
	while (!*(RecoveryInProgress() ? pgr_standby_slots_are_settled : pgr_slots_are_settled) &&
		   pgr_config.original == NULL)
	{
		if (pgr_now_ms() > until)
			ereport(ERROR, (errcode(ERRCODE_CANNOT_CONNECT_NOW),
							errmsg("this node has not yet marked the logical slots that were left behind"),
							errhint("Try again, and see the server log.")));
		pg_usleep(10 * 1000L);
		CHECK_FOR_INTERRUPTS();
	}
}

void
pgr_opening_give_up(void)
{
	pg_atomic_write_u64(awaited_since, GIVEN_UP);
}
