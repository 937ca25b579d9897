/*
 * rejoin/lost_blocks.c
 *		Whether a crashed primary has changes from behind the fork in its data
 *		files, and files that the new primary knows nothing of.
 */
#include "postgres.h"

#include <fcntl.h>
#include <unistd.h>

#include "catalog/pg_tablespace_d.h"
#include "storage/bufpage.h"
#include "storage/checksum.h"

#include "base/files.h"
#include "rejoin/lost_wal.h"

static void
path_of(const PgrBlockName *block, char *path, size_t size)
{
	int length;

	if (block->tablespace == GLOBALTABLESPACE_OID)
		length = snprintf(path, size, "global/%u", block->file);
	else if (block->tablespace == DEFAULTTABLESPACE_OID)
		length = snprintf(path, size, "base/%u/%u", block->database, block->file);
	else
		length = snprintf(path, size, "pg_tblspc/%u/%s/%u/%u", block->tablespace, TABLESPACE_VERSION_DIRECTORY,
						  block->database, block->file);
	if (block->fork != MAIN_FORKNUM)
		length += snprintf(path + length, size - length, "_%s", forkNames[block->fork]);
	if (block->number >= RELSEG_SIZE)
		snprintf(path + length, size - length, ".%u", block->number / RELSEG_SIZE);
}

/* The bytes of it that are there: none of a block that was never written.  -1 if it cannot be read. */
static ssize_t
read_block(const PgrBlockName *block, char *page)
{
	char path[MAXPGPATH];
	int file;
	ssize_t length;

	path_of(block, path, sizeof(path));
	file = open(path, O_RDONLY | O_CLOEXEC);
	if (file < 0)
		return errno == ENOENT ? 0 : -1;
	length = pread(file, page, BLCKSZ, (off_t) (block->number % RELSEG_SIZE) * BLCKSZ);
	close(file);
	return length;
}

static bool
is_empty(const char *page)
{
	return page[0] == '\0' && memcmp(page, page + 1, BLCKSZ - 1) == 0;
}

static bool
is_whole(char *page, BlockNumber number)
{
	return !PageIsNew(page) && pg_checksum_page(page, number) == ((PageHeader) page)->pd_checksum;
}

void
pgr_lost_blocks_look(const ControlFileData *control, const PgrLostWal *lost, bool machine_crashed, PgrLostBlocks *found)
{
	HASH_SEQ_STATUS all;
	PgrLostBlock *block;
	PGAlignedBlock page;

	hash_seq_init(&all, lost->blocks);
	while ((block = hash_seq_search(&all)) != NULL)
	{
		ssize_t length = block->is_restored ? 0 : read_block(&block->name, page.data);

		if (length == 0 || (length == BLCKSZ && is_empty(page.data)))
			continue;
		if (length != BLCKSZ || PageGetLSN(page.data) > lost->fork)
			found->changed++;
		/* The first part of a page may be old, and the last one new. */
		else if (machine_crashed && (control->data_checksum_version == 0 || !is_whole(page.data, block->name.number)))
			found->torn++;
	}
}

/* Temporary ones begin with a letter, and are removed at each start. */
static bool
take_number(const char *directory, const char *name, void *argument)
{
	Oid *highest = argument;

	*highest = Max(*highest, (Oid) strtoul(name, NULL, 10));
	return true;
}

static bool
take_database(const char *directory, const char *name, void *argument)
{
	char path[MAXPGPATH];

	snprintf(path, sizeof(path), "%s/%s", directory, name);
	return take_number(directory, name, argument) && pgr_file_each_in(path, take_number, argument);
}

static bool
take_tablespace(const char *directory, const char *name, void *argument)
{
	char path[MAXPGPATH];

	snprintf(path, sizeof(path), "%s/%s/%s", directory, name, TABLESPACE_VERSION_DIRECTORY);
	return take_number(directory, name, argument) &&
		   (!pgr_file_exists(path) || pgr_file_each_in(path, take_database, argument));
}

Oid
pgr_lost_blocks_highest_file(void)
{
	Oid highest = InvalidOid;

	if (!pgr_file_each_in("base", take_database, &highest) || !pgr_file_each_in("global", take_number, &highest) ||
		!pgr_file_each_in("pg_tblspc", take_tablespace, &highest))
		return PG_UINT32_MAX;
	return highest;
}
