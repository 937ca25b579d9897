/*
 * restart/next_start.c
 *		What waits for the next start of this server, and whether it would bring
 *		it into force.
 *
 * Postgres finds a mistake in some settings only when it starts.  Whoever wants
 * a restart is told of it while the server still runs.
 */
#include "postgres.h"
#include "base/compat.h"

#include <sys/mman.h>

#include "fmgr.h"
#include "miscadmin.h"
#include "replication/slot.h"
#include "storage/lwlock.h"
#include "utils/guc.h"
#include "utils/varlena.h"

#include "base/clock.h"
#include "base/files.h"
#include "base/guard.h"
#include "base/process.h"
#include "base/program.h"
#include "restart/restart.h"
#include "restart/settings_for_restart.h"
#include "settings/raised.h"
#include "settings/settings.h"
#include "state/wake.h"

/* How often to look while something prevents a restart, which its message says, and while settings only wait. */
#define AGAIN_MS 5000
#define LATER_MS 60000

/* What a start would make of it: the value, or why it could not read its files. */
static bool
next_value(const char *setting, char *out, size_t size)
{
	char file[MAXPGPATH + 16];
	char directory[MAXPGPATH + 16];
	char *arguments[] = {"-D", DataDir, "-c", file, "-c", directory, "-C", unconstify(char *, setting), NULL};
	PgrProgram tool = {.name = "postgres", .arguments = arguments, .silent = true};
	bool read;

	snprintf(file, sizeof(file), "config_file=%s", ConfigFileName);
	snprintf(directory, sizeof(directory), "data_directory=%s", DataDir);
	read = pgr_program_run(&tool);
	strlcpy(out, tool.last_line, size);
	return read;
}

/* A standby starts with no less than its data was written with, and every start is a standby's. */
static void
check_needs(const PgrNextStart *next, char *why, size_t size)
{
	PgrNeed needs[PGR_NEEDS];
	char value[64];

	if (!pgr_settings_needed(needs))
		return;
	for (uint32 i = 0; i < next->n_settings; i++)
		for (int k = 0; k < PGR_NEEDS; k++)
			if (strcmp(next->settings[i], needs[k].setting) == 0 &&
				next_value(needs[k].setting, value, sizeof(value)) &&
				atoi(value) + pgr_raised_on_top(needs[k].setting) < needs[k].least)
				snprintf(why, size,
						 "%s = %s has no effect, because the data was written with %d; the manual of pg_replica says "
						 "how to lower it",
						 needs[k].setting, value, needs[k].least - pgr_raised_on_top(needs[k].setting));
}

/* Where the kernel promises no more memory than there is, what this server has is free only when it has ended. */
static bool
counts_promised_memory(void)
{
	FILE *file = fopen("/proc/sys/vm/overcommit_memory", "r");
	int mode = file == NULL ? '0' : fgetc(file);

	if (file != NULL)
		(void) fclose(file);
	return mode == '2';
}

/* More than the machine has ends the start. */
static void
check_memory(char *why, size_t size)
{
	char value[64];
	long buffers;
	size_t bytes;
	void *room;

	if (!next_value("shared_buffers", value, sizeof(value)))
		return;
	buffers = atol(value) - (counts_promised_memory() ? NBuffers : 0);
	if (buffers <= 0)
		return;
	bytes = (size_t) buffers * BLCKSZ;
	room = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (room == MAP_FAILED)
		snprintf(why, size, "there is not enough memory for shared_buffers, %ld MB",
				 atol(value) / (1024 * 1024 / BLCKSZ));
	else
		(void) munmap(room, bytes);
}

static void
load(void *name)
{
	load_file(name, false);
}

/* No server starts with a logical slot and less than logical: often a former primary has one left. */
static void
check_slots(char *why, size_t size)
{
	char value[64];

	if (ReplicationSlotCtl == NULL || !next_value("wal_level", value, sizeof(value)) || strcmp(value, "logical") == 0)
		return;
	LWLockAcquire(ReplicationSlotControlLock, LW_SHARED);
	for (int i = 0; i < max_replication_slots; i++)
	{
		ReplicationSlot *slot = &ReplicationSlotCtl->replication_slots[i];

		if (slot->in_use && SlotIsLogical(slot))
			snprintf(why, size, "logical replication slot \"%s\" has to be dropped before wal_level can be %s",
					 NameStr(slot->data.name), value);
	}
	LWLockRelease(ReplicationSlotControlLock);
}

static bool
is_set(const char *setting)
{
	char value[64];

	return next_value(setting, value, sizeof(value)) && value[0] != '\0';
}

typedef struct Libraries
{
	char names[1024];
	char why[512];
} Libraries;

/* "pg_replica", "$libdir/pg_replica", "/usr/lib/postgresql/15/lib/pg_replica.so" */
static bool
is_ours(const char *library)
{
	const char *slash = strrchr(library, '/');
	const char *name = slash == NULL ? library : slash + 1;

	return strcmp(name, "pg_replica") == 0 || strcmp(name, "pg_replica" DLSUFFIX) == 0;
}

/* Aside: a library stays loaded, and does what it likes when it is. */
static bool
try_libraries(void *argument)
{
	Libraries *libraries = argument;
	List *names;
	ListCell *cell;
	bool ours = false;

	process_shared_preload_libraries_in_progress = true;
	log_min_messages = PANIC;
	if (!SplitDirectoriesString(pstrdup(libraries->names), ',', &names))
	{
		strlcpy(libraries->why, "the list of shared_preload_libraries cannot be read", sizeof(libraries->why));
		return false;
	}
	foreach (cell, names)
		ours = ours || is_ours(lfirst(cell));
	if (!ours)
	{
		strlcpy(libraries->why, "the list lacks pg_replica", sizeof(libraries->why));
		return false;
	}
	foreach (cell, names)
		if (!pgr_guarded(load, lfirst(cell), libraries->why, sizeof(libraries->why)))
			return false;
	return true;
}

static void
check_libraries(char *why, size_t size)
{
	Libraries *libraries = mmap(NULL, sizeof(Libraries), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);

	if (libraries == MAP_FAILED)
		return;
	if (next_value("shared_preload_libraries", libraries->names, sizeof(libraries->names)) &&
		!pgr_process_try_aside(try_libraries, libraries))
		snprintf(why, size, "shared_preload_libraries: %s",
				 libraries->why[0] != '\0' ? libraries->why : "a library ends the process that loads it");
	(void) munmap(libraries, sizeof(Libraries));
}

static bool
waits(const PgrNextStart *next, const char *setting)
{
	for (uint32 i = 0; i < next->n_settings; i++)
		if (strcmp(next->settings[i], setting) == 0)
			return true;
	return false;
}

static void
find_obstacle(PgrNextStart *next)
{
	char value[512];

	if (next->n_settings == 0)
		return;
	if (!next_value("data_directory", value, sizeof(value)))
	{
		strlcpy(next->obstacle, value, sizeof(next->obstacle));
		return;
	}
	check_needs(next, next->obstacle, sizeof(next->obstacle));
	if (waits(next, "shared_buffers"))
		check_memory(next->obstacle, sizeof(next->obstacle));
	if (waits(next, "wal_level"))
		check_slots(next->obstacle, sizeof(next->obstacle));
	/* An ordinary server takes writes, whoever is the primary. */
	if ((waits(next, "pg_replica.nodes") || waits(next, "pg_replica.node_name")) && !is_set("pg_replica.nodes") &&
		!is_set("pg_replica.node_name"))
		strlcpy(next->obstacle, "pg_replica.nodes and pg_replica.node_name are not set", sizeof(next->obstacle));
	if (waits(next, "shared_preload_libraries"))
		check_libraries(next->obstacle, sizeof(next->obstacle));
}

static PgrNextStart found;
static int64 looked_ms = 0;

void
pgr_next_start_look(void)
{
	static PgrNextStart next;
	int count;
	struct config_generic **all = pgr_all_settings(&count);

	memset(&next, 0, sizeof(next));
	for (int i = 0; i < count && next.n_settings < PGR_WAITING_MAX; i++)
		if (pgr_waits_for_restart(all[i]))
			strlcpy(next.settings[next.n_settings++], all[i]->name, NAMEDATALEN);
	find_obstacle(&next);
	if (next.obstacle[0] != '\0')
		strlcat(next.obstacle, "; the server looks again every 5 seconds", sizeof(next.obstacle));
	looked_ms = pgr_now_ms();
	if (next.obstacle[0] != '\0' && strcmp(next.obstacle, found.obstacle) != 0)
		ereport(LOG,
				(errmsg("this server would not come back from a restart as a node that works: %s", next.obstacle)));
	next.version = found.version;
	if (next.version != 0 && memcmp(&next, &found, sizeof(next)) == 0)
		return;
	SpinLockAcquire(&pgr_restart->mutex);
	next.version = pgr_restart->next_start.version + 1;
	pgr_restart->next_start = found = next;
	SpinLockRelease(&pgr_restart->mutex);
	pgr_worker_wake();
}

/* What prevents a restart is mended without a reload, or appears: a library is installed, a slot made. */
void
pgr_next_start_tend(void)
{
	if (found.n_settings > 0 && pgr_now_ms() - looked_ms >= (found.obstacle[0] != '\0' ? AGAIN_MS : LATER_MS))
		pgr_next_start_look();
}

bool
pgr_next_start_get(uint32 version, PgrNextStart *out)
{
	bool another;

	/* Asked at each turn of the voting loop. */
	if (pgr_restart->next_start.version == version)
		return false;
	SpinLockAcquire(&pgr_restart->mutex);
	another = pgr_restart->next_start.version != version;
	if (another)
		*out = pgr_restart->next_start;
	SpinLockRelease(&pgr_restart->mutex);
	return another;
}
