/*
 * rejoin/retract_repair.c
 *		Undoes what the lost WAL did to files that have no page images.
 *
 * A checkpoint that began behind the fork, or room for other pages, wrote the end
 * of lost transactions to disk.  Replay sets again whatever is told between the
 * last checkpoint and the fork.
 */
#include "postgres.h"

#include <fcntl.h>
#include <unistd.h>

#include "access/multixact.h"
#include "access/slru.h"
#include "access/transam.h"
#include "access/xlog_internal.h"

#include "base/files.h"
#include "base/text.h"
#include "rejoin/retract_steps.h"

/* As in clog.c, multixact.c and commit_ts.c, which keep it to themselves. */
#define STATUS_BITS 2
#define STATUS_MASK ((1 << STATUS_BITS) - 1)
#define STATUSES_PER_BYTE 4
#define TIMESTAMP_SIZE 10

/* Entries of fixed size, in pages, in files of 32 pages. */
typedef struct Table
{
	const char *directory;
	uint32 entries_per_page;
} Table;

static const Table statuses = {"pg_xact", BLCKSZ *STATUSES_PER_BYTE};
static const Table offsets = {"pg_multixact/offsets", BLCKSZ / sizeof(MultiXactOffset)};
static const Table timestamps = {"pg_commit_ts", BLCKSZ / TIMESTAMP_SIZE};

static uint32
file_of(const Table *table, uint32 entry)
{
	return entry / table->entries_per_page / SLRU_PAGES_PER_SEGMENT;
}

/* -1 with ENOENT if it is not there. */
static int
open_file(const Table *table, uint32 number)
{
	return open(pgr_sprintf("%s/%04X", table->directory, number), O_RDWR | O_CLOEXEC);
}

/* Where the entry lies in its file, but for the bits of a status. */
static off_t
place_of(const Table *table, uint32 entry)
{
	uint32 page = entry / table->entries_per_page % SLRU_PAGES_PER_SEGMENT;
	uint32 in_page = entry % table->entries_per_page;

	return (off_t) page * BLCKSZ + (table == &statuses	   ? in_page / STATUSES_PER_BYTE
									: table == &timestamps ? in_page * TIMESTAMP_SIZE
														   : in_page * sizeof(MultiXactOffset));
}

static bool
close_durably(int file, bool good)
{
	good = good && fsync(file) == 0;
	close(file);
	return good;
}

/* The rest of the file is zeros. */
static bool
clear_from(int file, off_t at)
{
	static const char zeros[BLCKSZ];
	off_t size = lseek(file, 0, SEEK_END);

	for (; at < size; at += BLCKSZ - at % BLCKSZ)
	{
		size_t length = Min(size - at, BLCKSZ - at % BLCKSZ);

		if (pwrite(file, zeros, length, at) != (ssize_t) length)
			return false;
	}
	return size >= 0;
}

/* Marks the transaction as in progress; with "and_higher" also the later ones in the same byte. */
static bool
reset_status(int file, TransactionId transaction, bool and_higher)
{
	off_t at = place_of(&statuses, transaction);
	int shift = transaction % STATUSES_PER_BYTE * STATUS_BITS;
	uint8 byte;
	ssize_t length = pread(file, &byte, 1, at);

	if (length <= 0)
		return length == 0;
	byte &= ~((and_higher ? 0xff : STATUS_MASK) << shift);
	return pwrite(file, &byte, 1, at) == 1;
}

/* Clears an entry and all that are later.  Files exist from the oldest entry to the latest. */
static bool
clear_later(const Table *table, uint32 first, uint32 oldest)
{
	uint32 files = file_of(table, PG_UINT32_MAX) + 1;
	uint32 number = file_of(table, first);
	off_t at = place_of(table, first);
	/* The first of them shares its byte with earlier ones. */
	bool shares = table == &statuses;

	do
	{
		int file = open_file(table, number);
		bool good = true;

		if (file < 0)
			return errno == ENOENT;
		if (shares)
			good = reset_status(file, first, true);
		if (!close_durably(file, good && clear_from(file, shares ? at + 1 : at)))
			return false;
		shares = false;
		at = 0;
		number = (number + 1) % files;
	} while (number != file_of(table, oldest));
	return true;
}

static bool
clear_timestamp(int file, TransactionId transaction)
{
	static const char zeros[TIMESTAMP_SIZE];
	off_t at = place_of(&timestamps, transaction);

	return lseek(file, 0, SEEK_END) <= at || pwrite(file, zeros, TIMESTAMP_SIZE, at) == TIMESTAMP_SIZE;
}

static int
compare_transactions(const void *one, const void *other)
{
	TransactionId a = *(const TransactionId *) one;
	TransactionId b = *(const TransactionId *) other;

	return a < b ? -1 : a > b;
}

/* Clears the entries of transactions that began before the checkpoint and ended in the lost WAL. */
static bool
clear_ended(const Table *table, const PgrLostWal *lost, TransactionId first_later)
{
	int file = -1;
	uint32 number = 0;
	bool good = true;

	for (int i = 0; i < lost->n_ended && good; i++)
	{
		TransactionId transaction = lost->ended[i];

		if (!TransactionIdIsNormal(transaction) || !TransactionIdPrecedes(transaction, first_later))
			continue;
		if (file < 0 || file_of(table, transaction) != number)
		{
			if (file >= 0 && !close_durably(file, true))
				return false;
			number = file_of(table, transaction);
			file = open_file(table, number);
			if (file < 0 && errno == ENOENT)
				continue;
		}
		good = file >= 0 &&
			   (table == &statuses ? reset_status(file, transaction, false) : clear_timestamp(file, transaction));
	}
	return file < 0 ? good : close_durably(file, good);
}

static bool
empty_directory(const char *directory)
{
	bool good = true;

	if (!pgr_file_may_exist(directory))
		return true;
	pgr_file_foreach (entry, directory, &good)
		good = pgr_file_tree_remove(entry.path);
	return good && pgr_file_fsync(directory);
}

/* Incremental backups would judge blocks by summaries of WAL that is gone. */
bool
pgr_retract_summaries(TimeLineID timeline, XLogRecPtr at)
{
	const char *directory = XLOGDIR "/summaries";
	uint32 its_timeline, end_high, end_low;
	bool good = true;

	if (!pgr_file_may_exist(directory))
		return true;
	pgr_file_foreach (entry, directory, &good)
		if (sscanf(entry.name, "%8X%*8X%*8X%8X%8X.summary", &its_timeline, &end_high, &end_low) == 3 &&
			its_timeline == timeline && ((uint64) end_high << 32 | end_low) > at)
			good = pgr_file_tree_remove(entry.path);
	return good && pgr_file_fsync(directory);
}

bool
pgr_retract_repair(const ControlFileData *control, const PgrLostWal *lost, TimeLineID timeline, XLogRecPtr fork)
{
	const CheckPoint *checkpoint = &control->checkPointCopy;
	TransactionId next = XidFromFullTransactionId(checkpoint->nextXid);
	/* The entry of the next one is where the members of the one before end. */
	MultiXactId later = Max(checkpoint->nextMulti + 1, FirstMultiXactId);

	if (lost->n_ended > 0)
		qsort(lost->ended, lost->n_ended, sizeof(TransactionId), compare_transactions);
	return clear_ended(&statuses, lost, next) && clear_later(&statuses, next, checkpoint->oldestXid) &&
		   clear_ended(&timestamps, lost, next) && clear_later(&timestamps, next, checkpoint->oldestXid) &&
		   clear_later(&offsets, later, checkpoint->oldestMulti) &&
		   /* Slots remember how far they came; a rewind removes them, too. */
		   empty_directory("pg_replslot") && empty_directory("pg_logical/snapshots") &&
		   pgr_retract_summaries(timeline, fork);
}
