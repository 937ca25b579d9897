/*
 * base/own_session.c
 *		The session of a background worker of ours.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/xact.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "postmaster/bgworker.h"
#include "tcop/tcopprot.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"

#include "base/own_session.h"

/* A read-only server would keep its passwords, and a standby knows no serializable transactions. */
static const char *const settings[][2] = {{"default_transaction_read_only", "off"},
										  {"default_transaction_isolation", "read committed"},
										  {"default_transaction_deferrable", "off"},
										  {"search_path", "pg_catalog"},
										  {"role", "none"},
										  {"lock_timeout", "0"},
										  PGR_SINCE_17({"transaction_timeout", "0"}, )};

void
pgr_session_begin(const char *name, Oid number)
{
	pqsignal(SIGTERM, die);
	BackgroundWorkerUnblockSignals();
	/* The settings of the database or the role do not replace a value with PGC_S_OVERRIDE. */
	for (size_t i = 0; i < lengthof(settings); i++)
		SetConfigOption(settings[i][0], settings[i][1], PGC_SUSET, PGC_S_OVERRIDE);
	if (name != NULL)
		BackgroundWorkerInitializeConnection(name, NULL, BGWORKER_BYPASS_ALLOWCONN);
	else
		BackgroundWorkerInitializeConnectionByOid(number, InvalidOid, BGWORKER_BYPASS_ALLOWCONN);
}

void
pgr_session_transaction_begin(void)
{
	StartTransactionCommand();
	PushActiveSnapshot(GetTransactionSnapshot());
	SPI_connect();
}

void
pgr_session_transaction_end(void)
{
	SPI_finish();
	PopActiveSnapshot();
	CommitTransactionCommand();
}

int
pgr_session_secure_path(void)
{
	int level = NewGUCNestLevel();

	(void) set_config_option("search_path", "pg_catalog, pg_temp", PGC_USERSET, PGC_S_SESSION, GUC_ACTION_SAVE, true, 0,
							 false);
	/* With a setting such as enable_sort = off, PostgreSQL would spend seconds compiling each small query. */
	(void) set_config_option("jit", "off", PGC_USERSET, PGC_S_SESSION, GUC_ACTION_SAVE, true, 0, false);
	return level;
}

char *
pgr_session_value(const char *sql, const char *argument)
{
	Oid type = TEXTOID;
	Datum text = CStringGetTextDatum(argument != NULL ? argument : "");
	MemoryContext caller = CurrentMemoryContext;
	char *value = NULL;
	int level = pgr_session_secure_path();

	SPI_connect();
	if (SPI_execute_with_args(sql, 1, &type, &text, NULL, true, 1) != SPI_OK_SELECT)
		elog(ERROR, "expected a query");
	if (SPI_processed > 0 && (value = SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1)) != NULL)
		value = MemoryContextStrdup(caller, value);
	SPI_finish();
	AtEOXact_GUC(true, level);
	return value;
}
