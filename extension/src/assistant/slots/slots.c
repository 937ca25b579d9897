/*
 * assistant/slots/slots.c
 *		The physical replication slots of the nodes.
 *
 * The urgent assistant arranges them, while the other one may be giving one up (wal_room.c).
 */
#include "postgres.h"
#include "base/compat.h"

#include <signal.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogrecovery.h"
#include "replication/slot.h"
#include "storage/condition_variable.h"
#include "storage/lwlock.h"

#include "assistant/assistant.h"
#include "assistant/slots/slots.h"
#include "base/clock.h"
#include "base/files.h"
#include "base/guard.h"
#include "remote/other_cluster.h"
#include "settings/settings.h"
#include "state/node_table.h"
#include "wal/archive_status.h"

#define READER_ENDS_MS 2000
#define HELD_BACK_MS (READER_ENDS_MS + 1000)

/* In the field for the output plugin, which a physical slot does not use: it was a node's, even if that is gone. */
#define MARK_OF_A_NODE "pg_replica"

static void
release_slot(void *argument)
{
	if (MyReplicationSlot != NULL)
		ReplicationSlotRelease();
}

static void
drop_slot(void *argument)
{
	ReplicationSlotDrop(argument, true);
}

/* Whether this standby has the segment of that position, on its own timeline. */
static bool
has_wal_from(XLogRecPtr begin)
{
	TimeLineID timeline;
	XLogSegNo segment;
	char path[MAXPGPATH];

	if (XLogRecPtrIsInvalid(begin) || !RecoveryInProgress())
		return false;
	(void) GetXLogReplayRecPtr(&timeline);
	XLByteToSeg(begin, segment, wal_segment_size);
	XLogFilePath(path, timeline, segment, wal_segment_size);
	return pgr_file_exists(path);
}

static void
keep_wal_from(XLogRecPtr begin)
{
	SpinLockAcquire(&MyReplicationSlot->mutex);
	MyReplicationSlot->data.restart_lsn = begin;
	SpinLockRelease(&MyReplicationSlot->mutex);
	ReplicationSlotsComputeRequiredLSN();
}

/*
 * Postgres reserves WAL from the last checkpoint on.  A node that was stopped
 * before needs more, which the next checkpoint would remove.
 */
static void
create_slot(void *argument)
{
	const PgrSlotWish *wish = argument;
	bool keeps_old = wish->keeps_old || has_wal_from(wish->restart_lsn);

	PgrCreatePhysicalSlot(wish->name);
	if (keeps_old)
		keep_wal_from(wish->restart_lsn);
	/* a checkpoint may have come between */
	if (!keeps_old || (!wish->keeps_old && !has_wal_from(wish->restart_lsn)))
	{
		/* PostgreSQL reserves WAL only for a slot that keeps none. */
		keep_wal_from(InvalidXLogRecPtr);
		ReplicationSlotReserveWal();
	}
	ReplicationSlotMarkDirty();
	ReplicationSlotSave();
	ReplicationSlotRelease();
}

static void
advance_slot(void *argument)
{
	const PgrSlotWish *wish = argument;
	XLogRecPtr end = RecoveryInProgress() ? GetXLogReplayRecPtr(NULL) : GetFlushRecPtr(NULL);
	XLogRecPtr target = Min(wish->restart_lsn, end);

	PgrAcquireSlot(wish->name);
	if (MyReplicationSlot->data.restart_lsn < target)
	{
		keep_wal_from(target);
		ReplicationSlotMarkDirty();
	}
	ReplicationSlotRelease();
}

/*
 * Clears the xmin that a standby's feedback left in a slot while this node was the
 * primary.  On a standby it would go into the feedback to the new primary, and VACUUM there
 * would keep all that has died since.
 */
static void
forget_feedback(void *argument)
{
	PgrAcquireSlot(argument);
	SpinLockAcquire(&MyReplicationSlot->mutex);
	MyReplicationSlot->data.xmin = InvalidTransactionId;
	MyReplicationSlot->data.catalog_xmin = InvalidTransactionId;
	MyReplicationSlot->effective_xmin = InvalidTransactionId;
	MyReplicationSlot->effective_catalog_xmin = InvalidTransactionId;
	SpinLockRelease(&MyReplicationSlot->mutex);
	ReplicationSlotMarkDirty();
	ReplicationSlotSave();
	ReplicationSlotsComputeRequiredXmin(false);
	ReplicationSlotRelease();
}

/* Slot functions raise errors in the middle; none may stay acquired. */
static bool
slot_step(PgrGuardedFunction function, const char *name, const void *argument, char *detail, size_t size)
{
	char error[PGR_TASK_DETAIL_SIZE];
	char ignored[64];

	if (pgr_guarded(function, unconstify(void *, argument), error, sizeof(error)))
		return true;
	(void) pgr_guarded(release_slot, NULL, ignored, sizeof(ignored));
	snprintf(detail, size, "slot \"%s\": %s", name, error);
	return false;
}

bool
pgr_slot_drop(const char *name, char *detail, size_t size)
{
	return slot_step(drop_slot, name, name, detail, size);
}

/*
 * Ends the reader of a slot as Postgres does before it invalidates one, but with a time
 * limit: a frozen process does not end.  The first signal makes it tell its client, which may take nothing
 * any more; the next one ends it without that.
 */
static void
end_reader(void *argument)
{
	ReplicationSlot *slot = SearchNamedReplicationSlot(argument, true);
	int64 until = pgr_now_ms() + READER_ENDS_MS;

	while (slot != NULL && pgr_now_ms() < until)
	{
		pid_t reader;

		SpinLockAcquire(&slot->mutex);
		reader = PgrSlotReader(slot);
		SpinLockRelease(&slot->mutex);
		if (reader == 0)
			break;
		if (!pgr_assistant_is_the_urgent_one(reader))
			(void) kill(reader, SIGTERM);
		(void) ConditionVariableTimedSleep(&slot->active_cv, 100, PG_WAIT_EXTENSION);
	}
	ConditionVariableCancelSleep();
}

/* A temporary slot goes with its reader. */
static bool
take_from_reader(PgrGuardedFunction function, const char *name, char *detail, size_t size)
{
	return slot_step(end_reader, name, name, detail, size) &&
		   (SearchNamedReplicationSlot(name, true) == NULL || slot_step(function, name, name, detail, size));
}

bool
pgr_slot_give_up(const char *name, char *detail, size_t size)
{
	return take_from_reader(drop_slot, name, detail, size);
}

/* PostgreSQL's own function takes every slot up to a segment, and waits for their readers without a limit. */
static void
invalidate_slot(void *name)
{
	PgrAcquireSlot(name);
	SpinLockAcquire(&MyReplicationSlot->mutex);
	PgrSlotMarkLost(MyReplicationSlot);
	MyReplicationSlot->data.restart_lsn = InvalidXLogRecPtr;
	SpinLockRelease(&MyReplicationSlot->mutex);
	ReplicationSlotMarkDirty();
	ReplicationSlotSave();
	ReplicationSlotRelease();
	ReplicationSlotsComputeRequiredXmin(false);
	ReplicationSlotsComputeRequiredLSN();
}

bool
pgr_slot_invalidate(const char *name, char *detail, size_t size)
{
	return take_from_reader(invalidate_slot, name, detail, size);
}

bool
pgr_slot_next(int *index, ReplicationSlot *copy)
{
	bool found = false;

	LWLockAcquire(ReplicationSlotControlLock, LW_SHARED);
	while (!found && *index < PGR_ALL_SLOTS)
	{
		ReplicationSlot *slot = &ReplicationSlotCtl->replication_slots[(*index)++];

		if (!slot->in_use)
			continue;
		SpinLockAcquire(&slot->mutex);
		*copy = *slot;
		SpinLockRelease(&slot->mutex);
		found = true;
	}
	LWLockRelease(ReplicationSlotControlLock);
	return found;
}

bool
pgr_slot_ensure(const PgrSlotWish *wish, char *detail, size_t size)
{
	ReplicationSlot slot;
	bool exists = false;

	for (int i = 0; !exists && pgr_slot_next(&i, &slot);)
		exists = strcmp(NameStr(slot.data.name), wish->name) == 0;
	if (exists && PgrSlotReader(&slot) != 0)
		return true;
	/* Without WAL reserved it was created half, or lost its WAL, or had no reader yet. */
	if (exists && (PgrSlotIsLost(&slot) || XLogRecPtrIsInvalid(slot.data.restart_lsn)))
	{
		ereport(LOG, (errmsg("pg_replica makes slot \"%s\" anew: it keeps no WAL", wish->name)));
		if (!pgr_slot_drop(wish->name, detail, size))
			return false;
		exists = false;
	}
	if (!exists && !slot_step(create_slot, wish->name, wish, detail, size))
		return false;
	if (exists && (TransactionIdIsValid(slot.effective_xmin) || TransactionIdIsValid(slot.effective_catalog_xmin)) &&
		RecoveryInProgress() && !slot_step(forget_feedback, wish->name, wish->name, detail, size))
		return false;
	if (XLogRecPtrIsInvalid(wish->restart_lsn) || (exists && slot.data.restart_lsn >= wish->restart_lsn))
		return true;
	return slot_step(advance_slot, wish->name, wish, detail, size);
}

bool
pgr_slot_is_named_for_a_node(const char *name)
{
	return strncmp(name, PGR_SLOT_PREFIX, strlen(PGR_SLOT_PREFIX)) == 0 &&
		   pgr_node_number(name + strlen(PGR_SLOT_PREFIX)) >= 0;
}

bool
pgr_slot_is_ours(const ReplicationSlot *slot)
{
	return SlotIsPhysical(slot) && (strcmp(NameStr(slot->data.plugin), MARK_OF_A_NODE) == 0 ||
									pgr_slot_is_named_for_a_node(NameStr(slot->data.name)));
}

bool
pgr_slot_is_of_follower(const ReplicationSlot *slot)
{
	return SlotIsPhysical(slot) &&
		   strncmp(NameStr(slot->data.name), PGR_FOLLOWER_PREFIX, strlen(PGR_FOLLOWER_PREFIX)) == 0;
}

/* Somebody may be reading from it, so it is not acquired.  The next checkpoint writes it. */
static void
mark_slot(const char *name)
{
	ReplicationSlot *slot;

	LWLockAcquire(ReplicationSlotControlLock, LW_SHARED);
	slot = SearchNamedReplicationSlot(name, false);
	if (slot != NULL && SlotIsPhysical(slot) && NameStr(slot->data.plugin)[0] == '\0')
	{
		SpinLockAcquire(&slot->mutex);
		memcpy(NameStr(slot->data.plugin), MARK_OF_A_NODE, sizeof(MARK_OF_A_NODE));
		slot->dirty = slot->just_dirtied = true;
		SpinLockRelease(&slot->mutex);
	}
	LWLockRelease(ReplicationSlotControlLock);
}

uint32
pgr_slots_of_voters(char names[][PGR_NAME_SIZE], int *n)
{
	uint32 majority;

	*n = 0;
	SpinLockAcquire(&pgr_assistant->mutex);
	majority = pgr_assistant->majority;
	for (uint32 i = 0; i < pgr_assistant->n_wishes; i++)
		if (pgr_assistant->wishes[i].votes)
			memcpy(names[(*n)++], pgr_assistant->wishes[i].name, PGR_NAME_SIZE);
	SpinLockRelease(&pgr_assistant->mutex);
	return majority;
}

XLogSegNo
pgr_slot_own_segment(void)
{
	const ReplicationSlot *slot = SearchNamedReplicationSlot(PGR_OWN_SLOT, true);

	return slot == NULL || PgrSlotIsLost(slot) ? 0 : slot->data.restart_lsn / wal_segment_size;
}

void
pgr_slot_keep_own(XLogSegNo first)
{
	PgrSlotWish wish = {.restart_lsn = first * wal_segment_size};
	XLogSegNo kept = pgr_slot_own_segment();
	char detail[PGR_TASK_DETAIL_SIZE];

	strlcpy(wish.name, PGR_OWN_SLOT, sizeof(wish.name));
	if (first != 0 && (kept == 0 || kept > first))
		pgr_file_foreach (entry, XLOGDIR, NULL)
			wish.keeps_old |= pgr_archive_status_segment(entry.name, NULL) == first;
	if (((first == 0 || wish.keeps_old) && SearchNamedReplicationSlot(wish.name, true) != NULL &&
		 !pgr_slot_drop(wish.name, detail, sizeof(detail))) ||
		(first != 0 && !pgr_slot_ensure(&wish, detail, sizeof(detail))))
		ereport(LOG, (errmsg("pg_replica could not keep WAL for the archive: %s", detail)));
	mark_slot(wish.name);
}

void
pgr_slots_await_checkpoint(void)
{
	pg_atomic_write_u64(&pgr_assistant->slots_await_redo, GetFlushRecPtr(NULL));
}

void
pgr_slots_hold_back(bool hold)
{
	pg_atomic_write_u64(&pgr_assistant->slots_held_until_ms, hold ? pgr_now_ms() + HELD_BACK_MS : 0);
}

/* With a new slot, a node that has just lost its own would have the same WAL kept again. */
static bool
may_make_missing(void)
{
	XLogRecPtr awaited, redo = InvalidXLogRecPtr;
	TimeLineID timeline;

	if (pgr_now_ms() < (int64) pg_atomic_read_u64(&pgr_assistant->slots_held_until_ms))
		return false;
	awaited = pg_atomic_read_u64(&pgr_assistant->slots_await_redo);
	/* That takes a lock which the checkpointer holds while it syncs pg_control, and a failover may be waiting. */
	if (!XLogRecPtrIsInvalid(awaited))
		GetOldestRestartPoint(&redo, &timeline);
	return redo >= awaited;
}

/*
 * The wished ones exist and are where they should be,
 * and others of ours do not.  False: "detail" says what went wrong last.
 */
bool
pgr_slots_arrange(PgrSlotWish *wishes, int n, char *detail, size_t size)
{
	ReplicationSlot slot;
	bool good = true;

	detail[0] = '\0';
	for (int i = 0; pgr_slot_next(&i, &slot);)
	{
		bool stays = !pgr_slot_is_ours(&slot) || strcmp(NameStr(slot.data.name), PGR_OWN_SLOT) == 0;

		for (int k = 0; k < n; k++)
			stays = stays || strcmp(wishes[k].name, NameStr(slot.data.name)) == 0;
		if (stays)
			continue;
		if (pgr_slot_drop(NameStr(slot.data.name), detail, size))
			ereport(LOG, (errmsg("pg_replica dropped replication slot \"%s\": its node needs no WAL from this server",
								 NameStr(slot.data.name))));
		else
			good = false;
	}
	for (int i = 0; i < n; i++)
	{
		if (SearchNamedReplicationSlot(wishes[i].name, true) == NULL && !may_make_missing())
			continue;
		good = pgr_slot_ensure(&wishes[i], detail, size) && good;
		mark_slot(wishes[i].name);
	}
	return good;
}
