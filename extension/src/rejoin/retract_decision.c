/*
 * rejoin/retract_decision.c
 *		May a crashed primary cut its WAL at the fork?
 *
 * It may if replay from its last checkpoint to the fork makes its files what
 * they were at the fork.  docs/decisions/0036 tells for each condition which
 * function of PostgreSQL it follows from.
 */
#include "postgres.h"

#include "access/clog.h"
#include "access/commit_ts.h"
#include "access/multixact.h"
#include "access/xact.h"
#include "catalog/pg_control.h"

#include "rejoin/retract_decision.h"

static PgrHindrance
xlog_record_hinders(uint8 operation)
{
	switch (operation)
	{
		case XLOG_NOOP:
		case XLOG_NEXTOID:
		case XLOG_SWITCH:
		case XLOG_BACKUP_END:
		case XLOG_RESTORE_POINT:
		case XLOG_FPI_FOR_HINT:
		case XLOG_FPI:
#ifdef XLOG_CHECKPOINT_REDO
		case XLOG_CHECKPOINT_REDO: /* a checkpoint begins; what it writes is looked at on disk */
#endif
			return PGR_NOTHING_HINDERS;
		default:
			return PGR_LOST_CHECKPOINT_RECORD;
	}
}

static PgrHindrance
transaction_record_hinders(const PgrLostRecord *record)
{
	switch (record->info & XLOG_XACT_OPMASK)
	{
		case XLOG_XACT_COMMIT:
		case XLOG_XACT_ABORT:
			/* A moved database's old files go before a record tells of it. */
			if (record->files > 0 || record->flushes_at_once)
				return PGR_LOST_FILES;
			return record->has_origin ? PGR_LOST_ORIGIN : PGR_NOTHING_HINDERS;
		case XLOG_XACT_ASSIGNMENT:
		case XLOG_XACT_INVALIDATIONS:
			return PGR_NOTHING_HINDERS;
		default:
			return PGR_LOST_PREPARED_TRANSACTION;
	}
}

/* Pages are looked at on disk.  This is about everything else that a record changes. */
PgrHindrance
pgr_retract_record_hinders(const PgrLostRecord *record)
{
	uint8 operation = record->info & ~XLR_INFO_MASK;

	switch (record->manager)
	{
		case RM_XLOG_ID:
			return xlog_record_hinders(operation);
		case RM_XACT_ID:
			return transaction_record_hinders(record);
		case RM_SMGR_ID:
		case RM_DBASE_ID:
		case RM_TBLSPC_ID:
		case RM_RELMAP_ID:
			return PGR_LOST_FILES;
		case RM_CLOG_ID:
			return operation == CLOG_ZEROPAGE ? PGR_NOTHING_HINDERS : PGR_LOST_TRUNCATED_STATUS;
		case RM_COMMIT_TS_ID:
			return operation == COMMIT_TS_ZEROPAGE ? PGR_NOTHING_HINDERS : PGR_LOST_TRUNCATED_STATUS;
		case RM_MULTIXACT_ID:
			return operation == XLOG_MULTIXACT_TRUNCATE_ID ? PGR_LOST_TRUNCATED_STATUS : PGR_NOTHING_HINDERS;
		case RM_REPLORIGIN_ID:
			return PGR_LOST_ORIGIN;
		case RM_STANDBY_ID:
		case RM_HEAP_ID:
		case RM_HEAP2_ID:
		case RM_BTREE_ID:
		case RM_HASH_ID:
		case RM_GIN_ID:
		case RM_GIST_ID:
		case RM_SEQ_ID:
		case RM_SPGIST_ID:
		case RM_BRIN_ID:
		case RM_GENERIC_ID:
		case RM_LOGICALMSG_ID:
			return PGR_NOTHING_HINDERS;
		default:
			return PGR_LOST_UNKNOWN_RECORD;
	}
}

PgrHindrance
pgr_retract_hinders(const PgrRetractFacts *facts)
{
	if (facts->checkpoint >= facts->fork)
		return PGR_CHECKPOINT_IS_LOST;
	/* An ordinary start does, as after any crash. */
	if (!facts->has_lost_wal)
		return PGR_NOTHING_HINDERS;

	if (facts->checkpoint_timeline != facts->timeline)
		return PGR_CHECKPOINT_OF_FORMER_TIMELINE;
	if (facts->reads_archive)
		return PGR_READS_ARCHIVE;
	if (!facts->has_page_images)
		return PGR_LACKS_PAGE_IMAGES;
	if (!facts->logs_hints)
		return PGR_LACKS_LOGGED_HINTS;
	if (facts->lost_record != PGR_NOTHING_HINDERS)
		return facts->lost_record;
	if (!facts->is_complete)
		return PGR_WAL_IS_INCOMPLETE;
	if (facts->blocks.changed > 0)
		return PGR_LOST_CHANGE_IS_ON_DISK;
	if (facts->blocks.torn > 0)
		return PGR_PAGE_MAY_BE_TORN;
	if (facts->highest_file >= facts->next_oid)
		return PGR_FILE_NUMBER_IS_FREE;
	return PGR_NOTHING_HINDERS;
}

const char *
pgr_retract_hindrance_words(PgrHindrance hindrance)
{
	static const char *const words[PGR_HINDRANCES] = {
		[PGR_NOTHING_HINDERS] = "nothing hinders it",
		[PGR_CHECKPOINT_IS_LOST] = "its last checkpoint is after the fork",
		[PGR_CHECKPOINT_OF_FORMER_TIMELINE] = "it has had no checkpoint since its promotion",
		[PGR_READS_ARCHIVE] = "restore_command is set",
		[PGR_LACKS_PAGE_IMAGES] = "full_page_writes was off since its last checkpoint",
		[PGR_LACKS_LOGGED_HINTS] = "it has neither data checksums nor wal_log_hints",
		[PGR_LOST_CHECKPOINT_RECORD] = "a checkpoint or a change of settings is after the fork",
		[PGR_LOST_FILES] = "files were created, truncated or removed after the fork",
		[PGR_LOST_PREPARED_TRANSACTION] = "a transaction was prepared, or a prepared one ended, after the fork",
		[PGR_LOST_ORIGIN] = "a subscription received changes after the fork",
		[PGR_LOST_TRUNCATED_STATUS] = "the status of old transactions was removed after the fork",
		[PGR_LOST_UNKNOWN_RECORD] = "an extension wrote WAL of its own after the fork",
		[PGR_WAL_IS_INCOMPLETE] = "its WAL does not lead from its last checkpoint to the fork",
		[PGR_LOST_CHANGE_IS_ON_DISK] = "changes from after the fork are in its data files",
		[PGR_PAGE_MAY_BE_TORN] = "the machine crashed, and a page may be half written",
		[PGR_FILE_NUMBER_IS_FREE] = "the new primary may give the number of one of its files to another table",
	};

	return words[hindrance];
}
