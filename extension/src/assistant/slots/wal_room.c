/*
 * assistant/slots/wal_room.c
 *		WAL that slots keep does not fill the disk.
 *
 * The assistant tells the core who keeps how much WAL.  The core decides which slots are given up (WalRoom.java).
 */
#include "postgres.h"
#include "base/compat.h"

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogrecovery.h"
#include "postmaster/bgwriter.h"
#include "replication/slot.h"
#include "replication/walreceiver.h"
#include "utils/memutils.h"

#include "assistant/assistant.h"
#include "assistant/slots/copied_slots.h"
#include "assistant/slots/slots.h"
#include "assistant/slots/wal_room.h"
#include "base/clock.h"
#include "base/disk_space.h"
#include "base/files.h"
#include "base/guard.h"
#include "base/text.h"
#include "state/findings.h"
#include "state/shared_memory.h"
#include "state/wake.h"
#include "wal/archive_status.h"

#define MEGABYTE (INT64CONST(1024) * 1024)

#define OFTEN_MS 200
#define SELDOM_MS 5000
#define REMOVAL_STEP 16 /* segments in one turn of the assistant, for which its other tasks wait */

#define limit_is_set() (pgr_find_setting("max_slot_wal_keep_size")->source > PGC_S_DYNAMIC_DEFAULT)

typedef struct Choice
{
	int64 look_id;
	bool at_once;
	int n_slots;
	char slots[PGR_ROOM_SLOTS][PGR_NAME_SIZE];
} Choice;

static struct
{
	slock_t mutex; /* for the next two */
	PgrRoomLook look;
	Choice choice;
	pg_atomic_uint32 promotion_fits; /* there is room for what a promotion writes first */
	pg_atomic_uint64 removed;		 /* the last segment that was removed here; 0: none */
} *room = NULL;

static XLogRecPtr remove_to = InvalidXLogRecPtr; /* the next step of a standby that removes WAL; invalid: none */

void
pgr_wal_room_init(void)
{
	room = pgr_shared_part(sizeof(*room));
	SpinLockInit(&room->mutex);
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

static XLogRecPtr
end_of_wal(void)
{
	return RecoveryInProgress() ? Max(GetXLogReplayRecPtr(NULL), GetWalRcvFlushRecPtr(NULL, NULL))
								: GetFlushRecPtr(NULL);
}

static XLogRecPtr
last_checkpoint(void)
{
	XLogRecPtr redo;
	TimeLineID timeline;

	GetOldestRestartPoint(&redo, &timeline);
	return redo;
}

/* The WAL from the beginning of that segment to "end"; none for segment 0, which stands for no position. */
static int64
bytes_from(XLogSegNo segment, XLogRecPtr end)
{
	return segment == 0 ? 0 : end - Min(segment * wal_segment_size, end);
}

static XLogRecPtr
oldest_of_slots(XLogRecPtr end)
{
	ReplicationSlot slot;

	for (int i = 0; pgr_slot_next(&i, &slot);)
		if (!XLogRecPtrIsInvalid(slot.data.restart_lsn) && !PgrSlotIsLost(&slot))
			end = Min(end, slot.data.restart_lsn);
	return end;
}

/* Whether pg_replica has made the slot on this server, and makes it anew. */
static bool
is_made_here(const ReplicationSlot *slot)
{
	return pgr_slot_is_ours(slot) || (RecoveryInProgress() && pgr_slot_is_copied(NameStr(slot->data.name)));
}

static void
add_to_look(PgrRoomLook *look, const PgrKeptWal *kept)
{
	PgrKeptWal *least = look->slots;

	if (look->n_slots < PGR_ROOM_SLOTS)
	{
		look->slots[look->n_slots++] = *kept;
		return;
	}
	for (int i = 1; i < look->n_slots; i++)
		if (look->slots[i].bytes < least->bytes)
			least = &look->slots[i];
	if (kept->bytes > least->bytes)
		*least = *kept;
}

static void
look_at_slots(PgrRoomLook *look, XLogRecPtr end)
{
	static int64 *read_ms = NULL; /* by the slot's place */
	bool standby = RecoveryInProgress();
	ReplicationSlot slot;

	if (read_ms == NULL)
		read_ms = MemoryContextAllocZero(TopMemoryContext, PGR_ALL_SLOTS * sizeof(int64));
	for (int next = 0; pgr_slot_next(&next, &slot);)
	{
		bool for_archive = strcmp(NameStr(slot.data.name), PGR_OWN_SLOT) == 0;
		PgrKeptWal kept = {
			.bytes = PgrSlotIsLost(&slot) ? 0 : bytes_from(slot.data.restart_lsn / wal_segment_size, end),
			.ours = is_made_here(&slot),
			.for_node = !for_archive && (pgr_slot_is_ours(&slot) || (!standby && pgr_slot_is_of_follower(&slot))),
			.connected = PgrSlotReader(&slot) != 0};

		if (read_ms[next - 1] == 0 || kept.connected || !kept.for_node)
			read_ms[next - 1] = look->id;
		kept.unread_ms = look->id - read_ms[next - 1];
		strlcpy(kept.name, NameStr(slot.data.name), sizeof(kept.name));
		/* Only on a standby that has nothing to archive itself does that slot keep spare copies. */
		if (for_archive && (!standby || look->archive > 0))
			look->archive = Max(look->archive, kept.bytes);
		else if (kept.bytes >= 2 * look->segment)
			add_to_look(look, &kept);
	}
}

/* A reader can set its slot back to WAL that is gone, and that takes no room. */
static void
look_at_files(PgrRoomLook *look, XLogRecPtr end)
{
	int64 most = 0;

	pgr_file_foreach (entry, XLOGDIR, NULL)
	{
		look->wal += IsXLogFileName(entry.name) ? wal_segment_size : 0;
		most = Max(most, bytes_from(pgr_archive_status_segment(entry.name, NULL), end));
	}
	for (int i = 0; i < look->n_slots; i++)
		look->slots[i].bytes = Min(look->slots[i].bytes, most);
}

static void
tell_core(const PgrDiskSpace *disk)
{
	XLogRecPtr end = end_of_wal();
	PgrRoomLook look = {.id = pgr_now_ms(),
						.size = disk->size,
						.available = disk->available,
						.least = least_room(disk),
						.segment = wal_segment_size,
						.max_wal = max_wal_size_mb * MEGABYTE,
						.keep_size = wal_keep_size_mb * MEGABYTE,
						.limit_is_set = limit_is_set()};

	if (XLogArchivingActive())
		look.archive = Max(bytes_from(pgr_archive_status_first(PGR_READY), end),
						   bytes_from(pgr_archive_status_first(PGR_INHERITED), end));
	look_at_slots(&look, end);
	if (look.n_slots == 0 && look.archive < 2 * look.segment)
	{
		pgr_finding_set(PGR_FINDING_WAL_ROOM, "");
		return;
	}
	look_at_files(&look, end);
	look.since_checkpoint = bytes_from(last_checkpoint() / wal_segment_size, end);
	SpinLockAcquire(&room->mutex);
	room->look = look;
	SpinLockRelease(&room->mutex);
	pgr_worker_wake();
}

bool
pgr_wal_room_take_look(PgrRoomLook *look)
{
	bool is_new;

	SpinLockAcquire(&room->mutex);
	is_new = room->look.id != 0;
	if (is_new)
		*look = room->look;
	room->look.id = 0;
	SpinLockRelease(&room->mutex);
	return is_new;
}

void
pgr_wal_room_answer(int64 look_id, const char (*slots)[PGR_NAME_SIZE], int n_slots, bool at_once, const char *warning)
{
	Choice choice = {look_id, at_once, Min(n_slots, PGR_ROOM_SLOTS)};

	pgr_finding_set(PGR_FINDING_WAL_ROOM, warning);
	if (n_slots == 0)
		return;
	memcpy(choice.slots, slots, choice.n_slots * sizeof(slots[0]));
	SpinLockAcquire(&room->mutex);
	room->choice = choice;
	SpinLockRelease(&room->mutex);
	pgr_assistant_wake();
}

static void
request_checkpoint(void *argument)
{
	RequestCheckpoint(CHECKPOINT_IMMEDIATE | (RecoveryInProgress() ? 0 : CHECKPOINT_FORCE));
}

/* A reader that finds no slot may make a new one, and miss rows without an error.  So a user's slot is not dropped. */
static bool
give_up_slot(const char *name)
{
	char problem[PGR_TASK_DETAIL_SIZE];
	ReplicationSlot slot;

	for (int i = 0; pgr_slot_next(&i, &slot);)
	{
		if (strcmp(NameStr(slot.data.name), name) != 0)
			continue;
		/* The first step takes the slot's first segment, or the slot would be made anew where it was. */
		if (RecoveryInProgress() && !XLogRecPtrIsInvalid(slot.data.restart_lsn))
			remove_to = slot.data.restart_lsn + wal_segment_size;
		pgr_slots_hold_back(true);
		if ((is_made_here(&slot) ? pgr_slot_give_up : pgr_slot_invalidate)(name, problem, sizeof(problem)))
			return true;
		ereport(LOG, (errmsg("pg_replica could not give up %s", problem)));
	}
	return false;
}

/* A choice by a look from before the last such change is void. */
static void
give_up_chosen_slots(void)
{
	static int64 given_up_ms = 0;
	char problem[PGR_TASK_DETAIL_SIZE];
	bool any = false;
	Choice choice;

	SpinLockAcquire(&room->mutex);
	choice = room->choice;
	SpinLockRelease(&room->mutex);
	if (choice.look_id <= given_up_ms)
		return;
	for (int i = 0; i < choice.n_slots; i++)
		any |= give_up_slot(choice.slots[i]);
	given_up_ms = pgr_now_ms();
	if (!any || !choice.at_once)
		return;
	if (!RecoveryInProgress())
		pgr_slots_await_checkpoint();
	if (!pgr_guarded(request_checkpoint, NULL, problem, sizeof(problem)))
		ereport(LOG, (errmsg("pg_replica could not ask for a checkpoint that removes WAL: %s", problem)));
}

/*
 * A standby removes WAL at a restartpoint, which needs another checkpoint of a
 * primary.  Where nobody has room to become the primary there will be none.  So
 * what the next restartpoint would remove goes at once.
 */
static void
remove_old_wal(void *argument)
{
	XLogRecPtr end = GetXLogReplayRecPtr(NULL), unsummarized = PgrOldestUnsummarized();
	XLogRecPtr first = Min(end - Min(wal_keep_size_mb * MEGABYTE, end), Min(oldest_of_slots(end), last_checkpoint()));
	int files;

	if (!XLogRecPtrIsInvalid(unsummarized))
		first = Min(first, unsummarized);
	if (XLogRecPtrIsInvalid(remove_to) || remove_to >= first)
		remove_to = InvalidXLogRecPtr;
	else
	{
		first = remove_to;
		remove_to += REMOVAL_STEP * (uint64) wal_segment_size;
		pgr_assistant_turn_within(0);
	}
	files = pgr_archive_status_remove_archived(first, NULL);
	if (files > 0)
		pg_atomic_write_u64(&room->removed, Max(pgr_wal_room_removed(), first / wal_segment_size - 1));
	if (files > 0 && XLogRecPtrIsInvalid(remove_to))
		ereport(LOG, (errmsg("pg_replica removed WAL before %X/%X, which nobody needs any more, to make room in \"%s\"",
							 LSN_FORMAT_ARGS(first), XLOGDIR)));
}

XLogSegNo
pgr_wal_room_removed(void)
{
	return pg_atomic_read_u64(&room->removed);
}

void
pgr_wal_room_tend(void)
{
	static int64 look_ms = 0;
	char problem[PGR_TASK_DETAIL_SIZE];
	PgrDiskSpace disk;
	int64 pause_ms;

	if (!pgr_disk_space(XLOGDIR, &disk))
		return;
	pg_atomic_write_u32(&room->promotion_fits, disk.available >= 2 * (uint64) wal_segment_size);
	/* At a gigabyte of WAL a second, a quarter of the room is taken between two looks. */
	pause_ms = Min(Max(disk.available / (4 * MEGABYTE), OFTEN_MS), SELDOM_MS);
	pgr_assistant_turn_within(pause_ms);
	/* Before replay begins, slots and pg_control may be those of another start. */
	if (RecoveryInProgress() && XLogRecPtrIsInvalid(GetXLogReplayRecPtr(NULL)))
		return;
	give_up_chosen_slots();
	if (RecoveryInProgress() && (!XLogRecPtrIsInvalid(remove_to) || disk.available < least_room(&disk)) &&
		!pgr_guarded(remove_old_wal, NULL, problem, sizeof(problem)))
		ereport(LOG, (errmsg("pg_replica could not remove old WAL: %s", problem)));
	pgr_slots_hold_back(false);
	/* The core's answer wakes this process, and the next look must not follow at once. */
	if (pgr_now_ms() - look_ms >= pause_ms / 2 && pgr_disk_space(XLOGDIR, &disk))
	{
		look_ms = pgr_now_ms();
		tell_core(&disk);
	}
}

bool
pgr_wal_room_for_promotion(void)
{
	return pg_atomic_read_u32(&room->promotion_fits) != 0;
}

/* The default is no promise of an operator's that there is room for it, and what is too much is given up in time. */
static bool
slots_may_keep_too_much(const PgrDiskSpace *disk)
{
	XLogRecPtr end = end_of_wal();

	return limit_is_set() && (max_slot_wal_keep_size_mb < 0 ||
							  max_slot_wal_keep_size_mb * MEGABYTE > disk->available + end - oldest_of_slots(end));
}

bool
pgr_wal_room_is_enough(char *value, size_t value_size, char *why, size_t why_size)
{
	PgrDiskSpace disk;

	why[0] = '\0';
	snprintf(value, value_size, "unknown");
	if (!pgr_disk_space(XLOGDIR, &disk))
		return true;
	snprintf(value, value_size, UINT64_FORMAT " of " UINT64_FORMAT " MB free", disk.available / MEGABYTE,
			 disk.size / MEGABYTE);
	pgr_finding_get(PGR_FINDING_WAL_ROOM, why, why_size);
	if (why[0] == '\0' && disk.available < least_room(&disk))
		snprintf(why, why_size, "the disk of pg_wal is nearly full");
	if (why[0] == '\0' && slots_may_keep_too_much(&disk))
		snprintf(why, why_size, "max_slot_wal_keep_size lets slots keep more WAL than the disk of pg_wal has room for");
	return why[0] == '\0';
}
