/*
 * fence/confirmed.c
 *		How far a standby may show commits: those that no failover discards (promise P19, decision 56).
 *
 * The primary says it (marks.c), the WAL receiver notes it (receiver/hold.c), and readers wait for it (reads.c).
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "replication/walreceiver.h"

#include "base/clock.h"
#include "base/hot.h"
#include "base/process.h"
#include "fence/confirmed.h"
#include "fence/sleepers.h"
#include "state/shared_memory.h"

#define LONGEST_PAUSE_MS 50

PgrConfirmedShared *pgr_confirmed PGR_HOT_DATA = NULL;

void
pgr_confirmed_init(void)
{
	pgr_confirmed = pgr_shared_part(sizeof(PgrConfirmedShared));
}

void
pgr_confirmed_vouch(bool for_standbys, bool for_own_wal, bool has_primary)
{
	if (!for_own_wal && !pgr_is_before_start && pg_atomic_read_u32(&pgr_confirmed->for_own_wal) != 0)
		pgr_confirmed_raise(GetXLogReplayRecPtr(NULL));
	pg_atomic_write_u32(&pgr_confirmed->for_standbys, for_standbys);
	pg_atomic_write_u32(&pgr_confirmed->for_own_wal, for_own_wal);
	pg_atomic_write_u32(&pgr_confirmed->has_primary, has_primary);
	pg_memory_barrier();
	pgr_sleepers_wake(PGR_NEWS_OF_READS);
}

/* The data may hold any commit from before the place where recovery began. */
PGR_HOT XLogRecPtr
pgr_confirmed_last_commit(void)
{
	XLogRecPtr commit = pg_atomic_read_u64(&pgr_confirmed->last_commit);

	return commit != InvalidXLogRecPtr ? commit : GetRedoRecPtr();
}

/* The commit is flushed here. */
PGR_HOT bool
pgr_confirmed_covers(XLogRecPtr commit)
{
	pg_read_barrier(); /* the credit must have stood when the commit was flushed */
	return commit <= pg_atomic_read_u64(&pgr_confirmed->credit) || commit <= pg_atomic_read_u64(&pgr_confirmed->end) ||
		   pg_atomic_read_u32(&pgr_confirmed->for_own_wal) != 0;
}

void
pgr_confirmed_raise(XLogRecPtr end)
{
	uint64 before = pg_atomic_read_u64(&pgr_confirmed->end);

	while (before < end && !pg_atomic_compare_exchange_u64(&pgr_confirmed->end, &before, end))
		;
}

long
pgr_confirmed_ask(int64 since_ms)
{
	if (pg_atomic_exchange_u32(&pgr_confirmed->asks, 1) == 0)
		WalRcvForceReply();
	return Min((pgr_now_ms() - since_ms) / 2 + 1, LONGEST_PAUSE_MS);
}
