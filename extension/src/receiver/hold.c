/*
 * receiver/hold.c
 *		Takes the primary's marks, and holds the replay of a commit back until one covers it (decision 56).
 *
 * The hold only spares readers their wait (fence/reads.c), so it may end at any time.  It ends whenever the cluster
 * needs replay to reach the end of the WAL: for a report, for a new stream and for a new timeline.
 */
#include "postgres.h"
#include "base/compat.h"

#include "access/xact.h"
#include "access/xlog_internal.h"
#include "access/xlogrecovery.h"
#include "miscadmin.h"
#include "postmaster/startup.h"
#include "replication/walreceiver.h"
#include "storage/latch.h"

#include "base/bytes.h"
#include "base/clock.h"
#include "base/process.h"
#include "fence/confirmed.h"
#include "fence/sleepers.h"
#include "receiver/hold.h"
#include "receiver/replay.h"
#include "state/shared_memory.h"

/* A mark that the primary has promised comes by itself, unless the primary's role changes meanwhile. */
#define PROMISED_WITHIN_MS 100
/* The node worker notices within this time that a stream has ended because its primary is gone. */
#define BROKEN_STREAM_MS 200

static struct
{
	pg_atomic_uint32 allowed;  /* the stream's primary has served, and the gate has stayed open */
	pg_atomic_uint64 promised; /* marks for the WAL up to here come unasked */
	pg_atomic_uint64 awaited;  /* the end of the commit that is held, or 0 */
	pg_atomic_uint64 since_ms; /* when that hold began */
	Latch *latch;			   /* of the startup process */
} *hold = NULL;

static void (*next_redo)(XLogReaderState *record) = NULL;
static bool is_first_message = false;

/* What is flushed by now is in this node's next report.  A write that ends later is not. */
void
pgr_hold_end(void)
{
	uint64 credit = pg_atomic_exchange_u64(&pgr_confirmed->credit, 0);

	/* In the voter child the server has ended, and its shared memory is gone. */
	if (pgr_is_before_start)
		return;
	if (credit != 0)
	{
		XLogRecPtr flushed = GetWalRcvFlushRecPtr(NULL, NULL);
		XLogRecPtr replayed = GetXLogReplayRecPtr(NULL);

		pgr_confirmed_raise(Min(credit, Max(flushed, replayed)));
		pgr_sleepers_wake(PGR_NEWS_OF_READS);
	}
	if (pg_atomic_exchange_u32(&hold->allowed, 0) != 0 && pg_atomic_read_u64(&hold->awaited) != 0)
		SetLatch(hold->latch);
}

/* Behind what is replayed, the new stream may have other WAL than the one whose positions were confirmed. */
void
pgr_hold_stream_begins(void)
{
	XLogRecPtr replayed = GetXLogReplayRecPtr(NULL);

	pgr_hold_end();
	if (pg_atomic_read_u64(&pgr_confirmed->end) > replayed)
		pg_atomic_write_u64(&pgr_confirmed->end, replayed);
	pg_atomic_write_u64(&hold->promised, InvalidXLogRecPtr);
	is_first_message = true;
}

bool
pgr_hold_take_mark(const char *message, int length)
{
	bool is_mark = length == PGR_MARK_SIZE && message[0] == 'k' && IS_HIGHBIT_SET(message[PGR_MARK_POSITION_AT]);
	uint64 mark = PGR_MARK_OWN_FLUSH;

	if (!is_mark && !is_first_message)
		return false;
	is_first_message = false;
	if (is_mark)
		mark = ~pgr_load_u64((const uint8 *) message + PGR_MARK_POSITION_AT);
	if (is_mark && message[PGR_MARK_HAS_PROMISE_AT])
		pg_atomic_write_u64(&hold->promised, pgr_load_u64((const uint8 *) message + PGR_MARK_PROMISE_AT));
	if (mark == PGR_MARK_OWN_FLUSH)
		pg_atomic_write_u64(&pgr_confirmed->credit, mark);
	else
	{
		/* The WAL that came before this mark keeps its credit, unless the node worker has just ended that. */
		uint64 unlimited = PGR_MARK_OWN_FLUSH;

		(void) pg_atomic_compare_exchange_u64(&pgr_confirmed->credit, &unlimited,
											  pg_atomic_read_u64(&WalRcv->writtenUpto));
		pgr_confirmed_raise(mark);
	}
	(void) pg_atomic_exchange_u32(&hold->allowed, mark != PGR_MARK_NOT_YET);
	pgr_sleepers_wake(PGR_NEWS_OF_READS);
	return is_mark;
}

/* Only after the flush of the WAL that came with the mark, so that replay wakes up once for both. */
void
pgr_hold_wake(void)
{
	XLogRecPtr awaited = pg_atomic_read_u64(&hold->awaited);

	if (awaited != 0 && pgr_confirmed_covers(awaited) &&
		pg_atomic_read_u64(&WalRcv->writtenUpto) <= GetWalRcvFlushRecPtr(NULL, NULL))
		SetLatch(hold->latch);
}

int64
pgr_hold_age_ms(void)
{
	return pg_atomic_read_u64(&hold->awaited) == 0 ? -1 : pgr_now_ms() - (int64) pg_atomic_read_u64(&hold->since_ms);
}

/* Without a primary there is nobody to stream from, so the hold lasts, and readers keep what is confirmed. */
static void
await_mark(XLogRecPtr commit, bool client_waits)
{
	int64 since_ms = pgr_now_ms();
	int64 hopeful_ms = since_ms;
	long pause_ms = PROMISED_WITHIN_MS;

	if (commit > pg_atomic_read_u64(&hold->promised))
		pause_ms = client_waits ? pgr_confirmed_ask(since_ms) : PGR_MARK_BUSY_MS;
	hold->latch = MyLatch;
	pg_atomic_write_u64(&hold->since_ms, since_ms);
	(void) pg_atomic_exchange_u64(&hold->awaited, commit);
	while (pg_atomic_read_u32(&hold->allowed) != 0 && !pgr_confirmed_covers(commit))
	{
		int woken = WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, pause_ms, PG_WAIT_EXTENSION);

		ResetLatch(MyLatch);
		PgrStartupInterrupts();
		if ((woken & WL_TIMEOUT) == 0 || pgr_confirmed_covers(commit))
			continue;
		pause_ms = pgr_confirmed_ask(since_ms);
		if (WalRcvStreaming() || pg_atomic_read_u32(&pgr_confirmed->has_primary) == 0)
			hopeful_ms = pgr_now_ms();
		else if (pgr_now_ms() - hopeful_ms >= BROKEN_STREAM_MS)
			pg_atomic_write_u32(&hold->allowed, 0);
	}
	pg_atomic_write_u64(&hold->awaited, 0);
	pgr_replay_has_caught_up();
}

/* A commit with remote_apply asks for feedback. */
static bool
is_awaited_by_client(XLogReaderState *record)
{
	xl_xact_parsed_commit commit;

	ParseCommitRecord(XLogRecGetInfo(record), (xl_xact_commit *) XLogRecGetData(record), &commit);
	return XactCompletionApplyFeedback(commit.xinfo);
}

static void
redo_transaction(XLogReaderState *record)
{
	uint8 kind = XLogRecGetInfo(record) & XLOG_XACT_OPMASK;

	if (kind == XLOG_XACT_COMMIT || kind == XLOG_XACT_COMMIT_PREPARED)
	{
		if (pg_atomic_read_u32(&hold->allowed) != 0 && !pgr_confirmed_covers(record->EndRecPtr))
			await_mark(record->EndRecPtr, is_awaited_by_client(record));
		(void) pg_atomic_exchange_u64(&pgr_confirmed->last_commit, record->EndRecPtr);
	}
	next_redo(record);
}

void
pgr_hold_init(void)
{
	hold = pgr_shared_part(sizeof(*hold));
	next_redo = RmgrTable[RM_XACT_ID].rm_redo;
	RmgrTable[RM_XACT_ID].rm_redo = redo_transaction;
}
