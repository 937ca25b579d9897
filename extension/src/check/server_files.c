/*
 * check/server_files.c
 *		The check worker tells the other nodes two facts beside the settings: who may
 *		connect, and which extensions are installed.
 *
 * Extensions belong to a database, and a process can look into one alone.  So
 * the worker has others look, one after the other.
 */
#include "postgres.h"

#include "base/compat.h"

#include <sys/stat.h>

#include "access/htup_details.h"
#include "catalog/pg_database.h"
#include "catalog/pg_extension.h"
#include "common/hashfn.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "storage/bufmgr.h"
#include "storage/lock.h"
#include "utils/builtins.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"
#include "utils/timestamp.h"

#include "assistant/assistant.h"
#include "base/clock.h"
#include "base/own_session.h"
#include "base/process.h"
#include "base/text.h"
#include "check/differences.h"
#include "restart/restart.h"
#include "state/facts.h"
#include "state/findings.h"
#include "state/published_tables.h"

extern PGDLLEXPORT void pgr_server_files_main(Datum argument);

/* However often this server is reloaded, many databases are looked into less often. */
#define PAUSE_PER_DATABASE_MS 500

/* The rest of the page is for the extensions. */
#define LONGEST_RULES (PGR_PUBLISHED_SIZE * 3 / 4)

/* Whether the nodes let each other in is tried, not compared; and options can hold passwords. */
#define RULES                                                                                                  \
	"SELECT string_agg(concat_ws(' ', type, array_to_string(database, ','), array_to_string(user_name, ','), " \
	"address, "                                                                                                \
	"netmask, auth_method, (SELECT string_agg(o, ' ') FROM unnest(options) o WHERE o !~* 'passw|secret')), "   \
	"chr(11) ORDER BY " PGR_RULE_NUMBER ") "                                                                   \
	"FILTER (WHERE error IS NULL AND database <> '{replication}' AND user_name <> ARRAY[%s]), "                \
	"bool_or(error IS NOT NULL) FROM pg_hba_file_rules"

/* A limit of -2 marks one whose DROP DATABASE was interrupted. */
#define DATABASES                                                                                                 \
	"SELECT oid, dattablespace FROM pg_database WHERE datallowconn AND NOT datistemplate AND datconnlimit <> -2 " \
	"ORDER BY oid"

#define EXTENSIONS                                                                                 \
	"SELECT e.extname, (SELECT string_agg(DISTINCT probin, ',') FROM pg_depend d "                 \
	"JOIN pg_proc p ON p.oid = d.objid WHERE d.classid = 'pg_proc'::regclass AND d.deptype = 'e' " \
	"AND d.refclassid = 'pg_extension'::regclass AND d.refobjid = e.oid) FROM pg_extension e ORDER BY 1"

/* NULL is SQL's null. */
static char *
value_at(uint64 row, int column)
{
	return SPI_getvalue(SPI_tuptable->vals[row], SPI_tuptable->tupdesc, column);
}

static void
add_rules(StringInfo facts)
{
	char *rules;

	(void) SPI_execute(psprintf(RULES, quote_literal_cstr(pgr_replication_user)), true, 0);
	rules = SPI_processed == 1 ? value_at(0, 1) : NULL;
	/* The mistake may be in an included file, which the row "next start" does not watch by itself. */
	if (SPI_processed == 1 && value_at(0, 2) != NULL && value_at(0, 2)[0] == 't')
		pg_atomic_write_u64(&pgr_restart->files_seen, 0);
	if (rules != NULL && strlen(rules) > LONGEST_RULES)
		rules = psprintf("too many lines to show, with checksum %08x", pgr_text_checksum(rules, strlen(rules)));
	pgr_fact_add(facts, PGR_FACT_HBA, rules != NULL ? rules : "");
}

/* In a worker for one database. */
void
pgr_server_files_main(Datum argument)
{
	StringInfoData facts;

	pgr_session_begin(NULL, DatumGetObjectId(argument));
	pgr_session_transaction_begin();
	initStringInfo(&facts);
	(void) SPI_execute(EXTENSIONS, true, 0);
	for (uint64 row = 0; row < SPI_processed; row++)
	{
		char *libraries = value_at(row, 2);

		pgr_fact_add(&facts, psprintf(PGR_FACT_EXTENSION "%s", value_at(row, 1)), libraries != NULL ? libraries : "");
	}
	pgr_facts_publish(PGR_PUBLISHED_EXTENSIONS, &facts);
	pgr_session_transaction_end();
}

/* False: no worker can be had, or it failed. */
static bool
look_into(Oid database)
{
	BackgroundWorker worker;
	BackgroundWorkerHandle *handle;
	pg_atomic_uint64 *told_ms = &pgr_published[PGR_PUBLISHED_EXTENSIONS].at_ms;

	pg_atomic_write_u64(told_ms, 0);
	pgr_process_describe_worker(&worker, "pg_replica check", "pgr_server_files_main");
	worker.bgw_flags |= BGWORKER_BACKEND_DATABASE_CONNECTION;
	worker.bgw_start_time = BgWorkerStart_ConsistentState;
	worker.bgw_main_arg = ObjectIdGetDatum(database);
	worker.bgw_notify_pid = MyProcPid;
	return RegisterDynamicBackgroundWorker(&worker, &handle) &&
		   WaitForBackgroundWorkerShutdown(handle) == BGWH_STOPPED && pg_atomic_read_u64(told_ms) != 0;
}

/* Several databases may have the same extension, or another release of it, with other libraries. */
static void
add_extensions(StringInfo facts, const char *more)
{
	while (*more != '\0')
	{
		char *line = pnstrdup(more, strcspn(more, "\n") + 1);

		if (strncmp(line, PGR_FACT_EXTENSION, strlen(PGR_FACT_EXTENSION)) == 0 && strstr(facts->data, line) == NULL)
			appendStringInfoString(facts, line);
		more += strlen(line);
	}
}

/* A commit changes no page. */
static bool
may_have_open_changes(Page page)
{
	TransactionId oldest = GetActiveSnapshot()->xmin;

	for (OffsetNumber at = FirstOffsetNumber; at <= PageGetMaxOffsetNumber(page); at++)
	{
		HeapTupleHeader row = ItemIdIsNormal(PageGetItemId(page, at))
								  ? (HeapTupleHeader) PageGetItem(page, PageGetItemId(page, at))
								  : NULL;

		if (row != NULL && (TransactionIdFollowsOrEquals(HeapTupleHeaderGetXmin(row), oldest) ||
							TransactionIdFollowsOrEquals(HeapTupleHeaderGetRawXmax(row), oldest)))
			return true;
	}
	return false;
}

/*
 * Adds a number that changes with this database's pg_extension, and costs no process: the LSN of its page.  Where the
 * table has outgrown one page or its first file, the number is always new.  The lock keeps DROP DATABASE out.
 *
 * False: the database is being dropped, moved or renamed.  To wait for that with a snapshot would hold up VACUUM.
 */
static bool
add_state_of_extensions(uint64 *all, Oid database, Oid tablespace)
{
	uint64 state = (uint64) pgr_now_ms();
	struct stat file;
	LOCKTAG lock;

	SET_LOCKTAG_OBJECT(lock, InvalidOid, DatabaseRelationId, database, 0);
	if (LockAcquire(&lock, AccessShareLock, false, true) == LOCKACQUIRE_NOT_AVAIL)
		return false;
	if (stat(psprintf("%s/%u", GetDatabasePath(database, tablespace), ExtensionRelationId), &file) == 0 &&
		file.st_size == BLCKSZ)
	{
		Buffer page = ReadBufferWithoutRelcache((PgrRelationFile){tablespace, database, ExtensionRelationId},
												MAIN_FORKNUM, 0, RBM_NORMAL, NULL, true);

		LockBuffer(page, BUFFER_LOCK_SHARE);
		if (!may_have_open_changes(BufferGetPage(page)))
			state = BufferGetLSNAtomic(page);
		UnlockReleaseBuffer(page);
	}
	LockRelease(&lock, AccessShareLock, false);
	*all = hash_combine64(*all, hash_combine64(database, state));
	return true;
}

static bool
is_time_to_look(uint64 databases)
{
	int64 told_ms = (int64) pg_atomic_read_u64(&pgr_published[PGR_PUBLISHED_EXTENSIONS].at_ms);

	return told_ms == 0 || pgr_now_ms() - told_ms >= (int64) databases * PAUSE_PER_DATABASE_MS;
}

/* Says why a database that still exists is not compared. */
static void
note_not_looked_into(Oid database, char *finding)
{
	MemoryContext context = CurrentMemoryContext;

	pgr_session_transaction_begin();
	if (SearchSysCacheExists1(DATABASEOID, ObjectIdGetDatum(database)))
		snprintf(finding, PGR_FINDING_SIZE,
				 "the extensions of the database with OID %u could not be looked at, so their files are not compared",
				 database);
	pgr_session_transaction_end();
	MemoryContextSwitchTo(context);
}

void
pgr_server_files_tell(bool look_into_databases)
{
	MemoryContext context = AllocSetContextCreate(TopMemoryContext, "pg_replica check", ALLOCSET_DEFAULT_SIZES);
	StringInfoData facts;
	char unchecked[PGR_FINDING_SIZE];
	Oid *databases;
	uint64 n, state = (uint64) PgReloadTime;

	MemoryContextSwitchTo(context);
	initStringInfo(&facts);
	pgr_session_transaction_begin();
	add_rules(&facts);
	(void) SPI_execute(DATABASES, true, 0);
	n = SPI_processed;
	databases = MemoryContextAlloc(context, sizeof(Oid) * (n + 1));
	look_into_databases = look_into_databases && is_time_to_look(n);
	for (uint64 row = 0; row < n; row++)
	{
		databases[row] = atooid(value_at(row, 1));
		if (look_into_databases)
			look_into_databases = add_state_of_extensions(&state, databases[row], atooid(value_at(row, 2)));
	}
	pgr_session_transaction_end();
	MemoryContextSwitchTo(context);
	pgr_finding_get(PGR_FINDING_UNCHECKED, unchecked, sizeof(unchecked));
	if (unchecked[0] != '\0' || (look_into_databases && state != pg_atomic_read_u64(&pgr_assistant->extensions_seen)))
	{
		unchecked[0] = '\0';
		for (uint64 i = 0; i < n; i++)
			if (look_into(databases[i]))
				add_extensions(&facts, pgr_facts_published(PGR_PUBLISHED_EXTENSIONS));
			else
				note_not_looked_into(databases[i], unchecked);
		pgr_finding_set(PGR_FINDING_UNCHECKED, unchecked);
	}
	else
		add_extensions(&facts, pgr_facts_published(PGR_PUBLISHED_FILES));
	pgr_facts_publish(PGR_PUBLISHED_FILES, &facts);
	if (look_into_databases)
		pg_atomic_write_u64(&pgr_assistant->extensions_seen, state);
}
