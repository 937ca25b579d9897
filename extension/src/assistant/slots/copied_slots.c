/*
 * assistant/slots/copied_slots.c
 *		Copies of the physical slots that others than nodes have on the primary.
 *
 * Which slots of a standby are copies is written down: whatever else there is
 * belongs to somebody who reads from this server, and is left alone.  A primary
 * writes its own slots down, because it may be a standby one day.
 */
#include "postgres.h"
#include "base/compat.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "replication/slot.h"
#include "storage/lwlock.h"

#include "assistant/assistant.h"
#include "assistant/slots/copied_slots.h"
#include "assistant/slots/logical_slots.h"
#include "assistant/slots/slots.h"
#include "base/files.h"
#include "base/guard.h"
#include "base/text.h"
#include "settings/settings.h"
#include "state/state_directory.h"

static bool
is_among(const PgrSlotNames *names, const char *name)
{
	for (int i = 0; i < names->n; i++)
		if (strcmp(names->names[i], name) == 0)
			return true;
	return false;
}

static bool
is_to_copy(const ReplicationSlot *slot)
{
	return slot->in_use && SlotIsPhysical(slot) && slot->data.persistency == RS_PERSISTENT && !PgrSlotIsLost(slot) &&
		   !pgr_slot_is_ours(slot) && pgr_slot_fate(slot) != PGR_SLOT_LEFT_BEHIND;
}

int
pgr_slots_to_copy(PgrSlotWish *out)
{
	int n = 0;

	if (!LWLockConditionalAcquire(ReplicationSlotControlLock, LW_SHARED))
		return -1;
	for (int i = 0; i < max_replication_slots && n < PGR_COPIED_SLOTS; i++)
	{
		ReplicationSlot *slot = &ReplicationSlotCtl->replication_slots[i];

		if (!is_to_copy(slot))
			continue;
		memset(&out[n], 0, sizeof(out[n]));
		strlcpy(out[n].name, NameStr(slot->data.name), sizeof(out[n].name));
		SpinLockAcquire(&slot->mutex);
		out[n++].restart_lsn = slot->data.restart_lsn;
		SpinLockRelease(&slot->mutex);
	}
	LWLockRelease(ReplicationSlotControlLock);
	return n;
}

int
pgr_slots_count_to_copy(void)
{
	ReplicationSlot slot;
	int n = 0;

	for (int i = 0; pgr_slot_next(&i, &slot);)
		n += is_to_copy(&slot);
	return n;
}

bool
pgr_slot_is_copied(const char *name)
{
	bool found;

	if (pgr_assistant == NULL)
		return false;
	SpinLockAcquire(&pgr_assistant->mutex);
	found = is_among(&pgr_assistant->copied, name);
	SpinLockRelease(&pgr_assistant->mutex);
	return found;
}

static void
share_copied(const PgrSlotNames *names)
{
	SpinLockAcquire(&pgr_assistant->mutex);
	pgr_assistant->copied = *names;
	SpinLockRelease(&pgr_assistant->mutex);
}

#define FILE_PATH pgr_sprintf("%s/" PGR_STORE_COPIED_SLOTS, pgr_state_dir)

void
pgr_slots_recall_copied(void)
{
	char *text;
	char *rest;
	PgrSlotNames names = {0};

	text = rest = pgr_file_read(FILE_PATH, PGR_COPIED_SLOTS * PGR_NAME_SIZE, NULL);
	for (char *line = strsep(&rest, "\n"); line != NULL && names.n < PGR_COPIED_SLOTS; line = strsep(&rest, "\n"))
		if (line[0] != '\0')
			strlcpy(names.names[names.n++], line, PGR_NAME_SIZE);
	free(text);
	share_copied(&names);
}

/* Before a slot is made: one that nobody has written down would stay for ever. */
static bool
write_down(const PgrSlotNames *names)
{
	char *path = FILE_PATH;
	char text[PGR_COPIED_SLOTS * PGR_NAME_SIZE + 1] = "";
	PgrSlotNames before = pgr_assistant->copied;

	if (before.n == names->n && memcmp(before.names, names->names, names->n * PGR_NAME_SIZE) == 0)
		return true;
	for (int i = 0; i < names->n; i++)
	{
		strlcat(text, names->names[i], sizeof(text));
		strlcat(text, "\n", sizeof(text));
	}
	if (!pgr_file_write(path, text, strlen(text)))
	{
		ereport(LOG, (errcode_for_file_access(), errmsg("pg_replica could not write \"%s\": %m", path)));
		return false;
	}
	share_copied(names);
	return true;
}

static bool
exists(const char *name)
{
	return SearchNamedReplicationSlot(name, true) != NULL;
}

/* Nobody has read from it yet, so it keeps no WAL. */
static void
create_unused(void *name)
{
	PgrCreatePhysicalSlot(name);
	ReplicationSlotRelease();
}

static void
copy(const PgrSlotWish *wish)
{
	char detail[PGR_TASK_DETAIL_SIZE] = "";
	const void *name = wish->name;
	bool unused = XLogRecPtrIsInvalid(wish->restart_lsn);
	bool good = unused ? exists(name) || pgr_guarded(create_unused, unconstify(void *, name), detail, sizeof(detail))
					   : pgr_slot_ensure(wish, detail, sizeof(detail));

	if (!good)
		ereport(LOG,
				(errmsg("pg_replica could not copy replication slot \"%s\" of the primary: %s", wish->name, detail)));
}

/* Names that were copies and are none any more are kept until the slot is gone. */
static void
drop_others(const PgrSlotNames *before, PgrSlotNames *names)
{
	char detail[PGR_TASK_DETAIL_SIZE];

	for (int i = 0; i < before->n; i++)
	{
		const char *name = before->names[i];

		if (is_among(names, name) || !exists(name) || pgr_slot_drop(name, detail, sizeof(detail)))
			continue;
		ereport(LOG,
				(errmsg("pg_replica could not drop a replication slot that the primary does not have: %s", detail)));
		if (names->n < PGR_COPIED_SLOTS)
			strlcpy(names->names[names->n++], name, PGR_NAME_SIZE);
	}
}

void
pgr_slots_tend_copies(void)
{
	PgrSlotWish wishes[PGR_COPIED_SLOTS];
	PgrSlotNames before = pgr_assistant->copied;
	PgrSlotNames names = {0};
	bool standby = RecoveryInProgress();
	int n;

	/* Before recovery begins, the slots on disk are not read yet. */
	if (standby && XLogRecPtrIsInvalid(GetXLogReplayRecPtr(NULL)))
		return;
	SpinLockAcquire(&pgr_assistant->mutex);
	n = pgr_assistant->copies_asked ? (int) pgr_assistant->n_copies : -1;
	memcpy(wishes, pgr_assistant->copies, sizeof(wishes));
	pgr_assistant->copies_asked = false;
	SpinLockRelease(&pgr_assistant->mutex);
	if (n < 0)
		return;
	for (int i = 0; i < n; i++)
	{
		bool own = standby && exists(wishes[i].name) && !is_among(&before, wishes[i].name);

		if (!own && !pgr_slot_is_named_for_a_node(wishes[i].name))
			strlcpy(names.names[names.n++], wishes[i].name, PGR_NAME_SIZE);
	}
	if (standby)
		drop_others(&before, &names);
	if (!write_down(&names) || !standby)
		return;
	for (int i = 0; i < n; i++)
		if (is_among(&names, wishes[i].name))
			copy(&wishes[i]);
}

int
pgr_slots_of_others(char *names, size_t size, XLogRecPtr unread)
{
	ReplicationSlot slot;
	int n = 0;

	names[0] = '\0';
	for (int i = 0; pgr_slot_next(&i, &slot);)
	{
		if (PgrSlotReader(&slot) != 0 || pgr_slot_is_ours(&slot) || slot.data.persistency != RS_PERSISTENT ||
			PgrSlotIsSynced(&slot) || pgr_slot_fate(&slot) == PGR_SLOT_LEFT_BEHIND ||
			(RecoveryInProgress() && pgr_slot_is_copied(NameStr(slot.data.name))))
			continue;
		/* pg_failover_slots does not mark its copies.  It drops a standby's other logical slots itself. */
		if (SlotIsLogical(&slot) && RecoveryInProgress() &&
			GetConfigOption(PGR_SLOT_EXTENSION_SETTING, true, false) != NULL)
			continue;
		if (!XLogRecPtrIsInvalid(unread) && (!SlotIsPhysical(&slot) || XLogRecPtrIsInvalid(slot.data.restart_lsn) ||
											 slot.data.restart_lsn > unread || pgr_slot_is_of_delayed_standby(&slot)))
			continue;
		if (n++ > 0)
			strlcat(names, ", ", size);
		strlcat(names, NameStr(slot.data.name), size);
	}
	return n;
}
