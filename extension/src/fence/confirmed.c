/*
 * fence/confirmed.c
 *		How far a standby may show commits: those that no failover discards (promise P19, decision 56).
 *
 * The primary says it (marks.c), the WAL receiver notes it (receiver/hold.c), and readers wait for it (reads.c).
 * Readers of WAL (sender/outsiders.c) and queries of sequences (sequences.c) wait for the same, also on the primary.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "miscadmin.h"
#include "replication/syncrep.h"
#include "replication/walreceiver.h"
#include "replication/walsender_private.h"

#include "base/clock.h"
#include "base/hot.h"
#include "base/process.h"
#include "fence/confirmed.h"
#include "fence/fence.h"
#include "fence/sleepers.h"
#include "settings/settings.h"
#include "state/shared_memory.h"

#define LONGEST_PAUSE_MS 50
/* Standbys nearby confirm within this time, and a busy primary sends its next mark. */
#define SHORT_WAIT_MS 2
#define SHORT_PAUSE_US 250
/* A session whose client has gone would wait for ever.  quorum_available does without standbys in half of this. */
#define PATIENCE_IN_TIMEOUTS 10

PgrConfirmedShared *pgr_confirmed PGR_HOT_DATA = NULL;

/* On a primary: how far this process has seen its WAL confirmed. */
static XLogRecPtr vouched = InvalidXLogRecPtr;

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
	/* A reader that lags still gets what the standbys had confirmed until now. */
	if (!for_standbys && !pgr_is_before_start && pg_atomic_read_u32(&pgr_confirmed->for_standbys) != 0)
		pg_atomic_write_u64(&pgr_confirmed->last_vouched,
							*(volatile XLogRecPtr *) &WalSndCtl->lsn[SYNC_REP_WAIT_FLUSH]);
	pg_write_barrier();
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

XLogRecPtr
pgr_confirmed_own_flush(TimeLineID *timeline)
{
	XLogRecPtr replayed, received;

	if (!RecoveryInProgress())
		return GetFlushRecPtr(timeline);
	replayed = GetXLogReplayRecPtr(NULL);
	received = GetWalRcvFlushRecPtr(NULL, timeline);
	return Max(replayed, received);
}

/* As for a mark, the standbys' position is read first, and counts only if the core still vouches after that. */
bool
pgr_confirmed_includes(XLogRecPtr end)
{
	static XLogRecPtr flushed = InvalidXLogRecPtr;
	XLogRecPtr confirmed;

	if (end <= vouched || pgr_sync_mode == PGR_SYNC_OFF)
		return true;
	if (RecoveryInProgress())
	{
		if (end > flushed)
			flushed = pgr_confirmed_own_flush(NULL);
		return end <= flushed && pgr_confirmed_covers(end);
	}
	confirmed = *(volatile XLogRecPtr *) &WalSndCtl->lsn[SYNC_REP_WAIT_FLUSH];
	pg_memory_barrier();
	if (pg_atomic_read_u32(&pgr_confirmed->for_standbys) != 0)
		vouched = confirmed;
	else
		vouched = Max(vouched, pg_atomic_read_u64(&pgr_confirmed->last_vouched));
	return end <= vouched || pg_atomic_read_u32(&pgr_fence->quorum) == 0;
}

void
pgr_confirmed_give_up(void)
{
	ereport(ERROR,
			(errcode(ERRCODE_CANNOT_CONNECT_NOW),
			 errmsg("cannot hand out what a failover may discard: the cluster has not confirmed this node's WAL"),
			 errhint("Try again; pg_replica.members() says which node is the primary, and what it waits for.")));
}

/* Nobody wakes this process, which would cost each commit something.  Its latch stays as it is. */
void
pgr_confirmed_pause(int64 since_ms)
{
	static XLogRecPtr former = InvalidXLogRecPtr;
	static int64 advanced_ms = 0;
	int64 now_ms = pgr_now_ms();
	int64 waited_ms = now_ms - since_ms;

	/* Standbys that lag behind a bulk load will arrive, and an error would roll that load back. */
	if (vouched != former)
		advanced_ms = now_ms;
	former = vouched;
	if (MyBackendType == B_BACKEND &&
		now_ms - Max(since_ms, advanced_ms) > (int64) PATIENCE_IN_TIMEOUTS * pgr_election_timeout)
		pgr_confirmed_give_up();
	if (waited_ms > SHORT_WAIT_MS && RecoveryInProgress())
		(void) pgr_confirmed_ask(since_ms);
	if (waited_ms > SHORT_WAIT_MS)
		(void) WaitLatch(NULL, WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, Min(waited_ms / 8 + 1, LONGEST_PAUSE_MS),
						 WaitEventExtensionNew("PgReplicaConfirmation"));
	else
		pg_usleep(SHORT_PAUSE_US);
	CHECK_FOR_INTERRUPTS();
}
