/*
 * assistant/wal/checkpoint.c
 *		The checkpoints after a promotion and before a switchover.
 *
 * A checkpoint is not waited for here: it may take long, and the settings file must not wait with it.  It is a spread
 * one, which checkpoint_pace.c hurries.
 */
#include "postgres.h"
#include "base/compat.h"

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "postmaster/bgwriter.h"
#include "utils/wait_event.h"

#include "assistant/assistant.h"
#include "assistant/wal/checkpoint.h"
#include "assistant/wal/checkpoint_pace.h"
#include "base/clock.h"
#include "base/guard.h"
#include "restart/restart.h"

#define CHECKPOINT_AGAIN_MS 1000

/* It is done when pg_control names one on this timeline that began at "begins_after" or later. */
static struct
{
	bool under_way;
	XLogRecPtr begins_after;
	int64 asked_ms;
} checkpoint;

static void
request_checkpoint(void *argument)
{
	/* Unlogged tables, too: the shutdown would write them while clients wait. */
	RequestCheckpoint(CHECKPOINT_FORCE | CHECKPOINT_FLUSH_ALL);
}

static bool
checkpointer_is_in(uint32 wait_event)
{
	return pgr_archiver_waiting_for(wait_event) != 0;
}

/* After pg_control a checkpoint still removes and creates files of WAL, which a shutdown would wait for. */
static bool
checkpointer_has_moved_on(XLogRecPtr redo)
{
	/* Under heavy writes the next checkpoint begins without a rest. */
	return checkpointer_is_in(WAIT_EVENT_CHECKPOINTER_MAIN) || checkpointer_is_in(WAIT_EVENT_CHECKPOINT_WRITE_DELAY) ||
		   GetRedoRecPtr() != redo;
}

/* A checkpoint that does not come is requested again.  Any that begins late enough will do. */
void
pgr_checkpoint_tend(void)
{
	PgrTaskCell *cell = &pgr_assistant->checkpoint;
	char detail[PGR_TASK_DETAIL_SIZE];
	uint64 asked;
	XLogRecPtr redo, flushed;
	TimeLineID timeline, present;
	bool written, asks;

	SpinLockAcquire(&pgr_assistant->mutex);
	asked = cell->asked != cell->answered ? cell->asked : 0;
	SpinLockRelease(&pgr_assistant->mutex);
	if (asked == 0)
		return;
	if (RecoveryInProgress())
	{
		pgr_assistant_answer(cell, asked, false, "the server is a standby");
		return;
	}
	GetOldestRestartPoint(&redo, &timeline);
	flushed = GetFlushRecPtr(&present);
	/* A failure from before the request does not count. */
	if (pg_atomic_exchange_u32(&pgr_assistant->checkpoint_failed, 0) != 0 && checkpoint.under_way)
	{
		checkpoint.under_way = false;
		pgr_assistant_answer(cell, asked, false, "see the checkpointer's error in this log");
		return;
	}
	if (!checkpoint.under_way)
	{
		checkpoint.begins_after = timeline == present ? flushed : InvalidXLogRecPtr;
		pgr_pace_begin();
	}
	written = timeline == present && redo >= checkpoint.begins_after;
	/* A promotion begins a checkpoint by itself.  A request during that one would add a second. */
	asks = timeline == present && !checkpoint.under_way;
	if (!checkpoint.under_way || pgr_now_ms() - checkpoint.asked_ms >= CHECKPOINT_AGAIN_MS)
	{
		checkpoint.asked_ms = pgr_now_ms();
		asks = asks || (!written && checkpointer_is_in(WAIT_EVENT_CHECKPOINTER_MAIN));
	}
	checkpoint.under_way = !asks || pgr_guarded(request_checkpoint, NULL, detail, sizeof(detail));
	if (!checkpoint.under_way)
		pgr_assistant_answer(cell, asked, false, detail);
	else if (asks || !written || !checkpointer_has_moved_on(redo))
		pgr_pace_hurry();
	else
	{
		checkpoint.under_way = false;
		pgr_assistant_answer(cell, asked, true, "");
	}
}
