/*
 * repair_test.c
 *		What lost transactions did to the status files is taken back, and nothing
 *		that others did.
 *
 * A plain program: it links rejoin/retract_repair.c.  See run.sh beside it.
 */
#include "postgres.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "access/multixact.h"
#include "access/slru.h"
#include "access/transam.h"
#include "catalog/pg_control.h"

#include "check.h"
#include "rejoin/retract_steps.h"

#define CHECK(condition) CHECK_OR_SAY(condition, "%s", "")

#define STATUSES_PER_BYTE 4
#define IN_A_FILE (SLRU_PAGES_PER_SEGMENT * BLCKSZ * STATUSES_PER_BYTE)

/* A file was written to, and not synced since. */
static bool unsynced = false;

extern ssize_t __real_pwrite(int file, const void *bytes, size_t length, off_t at);
extern int __real_close(int file);

ssize_t
__wrap_pwrite(int file, const void *bytes, size_t length, off_t at)
{
	unsynced = true;
	return __real_pwrite(file, bytes, length, at);
}

int
__wrap_fsync(int file)
{
	unsynced = false;
	return 0;
}

/* The WAL that tells of a repair is cut afterwards, so the repair has to be on disk. */
int
__wrap_close(int file)
{
	CHECK(!unsynced);
	return __real_close(file);
}

/* The server's function, for ordinary transaction ids. */
bool
TransactionIdPrecedes(TransactionId one, TransactionId other)
{
	return (int32) (one - other) < 0;
}

/* All transactions of the first files have committed. */
static void
write_statuses(int files)
{
	static uint8 committed[SLRU_PAGES_PER_SEGMENT * BLCKSZ];

	memset(committed, 0x55, sizeof(committed));
	for (int i = 0; i < files; i++)
	{
		char path[MAXPGPATH];
		int file;

		snprintf(path, sizeof(path), "pg_xact/%04X", i);
		file = open(path, O_CREAT | O_TRUNC | O_WRONLY, 0600);
		CHECK(file >= 0 && write(file, committed, sizeof(committed)) == sizeof(committed) && close(file) == 0);
	}
}

static bool
has_committed(TransactionId transaction)
{
	char path[MAXPGPATH];
	uint8 byte = 0;
	int file;

	snprintf(path, sizeof(path), "pg_xact/%04X", transaction / IN_A_FILE);
	file = open(path, O_RDONLY);
	CHECK(file >= 0 && pread(file, &byte, 1, transaction % IN_A_FILE / STATUSES_PER_BYTE) == 1 && close(file) == 0);
	return (byte >> transaction % STATUSES_PER_BYTE * 2 & 3) == 1;
}

/* The checkpoint before the fork knew of all transactions before "next". One of them ended in lost WAL. */
static void
only_later_ones_are_taken_back(TransactionId next)
{
	ControlFileData control = {0};
	TransactionId ended = next - 3;
	PgrLostWal lost = {.ended = &ended, .n_ended = 1};

	control.checkPointCopy.nextXid = FullTransactionIdFromEpochAndXid(0, next);
	control.checkPointCopy.oldestXid = FirstNormalTransactionId;
	control.checkPointCopy.nextMulti = FirstMultiXactId;
	control.checkPointCopy.oldestMulti = FirstMultiXactId;
	write_statuses(4);
	CHECK(pgr_retract_repair(&control, &lost, 1, 1000));
	for (TransactionId transaction = next - 9; transaction < next + 9; transaction++)
		CHECK_OR_SAY(has_committed(transaction) == (transaction < next && transaction != ended), ": %u of %u",
					 transaction, next);
	CHECK(!has_committed(next / IN_A_FILE * IN_A_FILE + IN_A_FILE));
	CHECK(!has_committed(4 * IN_A_FILE - 1));
}

int
main(int argc, char **argv)
{
	CHECK(argc == 2 && chdir(argv[1]) == 0 && mkdir("pg_xact", 0700) == 0);
	for (int more = 0; more < 9; more++)
	{
		only_later_ones_are_taken_back(1000 + more);
		only_later_ones_are_taken_back(IN_A_FILE + more);
		only_later_ones_are_taken_back(2 * IN_A_FILE - more);
	}
	return verdict("repair_test");
}
