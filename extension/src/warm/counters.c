/*
 * warm/counters.c
 *		The counters by which autovacuum chooses its tables.  PostgreSQL neither replicates them nor keeps them in a
 *crash.
 *
 * Each node has the latest list that it knows in a file: a primary its own, a standby the primary's.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/transam.h"
#include "access/xact.h"
#include "postmaster/bgworker.h"
#include "postmaster/interrupt.h"
#include "utils/pgstat_internal.h"
#include "utils/syscache.h"

#include "base/files.h"
#include "base/own_session.h"
#include "base/process.h"
#include "base/text.h"
#include "settings/settings.h"
#include "warm/warm.h"

#define FORMAT 1

extern PGDLLEXPORT void pgr_counters_main(Datum database);

typedef struct Table
{
	Oid database; /* InvalidOid for a shared catalog */
	Oid relation;
	int64 counts[4];
} Table;

/* In the byte order of the machine, which physical replication needs to be the same. */
typedef struct Counters
{
	uint32 checksum; /* of all that follows */
	uint32 format;
	int64 scans; /* of the users' tables and indexes: it tells whether clients read */
	Table tables[FLEXIBLE_ARRAY_MEMBER];
} Counters;

#define N_TABLES(length) (((length) - sizeof(Counters)) / sizeof(Table))

static uint32
checksum_of(const char *list, size_t length)
{
	return pgr_text_checksum(list + sizeof(uint32), length - sizeof(uint32));
}

bool
pgr_counters_are_whole(const char *list, size_t length, uint32 *checksum, int64 *scans)
{
	const Counters *head = (const Counters *) list;

	if (list == NULL || length < sizeof(Counters) || head->format != FORMAT ||
		head->checksum != checksum_of(list, length))
		return false;
	*checksum = head->checksum;
	*scans = head->scans;
	return true;
}

/* Appends each table that has a count to the list, or without a list sets the counts to 0.  Returns the scans. */
static int64
walk(StringInfo list)
{
	dshash_seq_status all;
	PgStatShared_HashEntry *entry;
	int64 scans = 0;

	dshash_seq_init(&all, pgStatLocal.shared_hash, false);
	while ((entry = dshash_seq_next(&all)) != NULL)
	{
		Table table = {entry->key.dboid, PgrStatObject(entry->key)};
		PgStatShared_Relation *shared;

		if (entry->dropped || entry->key.kind != PGSTAT_KIND_RELATION)
			continue;
		shared = dsa_get_address(pgStatLocal.dsa, entry->body);
		LWLockAcquire(&shared->header.lock, list != NULL ? LW_SHARED : LW_EXCLUSIVE);
		scans += table.relation >= FirstNormalObjectId ? shared->stats.numscans : 0;
		for (size_t i = 0; i < lengthof(table.counts); i++)
			if (list != NULL)
				table.counts[i] = *PgrVacuumCounts(shared->stats)[i];
			else
				*PgrVacuumCounts(shared->stats)[i] = 0;
		LWLockRelease(&shared->header.lock);
		if (list != NULL && (table.counts[0] | table.counts[1] | table.counts[2] | table.counts[3]) != 0 &&
			list->len + sizeof(table) <= PGR_WARM_LIST_BYTES)
			appendBinaryStringInfo(list, (char *) &table, sizeof(table));
	}
	dshash_seq_term(&all);
	return scans;
}

void
pgr_counters_collect(StringInfo list)
{
	int64 scans;

	appendBinaryStringInfo(list, (char *) &(Counters){.format = FORMAT}, sizeof(Counters));
	scans = walk(list);
	((Counters *) list->data)->scans = scans;
	((Counters *) list->data)->checksum = checksum_of(list->data, list->len);
}

/* A former primary still has the counts of that time, and would vacuum again what its successor has vacuumed. */
void
pgr_counters_forget(void)
{
	(void) walk(NULL);
}

/* The result is malloc'd, or NULL. */
static Counters *
read_counters(size_t *n_tables)
{
	size_t length = 0;
	char *list = pgr_file_read(PGR_WARM_COUNTERS, PGR_WARM_LIST_BYTES, &length);

	*n_tables = pgr_counters_are_whole(list, length, &(uint32){0}, &(int64){0}) ? N_TABLES(length) : 0;
	return (Counters *) list;
}

/*
 * Only a session of the database can tell whether a table still exists.  The entry of a dropped one would stay for
 * ever.  The session also gives the database an entry, without which autovacuum does not visit it.
 */
void
pgr_counters_main(Datum database)
{
	size_t n;
	Counters *counters = read_counters(&n);

	pgr_session_begin(DatumGetObjectId(database) == InvalidOid ? PGR_DATABASE : NULL, DatumGetObjectId(database));
	StartTransactionCommand();
	for (size_t at = 0; at < n; at++)
	{
		const Table *table = &counters->tables[at];
		PgStat_EntryRef *entry;

		CHECK_FOR_INTERRUPTS();
		if (table->database != DatumGetObjectId(database) ||
			!SearchSysCacheExists1(RELOID, ObjectIdGetDatum(table->relation)))
			continue;
		entry = pgstat_get_entry_ref_locked(PGSTAT_KIND_RELATION, table->database, table->relation, false);
		/* After a clean restart PostgreSQL has the counts itself, so they must not be added. */
		for (size_t i = 0; i < lengthof(table->counts); i++)
		{
			PgStat_Counter *count = PgrVacuumCounts(((PgStatShared_Relation *) entry->shared_stats)->stats)[i];

			*count = Max(*count, Min(table->counts[i], PG_INT64_MAX / 2));
		}
		pgstat_unlock_entry(entry);
	}
	CommitTransactionCommand();
	free(counters);
}

static void
restore_in(Oid database)
{
	BackgroundWorker worker;
	BackgroundWorkerHandle *handle = NULL;
	pid_t pid;

	pgr_process_describe_worker(&worker, "pg_replica counters", "pgr_counters_main");
	worker.bgw_flags |= BGWORKER_BACKEND_DATABASE_CONNECTION;
	worker.bgw_start_time = BgWorkerStart_RecoveryFinished;
	worker.bgw_main_arg = ObjectIdGetDatum(database);
	while (!ShutdownRequestPending && (handle == NULL || GetBackgroundWorkerPid(handle, &pid) != BGWH_STOPPED))
	{
		bool runs = handle != NULL || RegisterDynamicBackgroundWorker(&worker, &handle);

		(void) WaitLatch(MyLatch, WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, runs ? 20 : 500, PG_WAIT_EXTENSION);
	}
}

void
pgr_counters_restore(void)
{
	size_t n;
	Counters *counters = read_counters(&n);
	List *databases = NIL;
	ListCell *cell;

	for (size_t at = 0; at < n; at++)
		databases = list_append_unique_oid(databases, counters->tables[at].database);
	free(counters);
	foreach (cell, databases)
		restore_in(lfirst_oid(cell));
}
