/*
 * state/shutdown_record.c
 *		Where the last shutdown checkpoint ends that this server has replayed.
 *
 * A timeline that forks there follows a clean shutdown, so no reader can have WAL from behind the fork.
 */
#include "postgres.h"

#include "access/xlog_internal.h"
#include "catalog/pg_control.h"
#include "port/atomics.h"

#include "state/shared_memory.h"
#include "state/shutdown_record.h"

static void (*next_redo)(XLogReaderState *record) = NULL;
static pg_atomic_uint64 *end = NULL;

static void
redo(XLogReaderState *record)
{
	if ((XLogRecGetInfo(record) & ~XLR_INFO_MASK) == XLOG_CHECKPOINT_SHUTDOWN)
		pg_atomic_write_u64(end, record->EndRecPtr);
	next_redo(record);
}

void
pgr_shutdown_record_init(void)
{
	end = pgr_shared_part(sizeof(*end));
	next_redo = RmgrTable[RM_XLOG_ID].rm_redo;
	RmgrTable[RM_XLOG_ID].rm_redo = redo;
}

XLogRecPtr
pgr_shutdown_record_end(void)
{
	return pg_atomic_read_u64(end);
}
