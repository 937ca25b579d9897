/*
 * assistant/wal_room.c
 *		WAL that is kept for nodes, readers of slots or the archive does not fill the disk.
 *
 * max_slot_wal_keep_size is one limit for all slots.  But a node that misses WAL is only cloned, while the archive and
 * a user's slot cannot get it back.  So unless it is set, a node's slot has a bound, and the others keep what the disk
 * has room for.  When room becomes short all the same, the core chooses a slot to give up (WalRoom.java).
 */
#include "postgres.h"
#include "base/compat.h"

#include <sys/stat.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogrecovery.h"
#include "postmaster/bgwriter.h"
#include "replication/slot.h"

#include "assistant/assistant.h"
#include "assistant/wal_room.h"
#include "base/clock.h"
#include "base/control_file.h"
#include "base/disk_space.h"
#include "base/files.h"
#include "base/guard.h"
#include "base/text.h"
#include "remote/other_cluster.h"
#include "settings/settings.h"
#include "state/shared_memory.h"
#include "state/wake.h"
#include "wal/archive_status.h"

#define MEGABYTE (UINT64CONST(1024) * 1024)

#define OFTEN_MS 200
#define GIVE_UP_EVERY_MS 1000
#define MEASURE_EVERY_MS 600000
#define NODE_BOUND (10 * 1024 * MEGABYTE)

#define limit_is_set() (pgr_find_setting("max_slot_wal_keep_size")->source > PGC_S_DYNAMIC_DEFAULT)
#define end_of_wal() (RecoveryInProgress() ? GetXLogReplayRecPtr(NULL) : GetFlushRecPtr(NULL))

/* Who keeps the oldest WAL.  To give up anybody else's would remove nothing. */
typedef struct Keeper
{
	char slot[NAMEDATALEN]; /* empty: the archive */
	bool is_node;			/* of this cluster, or of one that follows it */
	bool connected;
	XLogSegNo segment;
	uint64 kept, limit;
} Keeper;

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
	XLogRecPtr end = end_of_wal();
	PgrRoomLook look = {pgr_now_ms(), disk->available, least_room(disk), wal_segment_size};
	ReplicationSlot slot;

	for (int i = 0; look.n_slots < lengthof(look.slots) && pgr_slot_next(&i, &slot);)
	{
		PgrKeptWal *kept = &look.slots[look.n_slots];
		XLogRecPtr begin = slot.data.restart_lsn;
		bool copied = RecoveryInProgress() && pgr_slot_is_copied(NameStr(slot.data.name));

		/* The slot with this node's own name keeps WAL for the archive. */
		if (!(copied || pgr_slot_is_ours(&slot)) || strcmp(NameStr(slot.data.name), PGR_OWN_SLOT) == 0 ||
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
	first = Min(first, or_end(PgrOldestUnsummarized(), end));
	files = pgr_archive_status_remove_archived(first, NULL);
	if (files == 0)
		return;
	pg_atomic_write_u64(&room->removed, first / wal_segment_size - 1);
	ereport(LOG, (errmsg("pg_replica removed %d files of WAL that nobody needs any more, since room is short in \"%s\"",
						 files, XLOGDIR)));
}

/* A clone is made beside the old data.  One that would not fit anyway needs no room. */
static uint64
room_for_clone(uint64 spare)
{
	static int64 measure_ms = 0;
	static uint64 bytes;
	struct stat data, wal;

	if (stat("base", &data) != 0 || stat(XLOGDIR, &wal) != 0 || data.st_dev != wal.st_dev)
		return 0;
	if (pgr_now_ms() >= measure_ms)
	{
		bytes = pgr_file_tree_size("base");
		measure_ms = pgr_now_ms() + MEASURE_EVERY_MS;
	}
	return bytes < spare ? bytes : 0;
}

static uint64
limit_by_room(const PgrDiskSpace *disk, uint64 kept, uint64 bound)
{
	uint64 least = least_room(disk), spare = disk->available, limit;

	pgr_file_foreach (entry, XLOGDIR, NULL)
		spare += IsXLogFileName(entry.name) ? wal_segment_size : 0;
	spare -= Min(spare, least);
	limit = Min(bound, spare);
	/* Far below its limit, a slot is not worth measuring the data. */
	if (kept > limit / 3)
		limit = Max(limit, spare - Min(spare, Min(max_wal_size_mb * MEGABYTE, disk->size / 8) + room_for_clone(spare)));
	/* A standby gives up before its primary.  A slot that keeps little is not to blame for a full disk. */
	return Max(limit - Min(limit, RecoveryInProgress() ? least / 2 : 0), wal_keep_size_mb * MEGABYTE + least / 2);
}

/* True if it has used two thirds of its limit. */
static bool
find_keeper(const PgrDiskSpace *disk, Keeper *out)
{
	XLogRecPtr end = end_of_wal();
	XLogSegNo ready = XLogArchivingActive() ? pgr_archive_status_first(PGR_READY, NULL) : 0;
	uint64 bound = Min(NODE_BOUND, disk->size / 3);
	ReplicationSlot slot;

	*out = (Keeper){.segment = ready != 0 ? Min(ready, end / wal_segment_size) : end / wal_segment_size};
	for (int i = 0; pgr_slot_next(&i, &slot);)
	{
		const char *name = strcmp(NameStr(slot.data.name), PGR_OWN_SLOT) == 0 ? "" : NameStr(slot.data.name);
		XLogSegNo segment = slot.data.restart_lsn / wal_segment_size;
		bool follows = SlotIsPhysical(&slot) && strncmp(name, PGR_FOLLOWER_PREFIX, strlen(PGR_FOLLOWER_PREFIX)) == 0;

		if (segment == 0 || PgrSlotIsLost(&slot) || segment > out->segment ||
			(segment == out->segment && !out->is_node))
			continue;
		*out =
			(Keeper){"", name[0] != '\0' && (follows || pgr_slot_is_ours(&slot)), PgrSlotReader(&slot) != 0, segment};
		strlcpy(out->slot, name, sizeof(out->slot));
	}
	out->kept = end - out->segment * wal_segment_size;
	if (out->kept < 2 * (uint64) wal_segment_size ||
		(limit_is_set() && (out->slot[0] != '\0' || max_slot_wal_keep_size_mb < 0)))
		return false;
	/* PostgreSQL, too, applies its limit only at a checkpoint, so a burst of WAL costs no standby its slot. */
	out->limit = out->is_node ? bound + (end - Min(GetRedoRecPtr(), end)) : limit_by_room(disk, out->kept, bound);
	return out->kept > out->limit / 3 * 2;
}

#define keeper_words(keeper) ((keeper).slot[0] == '\0' ? "the archive" : pgr_sprintf("slot \"%s\"", (keeper).slot))

/* A reader that finds no slot may make a new one, and miss rows without an error.  So a user's slot is not dropped. */
static void
enforce_limit(const PgrDiskSpace *disk)
{
	static int64 next_ms = 0;
	char problem[PGR_TASK_DETAIL_SIZE];
	bool standby = RecoveryInProgress();
	bool waits;
	Keeper over;

	if (!find_keeper(disk, &over))
		return;
	pgr_assistant_turn_within(OFTEN_MS);
	/* A standby cannot remove what follows its last restartpoint. */
	if (over.kept <= over.limit || pgr_now_ms() < next_ms ||
		(standby && over.segment >= GetRedoRecPtr() / wal_segment_size))
		return;
	/* Of the WAL that the archive lacks, only a standby's spare copies can go. */
	if (over.slot[0] == '\0' && (!standby || over.segment == pgr_archive_status_first(PGR_READY, NULL)))
		return;
	next_ms = pgr_now_ms() + GIVE_UP_EVERY_MS;
	ereport(LOG, (errmsg("pg_replica gives up " UINT64_FORMAT " MB of WAL that this server keeps for %s: %s",
						 over.kept / MEGABYTE, keeper_words(over),
						 over.is_node ? "its node is cloned, unless it can catch up from the archive"
									  : "the disk of pg_wal has no more room for it")));
	waits = over.is_node && over.connected && !standby;
	/* A standby would make the slot anew where it was, if the WAL were still there. */
	if (!pgr_slots_invalidate(over.segment, problem, sizeof(problem)) ||
		(standby && !pgr_guarded(remove_old_wal, NULL, problem, sizeof(problem))) ||
		!pgr_guarded(remove_wal, &waits, problem, sizeof(problem)))
		ereport(LOG, (errmsg("pg_replica could not remove that WAL: %s", problem)));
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
	enforce_limit(&disk);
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
	XLogRecPtr end = end_of_wal();

	return end - oldest_of_slots(end);
}

/* The default is no promise of an operator's that there is room for it, and what is too much is given up in time. */
static bool
slots_may_keep_too_much(const PgrDiskSpace *disk)
{
	return limit_is_set() &&
		   (max_slot_wal_keep_size_mb < 0 || max_slot_wal_keep_size_mb * MEGABYTE > disk->available + kept_by_slots());
}

bool
pgr_wal_room_is_enough(char *value, size_t value_size, char *why, size_t why_size)
{
	PgrDiskSpace disk;
	PgrRoomLook look;
	PgrKeptWal keeper = {0};
	Keeper near;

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
	if (find_keeper(&disk, &near) && !near.is_node)
		snprintf(why, why_size, UINT64_FORMAT " MB of WAL are kept for %s, and are given up at " UINT64_FORMAT " MB",
				 near.kept / MEGABYTE, keeper_words(near), near.limit / MEGABYTE);
	else if (disk.available < least_room(&disk) && keeper.bytes > 0)
		snprintf(why, why_size,
				 "the disk of pg_wal is nearly full; slot \"%s\" keeps " UINT64_FORMAT " MB for a node that is %s",
				 keeper.name, keeper.bytes / MEGABYTE, keeper.connected ? "behind" : "away");
	else if (disk.available < least_room(&disk))
		snprintf(why, why_size, "the disk of pg_wal is nearly full");
	else if (slots_may_keep_too_much(&disk))
		snprintf(why, why_size, "max_slot_wal_keep_size lets slots keep more WAL than the disk of pg_wal has room for");
	return why[0] == '\0';
}
