/*
 * rejoin/lost_wal.c
 *		Reads a crashed primary's WAL, with PostgreSQL's own reader.
 */
#include "postgres.h"
#include "base/compat.h"

#include "access/xact.h"
#include "access/xlogreader.h"
#include "replication/origin.h"

#include "rejoin/lost_wal.h"
#include "wal/wal_position.h"
#include "wal/wal_reader.h"

static void
note_ended(PgrLostWal *lost, TransactionId transaction, int n, const TransactionId *children)
{
	if (lost->n_ended + n >= lost->room)
	{
		lost->room = 2 * (lost->n_ended + n) + 64;
		lost->ended = lost->ended == NULL ? palloc(lost->room * sizeof(TransactionId))
										  : repalloc(lost->ended, lost->room * sizeof(TransactionId));
	}
	lost->ended[lost->n_ended++] = transaction;
	for (int i = 0; i < n; i++)
		lost->ended[lost->n_ended++] = children[i];
}

/* Notes which transactions end, and tells what else a commit or an abort does. */
static void
look_at_end(XLogReaderState *reader, PgrLostWal *lost, PgrLostRecord *record)
{
	void *data = XLogRecGetData(reader);
	uint8 operation = record->info & XLOG_XACT_OPMASK;

	if (operation == XLOG_XACT_COMMIT)
	{
		xl_xact_parsed_commit commit;

		ParseCommitRecord(record->info, data, &commit);
		record->files = commit.nrels;
		record->flushes_at_once = XactCompletionForceSyncCommit(commit.xinfo);
		record->has_origin = (commit.xinfo & XACT_XINFO_HAS_ORIGIN) != 0;
		note_ended(lost, XLogRecGetXid(reader), commit.nsubxacts, commit.subxacts);
	}
	else if (operation == XLOG_XACT_ABORT)
	{
		xl_xact_parsed_abort abort;

		ParseAbortRecord(record->info, data, &abort);
		record->files = abort.nrels;
		record->has_origin = (abort.xinfo & XACT_XINFO_HAS_ORIGIN) != 0;
		note_ended(lost, XLogRecGetXid(reader), abort.nsubxacts, abort.subxacts);
	}
}

static bool
name_block(XLogReaderState *reader, int id, PgrBlockName *name)
{
	PgrRelationFile file;

	memset(name, 0, sizeof(*name));
	if (!XLogRecGetBlockTagExtended(reader, id, &file, &name->fork, &name->number, NULL))
		return false;
	StaticAssertStmt(sizeof(file) == 3 * sizeof(Oid), "tablespace, database and number, in this order");
	memcpy(name, &file, sizeof(file));
	return true;
}

static void
note_blocks(XLogReaderState *reader, PgrLostWal *lost)
{
	for (int id = 0; id <= XLogRecMaxBlockId(reader); id++)
	{
		PgrBlockName name;
		PgrLostBlock *block;
		bool known;

		if (!name_block(reader, id, &name))
			continue;
		block = hash_search(lost->blocks, &name, HASH_ENTER, &known);
		if (!known)
			block->is_restored = false;
	}
}

bool
pgr_lost_wal_read(TimeLineID timeline, XLogRecPtr fork, const ControlFileData *control, PgrLostWal *lost)
{
	HASHCTL sizes = {.keysize = sizeof(PgrBlockName), .entrysize = sizeof(PgrLostBlock), .hcxt = CurrentMemoryContext};
	XLogReaderState *reader = pgr_wal_reader_begin(timeline, fork, control->system_identifier);

	memset(lost, 0, sizeof(*lost));
	lost->fork = lost->end = fork;
	lost->blocks = hash_create("blocks behind the fork", 1024, &sizes, HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	while (lost->hindrance == PGR_NOTHING_HINDERS && pgr_wal_reader_next(reader))
	{
		PgrLostRecord record = {.manager = XLogRecGetRmid(reader), .info = XLogRecGetInfo(reader)};

		record.has_origin = XLogRecGetOrigin(reader) != InvalidRepOriginId;
		if (record.manager == RM_XACT_ID)
			look_at_end(reader, lost, &record);
		note_blocks(reader, lost);
		lost->hindrance = pgr_retract_record_hinders(&record);
		lost->end = reader->EndRecPtr;
	}
	pgr_wal_reader_end(reader);
	return lost->end != fork;
}

XLogRecPtr
pgr_wal_end_behind(TimeLineID timeline, XLogRecPtr fork, const ControlFileData *control)
{
	/* Between a fork and a later checkpoint WAL may be missing. */
	XLogRecPtr last = Max(fork, control->checkPointCopy.redo);
	XLogReaderState *reader = pgr_wal_reader_begin(timeline, last, control->system_identifier);

	while (pgr_wal_reader_next(reader))
		last = reader->EndRecPtr;
	pgr_wal_reader_end(reader);
	return last;
}

static void
note_restored(XLogReaderState *reader, const PgrLostWal *lost)
{
	for (int id = 0; id <= XLogRecMaxBlockId(reader); id++)
	{
		PgrBlockName name;
		PgrLostBlock *block;

		if (!name_block(reader, id, &name))
			continue;
		if (!XLogRecBlockImageApply(reader, id) && (XLogRecGetBlock(reader, id)->flags & BKPBLOCK_WILL_INIT) == 0)
			continue;
		block = hash_search(lost->blocks, &name, HASH_FIND, NULL);
		if (block != NULL)
			block->is_restored = true;
	}
}

void
pgr_common_wal_read(const ControlFileData *control, PgrLostWal *lost, PgrRetractFacts *facts)
{
	XLogReaderState *reader =
		pgr_wal_reader_begin(facts->timeline, control->checkPointCopy.redo, control->system_identifier);
	XLogRecPtr first_lost = pgr_wal_record_after(facts->fork);
	XLogRecPtr at = InvalidXLogRecPtr;

	facts->next_oid = control->checkPointCopy.nextOid;
	while (at < first_lost && pgr_wal_reader_next(reader))
	{
		uint8 operation = XLogRecGetInfo(reader) & ~XLR_INFO_MASK;

		note_restored(reader, lost);
		if (XLogRecGetRmid(reader) == RM_XLOG_ID && operation == XLOG_FPW_CHANGE)
			facts->has_page_images = false;
		/* The checkpoint's record has the number of the moment when the checkpoint began. */
		if (XLogRecGetRmid(reader) == RM_XLOG_ID && operation == XLOG_NEXTOID)
			memcpy(&facts->next_oid, XLogRecGetData(reader), sizeof(Oid));
		at = pgr_wal_record_after(reader->EndRecPtr);
	}
	facts->is_complete = at == first_lost;
	pgr_wal_reader_end(reader);
}
