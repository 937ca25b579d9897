/*
 * sync_server.h
 *		A server whose processes read synchronous_standby_names, each when the test
 *		wants it to: the postmaster, the checkpointer, the walsenders.
 */
#ifndef PGR_SYNC_SERVER_H
#define PGR_SYNC_SERVER_H

#include "../src/fence/sync_readers.c"

#include <signal.h>

#include "replication/walsender_private.h"

#include "../fuzz/silence.h"
#include "check.h"
#include "node/sync_setting.h"

/* Stand-ins for the server. */
WalSndCtlData *WalSndCtl;
int max_wal_senders = 4;
int MyProcPid = 1;
pid_t PostmasterPid;
bool IsUnderPostmaster = false;
BackendType MyBackendType = B_INVALID;
char *SyncRepStandbyNames = "";
int pgr_sync_generation = 0;
static struct config_string names_setting;
static struct config_int generation_setting;

void
on_shmem_exit(pg_on_exit_callback function, Datum arg)
{
}
void
pgr_assistant_wake(void)
{
}
void *
pgr_shared_part(size_t size)
{
	return calloc(1, size);
}
int
s_lock(volatile slock_t *lock, const char *file, int line, const char *func)
{
	abort();
}
int
errmsg_internal(const char *fmt, ...)
{
	return 0;
}
int
errcode(int sqlerrcode)
{
	return 0;
}

#if PG_VERSION_NUM >= 160000
struct config_generic *
find_option(const char *name, bool create_placeholders, bool skip_errors, int elevel)
{
	return strcmp(name, "synchronous_standby_names") == 0 ? &names_setting.gen : &generation_setting.gen;
}
#else
static struct config_generic *all_settings[] = {&names_setting.gen, &generation_setting.gen};

struct config_generic **
get_guc_variables(void)
{
	return all_settings;
}
int
GetNumConfigOptions(void)
{
	return 2;
}
#endif

static int signals = 0;

#define CHECK(condition) CHECK_OR_SAY(condition, "%s", "")

static void
on_hangup(int number)
{
	signals++;
}

static void
server_assign(const char *value, void *extra)
{
}

static bool
server_check(char **value, void **extra, GucSource source)
{
	return true;
}

#define ONE "ANY 1 (\"n2_i5_t3\", \"n3_i7_t3\")"
#define OTHER "ANY 1 (\"n2_i5_t3\", \"n4_i9_t3\")"

/* One process reads a file that has the two settings in this order. */
static void
read_in_order(int generation, char *names, bool generation_first)
{
	if (generation_first)
		assign_generation(generation, NULL);
	if (generation_first)
		pgr_sync_generation = generation;
	assign_names(names, NULL);
	SyncRepStandbyNames = names;
	if (!generation_first)
		assign_generation(generation, NULL);
	pgr_sync_generation = generation;
}

static void
postmaster_reads(int generation, char *names)
{
	IsUnderPostmaster = false;
	read_in_order(generation, names, false);
}

static void
checkpointer_reads(int generation, char *names)
{
	IsUnderPostmaster = true;
	MyBackendType = B_CHECKPOINTER;
	read_in_order(generation, names, false);
}

static void
walsender_enters(int number, const char *name, int generation, char *names)
{
	IsUnderPostmaster = true;
	MyBackendType = B_WAL_SENDER;
	MyProcPid = 100 + number;
	mine = NULL;
	pgr_sync_generation = generation;
	SyncRepStandbyNames = names;
	pgr_sync_enter(name);
}

static void
walsender_is(int number, WalSndState state, int priority)
{
	WalSnd *sender = &WalSndCtl->walsnds[number];

	sender->pid = 100 + number;
	sender->state = state;
	sender->sync_standby_priority = priority;
}

static void
walsender_reads(int number, int generation, char *names)
{
	IsUnderPostmaster = true;
	MyBackendType = B_WAL_SENDER;
	mine = pgr_sync_reader_of(100 + number);
	read_in_order(generation, names, false);
}

static void
walsender_leaves(int number)
{
	WalSndCtl->walsnds[number].pid = 0;
	mine = pgr_sync_reader_of(100 + number);
	leave_place(0, (Datum) 0);
}

static void
assistant_wrote(int generation)
{
	PgrSyncShared *sync = pgr_sync;

	sync->written = sync->asked;
	sync->generation = generation;
}

static PgrSyncReading seen;

/* Describes what a look finds of the postmaster, the checkpointer and the walsenders. */
static const char *
look(void)
{
	static char text[256];
	int length;

	IsUnderPostmaster = true;
	MyBackendType = B_BG_WORKER;
	pgr_sync_look(&seen);
	if (!seen.written)
		return "not written";
	length = snprintf(text, sizeof(text), "%u: %u%s %u", seen.generation, seen.postmaster,
					  seen.overwritten ? " other" : "", seen.checkpointer);
	for (uint32 i = 0; i < seen.n_senders; i++)
		length += snprintf(text + length, sizeof(text) - length, ", %s%s%s%s", seen.senders[i].name,
						   seen.senders[i].streams ? "" : " catches up", seen.senders[i].counts ? " counts" : "",
						   seen.senders[i].has_read ? " has read" : "");
	return text;
}

#define LOOKS_LIKE(text) CHECK_OR_SAY(strcmp(look(), text) == 0, "%s", look())

static void
server_starts(void)
{
	IsUnderPostmaster = false;
	mine = NULL;
	SyncRepStandbyNames = "";
	pgr_sync_generation = 0;
	memset(WalSndCtl, 0, sizeof(WalSndCtlData) + max_wal_senders * sizeof(WalSnd));
	for (int i = 0; i < max_wal_senders; i++)
		SpinLockInit(&WalSndCtl->walsnds[i].mutex);
	names_setting.gen.name = "synchronous_standby_names";
	names_setting.gen.vartype = PGC_STRING;
	names_setting.check_hook = server_check;
	names_setting.assign_hook = server_assign;
	generation_setting.gen.name = "pg_replica.sync_generation";
	pgr_sync_init();
	pgr_sync_reset();
	signals = 0;
}

static bool postmaster_is_quick = false;

/* Asked while we look at a walsender. */
bool
pgr_admission_is_of_a_node(const char *name)
{
	if (postmaster_is_quick)
	{
		/* what it has, and not the walsender that played last */
		pgr_sync_generation = 2;
		SyncRepStandbyNames = OTHER;
		postmaster_reads(2, OTHER);
	}
	return name[0] == 'n';
}

/* A server on which ONE is in force as generation 1. */
static void
server_with_one(void)
{
	server_starts();
	pgr_sync_want(ONE, false);
	assistant_wrote(1);
	for (int i = 0; i < 2; i++)
	{
		postmaster_reads(1, ONE);
		checkpointer_reads(1, ONE);
	}
}

#endif /* PGR_SYNC_SERVER_H */
