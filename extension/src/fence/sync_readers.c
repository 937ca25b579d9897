/*
 * fence/sync_readers.c
 *		Each process notes which synchronous_standby_names it has read.
 *
 * A change of the setting reaches a process when it reads the file again, and
 * only walsenders and the checkpointer act on it.  So those, and the
 * postmaster, tell in shared memory what they have read: the file carries a
 * generation number beside the text, and the assign hooks of both publish it.
 */
#include "postgres.h"

#include <sys/mman.h>

#include "base/compat.h"

#include "miscadmin.h"
#include "replication/syncrep.h"
#include "replication/walsender.h"
#include "storage/ipc.h"

#include "base/text.h"
#include "fence/sync_readers.h"
#include "state/shared_memory.h"

PgrSyncShared *pgr_sync = NULL;

/* One for each walsender there can be; made once, in the postmaster. */
static PgrSyncReader *readers = NULL;
static int n_readers = 0;

/* In a walsender: its own. */
static PgrSyncReader *mine = NULL;

static GucStringCheckHook original_check = NULL;
static GucStringAssignHook original_assign = NULL;

/* "n3_i7_t2", as the cluster's own text has them. */
bool
pgr_sync_names_a_node(const char *text)
{
	for (const char *at = strstr(text, "_i"); at != NULL; at = strstr(at + 1, "_i"))
	{
		int length = 0;

		(void) sscanf(at, "_i%*[0-9A-Za-z]_t%*[0-9]%n", &length);
		if (length > 0)
			return true;
	}
	return false;
}

bool
pgr_sync_is_by_hand(const char *text)
{
	return text[0] != '\0' && (pgr_sync_generation == 0 || !pgr_sync_names_a_node(text));
}

bool
pgr_sync_lets_pass(void)
{
	return pg_atomic_read_u32(&pgr_sync->lets_pass) != 0;
}

uint64
pgr_sync_stamp(uint32 generation, const char *text)
{
	return (uint64) generation << 32 | pgr_text_checksum(text, pgr_sync_names_a_node(text) ? strlen(text) : 0);
}

static PgrSyncReader *
my_reader(void)
{
	if (pgr_sync == NULL)
		return NULL;
	if (!IsUnderPostmaster)
		return &pgr_sync->postmaster;
	if (MyBackendType == B_CHECKPOINTER)
		return &pgr_sync->checkpointer;
	return mine;
}

/*
 * publish
 *		The rounds are back at zero before the stamp is new, so whoever finds
 *		the same stamp before and after them has read rounds of that stamp.
 */
static void
publish(PgrSyncReader *reader, uint64 stamp, bool counts)
{
	if (pg_atomic_read_u64(&reader->stamp) != stamp)
	{
		pg_atomic_write_u32(&reader->rounds, 0);
		pg_write_barrier();
		pg_atomic_write_u64(&reader->stamp, stamp);
		pg_write_barrier();
	}
	if (counts)
		pg_atomic_fetch_add_u32(&reader->rounds, 1);
}

const char *
pgr_sync_names(void)
{
	return SyncRepStandbyNames != NULL ? SyncRepStandbyNames : "";
}

/*
 * is_of_another_hand
 *		Neither what the cluster has decided nor what this process goes by.  No
 *		lock is taken, because the postmaster asks, too.  Other processes do not
 *		act on the setting, and one that starts for a parallel query has freed
 *		its value when it asks.
 */
static bool
is_of_another_hand(const char *text)
{
	uint64 decided;

	if (my_reader() == NULL)
		return false;
	decided = pg_atomic_read_u64(&pgr_sync->decided);
	return decided != 0 && decided != pgr_sync_stamp(1, text) && strcmp(text, pgr_sync_names()) != 0;
}

/*
 * check_names
 *		An operator's ALTER SYSTEM, or a RESET ALL, must not end the waits of
 *		commits that no standby has: readers would see rows that a failover
 *		takes away.  So each process goes on with the text that it has, and the
 *		file is written again.
 */
static bool
check_names(char **value, void **extra, GucSource source)
{
	if (is_of_another_hand(*value != NULL ? *value : ""))
	{
		char *kept = PgrSettingCopy(pgr_sync_names());

		if (kept == NULL)
			return false;
		PgrSettingFree(*value);
		*value = kept;
		/* the assistant reads the file next */
		if (!IsUnderPostmaster)
			pg_atomic_write_u32(&pgr_sync->overwritten, 1);
	}
	return original_check(value, extra, source);
}

/*
 * Postgres calls an assign hook at each reading of the file, also when the
 * value stays.  The two settings come in the file's order, which an ALTER
 * SYSTEM may turn around, so both publish; one of them counts.
 */
static void
assign_generation(int value, void *extra)
{
	PgrSyncReader *reader = my_reader();

	if (reader != NULL)
		publish(reader, pgr_sync_stamp((uint32) value, pgr_sync_names()), true);
}

static void
assign_names(const char *value, void *extra)
{
	PgrSyncReader *reader = my_reader();

	original_assign(value, extra);
	if (reader == NULL)
		return;
	publish(reader, pgr_sync_stamp((uint32) pgr_sync_generation, value != NULL ? value : ""), false);
	if (reader == &pgr_sync->checkpointer)
		pg_atomic_write_u32(&pgr_sync->lets_pass, value == NULL || value[0] == '\0');
}

static void
leave_place(int code, Datum argument)
{
	PgrSyncReader *reader = mine;

	mine = NULL;
	reader->name[0] = '\0';
	pg_atomic_write_u64(&reader->stamp, 0);
	pg_write_barrier();
	pg_atomic_write_u32(&reader->pid, 0);
}

/*
 * pgr_sync_enter
 *		A new process has what the postmaster had when it was forked, and no
 *		assign hook will say so.
 */
void
pgr_sync_enter(const char *application_name)
{
	for (int i = 0; i < n_readers && mine == NULL; i++)
	{
		uint32 nobody = 0;

		if (pg_atomic_compare_exchange_u32(&readers[i].pid, &nobody, (uint32) MyProcPid))
			mine = &readers[i];
	}
	/* cannot be: there are as many places as walsenders; then it is not verified */
	if (mine == NULL)
		return;
	strlcpy(mine->name, application_name, sizeof(mine->name));
	publish(mine, pgr_sync_stamp((uint32) pgr_sync_generation, pgr_sync_names()), false);
	on_shmem_exit(leave_place, (Datum) 0);
}

PgrSyncReader *
pgr_sync_reader_of(pid_t pid)
{
	for (int i = 0; i < n_readers; i++)
		if (pg_atomic_read_u32(&readers[i].pid) == (uint32) pid)
			return &readers[i];
	return NULL;
}

/* ---- at the start of the server ---- */

void
pgr_sync_reset(void)
{
	PgrSyncShared *sync = pgr_sync;

	if (readers == NULL)
	{
		readers = mmap(NULL, max_wal_senders * sizeof(PgrSyncReader), PROT_READ | PROT_WRITE,
					   MAP_SHARED | MAP_ANONYMOUS, -1, 0);
		if (readers == MAP_FAILED)
			ereport(FATAL, (errcode(ERRCODE_OUT_OF_MEMORY),
							errmsg("pg_replica could not map memory for %d walsenders: %m", max_wal_senders)));
		n_readers = max_wal_senders;
	}
	/* After a crash these still say what the former processes had read. */
	memset(readers, 0, n_readers * sizeof(PgrSyncReader));
	memset(&sync->postmaster, 0, sizeof(PgrSyncReader));
	memset(&sync->checkpointer, 0, sizeof(PgrSyncReader));

	/* The process that was ended may have held it. */
	SpinLockInit(&sync->mutex);
	sync->wanted[0] = '\0';
	pg_atomic_write_u64(&sync->decided, 0);
	pg_atomic_write_u32(&sync->overwritten, 0);
	pg_atomic_write_u32(&sync->unread, 0);
	pg_atomic_write_u32(&sync->lets_pass, pgr_sync_names()[0] == '\0');
	sync->asked = 0;
	sync->written = 0;
	sync->failed = 0;
}

void
pgr_sync_init(void)
{
	struct config_string *setting = PgrSettingAs(string, pgr_find_setting("synchronous_standby_names"));
	struct config_int *generation = PgrSettingAs(int, pgr_find_setting("pg_replica.sync_generation"));

	if (setting->check_hook == NULL || setting->assign_hook == NULL)
		elog(FATAL, "pg_replica does not know this server's setting \"%s\"", "synchronous_standby_names");
	original_check = setting->check_hook;
	setting->check_hook = check_names;
	original_assign = setting->assign_hook;
	setting->assign_hook = assign_names;
	generation->assign_hook = assign_generation;

	pgr_sync = pgr_shared_part(sizeof(PgrSyncShared));
	SpinLockInit(&pgr_sync->mutex);
}
