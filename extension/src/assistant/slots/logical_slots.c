/*
 * assistant/slots/logical_slots.c
 *		Logical slots that a change of the primary leaves behind (decision 0054).
 *
 * A reader that finds no slot may make a new one, and miss rows without an error.  So each node writes down the
 * primary's list of logical slots.  A new primary gives each name that it has no usable slot for to a physical slot.
 * So do its standbys, because since 16 a reader can make its slot there.  A standby also writes down the slots that
 * were made on it, and keeps their names when a rewind or clone has removed them.
 */
#include "postgres.h"
#include "base/compat.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "libpq/libpq.h"
#include "tcop/tcopprot.h"

#include "assistant/assistant.h"
#include "assistant/slots/logical_slots.h"
#include "assistant/slots/slots.h"
#include "base/files.h"
#include "base/guard.h"
#include "base/text.h"
#include "fence/fence.h"
#include "fence/opening.h"
#include "state/facts.h"
#include "state/published_tables.h"
#include "state/shared_memory.h"
#include "state/shutdown_record.h"
#include "state/state_directory.h"
#include "wal/timeline_history.h"

/* Begins the list that a primary writes down for itself. */
#define OWN "own "
#define LIST_PATH pgr_sprintf("%s/" PGR_STORE_LOGICAL_SLOTS, pgr_state_dir)
#define STANDBY_LIST_PATH pgr_sprintf("%s/" PGR_STORE_STANDBY_SLOTS, pgr_state_dir)
#define HEARD (&pgr_published[PGR_PUBLISHED_SLOTS])
#define AWAIT_FENCE_MS 50
#define AWAIT_START_MS 1000

/* Some readers add a little to their position.  The record that begins a timeline is longer, and so is a commit. */
#define POSITION_SLACK 32
#define WATCHED_SLOTS 1024

/* The lists in the two files: the primary's, and that of the slots that were made on this standby. */
static char *known = NULL;
static char *made_here = NULL;

/* In shared memory, by the slot's place: whether a reader has streamed from it since the promotion. */
static volatile bool *resumed;

bool
pgr_is_failover_slot(const ReplicationSlot *slot)
{
	return SlotIsLogical(slot) &&
		   (PGR_SINCE_17(slot->data.failover ||) GetConfigOption(PGR_SLOT_EXTENSION_SETTING, true, false) != NULL);
}

PgrSlotFate
pgr_slot_fate(const ReplicationSlot *slot)
{
	char digit[2];

	if (!slot->in_use || slot->data.persistency != RS_PERSISTENT ||
		sscanf(NameStr(slot->data.name), "pg_%*[0-9]_sync_%*[0-9]_%1[0-9]", digit) == 1)
		return PGR_SLOT_ANY;
	/* A lost physical slot is listed, too.  It has no copies, and the next primary has to report it. */
	if (PgrSlotIsLost(slot))
		return pgr_slot_is_ours(slot) || pgr_slot_is_of_follower(slot) ? PGR_SLOT_ANY : PGR_SLOT_INVALID;
	if (SlotIsPhysical(slot))
		return slot->data.two_phase ? PGR_SLOT_LEFT_BEHIND : PGR_SLOT_ANY;
	return pgr_is_failover_slot(slot) ? PGR_SLOT_COPIED : PGR_SLOT_UNCOPIED;
}

static bool
was_heard(PgrSlotFate fate, const char *name, bool unheard)
{
	char entry[NAMEDATALEN + 2];
	int length = snprintf(entry, sizeof(entry), name[0] != '\0' ? "%c%s " : "%c%s", fate, name);

	return pg_atomic_read_u64(&HEARD->at_ms) == 0 ? unheard : memmem(HEARD->data, HEARD->length, entry, length) != NULL;
}

/* Without locks, for the voting loop: a slot that changes meanwhile is listed right the next time. */
char *
pgr_logical_slots_here(PgrSlotFate fate)
{
	StringInfoData list;

	initStringInfo(&list);
	for (int i = 0; i < max_replication_slots; i++)
	{
		const ReplicationSlot *slot = &ReplicationSlotCtl->replication_slots[i];
		PgrSlotFate its = pgr_slot_fate(slot);

		if (its != PGR_SLOT_ANY && fate == PGR_SLOT_ANY)
			appendStringInfo(&list, "%c%s ", its, NameStr(slot->data.name));
		else if (its != PGR_SLOT_ANY && its == fate &&
				 !(RecoveryInProgress() && its == PGR_SLOT_LEFT_BEHIND &&
				   was_heard(its, NameStr(slot->data.name), true)))
			appendStringInfo(&list, "%s%s", list.len > 0 ? ", " : "", NameStr(slot->data.name));
	}
	return list.data;
}

bool
pgr_logical_slots_has_copied(const char *name, bool unheard)
{
	return was_heard(PGR_SLOT_COPIED, name, unheard);
}

static void
recall(const char *path, char **kept)
{
	if (*kept == NULL && (*kept = pgr_file_read(path, PGR_PUBLISHED_SIZE, NULL)) == NULL)
		*kept = strdup("");
}

static void
remember(const char *path, char **kept, const char *list)
{
	static bool has_failed[2];
	bool *failed = &has_failed[kept == &made_here];

	if (!*failed && strcmp(list, *kept) == 0)
		return;
	free(*kept);
	*kept = strdup(list);
	*failed = !pgr_file_write(path, list, strlen(list));
	if (*failed)
		ereport(LOG, (errcode_for_file_access(), errmsg("pg_replica could not write \"%s\": %m", path)));
}

static bool
was_made_here(const char *name)
{
	return strstr(made_here, pgr_sprintf("%c%s ", PGR_SLOT_UNCOPIED, name)) != NULL;
}

/*
 * On a former primary logical slots would keep WAL for nobody, and rows of the catalogs that they need may be gone.
 * They stand in the way of copies, as does a name that the primary has freed.  The slot sync worker drops its own.
 */
static void
drop_former_slots(const char *list, bool was_primary)
{
	char detail[PGR_TASK_DETAIL_SIZE];
	ReplicationSlot slot;

	for (int i = 0; pgr_slot_next(&i, &slot);)
	{
		const char *name = NameStr(slot.data.name);
		PgrSlotFate fate = pgr_slot_fate(&slot);

		if (fate == PGR_SLOT_ANY || PgrSlotIsSynced(&slot) ||
			!(was_primary || (fate == PGR_SLOT_LEFT_BEHIND && !was_made_here(name))))
			continue;
		if ((fate == PGR_SLOT_COPIED || fate == PGR_SLOT_LEFT_BEHIND) &&
			strstr(list, pgr_sprintf("%c%s ", fate, name)) != NULL)
			continue;
		if (pgr_slot_give_up(name, detail, sizeof(detail)))
			ereport(LOG, (errmsg("pg_replica dropped replication slot \"%s\": it was left behind here", name)));
		else
			ereport(LOG, (errmsg("pg_replica could not drop a slot that was left behind here: %s", detail)));
	}
}

/* No other physical slot has two_phase, and another site sees that in pg_replication_slots. */
static void
take_name(void *name)
{
	PgrCreatePhysicalSlot(name);
	MyReplicationSlot->data.two_phase = true;
	ReplicationSlotMarkDirty();
	ReplicationSlotSave();
	ReplicationSlotRelease();
}

/* A slot that is neither this primary's own nor a copy was made on the standby, and begins after rows that are due. */
static bool
keep_name_taken(char *entry, bool own)
{
	char *name = entry + 1;
	ReplicationSlot *slot = SearchNamedReplicationSlot(name, true);
	char detail[PGR_TASK_DETAIL_SIZE];
	bool taken;

	if (slot != NULL && (own || SlotIsPhysical(slot) || (PgrSlotIsSynced(slot) && RecoveryInProgress()) ||
						 (entry[0] == PGR_SLOT_COPIED && pgr_slot_fate(slot) == PGR_SLOT_COPIED)))
		return true;
	taken = (slot == NULL || pgr_slot_give_up(name, detail, sizeof(detail))) &&
			pgr_guarded(take_name, name, detail, sizeof(detail));
	if (MyReplicationSlot != NULL)
		ReplicationSlotRelease();
	ereport(WARNING,
			(errmsg("replication slot \"%s\" was left behind by a change of the primary", name),
			 taken ? errhint("Its reader fails until you repair that: see pg_replica.check().")
				   : errdetail("Its name could not be kept, which holds up all logical readers of a primary: %s.",
							   detail)));
	return taken;
}

/* Readers get only what a majority has, but the keepalives of pg_failover_slots run ahead of that. */
static bool
reader_can_be_past(XLogRecPtr fork, TimeLineID timeline)
{
	PgrTable forks;

	if (pgr_shutdown_record_end() == fork)
		return false;
	if (GetConfigOption(PGR_SLOT_EXTENSION_SETTING, true, false) == NULL && pgr_table_find("forks", &forks))
		for (int row = 0; row < forks.n_rows; row++)
			if (atoi(pgr_table_value(&forks, row, "timeline")) == timeline)
				return strcmp(pgr_table_value(&forks, row, "kept_confirmed"), "true") != 0;
	return true;
}

/*
 * The first reader of a slot since the promotion cannot have streamed anything of this timeline.  If it asks for a
 * position past the fork, it may have WAL that was given up, and PostgreSQL would leave out what was written in its
 * place.  It may also have taken that position from this server, as Debezium does with a snapshot.
 */
static void
check_start_of_stream(void)
{
	const char *option = strstr(debug_query_string, " LOGICAL ");
	int place = (MyReplicationSlot - ReplicationSlotCtl->replication_slots) % WATCHED_SLOTS;
	char *entry = psprintf("%c%s", PGR_SLOT_UNCOPIED, NameStr(MyReplicationSlot->data.name));
	TimeLineID timeline, parent;
	XLogRecPtr fork;
	uint32 high, low;

	(void) GetFlushRecPtr(&timeline);
	if (resumed[place] || option == NULL || sscanf(option, " LOGICAL %X/%X", &high, &low) != 2 ||
		pgr_history_read(timeline, &parent, &fork) != PGR_HISTORY_REAL ||
		MyReplicationSlot->data.confirmed_flush > fork + POSITION_SLACK ||
		((XLogRecPtr) high << 32 | low) <= fork + POSITION_SLACK || !reader_can_be_past(fork, timeline))
	{
		resumed[place] = true;
		return;
	}
	ReplicationSlotRelease();
	(void) keep_name_taken(entry, false);
	ereport(ERROR, (errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					errmsg("this reader resumes at %X/%X, but a failover may have given up WAL after %X/%X", high, low,
						   LSN_FORMAT_ARGS(fork))));
}

static const PQcommMethods *original;

/* START_REPLICATION has no hook.  It is answered with CopyBothResponse. */
static int
putmessage(char type, const char *message, size_t length)
{
	if (type == 'W' && MyReplicationSlot != NULL && !RecoveryInProgress())
		check_start_of_stream();
	else if (type == 'W')
		pgr_assistant_wake();
	return original->putmessage(type, message, length);
}

static void
admit_reader(void)
{
	static PQcommMethods watched;

	pgr_opening_await_slots();
	original = PqCommMethods;
	watched = *original;
	watched.putmessage = putmessage;
	PqCommMethods = &watched;
}

void
pgr_logical_slots_init(void)
{
	resumed = pgr_shared_part(WATCHED_SLOTS * sizeof(bool));
	pgr_admission_of_logical_reader = admit_reader;
}

/* A slot that is missing at the start was lost.  One that goes later was dropped.  A primary has the other list. */
static void
tend_slots_made_here(bool was_primary)
{
	char *rest = pstrdup(made_here);
	StringInfoData list;
	ReplicationSlot slot;

	for (char *entry = strsep(&rest, " "); rest != NULL && !*pgr_standby_slots_are_settled; entry = strsep(&rest, " "))
		if (!keep_name_taken(entry, true))
			return;
	*pgr_standby_slots_are_settled = true;
	initStringInfo(&list);
	for (int i = 0; !was_primary && pgr_slot_next(&i, &slot);)
		if (pgr_slot_fate(&slot) != PGR_SLOT_ANY &&
			(SlotIsLogical(&slot) ? !pgr_is_failover_slot(&slot) : was_made_here(NameStr(slot.data.name))))
			appendStringInfo(&list, "%c%s ", PGR_SLOT_UNCOPIED, NameStr(slot.data.name));
	remember(STANDBY_LIST_PATH, &made_here, list.data);
}

void
pgr_logical_slots_tend(void)
{
	bool standby = RecoveryInProgress();
	bool taken = true;
	char *list, *rest;

	recall(LIST_PATH, &known);
	recall(STANDBY_LIST_PATH, &made_here);
	*pgr_standby_slots_are_settled |= made_here[0] == '\0';
	if (!*pgr_standby_slots_are_settled)
		pgr_assistant_turn_within(AWAIT_START_MS);
	/* Before recovery begins, the slots on disk are not read yet. */
	if (standby && XLogRecPtrIsInvalid(GetXLogReplayRecPtr(NULL)))
		return;
	tend_slots_made_here(strstr(known, OWN) == known);
	if (!*pgr_slots_are_settled && pg_atomic_read_u64(&HEARD->at_ms) != 0)
	{
		list = pgr_facts_published(PGR_PUBLISHED_SLOTS);
		drop_former_slots(list, strstr(known, OWN) == known);
		remember(LIST_PATH, &known, list);
		pfree(list);
	}
	if (!*pgr_slots_are_settled)
	{
		bool own = strstr(known, OWN) == known;

		/* A slot takes several syncs, and the failover may still need the disk. */
		if (!standby && known[0] != '\0' && !pgr_fence_is_open())
		{
			pgr_assistant_turn_within(AWAIT_FENCE_MS);
			return;
		}
		rest = list = pstrdup(known + (own ? strlen(OWN) : 0));
		for (char *entry = strsep(&rest, " "); rest != NULL; entry = strsep(&rest, " "))
			if (!standby || entry[0] == PGR_SLOT_LEFT_BEHIND)
				taken = keep_name_taken(entry, own) && taken;
		pfree(list);
		if (standby || !taken)
			return;
		/* A primary that has only restarted has all WAL that it has sent. */
		for (int i = 0; own && i < WATCHED_SLOTS; i++)
			resumed[i] = true;
	}
	list = pgr_logical_slots_here(PGR_SLOT_ANY);
	rest = psprintf("%s%s", list[0] != '\0' ? OWN : "", list);
	remember(LIST_PATH, &known, rest);
	pfree(rest);
	pfree(list);
	*pgr_slots_are_settled = true;
}
