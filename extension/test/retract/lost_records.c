/*
 * lost_records.c
 *		Lets the tests choose which record is the last one of a server's WAL.
 */
#include "postgres.h"
#include "base/compat.h"

#include <signal.h>
#include <unistd.h>

#include "access/xact.h"
#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xloginsert.h"
#include "fmgr.h"
#include "utils/builtins.h"
#include "utils/relmapper.h"

PG_FUNCTION_INFO_V1(empty_file);

extern void lost_records_init(void);

/*
 * After "SET test.stops = on" a transaction stops where it would write the record of its commit. Its changes are on
 * disk then.
 */
static void
stop_before_commit(XactEvent event, void *argument)
{
	if (event != XACT_EVENT_PRE_COMMIT || !TransactionIdIsValid(GetTopTransactionIdIfAny()) ||
		GetConfigOption("test.stops", true, false) == NULL)
		return;
	/* The last thing that CommitTransaction does before. */
	AtEOXact_RelationMap(true, false);
	XLogFlush(XactLastRecEnd);
	raise(SIGSTOP);
}

static void
redo(XLogReaderState *record)
{
	if (truncate(XLogRecGetData(record), 0) != 0)
		ereport(LOG, (errcode_for_file_access(), errmsg("could not empty a file: %m")));
}

/* Empties a file as extensions do that have a resource manager of their own, and files without pages. */
Datum
empty_file(PG_FUNCTION_ARGS)
{
	char *path = text_to_cstring(PG_GETARG_TEXT_PP(0));

	XLogBeginInsert();
	XLogRegisterData(path, strlen(path) + 1);
	XLogFlush(XLogInsert(RM_EXPERIMENTAL_ID, 0));
	if (truncate(path, 0) != 0)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not empty \"%s\": %m", path)));
	PG_RETURN_VOID();
}

void
lost_records_init(void)
{
	static RmgrData manager = {.rm_name = "test of lost records", .rm_redo = redo};

	RegisterCustomRmgr(RM_EXPERIMENTAL_ID, &manager);
	RegisterXactCallback(stop_before_commit, NULL);
}
