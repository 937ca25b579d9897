/*
 * comparison.c
 *		Compares the files of a server that is down with those of this one, which
 *		is the primary that it followed and has just started again.
 *
 * Pages are compared as "wal_consistency_checking" does it, with the masks of
 * their resource managers; what those leave out is looked at here: positions in
 * the WAL must be the same, and hints must be true.
 */
#include "postgres.h"
#include "base/compat.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "access/htup_details.h"
#include "access/multixact.h"
#include "access/slru.h"
#include "access/transam.h"
#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogreader.h"
#include "access/xlogutils.h"
#include "catalog/pg_control.h"
#include "fmgr.h"
#include "lib/stringinfo.h"
#include "storage/bufpage.h"
#include "utils/builtins.h"

#if PG_VERSION_NUM >= 190000
#define FIND_NEXT_RECORD(reader, from) XLogFindNextRecord(reader, from, &(char *){NULL})
#else
#define FIND_NEXT_RECORD(reader, from) XLogFindNextRecord(reader, from)
#endif

#define DIFFERENCES_MAX 8
#define OFFSETS_PER_PAGE (BLCKSZ / sizeof(MultiXactOffset))
#define HINTS (HEAP_XMIN_COMMITTED | HEAP_XMIN_INVALID | HEAP_XMAX_COMMITTED | HEAP_XMAX_INVALID | HEAP_COMBOCID)

PG_FUNCTION_INFO_V1(differences_of_file);
PG_FUNCTION_INFO_V1(differences_of_transactions);

typedef struct Comparison
{
	PgrRelationFile file;
	ForkNumber fork;
	RmgrId manager;
	BlockNumber block;
	StringInfoData found;
	int n;
} Comparison;

static void pg_attribute_printf(2, 3) tell(Comparison *comparison, const char *format, ...)
{
	char text[256];
	va_list arguments;

	if (comparison->n++ >= DIFFERENCES_MAX)
		return;
	va_start(arguments, format);
	vsnprintf(text, sizeof(text), format, arguments);
	va_end(arguments);
	appendStringInfo(&comparison->found, "%sblock %u: %s", comparison->n > 1 ? "; " : "", comparison->block, text);
}

static bool
is_ended(TransactionId transaction, bool committed)
{
	return TransactionIdIsNormal(transaction) && TransactionIdDidCommit(transaction) == committed;
}

/* A hint that only the standby has for a row must be true. */
static void
compare_rows(Comparison *comparison, char *mine, char *others)
{
	OffsetNumber last = PageGetMaxOffsetNumber(mine);

	if (last != PageGetMaxOffsetNumber(others))
		return;
	for (OffsetNumber i = FirstOffsetNumber; i <= last; i++)
	{
		ItemId mine_at = PageGetItemId(mine, i);
		ItemId others_at = PageGetItemId(others, i);
		HeapTupleHeader row, other;
		uint16 more;

		if (!ItemIdIsNormal(mine_at) || !ItemIdIsNormal(others_at))
			continue;
		row = (HeapTupleHeader) PageGetItem(mine, mine_at);
		other = (HeapTupleHeader) PageGetItem(others, others_at);
		more = other->t_infomask & ~row->t_infomask;
		if (((row->t_infomask ^ other->t_infomask) & ~HINTS) != 0)
			tell(comparison, "row %d: flags %X, not %X", i, other->t_infomask, row->t_infomask);
		if ((more & HEAP_XMIN_FROZEN) == HEAP_XMIN_COMMITTED && !is_ended(HeapTupleHeaderGetRawXmin(other), true))
			tell(comparison, "row %d: transaction %u did not commit", i, HeapTupleHeaderGetRawXmin(other));
		if ((more & HEAP_XMIN_FROZEN) == HEAP_XMIN_INVALID && is_ended(HeapTupleHeaderGetRawXmin(other), true))
			tell(comparison, "row %d: transaction %u committed", i, HeapTupleHeaderGetRawXmin(other));
		if ((other->t_infomask & HEAP_XMAX_IS_MULTI) != 0)
			continue;
		if ((more & HEAP_XMAX_COMMITTED) != 0 && !is_ended(HeapTupleHeaderGetRawXmax(other), true))
			tell(comparison, "row %d: transaction %u did not remove it", i, HeapTupleHeaderGetRawXmax(other));
		if ((more & HEAP_XMAX_INVALID) != 0 && !HEAP_XMAX_IS_LOCKED_ONLY(other->t_infomask) &&
			is_ended(HeapTupleHeaderGetRawXmax(other), true))
			tell(comparison, "row %d: transaction %u removed it", i, HeapTupleHeaderGetRawXmax(other));
	}
}

static bool
names_block(XLogReaderState *reader, const Comparison *comparison)
{
	for (int id = 0; id <= XLogRecMaxBlockId(reader); id++)
	{
		PgrRelationFile file;
		ForkNumber fork;
		BlockNumber block;

		if (XLogRecGetBlockTagExtended(reader, id, &file, &fork, &block, NULL) &&
			memcmp(&file, &comparison->file, sizeof(file)) == 0 && fork == comparison->fork &&
			block == comparison->block)
			return true;
	}
	return false;
}

/*
 * A hint that is set while the page is written is logged as an image, which leaves
 * the page's position where it was (MarkBufferDirtyHint).  The standby has the
 * image's.
 */
static bool
is_image_for_hint(const Comparison *comparison, XLogRecPtr mine, XLogRecPtr others)
{
	XLogReaderRoutine routine = {
		.page_read = read_local_xlog_page, .segment_open = wal_segment_open, .segment_close = wal_segment_close};
	XLogReaderState *reader;
	char *why;
	volatile bool only_images = true;
	volatile XLogRecPtr last = InvalidXLogRecPtr;

	if (mine == InvalidXLogRecPtr || mine >= others || others > GetFlushRecPtr(NULL))
		return false;
	reader = XLogReaderAllocate(wal_segment_size, NULL, &routine, NULL);
	PG_TRY();
	{
		only_images = FIND_NEXT_RECORD(reader, mine) != InvalidXLogRecPtr;
		while (only_images && last < others && XLogReadRecord(reader, &why) != NULL && reader->EndRecPtr <= others)
		{
			if (!names_block(reader, comparison))
				continue;
			last = reader->EndRecPtr;
			only_images =
				XLogRecGetRmid(reader) == RM_XLOG_ID && (XLogRecGetInfo(reader) & ~XLR_INFO_MASK) == XLOG_FPI_FOR_HINT;
		}
	}
	PG_CATCH();
	{
		/* WAL from so long ago is not there any more. */
		FlushErrorState();
		only_images = false;
	}
	PG_END_TRY();
	XLogReaderFree(reader);
	return only_images && last == others;
}

static bool
is_without_content(char *page)
{
	return PageIsNew(page) || PageIsEmpty(page);
}

static void
compare_visibility(Comparison *comparison, const char *mine, const char *others)
{
	for (int i = MAXALIGN(SizeOfPageHeaderData); i < BLCKSZ; i++)
		if ((others[i] & ~mine[i]) != 0)
		{
			tell(comparison, "calls rows visible that are not");
			return;
		}
}

static void
compare_page(Comparison *comparison, char *mine, char *others)
{
	XLogRecPtr position = PageGetLSN(mine);
	XLogRecPtr other_position = PageGetLSN(others);

	if (memcmp(mine, others, BLCKSZ) == 0)
		return;
	if (comparison->fork == VISIBILITYMAP_FORKNUM)
	{
		compare_visibility(comparison, mine, others);
		return;
	}
	if (PageIsNew(mine) || PageIsNew(others))
	{
		if (!is_without_content(mine) || !is_without_content(others))
			tell(comparison, "is empty on one of them");
		return;
	}
	if (position != other_position && !is_image_for_hint(comparison, position, other_position))
		tell(comparison, "was changed at %X/%X, not %X/%X", LSN_FORMAT_ARGS(other_position), LSN_FORMAT_ARGS(position));
	/* The WAL is some values ahead; and what SP-GiST notes in its first page has none (SpGistUpdateMetaPage). */
	if (comparison->manager == RM_SEQ_ID || (comparison->manager == RM_SPGIST_ID && comparison->block == 0))
		return;
	if (comparison->manager == RM_HEAP_ID)
		compare_rows(comparison, mine, others);
	GetRmgr(comparison->manager).rm_mask(mine, comparison->block);
	GetRmgr(comparison->manager).rm_mask(others, comparison->block);
	for (int i = 0; i < BLCKSZ; i++)
		if (mine[i] != others[i])
		{
			tell(comparison, "has other content from byte %d on", i);
			return;
		}
}

static int
open_segment(const char *directory, const char *path, int number)
{
	char full[MAXPGPATH];

	if (number == 0)
		snprintf(full, sizeof(full), "%s/%s", directory, path);
	else
		snprintf(full, sizeof(full), "%s/%s.%d", directory, path, number);
	return open(full, O_RDONLY | O_CLOEXEC);
}

static void
read_or_zeros(int file, BlockNumber block, char *page)
{
	memset(page, 0, BLCKSZ);
	if (file >= 0 && pread(file, page, BLCKSZ, (off_t) (block % RELSEG_SIZE) * BLCKSZ) < 0)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not read block %u: %m", block)));
}

static BlockNumber
blocks_of(int file)
{
	struct stat status;

	return file >= 0 && fstat(file, &status) == 0 ? status.st_size / BLCKSZ : 0;
}

/* (directory of the other, path in it, tablespace, database, number, fork, resource manager) */
Datum
differences_of_file(PG_FUNCTION_ARGS)
{
	char *directory = text_to_cstring(PG_GETARG_TEXT_PP(0));
	char *path = text_to_cstring(PG_GETARG_TEXT_PP(1));
	Oid file[3] = {PG_GETARG_OID(2), PG_GETARG_OID(3), PG_GETARG_OID(4)};
	Comparison comparison = {.fork = PG_GETARG_INT32(5), .manager = PG_GETARG_INT32(6)};
	PGAlignedBlock mine_page, others_page;
	BlockNumber blocks = RELSEG_SIZE;

	memcpy(&comparison.file, file, sizeof(file));
	initStringInfo(&comparison.found);
	for (int segment = 0; blocks == RELSEG_SIZE; segment++)
	{
		int mine = open_segment(".", path, segment);
		int others = open_segment(directory, path, segment);

		blocks = Max(blocks_of(mine), blocks_of(others));
		for (BlockNumber i = 0; i < blocks; i++)
		{
			comparison.block = segment * RELSEG_SIZE + i;
			read_or_zeros(mine, i, mine_page.data);
			read_or_zeros(others, i, others_page.data);
			compare_page(&comparison, mine_page.data, others_page.data);
		}
		if (mine >= 0)
			close(mine);
		if (others >= 0)
			close(others);
	}
	PG_RETURN_TEXT_P(cstring_to_text(comparison.found.data));
}

static int
entry_of(const char *directory, const char *table, uint32 page, int at)
{
	static char pages[2][BLCKSZ];
	static int64 held[2] = {-1, -1};
	static const char *held_table = NULL;
	int which = directory[0] != '.';

	if (held_table != table)
		held[0] = held[1] = -1;
	held_table = table;
	if (held[which] != page)
	{
		char path[MAXPGPATH];
		int file;

		snprintf(path, sizeof(path), "%s/%s/%04X", directory, table, page / SLRU_PAGES_PER_SEGMENT);
		file = open(path, O_RDONLY | O_CLOEXEC);
		read_or_zeros(file, page % SLRU_PAGES_PER_SEGMENT, pages[which]);
		if (file >= 0)
			close(file);
		held[which] = page;
	}
	return (uint8) pages[which][at];
}

static MultiXactOffset
offset_of(const char *directory, uint32 multixact)
{
	MultiXactOffset offset = 0;

	for (size_t byte = 0; byte < sizeof(offset); byte++)
		offset = offset << 8 | entry_of(directory, "pg_multixact/offsets", multixact / OFFSETS_PER_PAGE,
										multixact % OFFSETS_PER_PAGE * sizeof(offset) + byte);
	return offset;
}

/* (directory of the other, first transaction, first that does not count, first and last of multixacts) */
Datum
differences_of_transactions(PG_FUNCTION_ARGS)
{
	char *directory = text_to_cstring(PG_GETARG_TEXT_PP(0));
	static const char *const statuses = "pg_xact";
	StringInfoData found;

	initStringInfo(&found);
	for (uint32 i = PG_GETARG_INT64(1); i < PG_GETARG_INT64(2) && found.len < 1000; i++)
	{
		uint32 page = i / (BLCKSZ * 4);
		int at = i % (BLCKSZ * 4) / 4, shift = i % 4 * 2;
		int mine = entry_of(".", statuses, page, at) >> shift & 3;
		int others = entry_of(directory, statuses, page, at) >> shift & 3;

		/* In progress for ever is as good as aborted. */
		if (mine != others && (mine == 1 || others == 1 || mine == 3 || others == 3))
			appendStringInfo(&found, "transaction %u is %d, not %d; ", i, others, mine);
	}
	for (uint32 i = PG_GETARG_INT64(3); i < PG_GETARG_INT64(4) && found.len < 1000; i++)
		if (offset_of(".", i) != offset_of(directory, i))
			appendStringInfo(&found, "multixact %u begins elsewhere; ", i);
	/* A reader of the latest multixact waits for the next one to begin, as long as the next one's entry is empty. */
	for (uint32 i = PG_GETARG_INT64(4) + 1; i % OFFSETS_PER_PAGE != 0 && found.len < 1000; i++)
		if (offset_of(directory, i) != 0)
			appendStringInfo(&found, "multixact %u, which nobody made, begins somewhere; ", i);
	PG_RETURN_TEXT_P(cstring_to_text(found.data));
}
