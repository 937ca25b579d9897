/*
 * receiver/dropped_database.c
 *		Frees the logical slots of a database before replay drops it.
 *
 * PostgreSQL's replay drops those slots with the database, and fails if a process holds one.  A worker that copies the
 * primary's slots holds each copy until it is finished, and does so on all standbys.  So that worker is ended first.
 * The postmaster starts it again, and it goes on with the slots that are left.
 *
 * ALTER DATABASE ... SET TABLESPACE writes the same record, for the files at the old place.
 */
#include "postgres.h"
#include "base/compat.h"

#include <signal.h>

#include "access/xlog_internal.h"
#include "access/xlogutils.h"
#include "catalog/pg_database.h"
#include "commands/dbcommands_xlog.h"
#include "postmaster/startup.h"
#include "replication/slot.h"
#include "storage/lmgr.h"
#include "storage/standby.h"

#include "assistant/slots/slots.h"
#include "receiver/dropped_database.h"

#define LOOK_EVERY_MS 5

static void (*next_redo)(XLogReaderState *record) = NULL;

/* 0 if no process holds a slot of that database. */
static pid_t
holder_of_slot(Oid database)
{
	ReplicationSlot slot;

	for (int i = 0; pgr_slot_next(&i, &slot);)
		if (slot.data.database == database && PgrSlotReader(&slot) != 0)
			return PgrSlotReader(&slot);
	return 0;
}

static void
end_holders(Oid database)
{
	for (pid_t holder, ended = 0; (holder = holder_of_slot(database)) != 0; ended = holder)
	{
		if (holder != ended)
			ereport(LOG, (errmsg("pg_replica ends process %d, which holds a slot of a database that is being dropped",
								 (int) holder)));
		(void) kill(holder, SIGTERM);
		pg_usleep(LOOK_EVERY_MS * 1000L);
		PgrStartupInterrupts();
	}
}

/* The first two steps are PostgreSQL's own.  The lock keeps the slot sync worker from making another copy. */
static void
redo_database(XLogReaderState *record)
{
	Oid database;

	if ((XLogRecGetInfo(record) & ~XLR_INFO_MASK) != XLOG_DBASE_DROP || !InHotStandby)
	{
		next_redo(record);
		return;
	}
	database = ((xl_dbase_drop_rec *) XLogRecGetData(record))->db_id;
	LockSharedObjectForSession(DatabaseRelationId, database, 0, AccessExclusiveLock);
	ResolveRecoveryConflictWithDatabase(database);
	end_holders(database);
	next_redo(record);
	UnlockSharedObjectForSession(DatabaseRelationId, database, 0, AccessExclusiveLock);
}

void
pgr_dropped_database_init(void)
{
	next_redo = RmgrTable[RM_DBASE_ID].rm_redo;
	RmgrTable[RM_DBASE_ID].rm_redo = redo_database;
}
