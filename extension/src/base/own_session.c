/*
 * base/own_session.c
 *		The session of a background worker of ours.
 */
#include "postgres.h"

#include "access/xact.h"
#include "executor/spi.h"
#include "postmaster/bgworker.h"
#include "tcop/tcopprot.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"

#include "base/own_session.h"

/* A read-only server would keep its passwords, and a standby knows no serializable transactions. */
static const char *const settings[][2] = {
	{"default_transaction_read_only", "off"},
	{"default_transaction_isolation", "read committed"},
	{"default_transaction_deferrable", "off"},
	{"search_path", "pg_catalog"},
	{"role", "none"},
	{"lock_timeout", "0"},
#if PG_VERSION_NUM >= 170000
	{"transaction_timeout", "0"},
#endif
};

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
