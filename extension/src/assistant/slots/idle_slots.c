/*
 * assistant/slots/idle_slots.c
 *		Physical slots of others through which this primary sends nothing.
 *
 * A slot that stands before the last fork shows by its position that nobody has read from it (pgr_slots_of_others).
 * For all others only time tells: a standby that has WAL past the fork confirms that WAL, again and again.
 */
#include "postgres.h"
#include "base/compat.h"

#include "access/xlog.h"
#include "replication/walsender.h"
#include "replication/walsender_private.h"
#include "utils/memutils.h"

#include "assistant/slots/idle_slots.h"
#include "assistant/slots/slots.h"
#include "base/clock.h"
#include "state/findings.h"
#include "wal/timeline_history.h"

/* Barman starts its reader once a minute. */
#define IDLE_AFTER_MS 100000

typedef struct Rest
{
	XLogRecPtr position;
	int64 since_ms;
} Rest;

/* Whether the slot's reader gets WAL of this timeline.  pg_receivewal does, and confirms only whole files. */
static bool
is_read(const ReplicationSlot *slot, XLogRecPtr fork)
{
	pid_t reader = PgrSlotReader(slot);
	bool found = false;

	for (int i = 0; reader != 0 && !found && i < max_wal_senders; i++)
	{
		WalSnd *sender = &WalSndCtl->walsnds[i];

		SpinLockAcquire(&sender->mutex);
		found = sender->pid == reader && sender->sentPtr > fork;
		SpinLockRelease(&sender->mutex);
	}
	return found;
}

/* A node of a standby cluster leaves its slot unread while it is cloned, and its own check() speaks for it. */
static bool
is_watched(const ReplicationSlot *slot, XLogRecPtr fork)
{
	return SlotIsPhysical(slot) && slot->data.persistency == RS_PERSISTENT && !pgr_slot_is_ours(slot) &&
		   !pgr_slot_is_of_follower(slot) && !PgrSlotIsLost(slot) && slot->data.restart_lsn > fork &&
		   !pgr_slot_is_of_delayed_standby(slot);
}

void
pgr_idle_slots_tend(void)
{
	static Rest *rests = NULL; /* by the slot's place */
	static XLogRecPtr fork = InvalidXLogRecPtr;
	char names[PGR_FINDING_SIZE] = "";
	ReplicationSlot slot;
	TimeLineID timeline;
	XLogRecPtr end;

	if (RecoveryInProgress())
		return;
	end = GetFlushRecPtr(&timeline);
	/* A primary keeps its timeline until it restarts. */
	if (rests == NULL)
	{
		rests = MemoryContextAllocZero(TopMemoryContext, PGR_ALL_SLOTS * sizeof(Rest));
		if (pgr_history_read(timeline, &timeline, &fork) != PGR_HISTORY_REAL)
			fork = InvalidXLogRecPtr;
	}
	for (int next = 0; pgr_slot_next(&next, &slot);)
	{
		Rest *rest = &rests[next - 1];
		XLogRecPtr position = slot.data.restart_lsn;

		if (rest->since_ms == 0 || position != rest->position || position == end || !is_watched(&slot, fork) ||
			is_read(&slot, fork))
			*rest = (Rest){position, pgr_now_ms()};
		else if (pgr_now_ms() - rest->since_ms > IDLE_AFTER_MS)
		{
			strlcat(names, names[0] != '\0' ? ", " : "", sizeof(names));
			strlcat(names, NameStr(slot.data.name), sizeof(names));
		}
	}
	pgr_finding_set(PGR_FINDING_IDLE_SLOTS, names);
}
