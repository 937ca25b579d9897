/*
 * assistant/wal_room.c
 *		WAL that is kept for nodes that are away or slow does not fill the disk.
 *
 * max_slot_wal_keep_size bounds it, by default to a part of the disk
 * (settings/settings.c).  But the disk may hold other things too, and a server
 * that cannot write WAL is lost, while a node that missed some is only cloned.
 * So when room becomes short, the core chooses a slot to give up (WalRoom.java).
 */
#include "postgres.h"
#include "base/compat.h"

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogrecovery.h"
#include "miscadmin.h"
#include "postmaster/bgwriter.h"
#include "replication/slot.h"

#include "assistant/archive_backlog.h"
#include "assistant/assistant.h"
#include "assistant/wal_room.h"
#include "base/clock.h"
#include "base/control_file.h"
#include "base/disk_space.h"
#include "base/guard.h"
#include "base/text.h"
#include "settings/settings.h"
#include "state/shared_memory.h"
#include "state/wake.h"
#include "wal/archive_status.h"

#define MEGABYTE (UINT64CONST(1024) * 1024)

#define OFTEN_MS 200

static struct
{
	pg_atomic_uint32 promotion_fits; /* there is room for what a promotion writes first */
	pg_atomic_uint64 removed;		 /* the last segment that was removed here; 0: none */
} *room = NULL;

void
pgr_wal_room_init(void)
{
	room = pgr_shared_part(sizeof(*room));
	pg_atomic_init_u32(&room->promotion_fits, 1);
}

/* Room is short below this: a tenth of a small disk, a gigabyte of a large one, and some segments of any. */
static uint64
least_room(const PgrDiskSpace *disk)
{
	return Max(6 * (uint64) wal_segment_size, Min(disk->size / 10, 1024 * MEGABYTE));
}

bool
pgr_wal_room_is_short(int segments)
{
	PgrDiskSpace disk;

	return pgr_disk_space(XLOGDIR, &disk) && disk.available < least_room(&disk) + segments * (uint64) wal_segment_size;
}

/* The slots of other nodes and the copied ones, if they keep WAL. */
static PgrRoomLook
look_at_room(const PgrDiskSpace *disk)
{
	XLogRecPtr end = RecoveryInProgress() ? GetXLogReplayRecPtr(NULL) : GetFlushRecPtr(NULL);
	char *own = pgr_sprintf(PGR_SLOT_PREFIX "%s", pgr_node_name);
	PgrRoomLook look = {pgr_now_ms(), disk->available, least_room(disk), wal_segment_size};
	ReplicationSlot slot;

	for (int i = 0; look.n_slots < lengthof(look.slots) && pgr_slot_next(&i, &slot);)
	{
		PgrKeptWal *kept = &look.slots[look.n_slots];
		XLogRecPtr begin = slot.data.restart_lsn;
		bool copied = RecoveryInProgress() && pgr_slot_is_copied(NameStr(slot.data.name));

		/* The slot with this node's own name keeps WAL for the archive. */
		if (!(copied || pgr_slot_is_ours(&slot)) || strcmp(NameStr(slot.data.name), own) == 0 ||
			XLogRecPtrIsInvalid(begin) || begin >= end)
			continue;
		*kept = (PgrKeptWal){.bytes = end - begin, .connected = PgrSlotReader(&slot) != 0};
		strlcpy(kept->name, NameStr(slot.data.name), sizeof(kept->name));
		look.n_slots++;
	}
	return look;
}

/*
 * WAL that nobody needs any more goes with the next checkpoint; a standby's is one
 * that its primary made.  A node that was connected is back at once, and would have
 * the WAL kept again.  It needs a new slot, which this process makes after that.
 */
static void
remove_wal(void *connected)
{
	RequestCheckpoint(CHECKPOINT_IMMEDIATE | (RecoveryInProgress() ? 0 : CHECKPOINT_FORCE) |
					  (*(bool *) connected ? CHECKPOINT_WAIT : 0));
}

/* Gives up the slot that the core has chosen.  A choice by a look from before the last such change is void. */
static void
give_up_chosen_slot(void)
{
	static int64 given_up_ms = 0;
	char name[PGR_NAME_SIZE];
	char problem[PGR_TASK_DETAIL_SIZE];
	ReplicationSlot *slot;
	bool chosen, connected;

	SpinLockAcquire(&pgr_assistant->mutex);
	chosen = pgr_assistant->give_up_look > given_up_ms;
	pgr_assistant->give_up_look = 0;
	strlcpy(name, pgr_assistant->give_up, sizeof(name));
	SpinLockRelease(&pgr_assistant->mutex);
	if (!chosen || (slot = SearchNamedReplicationSlot(name, true)) == NULL)
		return;
	connected = PgrSlotReader(slot) != 0;
	if (!pgr_slot_give_up(name, problem, sizeof(problem)) ||
		!pgr_guarded(remove_wal, &connected, problem, sizeof(problem)))
		ereport(LOG, (errmsg("pg_replica could not remove the WAL of slot \"%s\": %s", name, problem)));
	given_up_ms = pgr_now_ms();
}

/* The answer wakes this process, and the next look must not follow at once if the slot could not be dropped. */
static void
tell_core(const PgrDiskSpace *disk)
{
	static int64 told_ms = 0;
	PgrRoomLook look = {0};

	if (pgr_now_ms() - told_ms < OFTEN_MS / 2)
		return;
	told_ms = pgr_now_ms();
	if (disk->available < least_room(disk))
		look = look_at_room(disk);
	SpinLockAcquire(&pgr_assistant->mutex);
	pgr_assistant->short_room = look;
	SpinLockRelease(&pgr_assistant->mutex);
	if (look.id != 0)
		pgr_worker_wake();
}

/* The oldest position that any slot keeps, or "end". */
static XLogRecPtr
oldest_of_slots(XLogRecPtr end)
{
	ReplicationSlot slot;

	for (int i = 0; pgr_slot_next(&i, &slot);)
		if (!XLogRecPtrIsInvalid(slot.data.restart_lsn))
			end = Min(end, slot.data.restart_lsn);
	return end;
}

static XLogRecPtr
or_end(XLogRecPtr position, XLogRecPtr end)
{
	return XLogRecPtrIsInvalid(position) ? end : position;
}

/*
 * A standby removes WAL at a restartpoint, which needs another checkpoint of a
 * primary.  Where nobody has room to become the primary there will be none.  So
 * what the next restartpoint would remove goes at once.
 */
static void
remove_old_wal(void *argument)
{
	XLogRecPtr end = GetXLogReplayRecPtr(NULL);
	uint64 kept = wal_keep_size_mb * MEGABYTE;
	ControlFileData control;
	XLogRecPtr first;
	int files;

	/* Before replay begins, slots and pg_control may be those of another start. */
	if (XLogRecPtrIsInvalid(end) || end <= kept || !pgr_control_read(XLOG_CONTROL_FILE, &control))
		return;
	first = Min(Min(end - kept, oldest_of_slots(end)), control.checkPointCopy.redo);
	first = Min(first, or_end(pgr_archive_backlog_begins(), end));
	first = Min(first, or_end(PgrOldestUnsummarized(), end));
	files = pgr_archive_status_remove_archived(first, NULL);
	if (files == 0)
		return;
	pg_atomic_write_u64(&room->removed, first / wal_segment_size - 1);
	ereport(LOG, (errmsg("pg_replica removed %d files of WAL that nobody needs any more, since room is short in \"%s\"",
						 files, XLOGDIR)));
}

XLogSegNo
pgr_wal_room_removed(void)
{
	return pg_atomic_read_u64(&room->removed);
}

/* Gigabytes may be written between two turns. */
void
pgr_wal_room_tend(void)
{
	PgrDiskSpace disk;
	char problem[PGR_TASK_DETAIL_SIZE];

	give_up_chosen_slot();
	if (!pgr_disk_space(XLOGDIR, &disk))
		return;
	pg_atomic_write_u32(&room->promotion_fits, disk.available >= 2 * (uint64) wal_segment_size);
	tell_core(&disk);
	if (disk.available < least_room(&disk) && RecoveryInProgress() &&
		!pgr_guarded(remove_old_wal, NULL, problem, sizeof(problem)))
		ereport(LOG, (errmsg("pg_replica could not remove old WAL: %s", problem)));
	if (disk.available < 3 * least_room(&disk))
		pgr_assistant_turn_within(OFTEN_MS);
}

bool
pgr_wal_room_for_promotion(void)
{
	return pg_atomic_read_u32(&room->promotion_fits) != 0;
}

static uint64
kept_by_slots(void)
{
	XLogRecPtr end = RecoveryInProgress() ? GetXLogReplayRecPtr(NULL) : GetFlushRecPtr(NULL);

	return end - oldest_of_slots(end);
}

/* The default is no promise of an operator's that there is room for it, and what is too much is given up in time. */
static bool
slots_may_keep_too_much(const PgrDiskSpace *disk)
{
	return max_slot_wal_keep_size_mb < 0 ||
		   (pgr_find_setting("max_slot_wal_keep_size")->source > PGC_S_DYNAMIC_DEFAULT &&
			max_slot_wal_keep_size_mb * MEGABYTE > disk->available + kept_by_slots());
}

bool
pgr_wal_room_is_enough(char *value, size_t value_size, char *why, size_t why_size)
{
	PgrDiskSpace disk;
	PgrRoomLook look;
	PgrKeptWal keeper = {0};

	why[0] = '\0';
	snprintf(value, value_size, "unknown");
	if (!pgr_disk_space(XLOGDIR, &disk))
		return true;
	snprintf(value, value_size, UINT64_FORMAT " of " UINT64_FORMAT " MB free", disk.available / MEGABYTE,
			 disk.size / MEGABYTE);
	look = look_at_room(&disk);
	for (int i = 0; i < look.n_slots; i++)
		if (look.slots[i].bytes > keeper.bytes)
			keeper = look.slots[i];
	if (disk.available < least_room(&disk) && keeper.bytes > 0)
		snprintf(why, why_size,
				 "the disk of pg_wal is nearly full; slot \"%s\" keeps " UINT64_FORMAT " MB for a node that is %s",
				 keeper.name, keeper.bytes / MEGABYTE, keeper.connected ? "behind" : "away");
	else if (disk.available < least_room(&disk))
		snprintf(why, why_size, "the disk of pg_wal is nearly full");
	else if (slots_may_keep_too_much(&disk))
		snprintf(why, why_size, "max_slot_wal_keep_size lets slots keep more WAL than the disk of pg_wal has room for");
	return why[0] == '\0';
}
